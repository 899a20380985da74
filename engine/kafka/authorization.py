"""Authorization of Kafka requests: `RULES` maps each API to the permissions it requires and its error
response.

A rule wraps the handler. It either rejects the whole request, or passes on the authorized part and adds
errors for the rest to the response. Authorization comes before any other check, so that errors do not reveal
which resources exist. For speed, the Produce, Fetch and Metadata handlers check `Permissions` themselves.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, TypeAlias
from uuid import UUID

from engine.base.errors import invariant
from engine.base.pace import paced
from engine.kafka import config_entries
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ITEMS_PER_ITERATION
from engine.kafka.permissions import AUTHORIZATION_ERRORS
from engine.model.ids import TopicId
from engine.security.acls import CLUSTER_NAME, Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire.cold import Message

Decoded: TypeAlias = Any
"""A decoded request, or one of its parts."""
Body: TypeAlias = Mapping[str, Any]
Handler: TypeAlias = Callable[[Decoded, RequestContext], Awaitable[Body]]
Rule: TypeAlias = Callable[[Handler, Decoded, RequestContext], Awaitable[Body]]
ErrorBuilder: TypeAlias = Callable[[Decoded, ErrorCode, str], Body]
"""A function that builds an error response from (rejected request or item, error code, message)."""

TOPIC, GROUP, CLUSTER = Resource.TOPIC, Resource.GROUP, Resource.CLUSTER
TRANSACTION, TRANSACTION_DENIED = Resource.TRANSACTIONAL_ID, AUTHORIZATION_ERRORS[Resource.TRANSACTIONAL_ID]
TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED = (
    AUTHORIZATION_ERRORS[TOPIC],
    AUTHORIZATION_ERRORS[GROUP],
    AUTHORIZATION_ERRORS[CLUSTER],
)
GROUPS_PER_ITERATION = 20
"""Number of groups of an OffsetFetch request that are served per event loop iteration."""


def serve(api: ColdApi, request: Message, context: RequestContext) -> Awaitable[Body]:
    """Authorize the request, run the handler on the authorized part, and return the response body."""
    if not context.permissions.limited:
        return api.handle(request, context)
    return RULES[api.key](api.handle, request, context)


# ---- generic rules


async def no_permission_required(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Serve the request without a permission check."""
    return await handle(request, context)


async def checked_by_handler(_handle: Handler, _request: Decoded, _context: RequestContext) -> Body:
    """Fail if called: this entry marks hot APIs, whose handlers check `Permissions` themselves."""
    invariant(condition=False, message="a hot-path API reached the generic authorization rules")
    return {}


def _top_level_error(_request: Decoded, code: ErrorCode, message: str) -> Body:
    return {"error_code": code, "error_message": message}


def _top_level_error_code(_request: Decoded, code: ErrorCode, _message: str) -> Body:
    return {"error_code": code}


def _error_per_item(response_field: str, request_field: str) -> ErrorBuilder:
    def build_error(request: Decoded, code: ErrorCode, message: str) -> Body:
        return {
            response_field: [
                {"error_code": code, "error_message": message} for _ in getattr(request, request_field)
            ]
        }

    return build_error


def require_on_cluster(operation: Operation, build_error: ErrorBuilder = _top_level_error) -> Rule:
    """Return a rule that requires `operation` on the cluster. `build_error` builds the error response."""

    async def rule(handle: Handler, request: Decoded, context: RequestContext) -> Body:
        if context.permissions.require(operation, CLUSTER):
            return await handle(request, context)
        return build_error(request, CLUSTER_DENIED, context.permissions.refusal(operation, CLUSTER))

    return rule


def require_on_group(operation: Operation, then: Rule = no_permission_required) -> Rule:
    """Return a rule that requires `operation` on the request's group, and then applies the rule `then`."""

    async def rule(handle: Handler, request: Decoded, context: RequestContext) -> Body:
        if context.permissions.require(operation, GROUP, request.group_id):
            return await then(handle, request, context)
        return {"error_code": GROUP_DENIED}

    return rule


