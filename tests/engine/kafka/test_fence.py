"""The routing of a raw Kafka request, for every scope, standing and state of the login (ADR 69)."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from engine.controller.standing import LeaderReport, Standing
from engine.controller.tables.users import CredentialRemoved, Users
from engine.kafka.dispatch import ColdApi, DispatchTable
from engine.kafka.fence import Scope
from engine.kafka.forwarding import Forwarder
from engine.kafka.permissions import AuthorizationRules
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.engine.kafka.data_path import fetch, fetched, produce, produced, records
from tests.engine.kafka.sasl import DISCONNECT_ERRORS, log_in, require_sasl, user
from tests.support.fakes.freshness import FakeFreshness
from tests.support.fakes.memory_network import MemoryHub

HERE, LEADER, REFUSED = 1, 2, None
REQUESTS = {
    Scope.LOOKUP: (ApiKey.DESCRIBE_CONFIGS, {"resources": []}),
    Scope.CHANGE: (ApiKey.DELETE_TOPICS, {"topic_names": []}),
    Scope.DELETION: (ApiKey.DELETE_RECORDS, {"topics": []}),
}
DELETION = CredentialRemoved(user="alice", mechanism="SCRAM-SHA-256")
CHANGES = {
    "valid": [],
    "new password": [user("alice", password="second")],
    "deleted": [DELETION],
    "recreated": [DELETION, user("alice", password="second")],
}
"""The leader's records since the login. Unless it is fenced, the broker gets them by catching up."""
SERVED_BY = {
    #                                    valid    password deleted  recreated
    (Standing.CURRENT, Scope.LOOKUP):   (HERE,    HERE,    HERE,    HERE),
    (Standing.CURRENT, Scope.CHANGE):   (HERE,    HERE,    REFUSED, REFUSED),
    (Standing.CURRENT, Scope.DELETION): (HERE,    HERE,    REFUSED, REFUSED),
    (Standing.BEHIND, Scope.LOOKUP):    (LEADER,  HERE,    HERE,    HERE),
    (Standing.BEHIND, Scope.CHANGE):    (HERE,    HERE,    REFUSED, REFUSED),
    (Standing.BEHIND, Scope.DELETION):  (REFUSED, REFUSED, REFUSED, REFUSED),
    (Standing.FENCED, Scope.LOOKUP):    (LEADER,  REFUSED, REFUSED, REFUSED),
    (Standing.FENCED, Scope.CHANGE):    (LEADER,  REFUSED, REFUSED, REFUSED),
    (Standing.FENCED, Scope.DELETION):  (REFUSED, REFUSED, REFUSED, REFUSED),
}  # fmt: skip
"""The fence treats ISOLATED and MINORITY as CURRENT."""


def controller_with_alice():
    users = Users()
    users.replay(user("alice"))
    return SimpleNamespace(users=users, cluster_config_version=0, freshness=FakeFreshness())


async def response_or_none(client, *request):
    try:
        return await client.request(*request)
    except DISCONNECT_ERRORS:
        return None


@pytest.mark.parametrize(("column", "login"), list(enumerate(CHANGES)))
@pytest.mark.parametrize(("standing", "scope"), list(SERVED_BY))
def test_request_routing(with_engine, standing, scope, column, login):
    (key, body), served_by = REQUESTS[scope], []

    async def handle(_request, context):
        served_by.append(context.services.node_id)
        return {}

    def replay_changes(controller):
        for record in CHANGES[login]:
            controller.users.replay(record)

    async def scenario(engine, connect):
        hub, services = MemoryHub(), engine.services
        local, leader = controller_with_alice(), controller_with_alice()
        services.controller = local
        services.dispatch = DispatchTable([ColdApi(key=key, versions=(1, 1), handle=handle)])
        require_sasl(engine, lambda: local.users)
        Forwarder(replace(services, node_id=LEADER, controller=leader), hub.node(LEADER))
        services.forward_to_leader = Forwarder(services, hub.node(HERE)).forward_to_leader
        client = await connect()
        assert not (await log_in(client)).error_code

        replay_changes(leader)
        freshness = local.freshness
        freshness.leader_report = lambda: LeaderReport(LEADER, 1)
        freshness.is_lagging = standing is not Standing.CURRENT
        freshness.is_fenced = standing is Standing.FENCED
        if not freshness.is_fenced:
            freshness.on_catch_up = lambda: replay_changes(local)
        response = await response_or_none(client, key, 1, body)
        expected = SERVED_BY[standing, scope][column]
        assert served_by == ([] if expected is REFUSED else [expected])
        assert (response is None) == (expected is REFUSED)

    with_engine(scenario)


@pytest.mark.parametrize(
    ("is_outdated", "topic_error", "producer_id_error"),
    [
        (False, ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED),
        (True, ErrorCode.NOT_LEADER_OR_FOLLOWER, None),
    ],
)
def test_only_current_permissions_deny_fatally(with_engine, is_outdated, topic_error, producer_id_error):
    async def scenario(engine, connect):
        await engine.topic("t")
        engine.services.authorizer.apply(AuthorizationRules(enforced=True))
        engine.services.authorizer.is_outdated = lambda: is_outdated
        client = await connect()
        response = await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"v"))]))
        assert produced(response) == [(0, topic_error, -1)]
        response = await client.request(ApiKey.FETCH, 12, fetch([(0, 0, {})]))
        assert fetched(response)[0].error_code == topic_error
        response = await response_or_none(client, ApiKey.INIT_PRODUCER_ID, 1, {"transactional_id": None})
        assert (response and response.error_code) == producer_id_error

    with_engine(scenario)
