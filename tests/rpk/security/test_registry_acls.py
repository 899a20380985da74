"""ACLs on subjects and on the Schema Registry: managed by rpk, and enforced by a real broker."""

import json
import time

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask, record
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

ADMIN, APP = ("admin", "secret"), ("app", "secret")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    closed = {"enable_sasl": True, "superusers": ["admin"]}
    first = {"RP_BOOTSTRAP_USER": ":".join(ADMIN)}
    with BrokerProcess(
        tmp_path_factory.mktemp("acls"), registry={}, cluster=closed, environment=first
    ) as process:
        user = {"username": "app", "password": "secret", "algorithm": "SCRAM-SHA-256"}
        assert ask(process.admin_url, "POST", "/v1/security/users", user, login=ADMIN)[0] == 200
        yield process


@pytest.fixture
def acl(broker, home, invoke, monkeypatch):
    """Runs `rpk security acl` as the superuser, and returns its JSON. No ACL outlives a test."""
    monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
    monkeypatch.setenv("RPK_ADMIN_HOSTS", broker.admin_url.removeprefix("http://"))
    monkeypatch.setenv("RPK_REGISTRY_HOSTS", broker.registry_url)
    monkeypatch.setenv("RPK_USER", "admin")
    monkeypatch.setenv("RPK_PASS", "secret")

    def run(line):
        result = invoke("security", "acl", *line.split(), "--format", "json")
        assert result.status == 0, result.stdout + result.stderr
        return json.loads(result.stdout)

    yield run
    run("delete --no-confirm")


@pytest.fixture
def status(broker):
    return lambda *request: ask(broker.registry_url, *request, login=APP)[0]


@pytest.fixture
def topic(broker):
    """A unique topic name whose subject TOPIC-value has one version."""
    name = f"t{time.time_ns()}"
    ask(broker.registry_url, "POST", f"/subjects/{name}-value/versions", record(name=name), login=ADMIN)
    return name


def test_registry_acls_are_listed_and_deleted_with_kafka_acls(acl):
    def listed(flags=""):
        return [(each["resource_type"], each["resource_name"]) for each in acl(f"list {flags}")["matches"]]

    acl(
        "create --allow-principal app --operation read --topic t --registry-subject t-value --registry-global"
    )
    assert listed() == [("TOPIC", "t"), ("REGISTRY", ""), ("SUBJECT", "t-value")]
    assert listed("--subsystem kafka") == listed("--topic t") == [("TOPIC", "t")]
    assert listed("--subsystem registry --allow-principal other") == []
    acl(
        "create --allow-principal app --operation read --registry-subject t- --resource-pattern-type prefixed"
    )
    assert listed("--registry-subject t-key --resource-pattern-type match") == [("SUBJECT", "t-")]
    acl("delete --registry-subject t-value --registry-global --no-confirm")
    assert listed() == [("TOPIC", "t"), ("SUBJECT", "t-")]
    acl("delete --allow-principal app --no-confirm")
    assert listed() == []


def test_each_registry_operation_requires_its_acl(acl, status, topic):
    subject = f"/subjects/{topic}-value"
    for operation, *request in (
        ("describe", "GET", f"{subject}/versions"),
        ("read", "GET", f"{subject}/versions/1"),
        ("write", "POST", f"{subject}/versions", record("a=", name=topic)),
        ("describe_configs", "GET", f"/config/{topic}-value?defaultToGlobal=true"),
        ("alter_configs", "PUT", f"/mode/{topic}-value", {"mode": "READWRITE"}),
        ("delete", "DELETE", subject),
    ):
        assert status(*request) == 403, operation
        acl(f"create --allow-principal app --operation {operation} --registry-subject {topic}-value")
        assert status(*request) == 200, operation
    assert status("PUT", "/config", {"compatibility": "BACKWARD"}) == 403
    acl("create --allow-principal app --operation alter_configs --registry-global")
    assert status("PUT", "/config", {"compatibility": "BACKWARD"}) == 200
    assert status("GET", "/security/acls") == status("DELETE", "/security/acls", [{}]) == 403


def test_deny_acl_applies_to_every_route_to_the_schema(broker, acl, status, topic):
    acl("create --allow-principal app --operation all --topic *")
    version = ask(broker.registry_url, "GET", f"/subjects/{topic}-value/versions/1", login=APP)[1]
    using = {
        "schema": json.dumps({"type": "array", "items": topic}),
        "references": [{"name": topic, "subject": f"{topic}-value", "version": 1}],
    }
    assert status("POST", f"/subjects/{topic}-key/versions", using) == 200
    assert status("PUT", f"/config/{topic}-alias", {"alias": f"{topic}-value"}) == 200
    paths = (
        f"/subjects/{topic}-value/versions/1",
        f"/subjects/{topic}-alias/versions/1",
        f"/subjects/{topic}-key/versions/1?format=resolved",
        f"/schemas/ids/{version['id']}",
        f"/schemas/guids/{version['guid']}",
    )
    assert [status("GET", path) for path in paths] == [200] * len(paths)
    acl(f"create --deny-principal app --operation read --registry-subject {topic}-value")
    assert [status("GET", path) for path in paths] == [403] * len(paths)
    listed = ask(broker.registry_url, "GET", f"/schemas?subjectPrefix={topic}", login=APP)[1]
    assert [each["subject"] for each in listed] == [f"{topic}-key"]


def test_with_registry_authorization_topic_acls_grant_nothing(acl, invoke, status, topic):
    path = f"/subjects/{topic}-value/versions/1"
    acl(f"create --allow-principal app --operation read --topic {topic}")
    assert status("GET", path) == status("GET", "/config") == 200
    assert invoke("cluster", "config", "set", "schema_registry_enable_authorization", "true").status == 0
    try:
        wait_until(lambda: status("GET", path) == 403, "the property is in force")
        assert status("GET", "/config") == 403
        acl(f"create --allow-principal app --operation read --registry-subject {topic}-value")
        assert status("GET", path) == 200
    finally:
        invoke("cluster", "config", "set", "schema_registry_enable_authorization", "false")


@pytest.mark.parametrize(
    ("method", "body"),
    [
        ("POST", {}),
        ("POST", [{"principal": "User:app"}]),
        ("POST", [{"principal": "User:app", "resource": "s", "resource_type": "SUBJECT", "host": "*"}]),
        ("POST", [{"resource_type": "TOPIC"}]),
        ("DELETE", [{"principle": "User:app"}]),
    ],
)
def test_malformed_requests_are_refused(broker, method, body):
    assert ask(broker.registry_url, method, "/security/acls", body, login=ADMIN)[0] == 400
