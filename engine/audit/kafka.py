"""Audits Kafka API requests.

`attach` wraps the handlers only while auditing is enabled, and a hot-path handler only if its event type is
enabled, so that disabled auditing costs nothing.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import Any, TypeAlias

import msgspec

from engine.audit.effects import effect_events
from engine.audit.events import CREATE, DELETE, LOGIN, LOGON, OTHER, READ, REQUEST, UPDATE, Client, Event
from engine.audit.log import QUEUE_FULL_MESSAGE, AuditLog
from engine.controller.submissions import Submission, collect_submissions
from engine.kafka import authorization
from engine.kafka.call import Call
from engine.kafka.connection import KafkaConnection
from engine.kafka.context import RequestContext, Services
from engine.kafka.dispatch import Api, CloseConnection, ColdApi, DispatchTable, HotApi
from engine.kafka.permissions import AUTHORIZATION_ERRORS, AuthorizationRules, Authorizer, Permissions
from engine.model.ids import TopicId
from engine.model.topic_name import AUDIT_LOG
from engine.security.acls import Operation, Resource
from engine.security.session import Session
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError
from engine.wire.fetch import decode_fetch
from engine.wire.produce import decode_produce

Body: TypeAlias = Mapping[str, Any]
Names: TypeAlias = tuple[tuple[str, str], ...]

MANAGEMENT, PRODUCE, CONSUME, DESCRIBE, HEARTBEAT = (
    "management",
    "produce",
    "consume",
    "describe",
    "heartbeat",
)
AUTHENTICATE = "authenticate"

EVENT_TYPES: Mapping[ApiKey, tuple[str, int]] = {
    ApiKey.CREATE_TOPICS: (MANAGEMENT, CREATE),
    ApiKey.CREATE_PARTITIONS: (MANAGEMENT, CREATE),
    ApiKey.CREATE_ACLS: (MANAGEMENT, CREATE),
    ApiKey.DELETE_TOPICS: (MANAGEMENT, DELETE),
    ApiKey.DELETE_RECORDS: (MANAGEMENT, DELETE),
    ApiKey.DELETE_ACLS: (MANAGEMENT, DELETE),
    ApiKey.DELETE_GROUPS: (MANAGEMENT, DELETE),
    ApiKey.OFFSET_DELETE: (MANAGEMENT, DELETE),
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: (MANAGEMENT, DELETE),
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: (MANAGEMENT, UPDATE),
    ApiKey.ALTER_CONFIGS: (MANAGEMENT, UPDATE),
    ApiKey.INCREMENTAL_ALTER_CONFIGS: (MANAGEMENT, UPDATE),
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: (MANAGEMENT, UPDATE),
    ApiKey.ALTER_REPLICA_LOG_DIRS: (MANAGEMENT, UPDATE),
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: (MANAGEMENT, UPDATE),
    ApiKey.ALTER_CLIENT_QUOTAS: (MANAGEMENT, UPDATE),
    ApiKey.ELECT_LEADERS: (MANAGEMENT, UPDATE),
    ApiKey.UPDATE_FEATURES: (MANAGEMENT, UPDATE),
    ApiKey.PRODUCE: (PRODUCE, CREATE),
    ApiKey.INIT_PRODUCER_ID: (PRODUCE, OTHER),
    ApiKey.ADD_PARTITIONS_TO_TXN: (PRODUCE, OTHER),
    ApiKey.ADD_OFFSETS_TO_TXN: (PRODUCE, OTHER),
    ApiKey.END_TXN: (PRODUCE, OTHER),
    ApiKey.TXN_OFFSET_COMMIT: (CONSUME, UPDATE),
    ApiKey.WRITE_TXN_MARKERS: (MANAGEMENT, UPDATE),
    ApiKey.FETCH: (CONSUME, READ),
    ApiKey.LIST_OFFSETS: (CONSUME, READ),
    ApiKey.JOIN_GROUP: (CONSUME, OTHER),
    ApiKey.SYNC_GROUP: (CONSUME, OTHER),
    ApiKey.LEAVE_GROUP: (CONSUME, OTHER),
    ApiKey.OFFSET_COMMIT: (CONSUME, UPDATE),
    ApiKey.SHARE_FETCH: (CONSUME, READ),
    ApiKey.SHARE_ACKNOWLEDGE: (CONSUME, UPDATE),
    ApiKey.HEARTBEAT: (HEARTBEAT, OTHER),
    ApiKey.SHARE_GROUP_HEARTBEAT: (HEARTBEAT, OTHER),
    ApiKey.CONSUMER_GROUP_HEARTBEAT: (HEARTBEAT, OTHER),
    ApiKey.STREAMS_GROUP_HEARTBEAT: (HEARTBEAT, OTHER),
    ApiKey.METADATA: (DESCRIBE, READ),
    ApiKey.FIND_COORDINATOR: (DESCRIBE, READ),
    ApiKey.OFFSET_FETCH: (DESCRIBE, READ),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: (DESCRIBE, READ),
    ApiKey.LIST_GROUPS: (DESCRIBE, READ),
    ApiKey.LIST_TRANSACTIONS: (DESCRIBE, READ),
    ApiKey.LIST_PARTITION_REASSIGNMENTS: (DESCRIBE, READ),
    ApiKey.LIST_CONFIG_RESOURCES: (DESCRIBE, READ),
    ApiKey.DESCRIBE_ACLS: (DESCRIBE, READ),
    ApiKey.DESCRIBE_CLIENT_QUOTAS: (DESCRIBE, READ),
    ApiKey.DESCRIBE_CLUSTER: (DESCRIBE, READ),
    ApiKey.DESCRIBE_CONFIGS: (DESCRIBE, READ),
    ApiKey.DESCRIBE_GROUPS: (DESCRIBE, READ),
    ApiKey.CONSUMER_GROUP_DESCRIBE: (DESCRIBE, READ),
    ApiKey.SHARE_GROUP_DESCRIBE: (DESCRIBE, READ),
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: (DESCRIBE, READ),
    ApiKey.STREAMS_GROUP_DESCRIBE: (DESCRIBE, READ),
    ApiKey.DESCRIBE_LOG_DIRS: (DESCRIBE, READ),
    ApiKey.DESCRIBE_PRODUCERS: (DESCRIBE, READ),
    ApiKey.DESCRIBE_QUORUM: (DESCRIBE, READ),
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: (DESCRIBE, READ),
    ApiKey.DESCRIBE_TRANSACTIONS: (DESCRIBE, READ),
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: (DESCRIBE, READ),
}
"""The event type (`audit_enabled_event_types`) and OCSF activity of each API."""

_RESOURCE_FIELDS = {
    "topics": "topic",
    "v3_and_below_topics": "topic",
    "topic_names": "topic",
    "topic_partitions": "topic",
    "group_id": "group",
    "groups": "group",
    "group_ids": "group",
    "groups_names": "group",
    "transactional_id": "transactional_id",
    "v3_and_below_transactional_id": "transactional_id",
    "transactional_ids": "transactional_id",
    "users": "user",
    "deletions": "user",
    "upsertions": "user",
}
"""Request fields that contain resource names, and the type of those resources."""
_CONFIG_RESOURCE_TYPES = {2: "topic", 4: "broker", 8: "broker_logger", 16: "client_metrics", 32: "group"}
"""The names of Kafka's config resource types, by code."""
_ACL_TYPES = {int(each): each.name.lower() for each in Resource}
_ERROR_FIELDS = ("error_code", "partition_error_code")
_RESULT_NAME_FIELDS = ("name", "topic", "topic_name", "group_id", "resource_name", "user")
RESOURCES_MAX = 100
"""The maximum number of resources per event. A request with more produces several events."""
ERRORS_MAX = 5


