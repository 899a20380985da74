"""The controller leader authorizes a forwarded topic lookup as the client that sent it (ADR 69)."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from engine.controller.standing import LeaderReport
from engine.kafka.dispatch import ColdApi, DispatchTable
from engine.kafka.forwarding import Forwarder
from engine.kafka.permissions import AuthorizationRules
from engine.security.session import session_of
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.support.fakes.memory_network import MemoryHub

KEY, VERSION = ApiKey.DESCRIBE_CONFIGS, 1
TOPIC = {"resource_type": 2, "resource_name": "t"}
LEADER = 2


@pytest.mark.parametrize(
    ("superuser", "expected"),
    [("alice", ErrorCode.NONE), ("ANONYMOUS", ErrorCode.TOPIC_AUTHORIZATION_FAILED)],
)
def test_a_forwarded_lookup_has_the_permissions_of_its_user(with_engine, superuser, expected):
    session = replace(session_of("alice", "192.0.2.7"), listener="external")

    async def describe(request, context):
        assert context.session == session
        result = {**TOPIC, "error_code": 0, "error_message": None, "configs": []}
        return {"results": [result for _ in request.resources]}

    async def scenario(engine, _connect):
        hub, services, responses = MemoryHub(), engine.services, []
        services.authorizer.apply(AuthorizationRules(enforced=True, superusers=frozenset({superuser})))
        controller = services.controller
        controller.freshness.leader_report = lambda: LeaderReport(LEADER, 1)
        controller.users, controller.cluster_config_version = controller.state.users, 0
        dispatch = DispatchTable([ColdApi(key=KEY, versions=(VERSION, VERSION), handle=describe)])
        Forwarder(replace(services, node_id=LEADER, dispatch=dispatch), hub.node(LEADER))
        request = {"resources": [{**TOPIC, "configuration_keys": None}], "include_synonyms": False}
        call = SimpleNamespace(
            session=session,
            client_id="test",
            api_key=KEY,
            api_version=VERSION,
            frame=cold.encode_request(KEY, VERSION, request),
            body_at=0,
            respond_body=responses.append,
        )
        assert await Forwarder(services, hub.node(services.node_id)).forward_to_leader(call)
        (result,) = cold.decode_response(KEY, VERSION, responses[0], 0).results
        assert result.error_code == expected

    with_engine(scenario)
