"""Tests of `rpk security status`: listener security, connected clients and unreachable brokers."""

import json
import time

import pytest

from rpk.client.deadline import Deadline
from rpk.client.kafka.connection import Connection
from rpk.client.members import Member
from rpk.config.settings import Sasl
from rpk.out.errors import NotFound
from rpk.security.certificate_ends import days_left, expiry_date
from rpk.security.state import acls_enforced, broker_state, cluster_state
from tests.support.fakes.admin import FakeAdmin


def connected(address, sasl):
    """Open a plaintext connection with the client ID `app`."""
    client = Connection(
        address, tls=None, sasl=sasl, client_id="app", dial_timeout_s=10, deadline=Deadline(30)
    )
    return client.open()


@pytest.mark.integration
def test_status_reports_authentication_mode_and_connected_clients(cluster):
    without_clients = cluster.json("security", "status")
    assert (without_clients["kafka_login"], without_clients["users"], without_clients["acls_in_force"]) == (
        "off",
        0,
        False,
    )
    assert [broker["node_id"] for broker in without_clients["brokers"]] == [0, 1, 2]
    assert {broker["kafka_tls"] for broker in without_clients["brokers"]} == {"off"}

    cluster.rpk("security", "user", "create", "alice", "--password", "sesame")
    address = cluster.addresses(1)
    known, unauthenticated = connected(address, Sasl("alice", "sesame")), connected(address, None)
    try:
        status = cluster.json("security", "status")
        text = cluster.rpk("security", "status").stdout
        listed = cluster.json("cluster", "connections", "list", "--client-id", "app")
        of_alice = cluster.json(
            "cluster", "connections", "list", "--user", "alice", "--client-software-name", "rpk"
        )
    finally:
        known.close()
        unauthenticated.close()
    assert {(row["node_id"], row["user"], row["connections"]) for row in listed} == {
        (1, "alice", 1),
        (1, None, 1),
    }
    assert [row["user"] for row in of_alice] == ["alice"]
    assert (status["kafka_login"], status["users"]) == ("optional", 1)
    clients = [each for each in status["clients"] if each["api"] == "kafka" and each["client_id"] == "app"]
    assert {(each["node_id"], each["user"], each["tls"]) for each in clients} == {
        (1, "alice", False),
        (1, None, False),
    }
    assert "CLIENTS WITHOUT TLS OR LOGIN" in text
    assert "  app  " in text


@pytest.mark.integration
def test_status_names_brokers_that_did_not_report(cluster):
    only = cluster.rpk("security", "status", "--format", "json", expected=1, RPK_ADMIN_HOSTS=cluster.admin(0))
    errors = [broker["error"] for broker in json.loads(only.stdout)["brokers"]]
    assert errors == [None, *(f"the Admin API address of broker {node} is unknown" for node in (1, 2))]
    cluster.rpk("container", "kill", "2")
    try:
        down = cluster.rpk("security", "status", expected=1)
        assert "broker 2 is down" in down.stdout
        assert "1 of 3 brokers did not report" in down.stderr
    finally:
        cluster.rpk("container", "start")


def admin_with(**answers):
    """An Admin API that responds by the last segment of the path, and with 404 to other paths."""

    def respond(path, _body, address):
        assert address == "b:9644"
        name = path.rpartition("/")[2]
        if name not in answers:
            raise NotFound("Not found")
        return answers[name]

    return FakeAdmin(respond)


NODE = {
    "kafka_api": [{"name": "", "port": 9092}, {"name": "own", "port": 9093, "authentication_method": "none"}],
    "kafka_api_tls": [{"name": "own", "enabled": True}],
    "admin": [{"name": "", "port": 9644}],
    "admin_api_tls": [{"name": "", "enabled": True}],
}


def test_tls_state_falls_back_to_node_config_without_tls_endpoint():
    state, clients = broker_state(admin_with(node_config=NODE), Member(1, "b:9644"), "required")
    assert clients == []
    assert (state["kafka_tls"], state["kafka_login"]) == ("mixed", "mixed")
    assert (state["admin_tls"], state["rpc_tls"], state["certificate"]) == ("required", "off", None)


def test_tls_endpoint_takes_precedence_over_node_config():
    certificate = {"subject": "CN=b", "not_after": time.time() + 40 * 86_400 + 60}
    tls = {
        "certificate": certificate,
        "doors": {"kafka": "both", "admin": "closed", "rpc": "open"},
        "reopens_at": 7,
    }
    state, _ = broker_state(admin_with(node_config=NODE, tls=tls), Member(1, "b:9644"), "required")
    assert [state[f"{api}_tls"] for api in ("kafka", "admin", "rpc")] == ["optional", "required", "off"]
    assert (state["certificate"], state["reopens_at"]) == (certificate, 7)
    assert days_left(certificate) == 40


def test_certificate_expiry_may_be_a_timestamp_or_a_string():
    assert expiry_date({"not_after": 0}) == expiry_date({"not_after": "1970-01-01T00:00:00Z"}) == "1970-01-01"
    assert expiry_date(None) is days_left(None) is None


def test_authentication_state_follows_cluster_config_and_users():
    assert cluster_state({}, [])["kafka_login"] == "off"
    assert cluster_state({"sasl_mechanisms": ["SCRAM", "PLAIN"]}, ["a"])["mechanisms"][2] == "PLAIN"
    assert cluster_state({"admin_api_require_auth": True}, ["a"])["admin_login"] == "required"


@pytest.mark.parametrize(
    ("config", "enforced"),
    [
        ({}, False),
        ({"enable_sasl": True}, False),
        ({"enable_sasl": True, "superusers": ["admin"]}, True),
        ({"enable_sasl": True, "superusers": ["admin"], "kafka_enable_authorization": False}, False),
        ({"kafka_enable_authorization": True}, True),
    ],
)
def test_acl_enforcement_follows_the_cluster_config(config, enforced):
    assert acls_enforced(config) is enforced
