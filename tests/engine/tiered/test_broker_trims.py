"""Records removed by DeleteRecords stay deleted: locally, after a restart, and for other readers of the bucket."""

import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    OffsetSpec,
)

from tests.engine.tiered.broker_clients import (
    finish_migration,
    list_offset,
    local_bytes,
    read_all,
    start_migration,
    value,
)
from tests.support.brokers.broker import BrokerProcess
from tests.support.data.folder_bucket import FolderBucket
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

pytest.importorskip("obstore")

TIERED = {"redpanda.remote.write": "true", "redpanda.remote.read": "true"}
KINDS = {
    "tiered": TIERED,
    "compacted": {**TIERED, "cleanup.policy": "compact,delete"},
    "cloud": {"redpanda.storage.mode": "cloud"},
}
BEGINNING = -2


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    return FolderBucket(tmp_path_factory.mktemp("bucket"))


@pytest.fixture(scope="module")
def broker(tmp_path_factory, bucket):
    properties = {**bucket.properties, "cloud_topics_reconciliation_max_interval": 1000}
    with BrokerProcess(tmp_path_factory.mktemp("broker"), cluster=properties) as broker:
        yield broker


@pytest.fixture(scope="module")
def other(tmp_path_factory, bucket):
    with BrokerProcess(tmp_path_factory.mktemp("other"), cluster=bucket.properties) as broker:
        yield broker


def admin_of(broker):
    return AdminClient({"bootstrap.servers": broker.bootstrap})


def create(broker, topic, config, partitions=1):
    admin = admin_of(broker)
    admin.create_topics([NewTopic(topic, partitions, -1, config=config)])[topic].result(60)


def write_batch(broker, topic):
    producer = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 1000})
    producer.list_topics(topic, timeout=60)
    for number in range(100):
        producer.produce(topic, value(number), key=b"%d" % number, partition=0)
    assert producer.flush(60) == 0


def trim(broker, topic, offset):
    admin = admin_of(broker)
    (response,) = admin.delete_records([TopicPartition(topic, 0, offset)]).values()
    return response.result(60).low_watermark


def check_starts_at_60(broker, topic):
    admin = admin_of(broker)
    wait_until(lambda: list_offset(admin, topic, OffsetSpec.latest()) == 100, "the end offset is reached")
    assert list_offset(admin, topic, OffsetSpec.earliest()) == 60
    assert list_offset(admin, topic, OffsetSpec.for_timestamp(1)) == 60
    assert read_all(broker, topic, BEGINNING, 100) == [(number, value(number)) for number in range(60, 100)]


def test_trim_inside_a_batch_applies_to_every_reader(broker, other, bucket):
    for topic, config in KINDS.items():
        create(broker, topic, config)
        write_batch(broker, topic)
        assert trim(broker, topic, 60) == 60
    for topic in KINDS:
        wait_until(lambda topic=topic: bucket.end(topic) == 100, "the batch is uploaded")
        wait_until(lambda topic=topic: bucket.manifest(topic).start_offset == 60, "the trim is uploaded")
    broker.kill()
    broker.start()
    for topic in KINDS:
        check_starts_at_60(broker, topic)
    create(other, "tiered", {"redpanda.remote.readreplica": bucket.properties["cloud_storage_bucket"]}, -1)
    check_starts_at_60(other, "tiered")
    for topic in ("compacted", "cloud"):
        create(other, topic, {"redpanda.remote.recovery": "true"}, -1)
        check_starts_at_60(other, topic)


def test_a_topic_trimmed_to_its_end_keeps_its_offsets_through_a_mount(broker):
    create(broker, "emptied", TIERED)
    write_batch(broker, "emptied")
    assert trim(broker, "emptied", -1) == 100
    finish_migration(broker, start_migration(broker, "unmount", "emptied"), kills=False)
    finish_migration(broker, start_migration(broker, "mount", "emptied"), kills=False)
    admin = admin_of(broker)
    assert list_offset(admin, "emptied", OffsetSpec.earliest()) == 100
    assert list_offset(admin, "emptied", OffsetSpec.latest()) == 100


def test_trim_below_the_local_start_deletes_only_the_requested_records(broker, bucket):
    create(broker, "unread", {**TIERED, "segment.bytes": "20000", "retention.local.target.bytes": "1"})
    for _ in range(3):
        write_batch(broker, "unread")
    admin = admin_of(broker)
    wait_until(lambda: local_bytes(broker, "unread") < 25_000, "old records leave the disk")
    entry = ConfigEntry("redpanda.remote.read", "false", incremental_operation=AlterConfigOpType.SET)
    (altered,) = admin.incremental_alter_configs(
        [ConfigResource("topic", "unread", incremental_configs=[entry])]
    ).values()
    altered.result(60)
    assert list_offset(admin, "unread", OffsetSpec.earliest()) == 0
    trim(broker, "unread", 60)
    wait_until(lambda: bucket.manifest("unread").start_offset > 0, "the trim is uploaded")
    assert bucket.manifest("unread").start_offset == 60
