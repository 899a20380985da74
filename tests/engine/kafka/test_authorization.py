"""Authorization of every Kafka API, for principals with no ACLs, some ACLs or superuser status."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from engine.kafka import authorization
from engine.kafka.authorization import RULES, checked_by_handler, no_permission_required
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import HotApi
from engine.kafka.permissions import AuthorizationRules, Authorizer, Permissions
from engine.security.acls import Acl, AclIndex, Operation, Pattern, Permission, Resource
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from tests.engine.kafka.sample_requests import (
    ALICE,
    CLUSTER,
    SAMPLE_REQUESTS,
    T_ID,
    TABLE,
    TOPIC,
    codes,
    versions,
)

FILTERED_APIS = {ApiKey.LIST_GROUPS, ApiKey.LIST_TRANSACTIONS}
"""APIs that omit unauthorized results instead of returning an error."""


def permissions(*acls, **rules):
    index = AclIndex()
    for kind, name, operation, *pattern in acls:
        index.add(
            Acl(
                resource_type=kind,
                resource_name=name,
                pattern=pattern[0] if pattern else Pattern.LITERAL,
                principal="User:alice",
                host="*",
                operation=operation,
                permission=Permission.ALLOW,
            )
        )
    return Permissions(Authorizer(lambda: index, AuthorizationRules(enforced=True, **rules)), ALICE)


def authorize_and_handle(key, version, body, allowed, handle):
    """Pass a request through the codec and authorization, and return the decoded response."""
    api = replace(TABLE.find(key), handle=handle)
    topic = SimpleNamespace(name="t", topic_id=T_ID)
    controller = SimpleNamespace(topics={"t": topic}, topic_by_id={T_ID: topic})
    context = RequestContext(
        services=SimpleNamespace(controller=controller),
        api_key=key,
        api_version=version,
        client_id=None,
        session=ALICE,
        permissions=allowed,
    )
    request = cold.decode_request(key, version, cold.encode_request(key, version, body))
    response = asyncio.run(authorization.serve(api, request, context))
    return cold.decode_response(key, version, cold.encode_response(key, version, response))


async def unreachable_handler(_request, _context):
    pytest.fail("the handler was asked")


def test_every_api_has_a_rule():
    """A new API needs an entry in `RULES`, and one in `SAMPLE_REQUESTS` that proves it is denied without ACLs."""
    handler = {ApiKey(api.key) for api in TABLE.apis}
    assert handler == RULES.keys()
    open_to_all = {key for key, rule in RULES.items() if rule is no_permission_required}
    assert open_to_all == {
        ApiKey.API_VERSIONS,
        ApiKey.SASL_HANDSHAKE,
        ApiKey.SASL_AUTHENTICATE,
        ApiKey.DESCRIBE_CLUSTER,
    }
    in_handler = {key for key, rule in RULES.items() if rule is checked_by_handler}
    hot = {ApiKey(api.key) for api in TABLE.apis if isinstance(api, HotApi)}
    assert in_handler == hot - {ApiKey.API_VERSIONS}
    assert handler == open_to_all | in_handler | SAMPLE_REQUESTS.keys() | FILTERED_APIS


@pytest.mark.parametrize("key", SAMPLE_REQUESTS, ids=lambda key: key.name)
def test_request_without_acls_is_denied_before_the_handler_runs(key):
    expected, body = SAMPLE_REQUESTS[key]
    for version in versions(key):
        response = authorize_and_handle(key, version, body, permissions(), unreachable_handler)
        error_codes = set(codes(response)) - {0}
        if key in {ApiKey.DESCRIBE_LOG_DIRS, ApiKey.ELECT_LEADERS} and not error_codes:
            assert not response.results, "a version without an error code must return no data"
        else:
            assert error_codes == {expected}, version
        assert "shadow" not in repr(response)


@pytest.mark.parametrize("key", SAMPLE_REQUESTS, ids=lambda key: key.name)
def test_superusers_bypass_acls(key):
    async def handler(_request, _context):
        raise asyncio.CancelledError

    with pytest.raises(asyncio.CancelledError):
        authorize_and_handle(
            key,
            versions(key)[0],
            SAMPLE_REQUESTS[key][1],
            permissions(superusers=frozenset({"alice"})),
            handler,
        )


def test_only_authorized_topics_reach_the_handler():
    async def handler(request, _context):
        return {"results": [{"name": item.name, "error_code": 0} for item in request.topics]}

    topics = [{"name": name, "count": 2} for name in ("t", "other", "t2")]
    allowed = permissions((Resource.TOPIC, "t", Operation.ALTER, Pattern.PREFIXED))
    response = authorize_and_handle(ApiKey.CREATE_PARTITIONS, 3, {"topics": topics}, allowed, handler)
    assert {item.name: item.error_code for item in response.results} == {"t": 0, "t2": 0, "other": TOPIC}
    refused = response.results[-1].error_message
    assert refused == "User:alice may not alter topic other (from 10.0.0.1)"


def test_denied_delete_by_topic_id_does_not_reveal_the_name():
    body = {"topics": [{"name": None, "topic_id": T_ID}]}
    (result,) = authorize_and_handle(
        ApiKey.DELETE_TOPICS, 6, body, permissions(), unreachable_handler
    ).responses
    assert (result.error_code, result.name, result.error_message) == (TOPIC, None, None)
    may_describe = permissions((Resource.TOPIC, "t", Operation.DESCRIBE))
    (result,) = authorize_and_handle(
        ApiKey.DELETE_TOPICS, 6, body, may_describe, unreachable_handler
    ).responses
    assert (result.error_code, result.name) == (TOPIC, "t")


def test_groups_that_may_not_be_described_are_left_out():
    async def handler(_request, _context):
        return {"groups": [{"group_id": name} for name in ("g", "h")]}

    for allowed, visible in [
        (permissions(), []),
        (permissions((Resource.GROUP, "h", Operation.READ)), ["h"]),
        (permissions((Resource.CLUSTER, "kafka-cluster", Operation.DESCRIBE)), ["g", "h"]),
    ]:
        response = authorize_and_handle(ApiKey.LIST_GROUPS, 5, {}, allowed, handler)
        assert [item.group_id for item in response.groups] == visible


def test_subscribing_requires_describe_on_every_topic():
    async def handler(_request, _context):
        return {"member_epoch": 3}

    allowed = permissions((Resource.GROUP, "g", Operation.READ), (Resource.TOPIC, "t", Operation.READ))
    for names, code in (None, 0), (["t"], 0), (["t", "u"], TOPIC):
        body = {"group_id": "g", "subscribed_topic_names": names}
        response = authorize_and_handle(ApiKey.CONSUMER_GROUP_HEARTBEAT, 1, body, allowed, handler)
        assert (response.error_code, response.member_epoch) == (code, 0 if code else 3)


@pytest.mark.parametrize(
    "topics",
    [
        {"source_topics": ["t"]},
        {"repartition_sink_topics": ["t"]},
        {"repartition_source_topics": [{"name": "t"}]},
        {"state_changelog_topics": [{"name": "t"}]},
    ],
)
def test_streams_heartbeat_requires_describe_on_every_topic_of_the_topology(topics):
    async def handler(_request, _context):
        return {}

    body = {"group_id": "g", "topology": {"subtopologies": [topics]}}
    for name, code in ("t", 0), ("u", TOPIC):
        allowed = permissions((Resource.GROUP, "g", Operation.READ), (Resource.TOPIC, name, Operation.WRITE))
        assert (
            authorize_and_handle(ApiKey.STREAMS_GROUP_HEARTBEAT, 0, body, allowed, handler).error_code == code
        )


def test_denied_reassignment_has_an_error_for_each_partition():
    body = {"topics": [{"name": "t", "partitions": [{"partition_index": 0}, {"partition_index": 2}]}]}
    (topic,) = authorize_and_handle(
        ApiKey.ALTER_PARTITION_REASSIGNMENTS, 0, body, permissions(), unreachable_handler
    ).responses
    assert {item.partition_index: item.error_code for item in topic.partitions} == {0: CLUSTER, 2: CLUSTER}


def test_offset_fetch_hides_unauthorized_topics():
    partition = {"partition_index": 0, "committed_offset": 7, "committed_leader_epoch": 1, "metadata": ""}

    async def handler(request, context):
        if context.api_version < 8:
            names = ["t", "u"] if request.topics is None else [item.name for item in request.topics]
            return {"topics": [{"name": name, "partitions": [partition]} for name in names]}
        (group,) = request.groups
        names = ["t", "u"] if group.topics is None else [item.name for item in group.topics]
        topics = [{"name": name, "partitions": [partition]} for name in names]
        return {"groups": [{"group_id": group.group_id, "topics": topics}]}

    def offsets(version, topics):
        requested = None if topics is None else [{"name": name, "partition_indexes": [0]} for name in topics]
        body = {"group_id": "g", "topics": requested, "groups": [{"group_id": "g", "topics": requested}]}
        response = authorize_and_handle(ApiKey.OFFSET_FETCH, version, body, allowed, handler)
        returned_topics = response.topics if version < 8 else response.groups[0].topics
        return {item.name: item.partitions[0].committed_offset for item in returned_topics}

    allowed = permissions((Resource.GROUP, "g", Operation.READ), (Resource.TOPIC, "t", Operation.READ))
    for version in (2, 7, 8, 9):
        assert offsets(version, None) == {"t": 7}
        assert offsets(version, ["t", "u"]) == {"t": 7, "u": -1}
        assert offsets(version, ["u"]) == {"u": -1}


def test_idempotent_producer_needs_topic_write_or_idempotent_write():
    async def handler(_request, _context):
        return {"producer_id": 9}

    code = {}
    for name, allowed in {
        "nothing": permissions((Resource.TOPIC, "t", Operation.READ)),
        "topic": permissions((Resource.TOPIC, "t", Operation.WRITE)),
        "cluster": permissions((Resource.CLUSTER, "kafka-cluster", Operation.IDEMPOTENT_WRITE)),
    }.items():
        code[name] = authorize_and_handle(
            ApiKey.INIT_PRODUCER_ID, 4, {"transactional_id": None}, allowed, handler
        ).error_code
    assert code == {"nothing": CLUSTER, "topic": 0, "cluster": 0}


def test_decisions_are_cached_until_acls_change():
    lookups = []
    index = SimpleNamespace(allow=lambda *args: lookups.append(args) or len(lookups) > 1)
    authorizer = Authorizer(lambda: index, AuthorizationRules(enforced=True))
    alice = Permissions(authorizer, ALICE)
    for _ in range(3):
        assert not alice.may(Operation.READ, Resource.TOPIC, "t")
    assert len(lookups) == 1
    authorizer.acls_changed()
    assert alice.may(Operation.READ, Resource.TOPIC, "t")
    authorizer.apply(AuthorizationRules(enforced=True, superusers=frozenset({"alice"})))
    assert alice.may(Operation.WRITE, Resource.TOPIC, "t")
    assert len(lookups) == 2
