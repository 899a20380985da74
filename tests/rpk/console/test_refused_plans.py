"""A plan is refused if its user may not apply it, or if the cluster would reject it."""

import subprocess

import pytest

from rpk.client.kafka import client as kafka
from rpk.config.run import Run
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.console import ConsoleClient, ConsoleProcess, Refused, user_environment
from tests.support.data.sample_records import create_topic, produce
from tests.support.ports import free_port

pytestmark = pytest.mark.integration

SCRAM = "SCRAM-SHA-256"
ACL = {
    "principal": "app",
    "permission": "allow",
    "operations": ["read"],
    "resource_type": "topic",
    "resource_name": "t",
    "pattern": "literal",
}


@pytest.fixture(scope="module")
def consoles(tmp_path_factory):
    """Consoles of a superuser and of a user who may only describe, each with a token and with a login."""
    home = tmp_path_factory.mktemp("closed")
    (home / "same.js").write_text("export default (record) => record;")
    with BrokerProcess(home / "broker", cluster={"data_transforms_enabled": True}) as broker:
        environment = user_environment(home, broker.bootstrap, broker.admin_url)
        for name in ("t", "in", "out"):
            produce(broker.bootstrap, create_topic(broker.bootstrap, name), "abc")
        with kafka.connect(Run(environment=environment), timeout_s=60) as client:
            for group in ("g", "own"):
                client.groups.commit(group, {("t", 0): 1})
        admin, viewer = (
            {**environment, "RPK_USER": each, "RPK_PASS": "sesame"} for each in ("admin", "viewer")
        )
        for line, caller in (
            (f"transform deploy {home / 'same.js'} -i in -o out", environment),
            ("security user create admin --password sesame", environment),
            ("security user create viewer --password sesame", admin),
            ("security acl create --allow-principal viewer --operation describe,describe_configs --cluster --topic * --group *", admin),
            ("security acl create --allow-principal viewer --operation read,delete --group own", admin),
            ("cluster config set superusers admin", admin),
            ("cluster config set enable_sasl true", admin),
        ):  # fmt: skip
            subprocess.run(["rpk", *line.split()], env=caller, check=True, capture_output=True, timeout=60)
        port = free_port()
        with (
            ConsoleProcess(admin) as of_admin,
            ConsoleProcess(viewer) as of_viewer,
            ConsoleProcess(environment, "--listen", port, "--public-url", "https://tools.example.com/"),
        ):
            started = {("admin", "token"): of_admin, ("viewer", "token"): of_viewer}
            for user in ("admin", "viewer"):
                shared = started[user, "login"] = ConsoleClient(f"http://127.0.0.1:{port}/", "test")
                login = {"cluster": "test", "user": user, "password": "sesame", "mechanism": SCRAM}
                shared.key = shared.post("login", login)["session"]
            yield started


@pytest.mark.parametrize("access", ["token", "login"])
@pytest.mark.parametrize(
    ("operation", "params"),
    [
        ("topic.create", {"topic": "new"}),
        ("topic.configure", {"topic": "t", "set": ["retention.ms=1000"]}),
        ("topic.grow", {"topic": "t", "partitions": 2}),
        ("topic.empty", {"topic": "t"}),
        ("topic.delete", {"topic": "t"}),
        ("record.produce", {"topic": "t"}),
        ("group.seek", {"group": "g", "to": "end"}),
        ("group.seek", {"group": "own", "to": "end"}),
        ("group.delete_offsets", {"group": "g", "topic": "t"}),
        ("group.delete_offsets", {"group": "own", "topic": "t"}),
        ("group.delete", {"group": "g"}),
        ("user.create", {"user": "new", "mechanism": SCRAM}),
        ("user.delete", {"user": "viewer"}),
        ("acl.create", ACL),
        ("acl.delete", {"acl": ["group", "own", "literal", "User:viewer", "*", "read", "allow"]}),
        ("transform.change", {"transform": "same", "action": "pause"}),
        ("transform.change", {"transform": "same", "action": "delete"}),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_a_plan_needs_the_permission_to_apply_it(consoles, access, operation, params):
    with pytest.raises(Refused) as refused:
        consoles["viewer", access].plan(operation, **params)
    assert refused.value.status == 403
    admin = consoles["admin", access]
    assert admin.plan(operation, **params)["id"]
    assert admin.query("users")["users"] == ["admin", "viewer"]
    assert [each["paused"] for each in admin.query("transforms")["transforms"]] == [False]


@pytest.mark.parametrize("access", ["token", "login"])
@pytest.mark.parametrize(
    ("operation", "params", "reason"),
    [
        ("user.create", {"user": "a,b", "mechanism": SCRAM}, "must not contain ','"),
        ("user.delete", {"user": "admin"}, "last superuser"),
        ("acl.create", {**ACL, "host": "example.com"}, "host is an IP address"),
        ("acl.create", {**ACL, "resource_name": "t" * 1001}, "from 1 to 1000 characters"),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_a_plan_applies_the_rules_of_the_cluster(consoles, access, operation, params, reason):
    with pytest.raises(Refused, match=reason):
        consoles["admin", access].plan(operation, **params)


def test_a_password_is_validated(consoles):
    with pytest.raises(Refused, match="ends with a space"):
        consoles["admin", "token"].plan("user.create", user="new", password="space ", mechanism=SCRAM)
