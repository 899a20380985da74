"""Admin API routes, authentication and HTTP limits, tested over a real socket with fake services."""

import http.client
import logging
import socket
import time
from contextlib import closing
from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.admin import app as app_module
from engine.admin.routes import endpoints
from engine.admin.services.internals import (
    ArchiveView,
)
from engine.admin.services.state import (
    BrokerView,
    ShardView,
)
from engine.base.errors import ChangeRefused
from engine.config.list_edits import ListEdit
from engine.controller.errors import CommandRefused, ControllerBusy, ControllerTimeout, ControllerUnavailable
from engine.controller.members.gossip import DrainReport
from engine.http import protocol as protocol_module
from engine.http.hosts import KnownHosts
from engine.http.server import HttpListener, HttpServer
from tests.engine.admin.fake_api import CLUSTER, basic


def test_status_and_node(api):
    assert api.call("GET", "/v1/status/ready") == (200, {"status": "ready"})
    assert api.call("GET", "/v1/node_config") == (200, {"data_directory": "/d", "node_id": 1})
    assert api.call("GET", "/v1/node_config/")[0] == 200


def test_decommission_and_maintenance_routes(api):
    api.brokers.append(
        BrokerView(
            2,
            UUID(int=10),
            "r",
            "127.0.0.2",
            33145,
            1,
            alive=False,
            recovery_mode=False,
            leaving=True,
            drain=DrainReport(draining=True, finished=True, partitions=4),
        )
    )
    assert api.call("PUT", "/v1/brokers/2/decommission") == (200, "")
    assert api.call("PUT", "/v1/brokers/2/recommission") == (200, "")
    assert api.call("PUT", "/v1/brokers/2/maintenance") == (200, "")
    assert api.call("DELETE", "/v1/brokers/2/maintenance") == (200, "")
    assert api.actions.calls == [
        ("decommission", 2, True),
        ("decommission", 2, False),
        ("maintenance", 2, True),
        ("maintenance", 2, False),
    ]
    refused = {"message": "broker 9 says no", "code": 400}
    assert api.call("PUT", "/v1/brokers/9/decommission") == (400, refused)
    _, response = api.call("GET", "/v1/brokers/2/decommission")
    assert (response["finished"], response["replicas_left"]) == (False, 1)
    assert response["allocation_failures"] == ["kafka/orders/0"]
    assert response["disabled_partitions"] == ["kafka/orders/1"]
    (move,) = response["partitions"]
    assert move["moving_to"] == {"node_id": 3, "core": 0}
    assert (move["bytes_moved"], move["bytes_left_to_move"]) == (40, 60)
    assert api.call("GET", "/v1/brokers/1/decommission")[0] == 400
    assert api.call("GET", "/v1/brokers/7/decommission")[0] == 404
    _, listed = api.call("GET", "/v1/brokers")
    assert listed[1]["membership_status"] == "draining"
    assert listed[1]["maintenance_status"]["finished"] is True
    assert listed[0]["maintenance_status"] == {"draining": False}
    assert api.call("GET", "/v1/maintenance") == (200, {"draining": False})
    _, health = api.call("GET", "/v1/cluster/health_overview")
    assert health["nodes_down"] == [2]


@pytest.mark.parametrize(("up", "reason"), [(2, "no_leader"), (1, "lost_majority")])
def test_health_reports_why_the_controller_has_no_leader(api, up, reason):
    api.controller_id = -1
    api.brokers[:] = [api.brokers[0]._replace(node_id=node, alive=node <= up) for node in (1, 2, 3)]
    response = api.call("GET", "/v1/cluster/health_overview")[1]["unusable_partitions"]
    assert [each["reason"] for each in response if "redpanda/controller/0" in each["partitions"]] == [reason]


def test_shards_are_grouped_by_host(api):
    assert "hosts" not in api.call("GET", "/v1/cluster/health_overview")[1]
    api.brokers[:] = [
        api.brokers[0]._replace(node_id=node, shard=ShardView("box", UUID(int=host), number))
        for node, host, number in ((1, 5, 0), (2, 6, 0), (3, 5, 1))
    ]
    _, listed = api.call("GET", "/v1/brokers")
    assert listed[2]["shard"] == {"host": "box", "host_id": str(UUID(int=5)), "index": 1}
    _, health = api.call("GET", "/v1/cluster/health_overview")
    assert [(each["host"], each["nodes"]) for each in health["hosts"]] == [("box", [1, 3]), ("box", [2])]


