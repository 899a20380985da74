"""Continuous balancing on real brokers with small disks: one disk fills up, and one broker dies."""

import shutil
import subprocess

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.history import end_offset
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.waiting import wait_until

DISK = "256m"
LIMIT = 60
PARTITIONS = 8
MOUNT = f'mount -t tmpfs -o size={DISK} none "$0" && exec "$@"'

pytestmark = pytest.mark.skipif(
    shutil.which("unshare") is None
    or subprocess.run(["unshare", "-m", "true"], capture_output=True, check=False).returncode != 0,
    reason="no right to mount",
)


@pytest.fixture
def cluster(tmp_path):
    result = ClusterProcesses(
        tmp_path,
        4,
        cluster={
            "partition_autobalancing_mode": "continuous",
            "partition_autobalancing_max_disk_usage_percent": LIMIT,
            "partition_autobalancing_node_availability_timeout_sec": 3,
            "default_topic_replications": 1,
        },
    )
    for broker in result.brokers:
        broker.data_directory.mkdir(parents=True)
        broker.prefix = ("unshare", "-m", "sh", "-c", MOUNT, str(broker.data_directory))
    try:
        yield result.start()
    finally:
        result.stop()


def used_percent(cluster, node):
    (disk,) = cluster.admin(f"/v1/brokers/{node}", at=node)["disk_space"]
    return 100 * (disk["total"] - disk["free"]) / disk["total"], disk["total"]


def replicas(cluster, topic):
    result = AdminClient({"log_level": 0, "bootstrap.servers": cluster.bootstrap}).list_topics(
        topic, timeout=30
    )
    return {index: each.replicas for index, each in result.topics[topic].partitions.items()}


def status(cluster, at=1):
    return cluster.admin("/v1/cluster/partition_balancer/status", at=at)


def ends(cluster, topic):
    consumer = Consumer({"log_level": 0, "bootstrap.servers": cluster.bootstrap, "group.id": "g"})
    result = [end_offset(consumer, TopicPartition(topic, index)) for index in range(PARTITIONS)]
    consumer.close()
    return result


@pytest.mark.soak
def test_a_full_disk_is_relieved_and_a_lost_broker_replaced(cluster):
    cluster.wait_healthy(brokers=4)
    client = AdminClient({"log_level": 0, "bootstrap.servers": cluster.bootstrap})
    # The rebalance that follows a start counts replicas, and would undo a move off the disk. This one includes it.
    uneven = NewTopic("single", PARTITIONS, replica_assignment=[[1]] * PARTITIONS)
    client.create_topics([uneven])["single"].result(60)
    cluster.admin("/v1/partitions/rebalance", method="POST")
    spread = sorted([node] for node in range(4) for _ in range(PARTITIONS // 4))
    wait_until(lambda: sorted(replicas(cluster, "single").values()) == spread, "even placement")
    client.create_topics([NewTopic("triple", PARTITIONS, 3)])["triple"].result(60)
    producer = Producer(
        {"log_level": 0, "bootstrap.servers": cluster.bootstrap, "compression.type": "none", "linger.ms": 20}
    )
    for number in range(PARTITIONS * 48):
        producer.produce("single", bytes(64 * 1024), partition=number % PARTITIONS)
        producer.poll(0)
    for number in range(PARTITIONS):
        producer.produce("triple", b"x", partition=number)
    assert producer.flush(60) == 0
    assert ends(cluster, "single") == [48] * PARTITIONS
    on_0 = [index for index, nodes in replicas(cluster, "single").items() if nodes == [0]]
    assert on_0

    used, total = used_percent(cluster, 0)
    filler_bytes = int((LIMIT + 1 - used) * total / 100)
    root = f"/proc/{cluster.brokers[0].pid}/root{cluster.brokers[0].data_directory}"
    with open(f"{root}/filler", "wb") as file:
        file.write(bytes(filler_bytes))
    assert used_percent(cluster, 0)[0] > LIMIT
    wait_until(lambda: status(cluster)["violations"]["over_disk_limit_nodes"] == [0])
    wait_until(lambda: used_percent(cluster, 0)[0] < LIMIT, "relief")
    wait_until(lambda: status(cluster)["status"] == "ready")
    left = [index for index, nodes in replicas(cluster, "single").items() if nodes == [0]]
    assert len(left) < len(on_0)
    assert ends(cluster, "single") == [48] * PARTITIONS
    assert all(used_percent(cluster, node)[0] < LIMIT for node in range(4))

    cluster.brokers[3].kill()
    held = replicas(cluster, "triple")
    assert any(3 in nodes for nodes in held.values())
    wait_until(
        lambda: all(3 not in nodes and len(nodes) == 3 for nodes in replicas(cluster, "triple").values()),
        "replacements",
    )
    result = status(cluster)
    assert result["violations"]["unavailable_nodes"] == [3]
    assert ends(cluster, "triple") == [1] * PARTITIONS
