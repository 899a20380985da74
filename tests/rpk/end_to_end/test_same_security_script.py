"""One scenario of user and ACL commands, run against the bundled broker and Apache Kafka."""

import time
from pathlib import Path

import pytest

from tests.rpk.end_to_end.conftest import Engine
from tests.support.brokers.broker import BrokerProcess
from tests.support.external import apache_kafka
from tests.support.external.apache_kafka import ApacheKafka
from tests.support.ports import free_port

pytestmark = [pytest.mark.interop, pytest.mark.timeout(600)]
SUPERUSER = "ANONYMOUS"
"""The principal of connections to the first listener, which has no authentication."""
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"


def apache(directory: Path, port: int) -> ApacheKafka:
    """Return an Apache Kafka broker with an authorizer and a second, SASL listener."""
    kafka = ApacheKafka(
        directory,
        {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": f"User:{SUPERUSER}",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
            "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": SCRAM,
            "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": SCRAM,
        },
        heap="384m",
    )
    kafka.add_listener("SASL_PLAINTEXT", port, "SASL_PLAINTEXT")
    return kafka


def bundled(directory: Path, port: int) -> BrokerProcess:
    """Return a bundled broker with authorization and a second, SASL listener."""
    broker = BrokerProcess(
        directory,
        cluster={
            "kafka_enable_authorization": True,
            "superusers": [SUPERUSER, "admin"],
            "admin_api_require_auth": False,
        },
        environment={"RP_BOOTSTRAP_USER": "admin:secret"},
    )
    broker.add_listener("closed", port, "sasl")
    return broker


@pytest.fixture(params=["bundled", "apache-kafka"])
def rpk(request, tmp_path, run_rpk):
    """An `Engine` that runs rpk as the superuser. `rpk.closed` is the address of the SASL listener."""
    if request.param == "apache-kafka" and (reason := apache_kafka.missing()):
        pytest.skip(reason)
    port = free_port()
    start = bundled if request.param == "bundled" else apache
    with start(tmp_path / "engine", port) as engine:
        admin = engine.admin_url if request.param == "bundled" else None
        runner = Engine(request.param, engine.bootstrap, admin, tmp_path, run_rpk)
        runner.closed = f"127.0.0.1:{port}"
        yield runner


def alice(rpk, password, *argv, mechanism="SCRAM-SHA-256"):
    """Run a command as alice and return its exit status and combined output."""
    login = ("-X", f"brokers={rpk.closed}", "-X", "user=alice", "-X", f"pass={password}")
    completed = rpk(*argv, *login, "-X", f"sasl.mechanism={mechanism}", status=None, stdin="x\n")
    return completed.status, completed.stdout + completed.stderr


def until(rpk, expected, *arguments, **options):
    """Repeat a command as alice until it exits with `expected`, because changes propagate asynchronously."""
    deadline = time.monotonic() + 20
    while (result := alice(rpk, *arguments, **options))[0] != expected:
        assert time.monotonic() < deadline, result
        time.sleep(0.1)
    return result[1]


def test_users_and_acls_behave_the_same_on_every_broker(rpk):
    users = ("security", "user")
    before = rpk.json(*users, "list")
    rpk(*users, "create", "alice", "--password", "first", "--dry-run")
    assert rpk.json(*users, "list") == before
    rpk(*users, "create", "alice", "--password", "first")
    assert rpk.json(*users, "list") == sorted([*before, "alice"])
    rpk(*users, "create", "alice", "--password", "other", status=1)
    until(rpk, 0, "first", "topic", "list")
    assert alice(rpk, "wrong", "topic", "list")[0] == 4

    rpk("topic", "create", "secret", "app-1")
    assert "secret" not in alice(rpk, "first", "topic", "list")[1]
    refused = alice(rpk, "first", "topic", "create", "app-2")
    assert refused[0] in {1, 4}
    assert "--allow-principal User:alice --operation create --topic app-2" in refused[1]

    acl = ("security", "acl")
    of_alice = ("--allow-principal", "alice", "--topic", "app-", "--resource-pattern-type", "prefixed")
    rpk(*acl, "create", *of_alice, "--operation", "all")
    rpk(*acl, "create", "--deny-principal", "alice", "--operation", "write", "--topic", "app-1")
    result = rpk.json(*acl, "list", "--format", "json")["matches"]
    assert [(row["resource_name"], row["operation"], row["permission"]) for row in result] == [
        ("app-", "ALL", "ALLOW"),
        ("app-1", "WRITE", "DENY"),
    ]
    until(rpk, 0, "first", "topic", "create", "app-2")
    until(rpk, 0, "first", "topic", "produce", "app-2")
    assert alice(rpk, "first", "topic", "produce", "app-1")[0] != 0
    assert "secret" not in alice(rpk, "first", "topic", "list")[1]
    rpk(*acl, "delete", "--deny-principal", "alice", "--no-confirm")
    until(rpk, 0, "first", "topic", "produce", "app-1")

    rpk(*users, "update", "alice", "--new-password", "second", "--mechanism", "scram-sha-512")
    until(rpk, 0, "second", "topic", "list", mechanism="SCRAM-SHA-512")
    assert alice(rpk, "first", "topic", "list")[0] == 4
    rpk(*users, "update", "nobody", "--new-password", "x", "--mechanism", "scram-sha-512", status=5)
    rpk(*users, "delete", "alice", "--dry-run")
    assert rpk.json(*users, "list") != before
    for _ in range(2):
        rpk(*users, "delete", "alice")
    assert rpk.json(*users, "list") == before
    until(rpk, 4, "second", "topic", "list", mechanism="SCRAM-SHA-512")
    rpk(*acl, "delete", "--allow-principal", "alice", "--no-confirm")
    assert rpk.json(*acl, "list")["matches"] == []
