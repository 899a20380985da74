"""The new defaults in the plan of an upgrade, and the refusal of one that would lock its caller out."""

from dataclasses import replace

import pytest

from rpk.client import admin
from rpk.config.run import Run
from rpk.deploy import new_defaults, upgrade
from rpk.deploy.stages import Stages
from rpk.out.errors import AuthError, OperationFailed
from rpk.system.remote import Local
from tests.rpk.deploy.hosts import RELEASE, server
from tests.support.fakes.admin import FakeAdmin

TARGET = replace(RELEASE, version="0.3.0-abc")
SASL = {"enable_sasl": True, "superusers": ["admin"]}
CLOSED = SASL | {"admin_api_require_auth": True}
LISTENER = {
    "redpanda": {"kafka_api": [{"authentication_method": "sasl"}], "join_secret_file": "/secret"},
    "schema_registry": {},
    "pandaproxy": {"pandaproxy_api": [{"authentication_method": "none"}]},
}


@pytest.fixture
def cluster(home, monkeypatch):
    """Return a function that scripts the Admin API of a one-host cluster, and sets rpk's user."""

    def script(properties, user="admin", users=("admin", "app"), schema=()):
        responses = {
            "/v1/brokers": [{"node_id": 0, "internal_rpc_address": "10.0.0.1"}],
            "/v1/node_config": {"node_id": 0},
            "/v1/cluster_config": properties,
            "/v1/cluster_config/schema": {"properties": {name: {} for name in schema}},
            "/v1/security/users": list(users),
        }
        monkeypatch.setattr(admin, "connect", lambda _: FakeAdmin(lambda path, *_: responses[path]))
        if user:
            monkeypatch.setenv("RPK_USER", user)
            monkeypatch.setenv("RPK_PASS", "secret")

    return script


def names(host):
    return " ".join(each.name for each in upgrade.changed_defaults(Run(), [host], TARGET))


@pytest.mark.parametrize(
    ("properties", "config", "expected"),
    [
        ({}, None, "private_data"),
        (SASL, None, "admin_api_login metrics_login admin_api_describe join_token private_data"),
        (CLOSED, None, "metrics_login admin_api_describe join_token private_data"),
        (SASL | {"admin_api_require_auth": False}, None, "join_token private_data"),
        ({}, LISTENER, "admin_api_login schema_registry_login metrics_login private_data"),
    ],
)
def test_the_plan_names_the_defaults_that_affect_the_cluster(cluster, properties, config, expected):
    cluster(properties)
    assert names(server(config=config)) == expected


def test_a_cluster_that_has_the_defaults_is_not_checked(cluster):
    cluster(SASL, user="", schema=["admin_api_anonymous_metrics"])
    assert names(server()) == ""


@pytest.mark.parametrize(
    ("user", "users", "whom"),
    [
        ("", ["admin"], "this command"),
        ("typo", ["admin"], "this command"),
        ("app", ["app"], "its administrators"),
    ],
)
def test_a_lockout_is_refused_before_any_change(cluster, user, users, whom):
    cluster(SASL, user, users)
    with pytest.raises(OperationFailed, match=f"lock out {whom}") as caught:
        upgrade.roll(Run(), Stages(Run()), [server()], TARGET)
    assert "admin_api_require_auth false" in caught.value.hint


def test_a_caller_without_describe_is_refused(cluster, monkeypatch):
    def deny(_):
        raise AuthError("cannot list ACLs")

    cluster(CLOSED, "app")
    monkeypatch.setattr(new_defaults.kafka, "connect", deny)
    with pytest.raises(OperationFailed, match="describe on the cluster"):
        names(server())


def test_the_only_host_needs_no_login_while_no_administrator_has_a_password(cluster):
    cluster(SASL, user="", users=[])
    assert "admin_api_login" in names(server(remote=Local("10.0.0.1")))