def require_on_each(
    operation: Operation,
    resource_type: Resource,
    request_field: str,
    response_field: str,
    build_item_error: ErrorBuilder,
    *,
    name: Callable[[Any, RequestContext], str | None] = lambda item, _context: item.name,
    or_cluster: bool = False,
) -> Rule:
    """Return a rule that authorizes each item of the list `request_field` separately.

    For each denied item, the result of `build_item_error` is added to the list `response_field`. `name` returns an
    item's resource name, or None to leave the item to the handler. With `or_cluster`, the same permission on
    the cluster authorizes all items.
    """

    async def rule(handle: Handler, request: Decoded, context: RequestContext) -> Body:
        permissions = context.permissions
        items = getattr(request, request_field)
        if items is None or (or_cluster and permissions.may(operation, CLUSTER)):
            return await handle(request, context)
        allowed, denied = [], []
        for index, item in enumerate(items):  # `paced` would cost more than checking a few items
            if index and index % ITEMS_PER_ITERATION == 0:
                await asyncio.sleep(0)
            resource_name = name(item, context)
            if resource_name is None or permissions.require(operation, resource_type, resource_name):
                allowed.append(item)
            else:
                message = permissions.refusal(operation, resource_type, resource_name)
                denied.append(build_item_error(item, AUTHORIZATION_ERRORS[resource_type], message))
        if not denied:
            return await handle(request, context)
        setattr(request, request_field, tuple(allowed))
        body = dict(await handle(request, context)) if allowed else {}
        body[response_field] = [*_list(body, response_field), *denied]
        return body

    return rule


def _list(body: Mapping[str, Any], name: str) -> Iterable[Any]:
    return body.get(name) or ()


def _partition_errors(
    items: str = "partitions", index: str | None = "partition_index", *, topic: str = "name", **more: object
) -> ErrorBuilder:
    """Return a function that builds a topic's response with an error for each partition.

    `index` is the field with the partition number in both request and response, or None if the request lists
    plain numbers. `more` holds additional fields for each partition's response.
    """

    def build_error(requested: Decoded, code: ErrorCode, _message: str) -> Body:
        return {
            topic: getattr(requested, topic),
            "partitions": [
                {
                    index or "partition_index": entry if index is None else getattr(entry, index),
                    "error_code": code,
                    **more,
                }
                for entry in getattr(requested, items)
            ],
        }

    return build_error


def _with_id(build_error: ErrorBuilder) -> ErrorBuilder:
    """Wrap `build_error` to add the topic id, for APIs whose later versions identify topics by id."""

    def build_error_with_id(requested: Decoded, code: ErrorCode, message: str) -> Body:
        return {**build_error(requested, code, message), "topic_id": requested.topic_id}

    return build_error_with_id


def _named_error(requested: Decoded, code: ErrorCode, message: str) -> Body:
    return {"name": requested.name, "error_code": code, "error_message": message}


def _topic_error(requested: Decoded, code: ErrorCode, _message: str) -> Body:
    return {"name": requested.name, "error_code": code}


def _name_or_id(item: Decoded, context: RequestContext) -> str | None:
    """Return the name of a topic given by name or id, or None if the id is unknown."""
    topic_id: UUID | None = getattr(item, "topic_id", None)
    if topic_id is None or topic_id.int == 0:
        return str(item.name)
    topic = context.services.controller.topic_by_id.get(TopicId(topic_id))
    return None if topic is None else topic.name


# ---- rules for specific APIs


