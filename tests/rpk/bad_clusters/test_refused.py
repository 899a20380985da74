"""Command behaviour on authorization errors, partial failures and brokers that are down."""

import json
import socket

import pytest

from tests.support.fakes.kafka import FakeBroker
from tests.support.fakes.refusing_kafka import TOPIC_REFUSED, RefusingCluster

ALICE = ("-X", "user=alice", "-X", "sasl.mechanism=PLAIN")


@pytest.fixture
def rpk(invoke, monkeypatch):
    """Return a function that runs a command as user alice against a fake cluster."""
    monkeypatch.setenv("RPK_PASS", "secret")

    def run(cluster, *argv):
        with cluster.broker as broker:
            return invoke(*argv, "-X", f"brokers={broker.address}", *ALICE)

    return run


@pytest.mark.parametrize(
    ("argv", "operation", "resource"),
    [
        (("topic", "create", "secret.new"), "create", "topic secret.new"),
        (("topic", "delete", "secret"), "delete", "topic secret"),
        (("topic", "add-partitions", "secret", "-n", "1"), "alter", "topic secret"),
        (("topic", "alter-config", "secret", "--set", "retention.ms=1"), "alter_configs", "topic secret"),
        (("topic", "describe", "secret"), "describe_configs", "topic secret"),
        (("topic", "trim-prefix", "secret", "-o", "5", "-y"), "delete", "topic secret"),
        (("group", "list"), "describe", "cluster"),
        (("group", "describe", "theirs"), "describe", "group theirs"),
        (("group", "describe", "theirs.hidden"), "describe", "group theirs.hidden"),
        (("group", "delete", "theirs"), "delete", "group theirs"),
        (("group", "seek", "theirs", "--to", "start"), "describe", "group theirs"),
        (("group", "seek", "mine", "--to", "start", "--topics", "secret"), "describe", "topic secret"),
        (("group", "offset-delete", "mine", "-t", "secret:0"), "read", "topic secret"),
    ],
)
@pytest.mark.parametrize("format", ["text", "json"])
def test_authorization_error_names_principal_resource_and_required_acl(
    rpk, argv, operation, resource, format
):
    result = rpk(RefusingCluster(mechanisms=("PLAIN",)), *argv, "--format", format)
    assert result.status == 4, result
    if format == "json":
        error = json.loads(result.stderr)
        assert error["name"].endswith("_AUTHORIZATION_FAILED")
        cause, hint = error["message"], error["hint"]
        if result.stdout:
            json.loads(result.stdout)
    else:
        lines = dict(line.split(": ", 1) for line in result.stderr.splitlines() if ": " in line)
        cause, hint = lines["cause"], lines["hint"]
    assert f"User:alice may not {operation} {resource}" in cause
    assert f"--allow-principal User:alice --operation {operation} --{resource}" in hint


def test_unauthorized_metadata_is_not_reported_as_unknown_topic(invoke):
    with FakeBroker(topics=("orders",), refused={"secret": TOPIC_REFUSED}) as broker:
        for argv in (
            ("topic", "list", "secret"),
            ("topic", "describe", "secret"),
            ("topic", "delete", "secret"),
            ("topic", "alter-config", "secret", "--set", "retention.ms=1"),
            ("topic", "add-partitions", "secret", "-n", "1"),
            ("topic", "consume", "secret"),
            ("topic", "produce", "secret"),
            ("topic", "trim-prefix", "secret", "-o", "5"),
            ("cluster", "info", "secret"),
        ):
            result = invoke(*argv, "-X", f"brokers={broker.address}")
            assert result.status == 4, (argv, result)
            operation = "write" if "produce" in argv else "describe"
            assert f"User:ANONYMOUS may not {operation} topic secret" in result.stderr, (argv, result)


def test_broker_error_message_is_preserved(rpk):
    result = rpk(RefusingCluster(mechanisms=("PLAIN",)), "topic", "create", "secret.new", "--format", "json")
    (item,) = json.loads(result.stdout)
    assert "Authorization failed." in item["error"]["message"]


@pytest.mark.parametrize(
    ("argv", "good", "bad"),
    [
        (("topic", "create", "new", "secret.new"), "new", "secret.new"),
        (("topic", "delete", "orders", "secret"), "orders", "secret"),
        (("topic", "delete", "orders", "nowhere"), "orders", "nowhere"),
        (("topic", "add-partitions", "orders", "secret", "-n", "1"), "orders", "secret"),
        (("topic", "alter-config", "orders", "secret", "-s", "retention.ms=1"), "orders", "secret"),
        (("group", "delete", "mine", "theirs"), "mine", "theirs"),
        (("group", "seek", "mine", "--to", "start"), "orders/0", "secret/0"),
        (("group", "offset-delete", "mine", "-t", "orders:0", "-t", "secret:0"), "orders/0", "secret/0"),
    ],
)
def test_partial_failure_reports_each_item(rpk, argv, good, bad):
    cluster = RefusingCluster(mechanisms=("PLAIN",), refuses_offsets=False)
    result = rpk(cluster, *argv, "--format", "json")
    assert result.status == 1, result
    items = {item["name"]: item for item in json.loads(result.stdout)}
    assert items[good]["ok"] is True
    assert items[bad]["ok"] is False
    assert json.loads(result.stderr)["name"] == "ITEMS_FAILED"


def test_deleting_only_unknown_topics_exits_not_found(rpk):
    result = rpk(RefusingCluster(mechanisms=("PLAIN",)), "topic", "delete", "nowhere", "ordrs")
    assert result.status == 5
    assert result.stdout.count("UNKNOWN_TOPIC_OR_PARTITION") == 2


def test_logdirs_describe_shows_authorization_error_as_a_row(rpk):
    result = rpk(RefusingCluster(mechanisms=("PLAIN",)), "cluster", "logdirs", "describe")
    assert result.status == 1
    assert "User:alice may not describe cluster" in result.stdout


@pytest.fixture
def degraded_cluster():
    """A two-broker cluster in which broker 2, the leader of partition 1, is down."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        nowhere = server.getsockname()
    with RefusingCluster(refuses_cluster=False, leaders=(1, 2), others={2: nowhere}).broker as broker:
        yield broker


def test_group_list_shows_groups_of_reachable_brokers(invoke, degraded_cluster):
    result = invoke("group", "list", "-X", f"brokers={degraded_cluster.address}")
    assert result.status == 1
    assert result.stdout.splitlines()[1].split()[:2] == ["1", "mine"]
    assert "1 of 2 brokers failed" in result.stderr
    assert "broker 2: ADVERTISED_ADDRESS_UNREACHABLE" in result.stderr


def test_topic_describe_shows_load_error_when_leader_is_down(invoke, degraded_cluster):
    result = invoke(
        "topic", "describe", "orders", "-p", "--format", "json", "-X", f"brokers={degraded_cluster.address}"
    )
    (topic,) = json.loads(result.stdout)
    assert [row["high_watermark"] for row in topic["partitions"]] == [10, None]
    assert topic["partitions"][1]["load_error"] == "ADVERTISED_ADDRESS_UNREACHABLE"


def test_cluster_info_succeeds_with_a_broker_down(invoke, degraded_cluster):
    result = invoke("cluster", "info", "--format", "json", "-X", f"brokers={degraded_cluster.address}")
    assert result.status == 0
    assert [broker["id"] for broker in json.loads(result.stdout)["brokers"]] == [1, 2]
