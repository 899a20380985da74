"""Tests of `rpk security acl` against a real broker, including the hints in authorization errors."""

import json
import shlex

import pytest

from rpk.out.output import Output
from rpk.security.acl_selection import principal_text
from tests.rpk.security.sasl_broker import broker
from tests.support.external import apache_kafka

__all__ = ["broker"]

HEADER = "PRINCIPAL  HOST  RESOURCE-TYPE  RESOURCE-NAME  RESOURCE-PATTERN-TYPE  OPERATION  PERMISSION"


@pytest.mark.integration
def test_acl_from_error_hint_can_be_created_listed_and_deleted(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_USER", "admin")
    created = invoke("security", "user", "create", "app", "--password", "secret")
    assert created.status == 0
    assert "app is limited to what ACLs allow" in created.stderr
    monkeypatch.setenv("RPK_USER", "app")
    refused = invoke("topic", "create", "orders")
    assert refused.status in {1, 4}
    assert "User:app may not create topic orders" in refused.stdout + refused.stderr
    refused = json.loads(invoke("topic", "create", "orders", "--format", "json").stdout)
    command = shlex.split(refused[0]["error"]["hint"])
    assert command[:4] == ["rpk", "security", "acl", "create"]
    assert invoke(*command[1:]).status == 4, "nobody gives himself a right"

    monkeypatch.setenv("RPK_USER", "admin")
    granted = invoke(*command[1:])
    assert (granted.status, granted.stdout.splitlines()[0]) == (0, HEADER)
    monkeypatch.setenv("RPK_USER", "app")
    assert invoke("topic", "create", "orders").status == 0

    monkeypatch.setenv("RPK_USER", "admin")
    several = (
        "acl",
        "create",
        "--deny-principal",
        "app,bob",
        "--operation",
        "read,Describe-Configs",
        "--cluster",
    )
    assert invoke(*several, "--dry-run").status == 0
    assert len(json.loads(invoke("acl", "list", "--format", "json").stdout)["matches"]) == 1
    assert invoke(*several).status == 0
    output = json.loads(
        invoke("security", "acl", "list", "--deny-principal", "bob", "--format", "json").stdout
    )
    assert [each["operation"] for each in output["matches"]] == ["DESCRIBE_CONFIGS", "READ"]
    unconfirmed = invoke("security", "acl", "delete", "--allow-principal", "app")
    assert unconfirmed.status == 2, "stdin is no terminal"
    deleted = invoke("security", "acl", "delete", "--allow-principal", "app", "--no-confirm")
    assert (deleted.status, len(deleted.stdout.splitlines())) == (0, 2)
    assert len(invoke("security", "acl", "list", "--no-headers").stdout.splitlines()) == 4


@pytest.mark.integration
def test_explain_and_who_can_report_access_and_its_reason(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_USER", "admin")
    explain = ("security", "acl", "explain", "app", "write", "topic:orders")
    denied = invoke(*explain, "--format", "json")
    assert denied.status == 10
    output = json.loads(denied.stdout)
    assert (output["allowed"], output["reason"], output["rule"]) == (False, "no ACL allows it", None)
    assert output["unread"] == []
    for command in output["commands"]:
        assert invoke(*shlex.split(command)[1:]).status == 0
    allowed = invoke(*explain)
    assert allowed.status == 0
    assert allowed.stdout.splitlines()[0].split() == ["VERDICT", "allowed"]
    assert "an ACL allows User:app write on topic orders" in allowed.stdout
    assert "superuser" in invoke("acl", "explain", "admin", "alter", "cluster").stdout

    holders = json.loads(invoke("acl", "who-can", "write", "topic:orders", "--format", "json").stdout)
    assert holders["enforced"]
    assert [(each["principal"], each["through"]) for each in holders["principals"]] == [
        ("User:admin", "superuser"),
        ("User:app", "ACL"),
    ]
    assert invoke("cluster", "config", "set", "kafka_enable_authorization", "false").status == 0
    open_to_all = invoke("acl", "explain", "bob", "write", "topic:orders")
    assert (open_to_all.status, "not enforced" in open_to_all.stdout) == (0, True)
    assert "ACLs are not enforced" in invoke("acl", "who-can", "write", "topic:orders").stderr


@pytest.mark.interop
def test_explain_notes_unreadable_superusers_on_apache_kafka(invoke, tmp_path, monkeypatch):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    rules = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    with apache_kafka.ApacheKafka(tmp_path / "kafka", rules, heap="384m") as kafka:
        monkeypatch.setenv("RPK_BROKERS", kafka.bootstrap)
        explain = ("security", "acl", "explain", "app", "create", "topic:orders", "--host", "10.0.0.1")
        denied = json.loads(invoke(*explain, "--format", "json").stdout)
        assert (denied["allowed"], len(denied["unread"])) == (False, 1)
        assert "if User:app is a superuser, but the superuser list cannot be read" in denied["reason"]
        assert invoke(*shlex.split(denied["commands"][0])[1:]).status == 0
        assert invoke(*explain).status == 0
        assert invoke(*explain[:-1], "10.0.0.2").status == 10
        assert "10.0.0.1" in invoke("acl", "who-can", "create", "topic:orders").stdout


@pytest.mark.parametrize(
    "words",
    [
        ("create",),
        ("create", "--topic", "t", "--operation", "read"),
        ("create", "--topic", "t", "--allow-principal", "a"),
        ("create", "--operation", "read", "--allow-principal", "a"),
        ("create", "--topic", "t", "--operation", "fly", "--allow-principal", "a"),
        ("create", "--topic", "t", "--operation", "read", "--allow-host", "::1"),
        ("create", "--topic", "t", "--operation", "read", "--allow-principal", "a", "--resource-pattern-type", "any"),
        ("create", "--resource", "topic", "--operation", "read", "--allow-principal", "a"),
        ("list", "--resource", "broker"),
        ("list", "--resource-name", "t"),
        ("list", "--resource-pattern-type", "near"),
        ("create", "--topic", "t", "--operation", "read", "--allow-principal", "user:app"),
        ("explain", "app", "fly", "topic:t"),
        ("explain", "app", "read", "topic:t", "--host", "here"),
        ("who-can", "read", "t"),
    ],
)  # fmt: skip
def test_invalid_arguments_are_rejected_before_connecting(invoke, words):
    assert invoke("security", "acl", *words, "-X", "brokers=127.0.0.1:1").status == 2


@pytest.mark.parametrize(
    ("given", "principal"),
    [
        ("app", "User:app"),
        ("User:app", "User:app"),
        ("RedpandaRole:operators", "RedpandaRole:operators"),
        ("system:serviceaccount:shop:app", "User:system:serviceaccount:shop:app"),
        ("CN=a:b,OU=c", "User:CN=a:b,OU=c"),
    ],
)
def test_principal_type_defaults_to_user(given, principal):
    assert principal_text(given) == principal


@pytest.mark.integration
def test_legacy_acl_commands_and_flags_work(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_USER", "admin")
    granted = invoke("acl", "user", "create", "app", "-p", "secret")
    assert (granted.status, granted.stdout) == (0, 'Created user "app".\n')
    assert invoke("acl", "user", "list", "--no-headers").stdout.split() == ["admin", "app"]
    words = ("acl", "create", "--operation", "read", "--allow-principal", '"CN=app,OU=shop"')
    partly = invoke(*words, "--topic", "t,app-*", "--allow-host", "*,example.com")
    assert partly.status == 1
    header, *rows = partly.stdout.splitlines()
    assert header.split()[-1] == "ERROR"
    assert [("an IP address" in row) for row in rows] == [False, True, False, True]
    assert "to match a prefix, use app- with --resource-pattern-type prefixed" in partly.stderr
    listed = json.loads(invoke("acl", "list", "-f", "--topic", "t", "--format", "json").stdout)
    assert [each["resource_name"] for each in listed["filters"]] == ["t"]
    assert [each["principal"] for each in listed["matches"]] == ["User:CN=app,OU=shop"]
    old = ("--resource", "transactionalid", "--resource-name", "t1")
    assert invoke("acl", "create", "--allow-principal", "app", "--operation", "Write", *old).status == 0
    assert "t1" in invoke("acl", "list", *old[:2], "--no-headers").stdout
    assert "FILTERS\n" in invoke("acl", "list", "--print-filters").stdout


@pytest.mark.integration
def test_a_deny_acl_that_is_not_enforced_warns_on_a_terminal(invoke, broker, monkeypatch):
    def create(permission):
        result = invoke("acl", "create", f"--{permission}-principal", "x", "--operation", "all", "--cluster")
        assert result.status == 0
        return result.stderr

    monkeypatch.setenv("RPK_USER", "admin")
    monkeypatch.setattr(Output, "is_attended", True)
    assert create("deny") == ""
    assert invoke("cluster", "config", "set", "kafka_enable_authorization", "false").status == 0
    assert "does not enforce ACLs" in create("deny")
    assert create("allow") == ""
    monkeypatch.setattr(Output, "is_attended", False)
    assert create("deny") == ""


@pytest.mark.parametrize("name", ["pay.*", "*-pay", "* --resource-pattern-type prefixed"])
def test_a_denial_that_matches_no_topic_is_refused(invoke, name):
    result = invoke(
        *f"security acl create --deny-principal bob --operation read --dry-run --topic {name}".split()
    )
    assert result.status == 2
    assert "would deny nothing" in result.stderr