def attach(log: AuditLog, services: Services, unwrapped: DispatchTable) -> None:
    """Install or remove the audit wrappers according to the log's rules. `unwrapped` has the unwrapped handlers."""
    rules = log.rules
    services.serve_cold = _audited_cold_handler(log) if rules.enabled else None
    services.audit_auto_creation = partial(_audit_auto_creation, log)
    audited_keys = {
        key for key, (kind, _) in EVENT_TYPES.items() if rules.enabled and kind in rules.event_types
    }
    services.dispatch = DispatchTable(
        [_audited_hot_api(log, api) if api.key in audited_keys else api for api in unwrapped.apis]
    )
    if services.logins is not None:
        recorded = rules.enabled and AUTHENTICATE in rules.event_types
        services.logins.on_login = _login_recorder(log) if recorded else None


# ---- authentication


def _login_recorder(log: AuditLog) -> Callable[[KafkaConnection, str, str, str], None]:
    def record(connection: KafkaConnection, user: str, mechanism: str, error: str) -> None:
        principal = f"User:{user[:300]}"
        if log.rules.records(AUTHENTICATE, principal):
            session = connection.session
            client = Client(
                principal, session.host, 0 if error else session.port, "", session.listener, session.tls
            )
            log.note(Event(LOGIN, LOGON, "kafka", client, mechanism, (), error[:300]))

    return record


