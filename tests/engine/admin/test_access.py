"""Once Kafka clients must log in, so must those of the Admin API."""

import pytest

from engine.admin.auth import FOR_EVERY_USER, JOIN, MONITORING, READY
from engine.admin.routes import endpoints
from engine.kafka.permissions import AuthorizationRules
from engine.security.acls import CLUSTER_NAME, Acl, AclIndex, Operation, Pattern, Permission, Resource
from engine.security.login_policy import LoginPolicy
from tests.engine.admin.fake_api import basic

REMOTE = {"X-Forwarded-For": "192.0.2.1"}
BOB = basic("bob", "secret")


def configure(api, **properties):
    api.config.replace(properties, api.config.version + 1)


def grant(api, resource, name, operation, permission):
    index = AclIndex()
    index.add(
        Acl(
            resource_type=resource,
            resource_name=name,
            pattern=Pattern.LITERAL,
            principal="User:bob",
            host="*",
            operation=operation,
            permission=permission,
        )
    )
    api.authorizer.acls = lambda: index


def change(api, headers, **upsert):
    return api.call("PUT", "/v1/cluster_config", {"upsert": upsert, "remove": []}, **headers)


@pytest.fixture
def closed(api):
    api.users.known["bob"] = ("secret", "SCRAM-SHA-256")
    configure(api, enable_sasl=True, superusers=["alice"])
    api.authorizer.apply(AuthorizationRules(enforced=True, superusers=frozenset({"alice"})))
    return api


@pytest.mark.parametrize(
    ("properties", "methods", "admin", "registry"),
    [
        ({}, [None, "none"], False, False),
        ({"enable_sasl": True}, [None], True, True),
        ({}, ["none", "sasl"], True, True),
        ({}, ["mtls_identity"], True, True),
        ({"enable_sasl": True, "admin_api_require_auth": False}, [None], False, True),
        ({"admin_api_require_auth": True}, [None], True, False),
    ],
)
def test_every_api_follows_the_kafka_api_unless_a_setting_decides(properties, methods, admin, registry):
    policy = LoginPolicy(properties, methods)
    assert (policy.admin, policy.http_listener(None)) == (admin, registry)
    assert (policy.http_listener("none"), policy.http_listener("http_basic")) == (False, True)


def test_every_route_needs_a_login_and_a_permission(closed):
    routes = {(each.method, each.path) for each in endpoints()}
    for method, path in sorted(routes - {("GET", READY), ("POST", JOIN)}):
        assert closed.call(method, path)[0] == 401, path
        if path not in FOR_EVERY_USER or method != "GET":
            assert closed.call(method, path, **BOB)[0] == 403, path
    assert closed.call("GET", READY)[0] == closed.call("GET", "/v1/cluster/uuid", **BOB)[0] == 200


def test_describe_on_the_cluster_allows_reads_only(closed):
    grant(closed, Resource.CLUSTER, CLUSTER_NAME, Operation.DESCRIBE, Permission.ALLOW)
    assert closed.call("GET", "/v1/security/users", **BOB) == (200, ["alice", "bob"])
    assert closed.call("GET", "/public_metrics", **BOB)[0] == 200
    assert closed.call("DELETE", "/v1/security/users/alice", **BOB)[0] == 403


def test_describe_on_a_topic_allows_listing_its_partitions(closed):
    grant(closed, Resource.TOPIC, "orders", Operation.DESCRIBE, Permission.ALLOW)
    own = "/v1/cluster/partitions/kafka/orders"
    status, listed = closed.call("GET", own, **BOB)
    assert (status, {each["topic"] for each in listed}) == (200, {"orders"})
    assert closed.call("POST", own, {"disabled": True}, **BOB)[0] == 403
    for path in ("", "/kafka/payments", "/redpanda/orders"):
        assert closed.call("GET", f"/v1/cluster/partitions{path}", **BOB)[0] == 403


def test_a_property_opens_only_metrics_and_health(closed):
    configure(closed, enable_sasl=True, superusers=["alice"], admin_api_anonymous_metrics=True)
    assert 401 not in {closed.call("GET", path)[0] for path in MONITORING}
    assert closed.call("GET", "/v1/brokers")[0] == 401


def test_only_the_brokers_host_creates_the_first_administrator(api):
    configure(api, enable_sasl=True, superusers=["admin"])
    user = {"username": "admin", "password": "secret"}
    assert api.call("POST", "/v1/security/users", user, **REMOTE)[0] == 401
    assert api.call("POST", "/v1/security/users", user)[0] == 200
    assert api.call("GET", "/v1/security/users")[0] == 401


@pytest.mark.parametrize(
    "more", [{"admin_api_require_auth": True}, {"http_authentication": ["BASIC", "OIDC"]}]
)
def test_the_host_needs_a_login_if_a_setting_provides_for_one(api, more):
    configure(api, enable_sasl=True, superusers=["admin"], **more)
    assert api.call("GET", "/v1/security/users")[0] == 401


def test_a_remote_caller_cannot_lock_itself_out_by_requiring_sasl(api):
    known, api.users.known = api.users.known, {}
    status, errors = change(api, REMOTE, enable_sasl=True)
    assert (status, "create a superuser first" in errors["enable_sasl"]) == (400, True)
    api.users.known = known
    assert change(api, REMOTE, enable_sasl=True)[0] == 200


def test_logins_are_not_required_while_a_denial_would_be_ignored(api):
    grant(api, Resource.TOPIC, "payroll", Operation.ALL, Permission.DENY)
    status, errors = change(api, {}, enable_sasl=True)
    assert (status, "DENY" in errors["enable_sasl"]) == (400, True)
    assert change(api, {}, enable_sasl=True, superusers=["alice"])[0] == 200
