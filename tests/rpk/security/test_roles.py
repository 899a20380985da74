"""Tests of `rpk security role`, including the effect of role changes on open connections."""

import json

import pytest
from kafka import KafkaProducer
from kafka.errors import TopicAuthorizationFailedError

from tests.rpk.security.sasl_broker import broker

__all__ = ["broker"]


def produced(producer):
    """Whether a record is accepted."""
    try:
        producer.send("orders", b"x").get(30)
    except TopicAuthorizationFailedError:
        return False
    return True


@pytest.mark.integration
def test_role_assignment_and_removal_apply_to_open_connections(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_USER", "admin")

    def run(*words, status=0):
        done = invoke(*words)
        assert done.status == status, done
        return done.stdout

    run("topic", "create", "orders")
    run("security", "user", "create", "app", "--password", "secret")
    assert (
        "security acl create --allow-role writers" in invoke("security", "role", "create", "writers").stderr
    )
    again = invoke("security", "role", "create", "writers")
    assert (again.status, "role writers already exists" in again.stderr) == (1, True)
    assert "40901" not in again.stderr
    run("security", "acl", "create", "--allow-role", "writers", "--operation", "write", "--topic", "orders")
    producer = KafkaProducer(
        bootstrap_servers=broker.bootstrap,
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="SCRAM-SHA-256",
        sasl_plain_username="app",
        sasl_plain_password="secret",
        enable_idempotence=False,
        max_block_ms=5_000,
    )
    assert not produced(producer)
    assigned = run("security", "role", "assign", "writers", "--principal", "app,User:bob")
    assert [line.split() for line in assigned.splitlines()[-3:]] == [
        ["NAME", "PRINCIPAL-TYPE"],
        ["app", "User"],
        ["bob", "User"],
    ]
    assert produced(producer)
    why = json.loads(run("security", "acl", "explain", "app", "write", "topic:orders", "--format", "json"))
    assert why["rule"]["principal"] == "RedpandaRole:writers"
    allowed = json.loads(run("security", "acl", "who-can", "write", "topic:orders", "--format", "json"))
    assert [(each["principal"], each["through"]) for each in allowed["principals"]] == [
        ("User:admin", "superuser"),
        ("User:app", "role writers"),
        ("User:bob", "role writers"),
    ]
    run("security", "role", "unassign", "writers", "--principal", "app")
    assert not produced(producer)
    producer.close(timeout=1)

    assert json.loads(run("security", "role", "list", "--format", "json"))["roles"] == ["writers"]
    assert run("security", "role", "list", "--principal", "app", "--no-headers") == ""
    shown = json.loads(run("security", "role", "describe", "writers", "--format", "json"))
    assert (len(shown["permissions"]), shown["members"]) == (1, [{"name": "bob", "principal_type": "User"}])
    assert "PRINCIPALS (1)" in run("security", "role", "describe", "writers", "-m")
    run("security", "role", "delete", "writers", "--dry-run")
    run("security", "role", "delete", "writers", status=2)
    run("security", "role", "delete", "writers", "--no-confirm")
    run("security", "role", "describe", "writers", status=5)
    assert json.loads(run("security", "acl", "list", "--format", "json"))["matches"] == []


@pytest.mark.parametrize(
    "words", [("assign", "r"), ("assign", "r", "--principal", "Group:g"), ("describe", ""), ("create",)]
)
def test_invalid_arguments_are_usage_errors(invoke, words):
    assert invoke("security", "role", *words, "-X", "admin.hosts=127.0.0.1:1").status == 2
