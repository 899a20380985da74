"""A cloud topic on three brokers keeps all acknowledged records while using little local disk."""

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.data.folder_bucket import FolderBucket
from tests.support.file_sizes import total_size
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

pytest.importorskip("obstore")

CONFIG = {"redpanda.storage.mode": "cloud"}
QUICK = {
    "cloud_topics_produce_upload_interval": 20,
    "cloud_topics_reconciliation_max_interval": 1000,
    "cloud_topics_short_term_gc_minimum_object_age": 8000,
}


def value(number):
    return b"%08d" % number + bytes(992)


def produce(cluster, partition, numbers):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 5})
    failed = []
    for number in numbers:
        producer.produce(
            "t",
            value(number),
            partition=partition,
            on_delivery=lambda error, _: error and failed.append(error),
        )
        producer.poll(0)
    assert producer.flush(120) == 0
    assert not failed


def produce_in_transactions(cluster, partition, numbers):
    """Produce transactions of 10 records, aborting every third. Return the committed records."""
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x", "linger.ms": 5})
    producer.init_transactions(60)
    kept = []
    for at in range(0, len(numbers), 10):
        producer.begin_transaction()
        for number in numbers[at : at + 10]:
            producer.produce("t", value(number), partition=partition)
        if at % 30 == 20:
            assert producer.flush(60) == 0
            producer.abort_transaction(60)
        else:
            producer.commit_transaction(60)
            kept += numbers[at : at + 10]
    return kept


def read_all(cluster, partition):
    """Return the values of all committed records, in order."""
    consumer = Consumer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "group.id": "none",
            "auto.offset.reset": "error",
            "enable.partition.eof": True,
        }
    )
    try:
        consumer.assign([TopicPartition("t", partition, 0)])
        actual = []
        while True:
            message = consumer.poll(60)
            assert message is not None, f"nothing came after {len(actual)} records"
            if message.error():
                assert message.error().name() == "_PARTITION_EOF", message.error()
                return actual
            actual.append(message.value())
    finally:
        consumer.close()


def leader(cluster, at):
    actual = cluster.admin("/v1/partitions/kafka/t/0", at=at)
    return actual["leader_id"]


def log_bytes(broker):
    return total_size(broker.data_directory.glob("kafka/t/*/*.log"))


@pytest.mark.timeout(400)  # starts three brokers and restarts one
def test_acked_records_survive_leader_failure_and_local_logs_stay_small(tmp_path):
    bucket = FolderBucket(tmp_path / "bucket")
    cluster = ClusterProcesses(tmp_path / "cluster", cluster={**bucket.properties, **QUICK})
    try:
        cluster.start()
        create_topic(cluster, "t", 2, CONFIG)
        produce(cluster, 0, range(1000))
        kept = produce_in_transactions(cluster, 1, range(90))
        assert read_all(cluster, 0) == [value(number) for number in range(1000)]
        killed = cluster.brokers[leader(cluster, 0)]
        killed.kill()
        produce(cluster, 0, range(1000, 2000))
        killed.start()
        assert read_all(cluster, 0) == [value(number) for number in range(2000)]
        assert read_all(cluster, 1) == [value(number) for number in kept]
        for broker in cluster.brokers:
            assert log_bytes(broker) < 200_000, "two million bytes were produced"
        # The records are rewritten into segments, so the shared objects become unreferenced.
        wait_until(lambda: bucket.end("t") == 2000, "everything is in segments")
        assert len(bucket.records(bucket.manifest("t"))) == 2000
        wait_until(lambda: not list(bucket.directory.glob("*/shared/*")), "shared objects are deleted")
        assert read_all(cluster, 0) == [value(number) for number in range(2000)]
        assert read_all(cluster, 1) == [value(number) for number in kept]
        for broker in cluster.brokers:
            assert "Traceback" not in broker.log_path.read_text(errors="replace")
    finally:
        cluster.stop()
