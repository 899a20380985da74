"""Unprivileged fault injection on three local brokers: network partitions, pauses, slow disks and healing."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient

from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = [
    pytest.mark.integration,
    pytest.mark.xdist_group("local-chaos"),
    pytest.mark.timeout(240),
    pytest.mark.usefixtures("forked_commands"),
]


def acked(bootstrap, topic, value=b"x"):
    outcome = []
    producer = Producer(
        {"bootstrap.servers": bootstrap, "log_level": 0, "message.timeout.ms": int(WAIT_SECONDS_MAX * 1000)}
    )
    producer.produce(topic, value, on_delivery=lambda error, _: outcome.append(error))
    producer.flush(WAIT_SECONDS_MAX)
    return outcome == [None]


@pytest.fixture(autouse=True)
def healed(cluster):
    yield
    cluster.rpk("container", "heal")
    assert [row["faults"] for row in cluster.brokers()] == [[], [], []]

    cluster.rpk("cluster", "health", "--exit-when-healthy", "--expect-brokers", "3", "--timeout", "1m")


def test_isolated_leader_is_replaced_and_catches_up_after_heal(cluster):
    cluster.rpk("topic", "create", "cut", "-p", "1", "-r", "3")
    leader = cluster.leader("cut", via_broker=0)
    others = [node for node in range(3) if node != leader]
    assert acked(cluster.addresses(0, 1, 2), "cut", b"before")

    cluster.rpk("container", "partition", str(leader))
    shown = {row["node_id"]: row["faults"] for row in cluster.brokers()}
    assert shown[leader] == [f"cut off from {others[0]}, {others[1]}"]
    assert "FAULTS" in cluster.rpk("container", "status").stdout
    assert cluster.metric(leader, 'redpanda_debug_injected_faults{redpanda_fault="partition"}') == 2
    log = Path(next(row["log"] for row in cluster.brokers() if row["node_id"] == leader))
    assert "FAULT INJECTION: isolated from broker(s)" in log.read_text()

    cluster.wait(lambda: cluster.leader("cut", via_broker=others[0]) in others, "nobody else leads")
    assert acked(cluster.addresses(*others), "cut", b"meanwhile")
    # The isolated broker steps down and reports no leader.
    cluster.wait(lambda: cluster.leader("cut", via_broker=leader) == -1, "it thinks that it still leads")

    cluster.rpk("container", "heal", str(leader))
    cluster.wait(lambda: cluster.leader("cut", via_broker=leader) in range(3), "it never hears of the leader")
    assert "FAULT INJECTION: ended" in log.read_text()
    cluster.rpk("cluster", "health", "-e", "--expect-brokers", "3", "--timeout", "1m")
    # The broker has caught up: as leader, it serves the records written while it was isolated.
    cluster.wait(
        lambda: (
            cluster.rpk(
                "cluster", "partitions", "transfer-leadership", "-p", f"cut/0:{leader}", expected=None
            ).returncode
            == 0
            and cluster.leader("cut", via_broker=leader) == leader
        ),
        "it cannot lead again",
    )
    read = cluster.rpk("topic", "consume", "cut", "-o", ":end", "-f", "%v\n")
    assert read.stdout.split() == ["before", "meanwhile"]


def test_minority_rejects_changes_without_a_controller_leader(cluster):
    cluster.rpk("container", "partition", "2")
    only = ("-X", f"admin.hosts={cluster.admin(2)}", "-X", f"brokers={cluster.addresses(2)}")
    cluster.wait(
        lambda: cluster.rpk(*only, "cluster", "health", expected=None).returncode == 10, "it looks healthy"
    )
    begin = time.monotonic()
    changes = (
        ("cluster", "config", "set", "log_retention_ms", "86400000"),
        ("cluster", "maintenance", "enable", "1"),
        ("redpanda", "admin", "brokers", "recommission", "1"),
        ("cluster", "partitions", "balance"),
    )
    with ThreadPoolExecutor(len(changes)) as pool:  # in parallel, because each waits for the full timeout
        for refused in pool.map(lambda words: cluster.rpk(*only, *words, expected=3), changes):
            assert re.search("the controller (has no )?leader", refused.stderr), refused.stderr
    assert time.monotonic() - begin < WAIT_SECONDS_MAX


def test_partition_with_clients_flag_blocks_clients(cluster):
    cluster.rpk("container", "partition", "1", "--from", "none", "--clients")
    assert cluster.brokers()[1]["faults"] == ["cut off from clients"]
    alone = AdminClient({"bootstrap.servers": cluster.addresses(1), "log_level": 0})
    with pytest.raises(KafkaException):
        alone.list_topics(timeout=1)
    cluster.rpk("container", "heal", "1")
    cluster.wait(lambda: alone.list_topics(timeout=10).brokers, "no answer after the heal")


@pytest.mark.soak
def test_a_slow_disk_makes_acks_late(cluster):
    cluster.rpk("topic", "create", "slow", "-p", "1", "-r", "3")
    cluster.rpk("container", "slow-disk", "all", "--delay", "300ms")
    assert [row["faults"] for row in cluster.brokers()] == [["disk 300 ms slower"]] * 3
    begin = time.monotonic()
    assert acked(cluster.addresses(0, 1, 2), "slow")
    assert time.monotonic() - begin >= 0.3
    cluster.rpk("container", "slow-disk", "all", "--delay", "0")


def test_heal_ends_a_pause(cluster):
    cluster.rpk("container", "pause", "0")
    assert cluster.brokers()[0]["status"] == "paused"
    refused = cluster.rpk("container", "partition", "0", expected=1)
    assert "the broker is paused" in refused.stdout
    assert "the local cluster has paused brokers: 0" in cluster.rpk("container", "start", expected=1).stderr
    cluster.rpk("container", "heal")
    assert cluster.brokers()[0]["status"] == "running"


@pytest.mark.soak
def test_a_restart_ends_faults(cluster):
    cluster.rpk("container", "partition", "1", "--clients")
    cluster.rpk("container", "slow-disk", "1")
    assert len(cluster.brokers()[1]["faults"]) == 3
    cluster.rpk("container", "kill", "1")
    cluster.rpk("container", "start")
    assert cluster.brokers()[1]["faults"] == []


def test_invalid_fault_arguments_are_rejected(cluster):
    for words, status, expected_error in (
        (("partition", "7"), 5, "no broker 7"),
        (("partition", "x"), 2, "invalid broker ID"),
        (("partition", "1", "--from", "1"), 2, "cannot be isolated from itself"),
        (("partition", "1", "--from", "none"), 2, "requires --clients"),
        (("slow-disk", "1", "--delay", "2m"), 2, "between 0 and 1m"),
        (("slow-disk", "1", "--delay", "fast"), 2, "is not a valid duration"),
    ):
        assert expected_error in cluster.rpk("container", *words, expected=status).stderr
