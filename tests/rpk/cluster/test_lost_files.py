"""Brokers that lose data directories: no acknowledged record is lost, and health reports the state."""

import json
import shutil

import pytest

from engine.wire.batch_header import iter_headers
from tests.support.file_sizes import total_size

pytestmark = [
    pytest.mark.integration,
    pytest.mark.xdist_group("lost-files"),
    pytest.mark.timeout(240),
    pytest.mark.usefixtures("forked_commands"),
]


def data(cluster, node, topic):
    return cluster.state / f"node-{node}/data/kafka/{topic}"


def produce(cluster, topic, numbers):
    cluster.rpk("topic", "produce", topic, "-o", "", stdin="\n".join(map(str, numbers)))


def values(cluster, topic):
    lines = cluster.rpk("topic", "consume", topic, "-o", ":end", "-f", "%v\n").stdout.split()
    return sorted(map(int, lines))


def health(cluster):
    return json.loads(cluster.rpk("cluster", "health", "--format", "json", expected=None).stdout)


def sizes(cluster, topic):
    """Bytes of the topic's segments on each broker."""
    return {total_size(data(cluster, node, topic).rglob("*.log")) for node in range(3)}


def written_records(cluster, node, topic):
    paths = data(cluster, node, topic).rglob("*.log")
    return sum(header.record_count for path in paths for _, header in iter_headers(path.read_bytes()))


def wait_until_replicated(cluster, topic, count):
    """Wait until every broker's segment files hold the topic's `count` records, and return their size in bytes."""
    cluster.wait(
        lambda: all(written_records(cluster, node, topic) >= count for node in range(3)), "a copy is short"
    )
    return cluster.wait(lambda: len(now := sizes(cluster, topic)) == 1 and now.pop(), "the copies differ")


def test_only_complete_replica_wins_the_election(cluster):
    cluster.rpk("topic", "create", "full", "-p", "6", "-r", "3")
    produce(cluster, "full", range(1000))
    cluster.rpk("container", "kill", "2")
    produce(cluster, "full", range(1000, 3000))
    cluster.rpk("container", "kill", "all", expected=None)
    shutil.rmtree(data(cluster, 1, "full"))
    cluster.rpk("container", "start")
    cluster.wait_until_healthy("the replicas are not refilled")
    assert values(cluster, "full") == list(range(3000))
    cluster.wait(lambda: len(sizes(cluster, "full")) == 1, "the copies differ")


def test_an_emptied_follower_is_refilled_while_its_leader_stays(cluster):
    cluster.rpk("topic", "create", "again", "-p", "3", "-r", "3")
    produce(cluster, "again", range(3000))
    wait_until_replicated(cluster, "again", 3000)
    cluster.rpk("container", "kill", "2")
    shutil.rmtree(data(cluster, 2, "again"))
    cluster.rpk("container", "start")
    cluster.wait_until_healthy("the follower is not refilled")
    cluster.wait(lambda: len(sizes(cluster, "again")) == 1, "the copies differ")


@pytest.mark.soak
def test_an_older_copy_of_a_disk_is_recognised(cluster, tmp_path):
    cluster.rpk("topic", "create", "copied", "-p", "3", "-r", "3")
    produce(cluster, "copied", range(500))
    disk = data(cluster, 1, "copied").parents[1]
    cluster.rpk("container", "kill", "1")
    shutil.copytree(disk, tmp_path / "backup")
    cluster.rpk("container", "start")
    cluster.wait_until_healthy("broker 1 is not back")
    cluster.rpk("container", "kill", "2")
    produce(cluster, "copied", range(500, 2000))
    cluster.rpk("topic", "create", "later", "-r", "3")
    cluster.rpk("container", "kill", "all", expected=None)
    shutil.rmtree(disk)
    shutil.copytree(tmp_path / "backup", disk)
    cluster.rpk("container", "start")
    cluster.wait_until_healthy("the replicas are not refilled")
    assert values(cluster, "copied") == list(range(2000))
    assert "is an older copy of this broker's" in (disk.parent / "broker.log").read_text()


def test_partition_without_a_majority_is_leaderless_until_unsafe_recover(cluster):
    cluster.rpk("topic", "create", "most", "-r", "3")
    produce(cluster, "most", range(500))
    wait_until_replicated(cluster, "most", 500)
    cluster.rpk("container", "kill", "all")
    for node in (1, 2):
        shutil.rmtree(data(cluster, node, "most"))
    cluster.rpk("container", "start")
    overview = cluster.wait(
        lambda: (now := health(cluster))["leaderless_partitions"] == ["kafka/most/0"] and now,
        "not only the partition without a majority has no leader",
    )
    assert overview["refilling_count"] == 2
    assert overview["refilling_replicas"] == ["kafka/most/0 on node 1", "kafka/most/0 on node 2"]
    shown = cluster.rpk("cluster", "health", expected=10)
    assert "rpk cluster partitions unsafe-recover --from-nodes 1,2" in shown.stderr

    (row,) = cluster.json("cluster", "partitions", "unsafe-recover", "--from-nodes", "1,2", "--dry")
    assert (row["dead_nodes"], row["survivors"]) == ([1, 2], [0])
    cluster.rpk("cluster", "partitions", "unsafe-recover", "--from-nodes", "1,2", "--no-confirm")
    cluster.wait_until_healthy("the partition has no leader again")
    assert values(cluster, "most") == list(range(500)), "the longest log left is elected"


def test_a_directory_removed_from_a_running_broker_is_refilled(cluster):
    cluster.rpk("topic", "create", "removed", "-p", "3", "-r", "3")
    produce(cluster, "removed", range(1000))
    before = wait_until_replicated(cluster, "removed", 1000)
    data(cluster, 1, "removed").rename(cluster.state / "removed")
    cluster.wait(lambda: sizes(cluster, "removed") == {before}, "the replicas are not refilled")
    cluster.wait_until_healthy("the replicas do not vote again")
    produce(cluster, "removed", range(1000, 2000))
    assert values(cluster, "removed") == list(range(2000))


def test_a_broker_stops_without_its_write_ahead_log(cluster):
    cluster.rpk("topic", "create", "unlogged", "-r", "3")
    produce(cluster, "unlogged", range(100))
    shutil.rmtree(cluster.state / "node-0/data/wal")
    cluster.wait(lambda: cluster.brokers()[0]["status"] != "running", "the broker runs on")
    assert "fatal error, stopping: the write-ahead log" in (cluster.state / "node-0/broker.log").read_text()
    cluster.rpk("container", "start")
    cluster.wait_until_healthy("the broker does not come back")
    assert values(cluster, "unlogged") == list(range(100))
