"""Helpers that fill a topic with edge-case records and read it back with confluent-kafka, for tests of copying."""

import random
import time
from contextlib import closing, contextmanager

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

PARTITIONS = 3
COMMITTED = 157
"""The number of records from `fill` that a read_committed consumer sees."""


def fill(bootstrap, topic):
    """Write to three partitions: every codec, an aborted and a committed transaction, nulls, binary data, old timestamps."""
    settings = {"bootstrap.servers": bootstrap, "log_level": 0}
    now_ms = int(time.time() * 1000)
    headers = [("b", b"1"), ("a", None), ("b", b"\xff\x00"), ("", b"")]
    for number, codec in enumerate(("none", "gzip", "snappy", "lz4", "zstd")):
        producer = Producer({**settings, "compression.type": codec, "enable.idempotence": True})
        for at in range(20):
            value = f"{codec}-{at}-".encode() * 20
            producer.produce(topic, value, f"k{at}", number % PARTITIONS, timestamp=now_ms - at * 1000)
        assert producer.flush(60) == 0
    producer.produce(topic, None, b"tombstone", 0)
    producer.produce(topic, b"", b"", 0)
    producer.produce(topic, None, None, 1)
    producer.produce(topic, b"\xff\xfe\n\x00", b"\x80\n", 1, headers=headers)
    producer.produce(topic, "é\u2028<".encode(), None, 2, headers=headers[::-1])
    producer.produce(topic, b"old", b"old", 2, timestamp=now_ms - 86_400_000)
    producer.produce(topic, b"\x01" + random.Random(1).randbytes(900_000), b"large", 2)
    assert producer.flush(60) == 0
    producer = Producer({**settings, "transactional.id": f"fill-{topic}"})
    producer.init_transactions(60)
    for value, end in (("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)):
        producer.begin_transaction()
        for at in range(50):
            producer.produce(topic, value, f"k{at}")  # librdkafka's partitioner, which is not rpk's
        assert producer.flush(60) == 0
        end(60)


def contents(bootstrap, topic, isolation="read_committed"):
    """Return the (timestamp, key, value, headers) of every record, by partition."""
    settings = {"bootstrap.servers": bootstrap, "group.id": "contents", "log_level": 0, "check.crcs": True}
    settings |= {"enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 10}
    with closing(Consumer({**settings, "isolation.level": isolation})) as consumer:
        by_partition = {index: [] for index in consumer.list_topics(topic, 60).topics[topic].partitions}
        consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in by_partition])
        reading = set(by_partition)
        while reading:
            message = consumer.poll(60)
            if message.error() is None:
                record = (message.timestamp()[1], message.key(), message.value(), message.headers())
                by_partition[message.partition()].append(record)
            else:
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                reading.discard(message.partition())
    return by_partition


def values(bootstrap, topic, isolation="read_committed"):
    """The values of all partitions."""
    return [value for records in contents(bootstrap, topic, isolation).values() for _, _, value, _ in records]


def topic_names(bootstrap):
    """Return the names of all topics, without triggering auto-creation."""
    return set(AdminClient({"bootstrap.servers": bootstrap, "log_level": 0}).list_topics(timeout=60).topics)


def committed_offsets(bootstrap, group, topic):
    """The group's offset for each partition that has one."""
    with offset_reader(bootstrap, group, topic) as read:
        return read()


@contextmanager
def offset_reader(bootstrap, group, topic):
    """Yield `committed_offsets` on one consumer. Doctor would report a poll that connects each time."""

    def read():
        indexes = consumer.list_topics(topic, 60).topics[topic].partitions
        committed = consumer.committed([TopicPartition(topic, index) for index in indexes], 60)
        return {each.partition: each.offset for each in committed if each.offset >= 0}

    with closing(Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0})) as consumer:
        yield read


def commit(bootstrap, group, topic, offsets):
    """Commit an offset for each partition in `offsets`, for a group without members."""
    with closing(Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0})) as consumer:
        partitions = [TopicPartition(topic, index, offset) for index, offset in offsets.items()]
        assert [
            each.error for each in consumer.commit(offsets=partitions, asynchronous=False) if each.error
        ] == []