async def _create_topics(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require CREATE on the cluster or the topic. The new topic's configs are returned only with DESCRIBE_CONFIGS."""
    rule = require_on_each(Operation.CREATE, TOPIC, "topics", "topics", _named_error, or_cluster=True)
    body = dict(await rule(handle, request, context))
    topics = []
    for topic in _list(body, "topics"):
        result = dict(topic)
        if not result["error_code"] and not context.permissions.may(
            Operation.DESCRIBE_CONFIGS, TOPIC, result["name"]
        ):
            result |= {"topic_config_error_code": TOPIC_DENIED, "configs": None}
            result |= {"num_partitions": -1, "replication_factor": -1}
        topics.append(result)
    return {**body, "topics": topics}


async def _delete_topics(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require DELETE on the cluster or the topic. The name of a topic given by id is revealed only with DESCRIBE."""

    def build_error(item: Decoded, code: ErrorCode, message: str) -> Body:
        if isinstance(item, str):
            return {"name": item, "error_code": code, "error_message": message}
        by_id = item.name is None
        name = _name_or_id(item, context)
        reveal_name = not by_id or context.permissions.may(Operation.DESCRIBE, TOPIC, name or "")
        return {
            "name": name if reveal_name else None,
            "topic_id": item.topic_id,
            "error_code": code,
            "error_message": message if reveal_name else None,
        }

    def name_of(item: Decoded, _context: RequestContext) -> str | None:
        if isinstance(item, str):
            return item
        # An item with both a name and an id, or neither, is malformed: the handler reports that.
        return _name_or_id(item, context) if (item.name is None) != (item.topic_id is None) else None

    field = "topics" if context.api_version >= 6 else "topic_names"
    rule = require_on_each(
        Operation.DELETE, TOPIC, field, "responses", build_error, name=name_of, or_cluster=True
    )
    return await rule(handle, request, context)


def _configs(operation: Operation, response_field: str) -> Rule:
    """Return a rule that requires `operation` on the topic or group, or on the cluster for other config resources."""
    kinds = {config_entries.TOPIC: TOPIC, config_entries.GROUP: GROUP}

    async def rule(handle: Handler, request: Decoded, context: RequestContext) -> Body:
        allowed, denied = [], []
        for item in request.resources:
            kind = kinds.get(item.resource_type, CLUSTER)
            name = CLUSTER_NAME if kind is CLUSTER else item.resource_name
            if context.permissions.require(operation, kind, name):
                allowed.append(item)
                continue
            denied.append(
                {
                    "error_code": AUTHORIZATION_ERRORS[kind],
                    "error_message": context.permissions.refusal(operation, kind, name),
                    "resource_type": item.resource_type,
                    "resource_name": item.resource_name,
                }
            )
        request.resources = tuple(allowed)
        body = dict(await handle(request, context)) if allowed else {}
        return {**body, response_field: [*_list(body, response_field), *denied]}

    return rule


async def _describe_topic_partitions(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require DESCRIBE on each topic. A request for all topics is filtered; named topics get an error on the
    first page.
    """
    may = context.permissions.may
    if not request.topics:
        topics = context.services.controller.topics
        request.topics = tuple(
            SimpleNamespace(name=name) for name in topics if may(Operation.DESCRIBE, TOPIC, name)
        )
        return await handle(request, context) if request.topics else {"topics": []}
    rule = require_on_each(Operation.DESCRIBE, TOPIC, "topics", "topics", _topic_error)
    body = dict(await rule(handle, request, context))
    if request.cursor is not None:
        body["topics"] = [topic for topic in _list(body, "topics") if topic["error_code"] != TOPIC_DENIED]
    return body


async def _find_coordinator(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require DESCRIBE on the group or transactional id."""
    kinds = {0: GROUP, 1: TRANSACTION}
    kind = kinds.get(request.key_type)
    if kind is None:
        return await handle(request, context)

    def build_error(key: str, code: ErrorCode, message: str) -> Body:
        key_field = {"key": key} if context.api_version >= 4 else {}
        return {**key_field, "error_code": code, "error_message": message, "node_id": -1, "port": -1}

    if context.api_version >= 4:
        rule = require_on_each(
            Operation.DESCRIBE,
            kind,
            "coordinator_keys",
            "coordinators",
            build_error,
            name=lambda key, _: str(key),
        )
        return await rule(handle, request, context)
    if context.permissions.require(Operation.DESCRIBE, kind, request.key):
        return await handle(request, context)
    return build_error(
        request.key,
        AUTHORIZATION_ERRORS[kind],
        context.permissions.refusal(Operation.DESCRIBE, kind, request.key),
    )


async def _init_producer_id(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require WRITE on the transactional id or, without one, IDEMPOTENT_WRITE on the cluster or WRITE on any topic."""
    permissions, transactional_id = context.permissions, request.transactional_id
    code = ErrorCode.NONE
    if transactional_id is not None:
        if not permissions.require(Operation.WRITE, TRANSACTION, transactional_id):
            code = TRANSACTION_DENIED
    elif not permissions.may(Operation.IDEMPOTENT_WRITE, CLUSTER) and not permissions.may_write_any_topic():
        code = CLUSTER_DENIED
        permissions.require(Operation.IDEMPOTENT_WRITE, CLUSTER)  # reports the denial
    if code is ErrorCode.NONE:
        return await handle(request, context)
    return {"error_code": code, "producer_id": -1, "producer_epoch": -1}


def require_on_transactional_id(then: Rule = no_permission_required) -> Rule:
    """Return a rule that requires WRITE on the request's transactional id, and then applies the rule `then`."""

    async def rule(handle: Handler, request: Decoded, context: RequestContext) -> Body:
        if context.permissions.require(Operation.WRITE, TRANSACTION, request.transactional_id):
            return await then(handle, request, context)
        return {"error_code": TRANSACTION_DENIED}

    return rule


async def _add_partitions_to_txn(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require WRITE on the transactional id and each topic. If one topic is denied, nothing is added."""
    require = context.permissions.require
    topics = request.v3_and_below_topics
    if require(Operation.WRITE, TRANSACTION, request.v3_and_below_transactional_id):
        codes = {
            topic.name: ErrorCode.OPERATION_NOT_ATTEMPTED
            if require(Operation.WRITE, TOPIC, topic.name)
            else TOPIC_DENIED
            for topic in topics
        }
        if TOPIC_DENIED not in codes.values():
            return await handle(request, context)
    else:
        codes = {topic.name: TRANSACTION_DENIED for topic in topics}
    return {
        "results_by_topic_v3_and_below": [
            {
                "name": topic.name,
                "results_by_partition": [
                    {"partition_index": partition, "partition_error_code": codes[topic.name]}
                    for partition in topic.partitions
                ],
            }
            for topic in topics
        ]
    }


async def _describe_transactions(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require DESCRIBE on each transactional id, and omit topics that the client may not describe."""
    body = await _authorize_transactional_ids(handle, request, context)
    may = context.permissions.may
    return {
        **body,
        "transaction_states": [
            {
                **entry,
                "topics": [
                    topic for topic in entry["topics"] if may(Operation.DESCRIBE, TOPIC, topic["topic"])
                ],
            }
            if entry.get("topics")
            else entry
            for entry in body["transaction_states"]
        ],
    }


async def _list_transactions(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Omit transactions that the client may not describe."""
    body = await handle(request, context)
    may = context.permissions.may
    return {
        **body,
        "transaction_states": [
            entry
            async for entry in paced(body["transaction_states"], ITEMS_PER_ITERATION)
            if may(Operation.DESCRIBE, TRANSACTION, entry["transactional_id"])
        ],
    }


async def _list_groups(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Omit groups that the client may not describe, unless it has DESCRIBE on the cluster."""
    body = await handle(request, context)
    may = context.permissions.may
    if may(Operation.DESCRIBE, CLUSTER):
        return body
    return {
        **body,
        "groups": [
            entry
            async for entry in paced(body["groups"], ITEMS_PER_ITERATION)
            if may(Operation.DESCRIBE, GROUP, entry["group_id"])
        ],
    }


async def _consumer_heartbeat(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require DESCRIBE on each topic subscribed by name. The handler filters topics matched by a regular expression."""
    require = context.permissions.require
    if all(require(Operation.DESCRIBE, TOPIC, name) for name in request.subscribed_topic_names or ()):
        return await handle(request, context)
    return {"error_code": TOPIC_DENIED}


async def _streams_heartbeat(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require DESCRIBE on each topic of the topology. The handler checks CREATE for internal topics."""
    parts = request.topology.subtopologies if request.topology is not None else ()
    topics = {
        name
        for part in parts
        for name in (
            *part.source_topics,
            *part.repartition_sink_topics,
            *(topic.name for topic in (*part.repartition_source_topics, *part.state_changelog_topics)),
        )
    }
    if all(context.permissions.require(Operation.DESCRIBE, TOPIC, name) for name in topics):
        return await handle(request, context)
    return {"error_code": TOPIC_DENIED}


_commit_error = _with_id(_partition_errors())
_authorize_commit_topics = require_on_each(
    Operation.READ, TOPIC, "topics", "topics", _commit_error, name=_name_or_id
)


async def _offset_commit(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require READ on the group and each topic."""
    if context.permissions.require(Operation.READ, GROUP, request.group_id):
        return await _authorize_commit_topics(handle, request, context)
    return {"topics": [_commit_error(topic, GROUP_DENIED, "") for topic in request.topics]}


async def _txn_offset_commit(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require WRITE on the transactional id, and READ on the group and each topic."""
    require = context.permissions.require
    if not require(Operation.WRITE, TRANSACTION, request.transactional_id):
        code = TRANSACTION_DENIED
    elif not require(Operation.READ, GROUP, request.group_id):
        code = GROUP_DENIED
    else:
        return await _authorize_commit_topics(handle, request, context)
    return {"topics": [_commit_error(topic, code, "") for topic in request.topics]}


async def _write_txn_markers(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require ALTER or CLUSTER_ACTION on the cluster."""
    permissions = context.permissions
    if permissions.may(Operation.CLUSTER_ACTION, CLUSTER) or permissions.require(Operation.ALTER, CLUSTER):
        return await handle(request, context)
    build_error = _partition_errors("partition_indexes", None)
    return {
        "markers": [
            {
                "producer_id": marker.producer_id,
                "topics": [build_error(topic, CLUSTER_DENIED, "") for topic in marker.topics],
            }
            for marker in request.markers
        ]
    }


_offset_fetch_error = _partition_errors(
    "partition_indexes", None, committed_offset=-1, committed_leader_epoch=-1, metadata=""
)


async def _offset_fetch(handle: Handler, request: Decoded, context: RequestContext) -> Body:
    """Require DESCRIBE on the group and each topic. A request for all topics is filtered instead."""
    require = context.permissions.require
    if context.api_version < 8:
        if require(Operation.DESCRIBE, GROUP, request.group_id):
            return await _offsets(handle, request, context, _offset_fetch_error)
        # Version 1 has only partition-level errors.
        topics = request.topics if context.api_version < 2 else ()
        return {
            "topics": [_offset_fetch_error(topic, GROUP_DENIED, "") for topic in topics],
            "error_code": GROUP_DENIED,
        }

    async def handle_one(group: Decoded, context: RequestContext) -> Body:
        request.groups = (group,)
        response: Body = (await handle(request, context))["groups"][0]
        return response

    responses: list[Body] = []
    async for group in paced(request.groups, GROUPS_PER_ITERATION):
        if require(Operation.DESCRIBE, GROUP, group.group_id):
            body = await _offsets(handle_one, group, context, _with_id(_offset_fetch_error))
            responses.append({"group_id": group.group_id, **body})
        else:
            responses.append({"group_id": group.group_id, "topics": [], "error_code": GROUP_DENIED})
    return {"groups": responses}


async def _offsets(
    handle: Handler, group: Decoded, context: RequestContext, build_error: ErrorBuilder
) -> Body:
    """Fetch the offsets of one authorized group, requiring DESCRIBE on each topic."""
    if group.topics is None:
        body = await handle(group, context)
        may = context.permissions.may
        return {
            **body,
            "topics": [entry for entry in body["topics"] if may(Operation.DESCRIBE, TOPIC, entry["name"])],
        }
    rule = require_on_each(Operation.DESCRIBE, TOPIC, "topics", "topics", build_error, name=_name_or_id)
    return await rule(handle, group, context)


def _log_dir_errors(request: Decoded, code: ErrorCode, _message: str) -> Body:
    return {
        "results": [
            {
                "topic_name": topic.name,
                "partitions": [{"partition_index": index, "error_code": code} for index in topic.partitions],
            }
            for directory in request.dirs
            for topic in directory.topics
        ]
    }


def _reassignment_errors(request: Decoded, code: ErrorCode, message: str) -> Body:
    build_error = _partition_errors(error_message=message)
    return {
        **_top_level_error(request, code, message),
        "responses": [build_error(topic, code, message) for topic in request.topics],
    }


def _election_errors(request: Decoded, code: ErrorCode, message: str) -> Body:
    return {
        "error_code": code,
        "replica_election_results": [
            {
                "topic": topic.topic,
                "partition_result": [
                    {"partition_id": index, "error_code": code, "error_message": message}
                    for index in topic.partitions
                ],
            }
            for topic in request.topic_partitions or ()
        ],
    }


def _user_errors(request: Decoded, code: ErrorCode, message: str) -> Body:
    names = dict.fromkeys(entry.name for entry in (*request.deletions, *request.upsertions))
    return {"results": [{"user": name, "error_code": code, "error_message": message} for name in names]}


def _quota_errors(request: Decoded, code: ErrorCode, message: str) -> Body:
    return {
        "entries": [
            {"error_code": code, "error_message": message, "entity": entry.entity}
            for entry in request.entries
        ]
    }


def _describe_group_error(group_id: str, code: ErrorCode, message: str) -> Body:
    return {"group_id": group_id, "error_code": code, "error_message": message}


def _delete_group_error(group_id: str, code: ErrorCode, _message: str) -> Body:
    return {"group_id": group_id, "error_code": code}


def _describe_transaction_error(transactional_id: str, code: ErrorCode, _message: str) -> Body:
    return {"transactional_id": transactional_id, "error_code": code}


def _share_offsets_error(group: Decoded, code: ErrorCode, message: str) -> Body:
    return {"group_id": group.group_id, "error_code": code, "error_message": message}


_alter_offsets_errors = _partition_errors(topic="topic_name")


def _delete_offsets_error(topic: Decoded, code: ErrorCode, message: str) -> Body:
    return {"topic_name": topic.topic_name, "error_code": code, "error_message": message}


def _topic_name(topic: Decoded, _context: RequestContext) -> str:
    return str(topic.topic_name)


def _item_as_name(name: Decoded, _context: RequestContext) -> str:
    return str(name)


_authorize_transactional_ids = require_on_each(
    Operation.DESCRIBE,
    TRANSACTION,
    "transactional_ids",
    "transaction_states",
    _describe_transaction_error,
    name=_item_as_name,
)


RULES: Mapping[int, Rule] = {
    ApiKey.API_VERSIONS: no_permission_required,
    ApiKey.SASL_HANDSHAKE: no_permission_required,
    ApiKey.SASL_AUTHENTICATE: no_permission_required,
    ApiKey.DESCRIBE_CLUSTER: no_permission_required,
    ApiKey.PRODUCE: checked_by_handler,
    ApiKey.FETCH: checked_by_handler,
    ApiKey.METADATA: checked_by_handler,
    ApiKey.LIST_OFFSETS: require_on_each(
        Operation.DESCRIBE, TOPIC, "topics", "topics", _partition_errors(timestamp=-1, offset=-1)
    ),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: require_on_each(
        Operation.DESCRIBE,
        TOPIC,
        "topics",
        "topics",
        _partition_errors(index="partition", topic="topic"),
        name=lambda topic, _: str(topic.topic),
    ),
    ApiKey.DESCRIBE_PRODUCERS: require_on_each(
        Operation.READ, TOPIC, "topics", "topics", _partition_errors("partition_indexes", None)
    ),
    ApiKey.DELETE_RECORDS: require_on_each(
        Operation.DELETE, TOPIC, "topics", "topics", _partition_errors(low_watermark=-1)
    ),
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: _describe_topic_partitions,
    ApiKey.CREATE_TOPICS: _create_topics,
    ApiKey.DELETE_TOPICS: _delete_topics,
    ApiKey.CREATE_PARTITIONS: require_on_each(Operation.ALTER, TOPIC, "topics", "results", _named_error),
    ApiKey.DESCRIBE_CONFIGS: _configs(Operation.DESCRIBE_CONFIGS, "results"),
    ApiKey.ALTER_CONFIGS: _configs(Operation.ALTER_CONFIGS, "responses"),
    ApiKey.INCREMENTAL_ALTER_CONFIGS: _configs(Operation.ALTER_CONFIGS, "responses"),
    ApiKey.LIST_CONFIG_RESOURCES: require_on_cluster(Operation.DESCRIBE_CONFIGS, _top_level_error_code),
    ApiKey.FIND_COORDINATOR: _find_coordinator,
    ApiKey.JOIN_GROUP: require_on_group(Operation.READ),
    ApiKey.SYNC_GROUP: require_on_group(Operation.READ),
    ApiKey.HEARTBEAT: require_on_group(Operation.READ),
    ApiKey.LEAVE_GROUP: require_on_group(Operation.READ),
    ApiKey.OFFSET_COMMIT: _offset_commit,
    ApiKey.OFFSET_FETCH: _offset_fetch,
    ApiKey.OFFSET_DELETE: require_on_group(
        Operation.DELETE, require_on_each(Operation.READ, TOPIC, "topics", "topics", _partition_errors())
    ),
    ApiKey.LIST_GROUPS: _list_groups,
    ApiKey.DESCRIBE_GROUPS: require_on_each(
        Operation.DESCRIBE, GROUP, "groups", "groups", _describe_group_error, name=_item_as_name
    ),
    ApiKey.CONSUMER_GROUP_HEARTBEAT: require_on_group(Operation.READ, _consumer_heartbeat),
    ApiKey.CONSUMER_GROUP_DESCRIBE: require_on_each(
        Operation.DESCRIBE, GROUP, "group_ids", "groups", _describe_group_error, name=_item_as_name
    ),
    ApiKey.SHARE_GROUP_HEARTBEAT: require_on_group(Operation.READ, _consumer_heartbeat),
    ApiKey.SHARE_GROUP_DESCRIBE: require_on_each(
        Operation.DESCRIBE, GROUP, "group_ids", "groups", _describe_group_error, name=_item_as_name
    ),
    ApiKey.SHARE_FETCH: require_on_group(Operation.READ),
    ApiKey.SHARE_ACKNOWLEDGE: require_on_group(Operation.READ),
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: require_on_each(
        Operation.DESCRIBE,
        GROUP,
        "groups",
        "groups",
        _share_offsets_error,
        name=lambda group, _: str(group.group_id),
    ),
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: require_on_group(
        Operation.READ,
        require_on_each(
            Operation.READ, TOPIC, "topics", "responses", _alter_offsets_errors, name=_topic_name
        ),
    ),
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: require_on_group(
        Operation.DELETE,
        require_on_each(
            Operation.READ, TOPIC, "topics", "responses", _delete_offsets_error, name=_topic_name
        ),
    ),
    ApiKey.STREAMS_GROUP_HEARTBEAT: require_on_group(Operation.READ, _streams_heartbeat),
    ApiKey.STREAMS_GROUP_DESCRIBE: require_on_each(
        Operation.DESCRIBE, GROUP, "group_ids", "groups", _describe_group_error, name=_item_as_name
    ),
    ApiKey.DELETE_GROUPS: require_on_each(
        Operation.DELETE, GROUP, "groups_names", "results", _delete_group_error, name=_item_as_name
    ),
    ApiKey.INIT_PRODUCER_ID: _init_producer_id,
    ApiKey.ADD_PARTITIONS_TO_TXN: _add_partitions_to_txn,
    ApiKey.ADD_OFFSETS_TO_TXN: require_on_transactional_id(require_on_group(Operation.READ)),
    ApiKey.END_TXN: require_on_transactional_id(),
    ApiKey.TXN_OFFSET_COMMIT: _txn_offset_commit,
    ApiKey.WRITE_TXN_MARKERS: _write_txn_markers,
    ApiKey.DESCRIBE_TRANSACTIONS: _describe_transactions,
    ApiKey.LIST_TRANSACTIONS: _list_transactions,
    ApiKey.DESCRIBE_ACLS: require_on_cluster(Operation.DESCRIBE),
    ApiKey.DESCRIBE_LOG_DIRS: require_on_cluster(Operation.DESCRIBE, _top_level_error_code),
    ApiKey.DESCRIBE_QUORUM: require_on_cluster(Operation.DESCRIBE),
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: require_on_cluster(Operation.DESCRIBE),
    ApiKey.LIST_PARTITION_REASSIGNMENTS: require_on_cluster(Operation.DESCRIBE),
    ApiKey.DESCRIBE_CLIENT_QUOTAS: require_on_cluster(Operation.DESCRIBE_CONFIGS),
    ApiKey.ALTER_CLIENT_QUOTAS: require_on_cluster(Operation.ALTER_CONFIGS, _quota_errors),
    ApiKey.CREATE_ACLS: require_on_cluster(Operation.ALTER, _error_per_item("results", "creations")),
    ApiKey.DELETE_ACLS: require_on_cluster(Operation.ALTER, _error_per_item("filter_results", "filters")),
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: require_on_cluster(Operation.ALTER, _user_errors),
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: require_on_cluster(Operation.ALTER, _reassignment_errors),
    ApiKey.ALTER_REPLICA_LOG_DIRS: require_on_cluster(Operation.ALTER, _log_dir_errors),
    ApiKey.ELECT_LEADERS: require_on_cluster(Operation.ALTER, _election_errors),
    ApiKey.UPDATE_FEATURES: require_on_cluster(Operation.ALTER),
}
