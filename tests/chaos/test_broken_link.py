"""Transactions on three real brokers, two of which cannot reach each other."""

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = [pytest.mark.soak, pytest.mark.timeout(600)]

PRODUCERS = 8
"""Enough for every broker to coordinate one."""
PARTITIONS = 3


@pytest.fixture
def cluster(tmp_path):
    local = LocalCluster(tmp_path)
    try:
        yield local.start(3)
    finally:
        local.purge()


def test_commits_become_visible_while_the_link_is_broken(cluster):
    # With one replica each, no partition can move its leadership away from the broken link.
    cluster.rpk("topic", "create", "orders", "-p", str(PARTITIONS), "-r", "1")
    client = {"bootstrap.servers": cluster.addresses(0, 1, 2), "log_level": 0}
    producers = [Producer({**client, "transactional.id": f"writer-{number}"}) for number in range(PRODUCERS)]
    for producer in producers:
        producer.init_transactions(WAIT_SECONDS_MAX)
    cluster.wait_until_healthy("the topics have no leaders")
    for producer in producers:
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce("orders", b"order", partition=partition)
        assert not producer.flush(WAIT_SECONDS_MAX)

    first, second = {0, 1, 2} - {cluster.json("cluster", "health")["controller_id"]}
    cluster.rpk("container", "partition", str(first), "--from", str(second))
    for producer in producers:
        producer.commit_transaction(WAIT_SECONDS_MAX)

    consumer = Consumer(
        {**client, "group.id": "readers", "enable.auto.commit": False, "isolation.level": "read_committed"}
    )
    consumer.assign([TopicPartition("orders", partition, 0) for partition in range(PARTITIONS)])
    records = []

    def has_all():
        records.extend(each for each in consumer.consume(100, 0.5) if not each.error())
        return len(records) == PRODUCERS * PARTITIONS

    try:
        cluster.wait(has_all, "committed records are not readable")
    finally:
        consumer.close()