# ---- cold-path requests, handled by coroutines


def _audited_cold_handler(log: AuditLog) -> Callable[[ColdApi, Any, RequestContext], Any]:
    async def serve(api: ColdApi, request: Any, context: RequestContext) -> Body:  # noqa: ANN401 - decoded
        kind, activity = EVENT_TYPES.get(ApiKey(api.key), ("", OTHER))
        session = context.session
        if not log.rules.records(kind, str(session.principal)):
            return await authorization.serve(api, request, context)
        resources = tuple(
            _resources(request, context.services)
        )  # authorization removes denied entries from the request
        if log.full and not await log.wait_for_space():
            return await _queue_full_response(api, request, context)
        client = _client(context.client_id, session)
        with collect_submissions() as submissions:
            try:
                body = await authorization.serve(api, request, context)
            except CloseConnection as error:
                _record_events(log, api, activity, client, resources, str(error)[:300])
                raise
            finally:
                recorded = _record_effects(
                    log, Event(REQUEST, activity, "kafka", client, ApiKey(api.key).name.lower()), submissions
                )
        remaining = tuple(each for each in resources if each not in recorded)
        if remaining or not recorded:
            for outcome, names in _by_outcome(remaining, body).items():
                _record_events(log, api, activity, client, tuple(names), outcome)
        return body

    return serve


@contextmanager
def _audit_auto_creation(log: AuditLog, session: Session) -> Iterator[None]:
    with collect_submissions() as submissions:
        try:
            yield
        finally:
            if log.rules.records(MANAGEMENT, str(session.principal)):
                _record_effects(
                    log,
                    Event(REQUEST, CREATE, "kafka", _client("", session), "auto_create_topics"),
                    submissions,
                )


def _record_effects(log: AuditLog, request: Event, submissions: list[Submission]) -> set[tuple[str, str]]:
    """Audit the changes that a request made through the controller, and return their resources."""
    events = list(effect_events(request, submissions))
    log.note_effects(events)
    return {event.resources[0] for event in events}


def _by_outcome(resources: Names, body: Body) -> dict[str, list[tuple[str, str]]]:
    """Group resources by the errors in their part of a response, or in all of it if no part names them."""
    overall = ", ".join(_errors(body))
    if not overall or not resources or body.get("error_code"):
        return {overall: list(resources)}
    parts = {
        part[field]: part
        for value in body.values()
        if isinstance(value, list | tuple)
        for part in value
        if isinstance(part, Mapping)
        for field in _RESULT_NAME_FIELDS
        if field in part
    }
    grouped: dict[str, list[tuple[str, str]]] = {}
    for kind, name in resources:
        grouped.setdefault(", ".join(_errors(parts[name])) if name in parts else overall, []).append(
            (kind, name)
        )
    return grouped


async def record_topic(
    log: AuditLog,
    services: Services,
    context: tuple[str, Any],
    key: ApiKey,
    topic: str | None,
    error: str,
) -> bool:
    """Audit an HTTP Proxy operation on a topic as the Kafka request `key`.

    `context` is (client id, session); `topic` is None for all topics. Returns False if the audit queue is
    full and the operation must be rejected.
    """
    client_id, session = context
    kind, activity = EVENT_TYPES[key]
    api = services.dispatch.find(key)
    if api is None or not log.rules.records(kind, str(session.principal)):
        return True
    if log.full and not await log.wait_for_space():
        return False
    _record_events(
        log, api, activity, _client(client_id, session), () if topic is None else (("topic", topic),), error
    )
    return True


def _client(client_id: str | None, session: Session) -> Client:
    return Client(
        str(session.principal), session.host, session.port, client_id or "", session.listener, session.tls
    )