def test_features_report_the_versions_and_the_names_that_tools_check(api):
    api.version = 15
    _, response = api.call("GET", "/v1/features")
    assert (response["cluster_version"], response["original_cluster_version"]) == (15, 14)
    assert (response["node_earliest_version"], response["node_latest_version"]) == (14, 15)
    for name in ("list_edits", "data_transforms", "role_based_access_control"):
        assert {"name": name, "state": "active", "was_active": True} in response["features"]


def test_partition_move_and_leadership_transfer_routes(api):
    path = "/v1/partitions/kafka/orders/1"
    assert api.call("POST", f"{path}/replicas", [{"node_id": 3, "core": 0}]) == (200, "")
    assert api.call("POST", f"{path}/transfer_leadership?target=3") == (200, "")
    assert api.call("POST", f"{path}/transfer_leadership") == (200, "")
    assert api.call("POST", "/v1/partitions/rebalance") == (200, "")
    assert api.actions.calls == [
        ("move", "orders", 1, 3),
        ("transfer", "orders", 1, 3),
        ("transfer", "orders", 1, None),
        ("rebalance",),
    ]
    cancelled = [{"ns": "kafka", "topic": "orders", "partition": 1, "result": "success"}]
    assert api.call("POST", f"{path}/cancel_reconfiguration") == (200, cancelled)
    assert api.call("POST", "/v1/cluster/cancel_reconfigurations") == (200, cancelled)
    assert api.call("POST", "/v1/brokers/1/cancel_partition_moves") == (200, cancelled)
    assert api.call("POST", "/v1/partitions/kafka/orders/0/cancel_reconfiguration")[0] == 400
    _, (move,) = api.call("GET", "/v1/partitions/reconfigurations")
    assert move["previous_replicas"] == [{"node_id": 1, "core": 0}, {"node_id": 2, "core": 0}]
    _, status = api.call("GET", "/v1/cluster/partition_balancer/status")
    assert status["status"] == "in_progress"
    assert status["violations"]["unavailable_nodes"] == [2]
    for body in ([], {}, [{"core": 0}], [{"node_id": "1"}], [1]):
        assert api.call("POST", f"{path}/replicas", body)[0] == 400
    assert api.call("POST", f"{path}/transfer_leadership?target=x")[0] == 400
    assert api.call("POST", "/v1/partitions/redpanda/controller/0/replicas", [{"node_id": 1}])[0] == 400
    assert len(api.call("GET", "/v1/partitions")[1]) == 4
    assert api.call("GET", "/v1/partitions/local_summary")[1]["leaderless"] == 1


def test_users(api):
    path = "/v1/security/users"
    new_user = {"username": "b/ob ä", "password": "p", "algorithm": "SCRAM-SHA-512"}
    assert api.call("POST", path, new_user) == (200, "")
    assert api.call("GET", f"{path}?include_ephemeral=true") == (200, ["alice", "b/ob ä"])
    assert api.call("POST", path, {"username": "alice", "password": "p"})[0] == 400
    assert api.call("PUT", f"{path}/b%2Fob%20%C3%A4", {"password": "q"}) == (200, "")
    assert api.users.known["b/ob ä"] == ("q", "SCRAM-SHA-256")
    assert api.call("PUT", f"{path}/nobody", {"password": "q"})[0] == 404
    for body in ([], {}, {"username": "c"}, {"username": "c", "password": 1}, {**new_user, "more": 1}):
        status, error_body = api.call("POST", path, body)
        assert status == 400
        assert "does not conform" in error_body["message"]
    assert api.call("DELETE", f"{path}/alice") == (200, "")
    assert api.call("DELETE", f"{path}/alice") == (200, "")
    assert api.call("GET", path) == (200, ["b/ob ä"])


def test_required_authentication_exempts_only_public_routes(api):
    api.users.known["bob"] = ("b:ob", "SCRAM-SHA-512")
    closed = {"admin_api_require_auth": True, "superusers": ["alice"]}
    api.config.replace({**closed, "admin_api_anonymous_metrics": True}, 1)
    for path in ("/v1/status/ready", "/metrics", "/public_metrics", "/v1/cluster/health_overview"):
        assert api.call("GET", path)[0] == 200
        assert api.call("GET", path, **basic("alice", "wrong"))[0] == 200
    for method, path in (
        ("GET", "/v1/brokers"),
        ("GET", "/v1/brokers/"),
        ("GET", "/v1/unknown"),
        ("PUT", "/v1/cluster_config"),
        ("POST", "/v1/security/users"),
        ("POST", "/metrics"),
    ):
        error_body = {"message": "Forbidden (authentication is required)", "code": 401}
        assert api.call(method, path) == (401, error_body)
        assert api.call(method, path, Authorization="Bearer abc") == (401, error_body)
        wrong = api.call(method, path, **basic("alice", "wrong"))
        assert wrong == (401, {"message": "Unauthorized", "code": 401})
        assert api.call(method, path, **basic("nobody", "old")) == wrong
        for malformed in ("Basic", "Basic !", "Basic YQ==", "Basic /zo="):
            assert api.call(method, path, Authorization=malformed)[0] == 400
    assert api.call("GET", "/v1/brokers", **basic("bob", "b:ob"))[0] == 200
    protected_path = "/v1/brokers/2/decommission"
    refused = {"message": "Forbidden (superuser role required)", "code": 403}
    assert api.call("PUT", protected_path, **basic("bob", "b:ob")) == (403, refused)
    assert not api.actions.calls
    assert api.call("PUT", protected_path, **basic("alice", "old"))[0] == 200
    api.config.replace({"admin_api_require_auth": True}, 2)
    assert api.call("PUT", protected_path, **basic("bob", "b:ob"))[0] == 200


