"""Unsafe recovery of a five-broker cluster after losing two brokers, and later the controller's majority."""

import json
from pathlib import Path

import pytest

from tests.support.brokers.local_cluster import LocalCluster

pytestmark = [
    pytest.mark.integration,
    pytest.mark.xdist_group("unsafe-recovery"),
    pytest.mark.timeout(240),
    pytest.mark.usefixtures("forked_commands"),
]

RECOVER = ("cluster", "partitions", "unsafe-recover", "--from-nodes")


@pytest.fixture
def cluster(tmp_path):
    local = LocalCluster(tmp_path)
    try:
        yield local
    finally:
        local.purge()


def led(cluster, *topics):
    rows = cluster.json("cluster", "partitions", "list", *topics)
    return rows if all(row["leader_id"] is not None for row in rows) else None


def leaderless(cluster, topic):
    """Return the leaderless partitions. A leader steps down only after an election timeout without a majority."""
    rows = cluster.json("cluster", "partitions", "list", topic)
    return [row["partition_id"] for row in rows if row["leader_id"] is None]


def down(cluster, *nodes):
    return cluster.wait(
        lambda: sorted(json.loads(health(cluster))["nodes_down"]) == sorted(nodes), "nobody sees them die"
    )


def health(cluster):
    return cluster.rpk("cluster", "health", "--format", "json", expected=None).stdout


def values(cluster, topic):
    return cluster.rpk("topic", "consume", topic, "-o", ":end", "-f", "%v\n").stdout.split()


def test_unsafe_recover_restores_partitions_and_the_controller(cluster):
    started = cluster.json("container", "start", "-n", "5", "--any-port")
    assert [row["status"] for row in started["brokers"]] == ["running"] * 5
    cluster.rpk("topic", "create", "three", "-p", "10", "-r", "3")
    cluster.rpk("topic", "create", "one", "-p", "5", "-r", "1")
    expected = [str(number) for number in range(40)]
    cluster.rpk("topic", "produce", "three", stdin="\n".join(expected))
    cluster.wait_until_healthy("the records are not replicated")

    cluster.rpk("container", "kill", "3", "4")
    down(cluster, 3, 4)
    plan = cluster.json(*RECOVER, "3,4", "--dry")
    assert {(row["topic"], tuple(row["survivors"])) for row in plan if row["topic"] == "one"} == {("one", ())}
    three = {row["partition"]: row["survivors"] for row in plan if row["topic"] == "three"}
    assert three
    assert all(len(survivors) == 1 for survivors in three.values())
    cluster.wait(lambda: leaderless(cluster, "three") == sorted(three), "a leader without a majority stays")
    table = cluster.rpk(*RECOVER, "3,4", "--dry").stdout.splitlines()
    assert table[0].split() == ["NAMESPACE", "TOPIC", "PARTITION", "REPLICA-CORE", "DEAD-NODES", "SURVIVORS"]

    done = cluster.rpk(*RECOVER, "3,4", "--no-confirm")
    assert f"{len(plan)} partition(s) continue without broker(s) 3, 4." in done.stdout
    assert "SURVIVORS" in done.stderr, "the plan is shown"
    cluster.wait(lambda: led(cluster, "three", "one"), "not all have a leader again")
    cluster.wait(
        lambda: all(
            sorted(each["node_id"] for each in row["replicas"]) == [0, 1, 2]
            for row in cluster.json("cluster", "partitions", "list", "three")
            if row["partition_id"] in three
        ),
        "they do not get their replicas back",
    )
    cluster.wait(
        lambda: (
            not cluster.json("cluster", "partitions", "balancer-status")[
                "partitions_pending_force_recovery_count"
            ]
        ),
        "the recovery does not end",
    )
    assert sorted(values(cluster, "three"), key=int) == expected
    cluster.rpk("topic", "produce", "one", stdin="\n".join(expected))
    assert sorted(values(cluster, "one"), key=int) == expected, "they begin again, empty, and are whole"
    assert cluster.json(*RECOVER, "3,4", "--dry") == []

    # The lost brokers return: they drop their stale replicas and rejoin. The balancer is off because it might
    # move all replicas of a partition to the three brokers killed below.
    cluster.rpk("cluster", "config", "set", "partition_autobalancing_mode", "off")
    cluster.rpk("container", "start")
    cluster.rpk("cluster", "health", "-e", "--expect-brokers", "5", "--timeout", "1m")
    assert sorted(values(cluster, "three"), key=int) == expected
    assert sorted(values(cluster, "one"), key=int) == expected

    # Kill the controller's majority, so that no metadata change can commit.
    cluster.rpk("container", "kill", "1", "2", "3")
    down(cluster, 1, 2, 3)
    only = ("-X", f"admin.hosts={cluster.admin(0)}", "-X", f"brokers={cluster.addresses(0)}")
    refused = cluster.rpk(*only, "cluster", "config", "set", "log_retention_ms", "5000000", expected=3)
    assert "the controller" in refused.stderr
    plan = cluster.json(*only, *RECOVER, "1,2,3", "--dry")
    assert (plan[0]["ns"], plan[0]["topic"], plan[0]["survivors"]) == ("redpanda", "controller", [0, 4])
    # The broker still holds this change, and commits it between the controller's recovery and the partitions'.
    cluster.rpk(*only, "cluster", "config", "set", "log_retention_ms", "6000000", "--timeout=1s", expected=3)
    cluster.rpk(*only, *RECOVER, "1,2,3", "--no-confirm")
    cluster.wait(lambda: led(cluster, "three"), "those left do not lead")
    assert sorted(values(cluster, "three"), key=int) == expected
    cluster.rpk(*only, "cluster", "config", "set", "log_retention_ms", "5000000")
    logs = [Path(row["log"]).read_text() for row in cluster.brokers() if row["node_id"] in (0, 4)]
    assert any("redpanda/controller/0: UNSAFE RECOVERY: removed replicas" in log for log in logs)
    assert all("Traceback" not in log for log in logs)