def _record_events(
    log: AuditLog, api: Api, activity: int, client: Client, resources: Names, error: str
) -> None:
    excluded = log.rules.excluded_topics
    if EVENT_TYPES[ApiKey(api.key)][0] != MANAGEMENT:
        excluded |= {AUDIT_LOG}  # otherwise a reader of the audit log would never reach its end
    kept = tuple(resource for resource in resources if resource[0] != "topic" or resource[1] not in excluded)
    if resources and not kept:
        return
    for start in range(0, max(len(kept), 1), RESOURCES_MAX):
        chunk = kept[start : start + RESOURCES_MAX]
        log.note(Event(REQUEST, activity, "kafka", client, ApiKey(api.key).name.lower(), chunk, error))


def _resources(request: Any, services: Services) -> Iterator[tuple[str, str]]:  # noqa: ANN401 - decoded
    """Yield the distinct (type, name) pairs of the resources in a request."""
    resources: dict[tuple[str, str], None] = {}
    for field, kind in _RESOURCE_FIELDS.items():
        value = getattr(request, field, None)
        for item in (value,) if isinstance(value, str) else value or ():
            name = _name(item, services)
            if name:
                resources[kind, name] = None
    for field in ("resources", "creations"):
        kinds = _CONFIG_RESOURCE_TYPES if field == "resources" else _ACL_TYPES
        for item in getattr(request, field, None) or ():
            resources[kinds.get(item.resource_type, str(item.resource_type)), str(item.resource_name)] = None
    for item in getattr(request, "filters", None) or ():
        resources[_ACL_TYPES.get(item.resource_type_filter, "any"), str(item.resource_name_filter or "*")] = (
            None
        )
    for item in (*(getattr(request, "dirs", None) or ()), *(getattr(request, "markers", None) or ())):
        resources |= {("topic", str(topic.name)): None for topic in item.topics}
    for entry in getattr(request, "entries", None) or ():  # quotas
        resources |= {
            (str(component.entity_type), str(component.entity_name or "*")): None
            for component in entry.entity
        }
    if hasattr(request, "key_type"):  # FindCoordinator
        kind = "transactional_id" if request.key_type == 1 else "group"
        keys = getattr(request, "coordinator_keys", None) or (request.key,)
        resources |= {(kind, str(key)): None for key in keys}
    yield from resources


def _name(item: Any, services: Services) -> str:  # noqa: ANN401 - part of a decoded request
    """Return the topic, group or user name in a request entry, which is a string or a struct."""
    if isinstance(item, str):
        return item
    for field in ("name", "topic", "topic_name", "group_id"):
        name = getattr(item, field, None)
        if name:
            return str(name)
    topic_id = getattr(item, "topic_id", None)
    topic = services.controller.topic_by_id.get(TopicId(topic_id)) if topic_id is not None else None
    return topic.name if topic is not None else str(topic_id or "")


def _errors(body: object) -> list[str]:
    """Return the distinct error names in a response, at most `ERRORS_MAX`."""
    names: dict[str, None] = {}
    pending = [body]
    while pending and len(names) < ERRORS_MAX:
        part = pending.pop()
        if isinstance(part, Mapping):
            for field in _ERROR_FIELDS:
                code = part.get(field, 0)
                if isinstance(code, int) and code:
                    names[ErrorCode.of(code).name] = None
            pending += [value for value in part.values() if isinstance(value, Mapping | list | tuple)]
        elif isinstance(part, Sequence):
            pending += [item for item in part if isinstance(item, Mapping)]
    return list(names)


_NO_PERMISSIONS = Permissions(Authorizer(rules=AuthorizationRules(enforced=True)))
_AUTHORIZATION_ERRORS = frozenset(map(int, AUTHORIZATION_ERRORS.values()))


async def _never_handle(_request: object, _context: object) -> Body:
    raise CloseConnection(QUEUE_FULL_MESSAGE)


async def _queue_full_response(api: ColdApi, request: Any, context: RequestContext) -> Body:  # noqa: ANN401 - decoded
    """Build the rejection for a full audit queue without running the handler.

    The request is authorized as a principal without permissions, and the authorization errors are then
    replaced.
    """
    rule = authorization.RULES[ApiKey(api.key)]
    body: Body = _replace_authorization_errors(
        await rule(_never_handle, request, msgspec.structs.replace(context, permissions=_NO_PERMISSIONS))
    )
    return body


