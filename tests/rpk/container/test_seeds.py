"""Seeding a local cluster with topics, users and ACLs from flags and a cluster file."""

from pathlib import Path
from typing import get_args

import pytest

from rpk.client.kafka.acls import OPERATIONS
from rpk.client.kafka.topics import NewTopic
from rpk.config import cluster_file
from rpk.container import seeds
from rpk.declarative.state import Topic, User
from rpk.out.errors import RpkError, UsageError
from tests.support.brokers.local_cluster import LocalCluster

FILE = """
topics:
  - users
  - name: orders
    partitions: 4
    configs: {retention.ms: 3600000, write.caching: true}
users:
  - {name: app, password: of-the-file}
  - reader
acls:
  - {principal: reader, operations: [read, describe], topics: [ord], pattern: prefixed}
"""


@pytest.mark.integration
@pytest.mark.timeout(180)
def test_no_topic_is_created_automatically_until_the_on_write_transforms_are_deployed(tmp_path):
    cluster, path, code = LocalCluster(tmp_path), tmp_path / "cluster.yaml", tmp_path / "mask.js"
    path.write_text(
        "topics: [users]\n"
        "transforms: [{name: mask, file: mask.js, input_topic: users, output_topics: [users], on_write: true}]\n"
    )
    setting = ("cluster", "config", "get", "auto_create_topics_enabled")
    try:
        code.write_text("export default (")
        failed = cluster.rpk("container", "start", "-f", str(path), "--any-port", expected=None)
        assert "Invalid transform source" in failed.stderr
        assert (cluster.json("topic", "list"), cluster.rpk(*setting).stdout) == ([], "false\n")
        code.write_text("export default (record) => record")
        cluster.rpk("container", "start", "-f", str(path))
        assert cluster.rpk(*setting).stdout == "true\n"
    finally:
        cluster.rpk("container", "purge")


@pytest.mark.integration
@pytest.mark.timeout(180)
def test_start_seeds_resources_idempotently(tmp_path):
    cluster = LocalCluster(tmp_path)
    path = tmp_path / "cluster.yaml"
    path.write_text(FILE)
    words = ("container", "start", "-f", str(path), "--topic", "events:3", "--user", "ann")
    try:
        created = cluster.json(*words, "--any-port", "--secure")["created"]
        by_name = {(each["kind"], each["name"]): each for each in created}
        assert {name for kind, name in by_name if kind == "topic"} == {"users", "orders", "events"}
        assert by_name["user", "app"]["password"] == ""
        assert {name for kind, name in by_name if kind == "acl" and "ann" in name} == {
            f"User:ann all {kind}:*" for kind in ("topic", "group", "transactional_id")
        }
        password = by_name["user", "ann"]["password"]
        assert cluster.rpk("topic", "list", "-X", "user=ann", RPK_PASS=password).stdout.count("\n") == 4
        seen = cluster.json(
            "topic", "list", "-X", "user=reader", RPK_PASS=by_name["user", "reader"]["password"]
        )
        assert [each["name"] for each in seen] == ["orders"]
        assert cluster.json(*words)["created"] == []
        path.write_text(FILE.replace("partitions: 4", "partitions: 6").replace("3600000", "7200000"))
        changed = cluster.rpk(*("events:2" if word == "events:3" else word for word in words))
        assert "topic events keeps its 3 partitions" in changed.stderr
        again = changed.stdout
        assert "Topic orders: has 6 partitions now" in again
        assert "Topic orders: configs changed: retention.ms" in again
        refused = cluster.rpk("container", "start", "--topic", "a/b", "--user", "eve", expected=None)
        assert "User eve: created, password " in refused.stderr
        assert "the cluster is running, but cannot create topic a/b" in refused.stderr
    finally:
        cluster.purge()


def parse_seeds(tmp_path, text, warn=pytest.fail):
    path = tmp_path / "cluster.yaml"
    path.write_text(text)
    return seeds.desired_state(str(path), (), (), {}, warn).desired


@pytest.mark.parametrize(
    ("item", "expected"),
    [
        ("{name: a, replicas: 3}", NewTopic("a", -1, 3, {})),
        ("{name: a, partitions: '12'}", NewTopic("a", 12, -1, {})),
        ("a:12:3", NewTopic("a", 12, 3, {})),
        ("2024", NewTopic("2024", -1, -1, {})),
        (
            "{name: a, configs: {retention.ms: 7d, segment.bytes: 1GiB, cleanup.policy: [compact, delete], write.caching: yes}}",
            NewTopic("a", -1, -1, {
                "retention.ms": "604800000", "segment.bytes": "1073741824", "cleanup.policy": "compact,delete", "write.caching": "true",
            }),
        ),
    ],
)  # fmt: skip
def test_a_topic_is_read_by_the_types_of_its_keys(item, expected, tmp_path):
    assert parse_seeds(tmp_path, f"topics:\n- {item}\nusers:\n").topics == {
        expected.name: Topic(*(None if count < 0 else count for count in expected[1:3]), expected.configs)
    }