def test_bearer_tokens_are_accepted_only_when_oidc_is_enabled(api):
    auth_required = {"admin_api_require_auth": True, "superusers": ["carol"]}
    api.config.replace(auth_required, 1)
    assert api.call("GET", "/v1/brokers", Authorization="Bearer token-of-carol")[0] == 401
    api.config.replace({**auth_required, "http_authentication": ["BASIC", "OIDC"]}, 2)
    protected_path = "/v1/brokers/2/decommission"
    for token, read_status, write_status in (
        ("token-of-carol", 200, 200),
        ("token-of-bob", 200, 403),
        ("other", 401, 401),
        ("away", 503, 503),
        ("\xe4", 400, 400),
    ):
        assert api.call("GET", "/v1/brokers", Authorization=f"Bearer {token}")[0] == read_status
        assert api.call("PUT", protected_path, Authorization=f"Bearer {token}")[0] == write_status
    assert api.call("GET", "/v1/brokers", **basic("alice", "old"))[0] == 200


def test_unauthenticated_response_has_a_basic_challenge(api):
    api.config.replace({"admin_api_require_auth": True}, 1)
    connection = http.client.HTTPConnection("127.0.0.1", api.port, timeout=10)
    try:
        connection.request("GET", "/v1/brokers")
        reply = connection.getresponse()
        assert reply.headers["WWW-Authenticate"].startswith("Basic ")
    finally:
        connection.close()


def test_config_change_that_would_lock_out_the_caller_is_rejected(api):
    def put(login, **upsert):
        return api.call("PUT", "/v1/cluster_config", {"upsert": upsert, "remove": []}, **login)

    api.users.known["bob"] = ("bob", "SCRAM-SHA-512")
    alice, bob = basic("alice", "old"), basic("bob", "bob")
    status, error_body = put({}, admin_api_require_auth=True)
    assert (status, list(error_body)) == (400, ["admin_api_require_auth"])
    assert put({}, superusers=["alice"])[0] == 200
    assert put(bob, admin_api_require_auth=True)[0] == 400
    assert put(alice, admin_api_require_auth=True)[0] == 200
    assert put(alice, superusers=["bob"])[0] == 400
    assert put(alice, superusers=["alice", "bob"])[0] == 200
    assert put(bob, admin_api_require_auth=False)[0] == 200
    api.users.known.clear()
    assert put({}, admin_api_require_auth=True)[0] == 200, (
        "without users, rejecting this is left to the controller"
    )


def test_credentials_are_checked_even_when_authentication_is_optional(api):
    assert api.call("GET", "/v1/brokers", **basic("alice", "old"))[0] == 200
    assert api.call("GET", "/v1/brokers", **basic("alice", "wrong"))[0] == 401
    assert api.call("GET", "/v1/brokers", Authorization="Bearer abc")[0] == 200
    api.users.known.clear()
    first = {"username": "admin", "password": "p"}
    assert api.call("POST", "/v1/security/users", first, **basic("admin", "p")) == (200, "")


