"""Tests of `rpk security user`: generated passwords, password sources and lockout protection."""

import json

import pytest
import yaml

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until


@pytest.fixture
def broker(home, monkeypatch, tmp_path):
    """A broker whose only Kafka listener requires SASL."""
    process = BrokerProcess(tmp_path / "broker")
    document = yaml.safe_load(process.config_path.read_text())
    document["redpanda"]["kafka_api"][0]["authentication_method"] = "sasl"
    process.config_path.write_text(yaml.safe_dump(document))
    with process:
        monkeypatch.setenv("RPK_BROKERS", process.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", process.admin_url.removeprefix("http://"))
        yield process


@pytest.mark.integration
def test_a_user_logs_in_with_the_printed_password(invoke, broker, monkeypatch, tmp_path):
    wait_until(lambda: "no user exists" in broker.log())
    assert invoke("topic", "list").status == 4
    created = invoke("security", "user", "create", "alice")
    *_, password = created.stdout.splitlines()
    assert (created.status, len(password)) == (0, 30)
    monkeypatch.setenv("RPK_USER", "alice")
    monkeypatch.setenv("RPK_PASS", password)
    assert invoke("topic", "list").status == 0

    fresh = tmp_path / "fresh"
    fresh.write_text("fresh one\n")
    update = ("security", "user", "update", "alice", "--mechanism", "scram-sha-512")
    assert invoke(*update, "--password-file", fresh).status == 0
    monkeypatch.setenv("RPK_SASL_MECHANISM", "SCRAM-SHA-512")
    assert invoke("topic", "list").status == 4
    monkeypatch.setenv("RPK_PASS", "fresh one")
    assert invoke("topic", "list").status == 0
    assert invoke(*update, "--password-stdin", stdin="third\n").status == 0
    assert invoke("topic", "list").status == 4

    monkeypatch.setenv("RPK_PASS", "third")
    again = invoke(
        "security", "user", "update", "alice", "--password-stdin", "--format", "json", stdin="third\n"
    )
    assert json.loads(again.stdout)["mechanism"] == "SCRAM-SHA-512", "the mechanism is unchanged"
    assert invoke("security", "user", "update", "nobody", "--new-password", "x").status == 5
    assert invoke("topic", "list").status == 0
    created = json.loads(invoke("security", "user", "create", "bob", "--format", "json").stdout)
    assert (created["user"], created["mechanism"], len(created["password"])) == ("bob", "SCRAM-SHA-256", 30)
    # With --user, --password authenticates the caller, for compatibility with scripts for other releases.
    created = invoke("security", "user", "create", "carol", "--user", "alice", "--password", "third")
    assert len(created.stdout.splitlines()[-1]) == 30
    carol = (
        "-X",
        "user=carol",
        "-X",
        f"pass={created.stdout.splitlines()[-1]}",
        "-X",
        "sasl.mechanism=SCRAM-SHA-256",
    )
    assert invoke("topic", "list", *carol).status == 0
    assert invoke("security", "user", "delete", "carol").status == 0
    assert invoke("topic", "list", *carol).status == 4, "a deleted user cannot authenticate"
    assert invoke("security", "user", "list", "--no-headers").stdout.split() == ["alice", "bob"]


@pytest.mark.integration
def test_changes_that_would_lock_out_all_users_are_rejected(invoke, broker):
    closing = ("cluster", "config", "set", "enable_sasl", "true")
    refused = invoke("cluster", "config", "set", "admin_api_require_auth", "true")
    assert refused.status == 1
    assert "rpk security user create" in refused.stderr
    assert invoke("security", "user", "create", "alice", "--new-password", "secret").status == 0
    alice = ("-X", "user=alice", "-X", "pass=secret")
    assert invoke(*closing, *alice).status == 0
    refused = invoke("security", "user", "delete", "alice", *alice)
    assert refused.status == 1
    assert "the last " in refused.stderr


@pytest.mark.parametrize(
    "words",
    [
        ("create",),
        ("create", "a", "--mechanism", "md5"),
        ("create", "a", "--password", "x", "--password-stdin"),
        ("update", "a", "--mechanism", "scram-sha-256"),
        ("delete",),
    ],
)
def test_invalid_arguments_are_rejected_before_connecting(invoke, words):
    assert invoke("security", "user", *words, "-X", "admin.hosts=127.0.0.1:1", stdin="y\n").status == 2