@pytest.mark.parametrize("principal", ["007", "User:007", "user:007"])
def test_user_with_explicit_acls_gets_no_default_acls(principal, tmp_path):
    text = f"users: {{name: 007, password: 0123}}\nacls:\n- principal: {principal}\n  operations: READ, describe-configs\n  topics: a"
    desired = parse_seeds(tmp_path, text)
    assert desired.users == {"007": User(password="0123")}
    assert [(each.principal, each.operation, each.resource_name) for each in desired.acls] == [
        ("User:007", "read", "a"),
        ("User:007", "describe_configs", "a"),
    ]


def test_a_misspelled_principal_is_pointed_out(tmp_path):
    warnings = []
    parse_seeds(
        tmp_path,
        "users: [viewer]\nacls: [{principal: veiwer, operations: [all], topics: [a]}]",
        warnings.append,
    )
    (warning,) = warnings
    assert "no ACL mentions User:viewer" in warning
    assert "User:veiwer" in warning


def test_the_model_has_the_operations_of_the_protocol():
    assert set(get_args(cluster_file.Operation)) == set(OPERATIONS) - {"any"}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("users: [a]\ntopic: [a]", "2: topic: unknown key"),
        ("topics:\n- a\n- partitions: 3", "3: topics[1]: object missing required field name"),
        ("topics:\n- name: a\n  partition: 3", "3: topics[0].partition: unknown key"),
        ("topics:\n- name: a\n  partitions: x", "3: topics[0].partitions: expected an integer"),
        ("topics:\n- name: a\n  replicas: 0", "3: topics[0].replicas: expected int >= 1"),
        ("topics:\n- name: a:3\n  replicas: 1", "2: topics[0]: partitions or replicas are set both in the name and as keys"),
        ("topics:\n- a/b", "2: topics[0].name: "),
        ("topics:\n- a\n-", "3: topics[1]: has no value"),
        ("topics:\n- a:1\n- a:2", "3: topics[1]: a is listed twice"),
        ("topics:\n- name: a\n  configs: 3", "3: topics[0].configs: expected a mapping"),
        ("topics:\n- name: a\n  configs:\n    retension.ms: 1", "4: topics[0].configs.retension.ms: "),
        ("topics:\n- name: a\n  configs:\n    retention.ms: 24:00:00", "4: topics[0].configs.retention.ms: "),
        ("topics:\n- name: a\n  configs:\n    retention: {ms: 1}", "4: topics[0].configs.retention: expected a single value"),
        ("users:\n- password: x", "2: users[0]: object missing required field name"),
        ("acls:\n- {principal: a, topics: [a]}", "2: acls[0]: object missing required field operations"),
        ("acls:\n- topics: [a]", "2: acls[0]: object missing required field principal"),
        ("users: [a]\nacls:\n- principal: a\n  operations: [read]", "3: acls[0]: specifies no topics or groups"),
        ("acls:\n- principal: a\n  topics: [a]\n  operations: []", "4: acls[0].operations: expected array of length >= 1"),
        ("acls:\n- principal: a\n  topics: [a]\n  operations:", "4: acls[0].operations: has no value"),
        ("acls:\n- principal: a\n  topics: [a]\n  operations: [fly]", "4: acls[0].operations[0]: unknown value 'fly'"),
        ("acls:\n- principal: a\n  topics: [a]\n  pattern: any", "4: acls[0].pattern: unknown value 'any'"),
        ("[]", "1: expected a mapping, got a list"),
        ("a: [", "2:1: not valid YAML"),
    ],
)  # fmt: skip
def test_an_invalid_file_is_refused_with_its_line_before_a_start(text, expected, invoke, home):
    Path("cluster.yaml").write_text(text)
    result = invoke("container", "start", "--any-port", "-f", "cluster.yaml")
    assert (result.status, f"cluster.yaml:{expected}" in result.stderr) == (2, True), result.stderr
    assert not list(home.rglob("cluster.json"))


def test_more_replicas_than_brokers_are_refused_before_a_start(invoke, home):
    result = invoke("container", "start", "--any-port", "--topic", "orders:1:3")
    assert (result.status, "3 replicas" in result.stderr) == (2, True)
    assert not list(home.rglob("cluster.json"))


def test_gather_handles_missing_file_empty_name_and_duplicates():
    with pytest.raises(RpkError, match=r"nowhere.yaml does not exist"):
        seeds.desired_state("/nowhere.yaml", (), (), {})
    with pytest.raises(UsageError, match="the user name is empty"):
        seeds.desired_state("", (), [""], {})
    twice = seeds.desired_state("", ("a:2", "a:2"), ("ann", "ann"), {}).desired
    assert (len(twice.topics), len(twice.users)) == (1, 1)
    assert seeds.desired_state("", (), (), {}) is None