def test_partitions_are_disabled(api):
    path = "/v1/cluster/partitions/kafka/orders"
    assert api.call("POST", path, {"disabled": True}) == (200, "")
    assert api.call("POST", f"{path}/1", {"disabled": False}) == (200, "")
    assert api.actions.calls == [("disable", "orders", None), ("enable", "orders", 1)]
    assert api.call("POST", f"{path}/7", {"disabled": True})[0] == 404
    assert api.call("POST", "/v1/cluster/partitions/kafka/none", {"disabled": True})[0] == 404
    assert api.call("POST", "/v1/cluster/partitions/redpanda/controller", {"disabled": True})[0] == 400
    for body in ({}, [], {"disabled": 1}):
        assert api.call("POST", path, body)[0] == 400
    api.partitions[1] = api.partitions[1]._replace(disabled=True)
    shown = {each["partition_id"]: each["disabled"] for each in api.call("GET", path)[1]}
    assert shown == {0: False, 1: True}
    for disabled, expected in (("true", [1]), ("false", [0])):
        listed = api.call("GET", f"/v1/cluster/partitions?disabled={disabled}")[1]
        assert [each["partition_id"] for each in listed] == expected
    health = api.call("GET", "/v1/cluster/health_overview")[1]
    assert health["leaderless_partitions"] == []


def test_force_recovery_from_dead_brokers(api):
    lost = api.call("GET", "/v1/partitions/majority_lost?dead_nodes=2,3")[1]
    assert lost == [
        {
            "ntp": {"ns": "kafka", "topic": "orders", "partition": 1},
            "topic_revision": 6,
            "replicas": [{"node_id": node, "core": 0} for node in (1, 2, 3)],
            "dead_nodes": [2, 3],
        }
    ]
    path = "/v1/partitions/force_recover_from_nodes"
    body = {"dead_nodes": [2, 3], "partitions_to_force_recover": lost}
    assert api.call("POST", path, body) == (200, "")
    assert api.actions.calls == [("force", 2, 3, ("kafka", "orders", 1))]
    lost[0]["ntp"]["topic"] = "bad"
    assert api.call("POST", path, body) == (400, {"message": "kafka/bad/1: no", "code": 400})
    for bad in (
        {},
        {"dead_nodes": [], "partitions_to_force_recover": []},
        {"dead_nodes": [True], "partitions_to_force_recover": []},
        {"dead_nodes": [1], "partitions_to_force_recover": [{"ntp": {"ns": "kafka"}}]},
    ):
        assert api.call("POST", path, bad)[0] == 400
    for query in ("", "?dead_nodes=", "?dead_nodes=x", "?dead_nodes=1,-2"):
        assert api.call("GET", f"/v1/partitions/majority_lost{query}")[0] == 400


def test_brokers(api):
    status, listed = api.call("GET", "/v1/brokers")
    assert status == 200
    assert listed[0]["is_alive"] is True
    assert listed[0]["version"].startswith("v24.3.1 - ")
    assert listed[0]["maintenance_status"] == {"draining": False}
    assert listed[0]["disk_space"][0]["path"] == "/d"
    assert "is_alive" not in api.call("GET", "/v1/brokers/1")[1]
    assert api.call("GET", "/v1/brokers/9") == (404, {"message": "broker with id 9 not found", "code": 404})
    assert api.call("GET", "/v1/brokers/x")[0] == 400
    assert api.call("GET", "/v1/broker_uuids") == (200, [{"node_id": 1, "uuid": str(UUID(int=9))}])


def test_leaderless_partition_makes_the_cluster_unhealthy(api):
    status, health = api.call("GET", "/v1/cluster/health_overview")
    assert status == 200
    assert health["is_healthy"] is False
    assert health["unhealthy_reasons"] == ["leaderless_partitions"]
    assert health["leaderless_partitions"] == ["kafka/orders/1"]
    assert health["nodes_down"] == []
    api.partitions.pop(1)
    assert api.call("GET", "/v1/cluster/health_overview")[1]["is_healthy"] is True
    assert api.call("GET", "/v1/cluster/uuid") == (200, {"cluster_uuid": str(CLUSTER)})


def test_starting_broker_makes_the_cluster_unhealthy(api):
    api.partitions.pop(1)
    api.brokers[0] = api.brokers[0]._replace(starting=True)
    assert api.call("GET", "/v1/cluster/health_overview")[1]["unhealthy_reasons"] == ["nodes_starting"]


def test_partitions(api):
    status, partition = api.call("GET", "/v1/partitions/kafka/orders/0")
    assert status == 200
    assert partition["leader_id"] == 1
    assert partition["replicas"] == [{"node_id": 1, "core": 0}]
    assert len(api.call("GET", "/v1/partitions/kafka/orders")[1]) == 2
    assert api.call("GET", "/v1/partitions/redpanda/controller/0")[1]["leader_id"] == 1
    missing = api.call("GET", "/v1/partitions/kafka/nope/0")
    assert missing == (404, {"message": "Could not find ntp: kafka/nope/0", "code": 404})
    assert api.call("GET", "/v1/partitions/kafka/nope")[1]["message"] == "Could not find topic: kafka/nope"
    listed = api.call("GET", "/v1/cluster/partitions")[1]
    assert [item["topic"] for item in listed] == ["orders", "orders"]
    assert "leader_id" not in listed[1]
    assert len(api.call("GET", "/v1/cluster/partitions?with_internal=true")[1]) == 3
    assert api.call("GET", "/v1/cluster/partitions?disabled=true")[1] == []
    assert len(api.call("GET", "/v1/cluster/partitions/kafka/orders")[1]) == 2