def _replace_authorization_errors(part: Any) -> Any:  # noqa: ANN401 - any part of a response
    if isinstance(part, Mapping):
        fields = {name: _replace_authorization_errors(value) for name, value in part.items()}
        for field in _ERROR_FIELDS:
            if fields.get(field) in _AUTHORIZATION_ERRORS:
                fields[field] = ErrorCode.BROKER_NOT_AVAILABLE
                if "error_message" in fields:
                    fields["error_message"] = QUEUE_FULL_MESSAGE
        return fields
    return [_replace_authorization_errors(item) for item in part] if isinstance(part, list | tuple) else part


# ---- hot-path requests: Produce, Fetch and Metadata


def _audited_hot_api(log: AuditLog, api: Api) -> Api:
    """Wrap a hot-path handler so that it audits each request before handling it."""
    names = _HOT_PATH_TOPIC_READERS.get(ApiKey(api.key))
    if not isinstance(api, HotApi) or names is None:
        return api
    handler, (topics_of, operation) = api.handle, names
    kind, activity = EVENT_TYPES[ApiKey(api.key)]

    def record(call: Call) -> None:
        client = _client(call.client_id, call.session)
        permissions = call.connection.permissions
        allowed: dict[bool, list[tuple[str, str]]] = {True: [], False: []}
        for name in dict.fromkeys(topics_of(call)):
            allowed[permissions.may(operation, Resource.TOPIC, name)].append(("topic", name))
        if allowed[True] or not allowed[False]:
            _record_events(log, api, activity, client, tuple(allowed[True]), "")
        if allowed[False]:
            error = ErrorCode.TOPIC_AUTHORIZATION_FAILED.name
            _record_events(log, api, activity, client, tuple(allowed[False]), error)

    async def wait_and_handle(call: Call) -> None:
        if not await log.wait_for_space():
            call.close(QUEUE_FULL_MESSAGE)
            return
        try:
            record(call)
            handler(call)
        except Exception as error:
            call.close(f"{ApiKey(api.key).name}: {error}")
            if not isinstance(error, CloseConnection | DecodeError):
                raise

    def handle(call: Call) -> None:
        if not log.rules.records(kind, str(call.session.principal)):
            handler(call)
        elif log.full and log.rules.rejects:
            services = call.services
            task = services.loop.create_task(wait_and_handle(call))
            services.tasks.add(task)
            task.add_done_callback(services.tasks.discard)
        else:
            record(call)
            handler(call)

    return replace(api, handle=handle)


def _produce_topics(call: Call) -> Iterable[str]:
    request = decode_produce(call.api_version, call.frame, call.body_at)
    return _topic_names(call, ((name, topic_id) for name, topic_id, _ in request.topics))


def _fetch_topics(call: Call) -> Iterable[str]:
    """Return all topics of the fetch session, including those that an incremental request omits."""
    request = decode_fetch(call.api_version, call.frame, call.body_at)
    requested = [(name, topic_id) for name, topic_id, _ in request.topics]
    session_topics = call.services.fetch_sessions.topics_of(request.session_id)
    kept = [(None, topic) if not isinstance(topic, str) else (topic, None) for topic in session_topics]
    return _topic_names(call, (*kept, *requested))


def _metadata_topics(call: Call) -> Iterable[str]:
    request = cold.decode_request(ApiKey.METADATA, call.api_version, call.frame, call.body_at)
    return [name for item in request.topics or () if (name := _name(item, call.services))]


def _topic_names(call: Call, topics: Iterable[tuple[str | None, Any]]) -> Iterator[str]:
    for name, topic_id in topics:
        yield (
            name or "" if topic_id is None else call.services.partitions.topic_name(topic_id) or str(topic_id)
        )


_HOT_PATH_TOPIC_READERS: Mapping[ApiKey, tuple[Callable[[Call], Iterable[str]], Operation]] = {
    ApiKey.PRODUCE: (_produce_topics, Operation.WRITE),
    ApiKey.FETCH: (_fetch_topics, Operation.READ),
    ApiKey.METADATA: (_metadata_topics, Operation.DESCRIBE),
}