def test_cluster_config_round_trip(api):
    put = {"upsert": {"delete_retention_ms": "5", "superusers": ["a"]}, "remove": []}
    assert api.call("PUT", "/v1/cluster_config?dry_run=true", put)[1]["config_version"] == 0
    assert api.call("PUT", "/v1/cluster_config", put)[1]["config_version"] == 1
    assert api.call("PUT", "/v1/cluster_config", put)[1]["config_version"] == 1
    assert api.call("GET", "/v1/cluster_config?key=delete_retention_ms") == (200, {"delete_retention_ms": 5})
    shown = api.call("GET", "/v1/cluster_config?include_defaults=false")[1]
    assert shown == {"log_retention_ms": 5, "superusers": ["a"]}
    assert "log_segment_size" in api.call("GET", "/v1/cluster_config")[1]
    put = {"upsert": {}, "remove": ["delete_retention_ms"]}
    assert api.call("PUT", "/v1/cluster_config", put) == (200, {"config_version": 2})
    assert api.call("GET", "/v1/cluster_config/status")[1] == [
        {"node_id": 1, "restart": False, "config_version": 2, "invalid": [], "unknown": []}
    ]
    assert "superusers" in api.call("GET", "/v1/cluster_config/schema")[1]["properties"]


def test_changes_that_seem_to_be_in_effect_still_reach_the_controller(api):
    api.config.replace({"log_retention_ms": 5, "superusers": ["a"]}, 1)
    put = {
        "upsert": {"log_retention_ms": 5},
        "remove": ["retention_bytes"],
        "edit": {"superusers": {"add": ["a"]}},
    }
    assert api.call("PUT", "/v1/cluster_config", put)[0] == 200
    assert api.config_changes == [
        ({"log_retention_ms": 5}, ["retention_bytes"], [ListEdit(name="superusers", add=("a",))])
    ]


@pytest.mark.parametrize(
    ("upsert", "edit"),
    [
        ({}, {"log_retention_ms": {"add": ["5"]}}),
        ({"superusers": ["a"]}, {"superusers": {"add": ["b"]}}),
        ({}, {"broker_overrides": {"add": ["1:kafka_connections_max=many"]}}),
    ],
)
def test_invalid_list_edits_are_rejected(api, upsert, edit):
    status, errors = api.call("PUT", "/v1/cluster_config", {"upsert": upsert, "remove": [], "edit": edit})
    assert (status, errors.keys(), api.config_changes) == (400, edit.keys(), [])


def test_invalid_cluster_config_changes_are_rejected(api):
    bad = {"upsert": {"log_segment_size": "x", "Bad Name": 1}, "remove": ["never_heard"]}
    status, body = api.call("PUT", "/v1/cluster_config", bad)
    assert status == 400
    assert body["log_segment_size"].startswith("expected type integer, for example")
    assert body["Bad Name"] == "Unknown property"
    assert body["never_heard"] == "Unknown property"
    unknown = api.call("GET", "/v1/cluster_config?key=nope")
    assert unknown == (400, {"message": "Unknown property {nope}", "code": 400})
    api.refusal = ChangeRefused(503, "no leader")
    put = {"upsert": {"log_retention_ms": 1}, "remove": []}
    assert api.call("PUT", "/v1/cluster_config", put) == (503, {"message": "no leader", "code": 503})


@pytest.mark.parametrize(
    ("body", "start"),
    [
        (b"{", "JSON parse error"),
        (b"\xff", "JSON parse error"),
        (b"[" * 100_000, "JSON parse error"),
        pytest.param(
            b'{"upsert": {"superusers": %b}, "remove": []}' % (b"[" * 1500 + b"]" * 1500),
            "JSON parse error: it is nested too deeply, more than 128 levels",
            id="deep",
        ),
        (b"[]", "JSON request body does not conform to schema"),
        (b'{"upsert": {}}', "JSON request body does not conform to schema"),
        (b'{"upsert": {}, "remove": [], "x": 1}', "JSON request body does not conform to schema"),
        (b'{"upsert": [], "remove": []}', "JSON request body does not conform to schema"),
    ],
)
def test_malformed_json_body_returns_400(api, body, start):
    status, reply = api.call("PUT", "/v1/cluster_config", body)
    assert status == 400
    assert reply["code"] == 400
    assert reply["message"].startswith(start)


def test_features_and_license(api):
    assert api.call("GET", "/v1/features/license") == (200, {"loaded": False})
    enterprise = api.call("GET", "/v1/features/enterprise")[1]
    assert enterprise["violation"] is False
    assert len(enterprise["features"]) == 11
    features = api.call("GET", "/v1/features")[1]
    assert isinstance(features["cluster_version"], int)
    assert {"name", "state", "was_active"} == set(features["features"][0])


def test_metrics(api):
    assert "# TYPE redpanda_application_uptime_seconds_total" in api.call("GET", "/public_metrics")[1]
    assert "vectorized_application_uptime" in api.call("GET", "/metrics")[1]
    api.config.replace({"disable_metrics": True}, 1)
    assert api.call("GET", "/metrics")[0] == 404


CROSS_SITE_HEADERS = [
    ("PUT", "/v1/cluster_config", {"Origin": "http://other.example", "Content-Type": "text/plain"}),
    ("POST", "/v1/cluster/partitions/kafka/orders", {"Origin": "null"}),
    ("OPTIONS", "/v1/cluster_config", {"Origin": "http://other.example"}),
    ("GET", "/v1/brokers", {"Host": "other.example"}),
    ("GET", "/metrics", {"Host": "other.example"}),
    ("GET", "/public_metrics", {"Host": "127.0.0.1.other.example:9644"}),
]


@pytest.mark.parametrize(("method", "path", "headers"), CROSS_SITE_HEADERS)
def test_cross_site_requests_are_rejected(api, method, path, headers):
    body = {"upsert": {"log_retention_ms": 1}, "remove": []}
    status, reply = api.call(method, path, None if method == "GET" else body, **headers)
    assert (status, reply["code"]) == (403, 403)
    assert "http_allowed_hosts" in reply["message"]
    assert api.config.version == 0
    assert api.actions.calls == []


def test_a_host_is_allowed_by_the_cluster_property_without_a_restart(api):
    assert api.call("GET", "/v1/brokers", Host="kafka.other.example")[0] == 403
    put = {"upsert": {"http_allowed_hosts": "*.other.example"}, "remove": []}
    assert api.call("PUT", "/v1/cluster_config", put)[0] == 200
    assert api.call("GET", "/v1/brokers", Host="kafka.other.example")[0] == 200


def test_unknown_routes_and_methods(api):
    for path in ("/", "/v1/nope", "/v1/brokers/1/2/3", "/redpanda.core.admin.v2.BrokerService/ListBrokers"):
        assert api.call("GET", path) == (404, {"message": "Not found", "code": 404})
    assert api.call("DELETE", "/v1/brokers")[0] == 405


def test_oversized_body_is_rejected(api):
    assert api.call("PUT", "/v1/cluster_config", b" " * 1_100_000)[0] == 413


def test_slow_request_times_out_with_504(api, monkeypatch):
    monkeypatch.setattr(app_module, "REQUEST_SECONDS_MAX", 0.2)
    api.slow = True
    put = {"upsert": {"log_retention_ms": 1}, "remove": []}
    assert api.call("PUT", "/v1/cluster_config", put) == (504, {"message": "Request timed out", "code": 504})


def test_unexpected_exception_returns_500(api, caplog):
    api.partitions = None
    with caplog.at_level(logging.CRITICAL):
        assert api.call("GET", "/v1/cluster/partitions")[0] == 500


def closed_by_server(connection):
    """Return whether the server closes the connection within ten seconds."""
    connection.settimeout(10)
    try:
        while connection.recv(65536):
            pass
    except ConnectionResetError:
        pass
    except TimeoutError:
        return False
    return True


def test_idle_connections_and_oversized_headers_are_disconnected(api, monkeypatch):
    monkeypatch.setattr(protocol_module, "HEAD_SECONDS_MAX", 0.3)
    with socket.create_connection(("127.0.0.1", api.port)) as silent:
        assert closed_by_server(silent)
    monkeypatch.setattr(protocol_module, "HEAD_SECONDS_MAX", 60)
    with socket.create_connection(("127.0.0.1", api.port)) as endless:
        endless.sendall(b"GET / HTTP/1.1\r\nX: ")
        try:
            for _ in range(100):
                endless.sendall(b"a" * 10_000)
        except OSError:
            return
        assert closed_by_server(endless)


async def test_bind_error_names_the_address_in_use():
    first = HttpServer("Admin API", KnownHosts())
    first.bind([HttpListener(name="", host="127.0.0.1", port=0)])
    port = first.addresses[0][1]
    with pytest.raises(OSError, match=f"127.0.0.1:{port}"):
        HttpServer("Admin API", KnownHosts()).bind([HttpListener(name="", host="127.0.0.1", port=port)])
    await first.stop(1)


def test_log_level_override_expires(api):
    logger = logging.getLogger("engine.rpc")
    before = logger.level
    path = "/v1/config/log_level/rpc"
    try:
        status, changed = api.call("PUT", path + "?level=debug&expires=100")
        assert (status, changed["name"], changed["new_level"], changed["expiration"]) == (
            200,
            "rpc",
            "debug",
            99,
        )
        assert logger.level == logging.DEBUG
        assert api.call("GET", path)[1]["level"] == "debug"
        assert api.call("PUT", path + "?level=trace&expires=0")[1]["expiration"] == 3599, (
            "capped by the node configuration"
        )
        assert api.call("PUT", path + "?level=error&expires=1")[1]["previous_level"] == "trace"
        end = time.monotonic() + 60
        while logger.level != before:
            assert time.monotonic() < end
            time.sleep(0.05)
    finally:
        logger.setLevel(before)
    for wrong in ("/v1/config/log_level/nobody", path + "?level=loud", path + "?level=info&expires=x"):
        assert api.call("PUT", wrong)[0] == 400
    assert {"name": "raft"} in api.call("GET", "/v1/loggers")[1]
    assert all(each["level"] for each in api.call("GET", "/v1/loggers?include-levels=true")[1])


def test_per_broker_status_and_debug_routes(api):
    _, view = api.call("GET", "/v1/cluster_view")
    assert (view["version"], [each["node_id"] for each in view["brokers"]]) == (41, [1])
    assert api.call("GET", "/v1/debug/controller_status")[1] == {
        "start_offset": 0,
        "last_applied_offset": 41,
        "committed_index": 41,
        "dirty_offset": 42,
    }
    assert api.call("GET", "/v1/raft/recovery/status")[1] == {
        "partitions_to_recover": 2,
        "partitions_active": 1,
        "offsets_pending": 500,
    }
    assert api.call("GET", "/v1/debug/is_node_isolated") == (200, False)
    leaders = api.call("GET", "/v1/debug/partition_leaders_table")[1]
    assert {(row["ns"], row["topic"], row["partition_id"]) for row in leaders} >= {("kafka", "orders", 0)}
    _, storage = api.call("GET", "/v1/cloud_storage/status/orders/0")
    assert (storage["cloud_storage_mode"], storage["local_log_last_offset"]) == ("full", 8)
    assert (storage["cloud_log_last_offset"], storage["total_log_size_bytes"]) == (7, 1000 + 500)
    assert storage["ms_since_last_segment_upload"] == 5
    api.archived = ArchiveView("full", size_bytes=9000, end_offset=8, remote_only_bytes=500)
    assert api.call("GET", "/v1/cloud_storage/status/orders/0")[1]["total_log_size_bytes"] == 9000
    api.archived = ArchiveView("full", size_bytes=None)
    assert api.call("GET", "/v1/cloud_storage/status/orders/0")[1] == {
        "cloud_storage_mode": "full",
        "local_log_size_bytes": 1000,
        "local_log_segment_count": 2,
        "metadata_update_pending": False,
        "local_log_start_offset": 5,
        "local_log_last_offset": 8,
    }
    assert api.call("GET", "/v1/cloud_storage/status/orders/1")[0] == 503
    assert api.call("GET", "/v1/cloud_storage/status/nope/0")[0] == 404
    assert api.call("GET", "/v1/cloud_storage/automated_recovery") == (200, {"state": "inactive"})
    assert api.call("GET", "/v1/migrations") == (200, [])
    assert "license" in api.call("PUT", "/v1/features/license", b"text")[1]["message"]


def test_setting_a_property_without_effect_returns_a_notice(api):
    change = {
        "upsert": {"kafka_qdc_enable": True, "log_retention_ms": 5},
        "remove": [],
    }
    _, response = api.call("PUT", "/v1/cluster_config", change)
    assert response["without_effect"] == {
        "kafka_qdc_enable": "requests are limited by memory, not by queue depth"
    }


def test_an_unknown_property_that_promises_to_keep_records_is_refused(api):
    def put(value):
        return api.call(
            "PUT", "/v1/cluster_config", {"upsert": {"min_compaction_lag_ms": value}, "remove": []}
        )

    status, response = put(60_000)
    assert status == 400
    assert "min.compaction.lag.ms" in response["min_compaction_lag_ms"]
    assert put(0)[0] == 200


def test_client_listing_reports_kafka_and_admin_clients(api, monkeypatch):
    api.call("GET", "/v1/brokers", **{"User-Agent": "curl/8"})
    api.call("GET", "/v1/brokers", **{"User-Agent": "curl/8"})
    api.call("GET", "/v1/status/ready")
    api.call("GET", "/v1/brokers", **basic("alice", "wrong"))
    api.call("GET", "/v1/brokers", **basic("alice", "old"))
    status, response = api.call("GET", "/v1/security/clients")
    assert status == 200
    assert [
        (each["principal"], each["tls"], each["connections"], each["seconds_ago"])
        for each in response["kafka"]
    ] == [
        ("User:ANONYMOUS", False, 0, 7),
        ("User:alice", True, 2, 0),
    ]
    assert response["kafka_left_out"] == 0
    assert abs(response["time"] - time.time()) < 60
    seen = [(each["user"], each["software"], each["public"], each["requests"]) for each in response["admin"]]
    assert seen == [
        (None, "", False, 1),
        ("alice", "", False, 1),
        (None, "", True, 1),
        (None, "curl/8", False, 2),
    ]
    monkeypatch.setattr("engine.admin.routes.clients.LISTED_MAX", 1)
    assert api.call("GET", "/v1/security/clients")[1]["kafka_left_out"] == 1


def test_every_endpoint_is_listed_once_with_a_summary():
    routes = [(each.method, each.path) for each in endpoints()]
    assert len(routes) == len(set(routes)) > 100
    assert all(each.handler.__doc__.splitlines()[0].endswith(".") for each in endpoints())


@pytest.mark.parametrize(
    ("error", "status"),
    [
        (CommandRefused("no"), 400),
        (CommandRefused("no", unknown=True), 404),
        (ControllerBusy("no"), 429),
        (ControllerUnavailable("no"), 503),
        (ControllerTimeout("no"), 504),
    ],
)
def test_controller_errors_become_statuses(api, error, status):
    api.refusal = error
    put = {"upsert": {"log_retention_ms": 1}, "remove": []}
    assert api.call("PUT", "/v1/cluster_config", put) == (status, {"message": "no", "code": status})


def test_a_broker_that_is_not_ready_serves_status_but_no_changes(api):
    api.ready = False
    assert api.call("GET", "/v1/status/ready") == (200, {"status": "booting"})
    assert api.call("GET", "/v1/brokers")[0] == 200
    assert api.call("PUT", "/v1/brokers/1/maintenance")[0] == 503
    assert api.call("GET", "/v1/security/users")[0] == 503


def test_head_does_not_end_maintenance(api):
    api.call("PUT", "/v1/maintenance")
    connection = http.client.HTTPConnection("127.0.0.1", api.port, timeout=10)
    with closing(connection):
        connection.request("HEAD", "/v1/maintenance")
        assert connection.getresponse().status == 200
    assert api.actions.calls == [("maintenance", 1, True)]


def test_tls_modes_are_validated_and_stored(api):
    mode = "/v1/security/tls/mode"
    assert api.call("PUT", mode, {"kafka": "required", "rpc": "optional", "revert_after_s": 5}) == (200, "")
    assert (api.tls.modes, api.tls.after_s) == ({"kafka": "closed", "admin": "open", "rpc": "both"}, 5)
    assert api.call("PUT", mode, {"kafka": "optional", "rpc": "required", "revert_after_s": None}) == (
        200,
        "",
    )
    modes = {"kafka": "optional", "admin": "disabled", "rpc": "required", "reverts_at": None}
    assert api.call("GET", mode) == (200, modes)
    for body in ({"kafka": "closed"}, {"kafka": None}, {"ftp": "required"}, {"\ud800": 1}, {"rpc": "\ud800"}):
        assert api.call("PUT", mode, body)[0] == 400
    for seconds in (0, True, "5", 86_401, float("nan")):
        assert api.call("PUT", mode, {"revert_after_s": seconds})[0] == 400
    assert api.call("GET", mode) == (200, modes)


@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("cloud_storage/reset_archive", {"partitions": ["a"]}),
        ("topics/reclaim", {"topics": [{"topic": "a"}]}),
    ],
)
def test_archive_repairs_have_dry_runs(api, path, body):
    api.storage.mounting = SimpleNamespace(reclaim_topics=api.storage.record)
    assert api.call("POST", f"/v1/{path}", body) == (200, {})
    assert api.call("POST", f"/v1/dry_run/{path}", body) == (200, {})
    assert api.storage.calls == [(["a"], False), (["a"], True)]
