"""Reaching the end of a partition does not move a consumer past the next record.

librdkafka before 2.13.2 counts the end-of-partition event as a record. The `dependencies` soak part runs these
tests with the oldest supported version.
"""

from contextlib import closing

import pytest

from rpk.client.records.consumer import ConsumerOptions, RecordConsumer
from rpk.config.run import Run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture
def key(rpk, new_topic):
    topic = new_topic()
    rpk.produce(topic, b"first\n")
    return topic, 0


@pytest.fixture
def consumer(rpk, key):
    """A consumer that has read the partition's only record and its end-of-partition event."""
    options = ConsumerOptions(waiting_fetch_wait_ms=100)
    with closing(RecordConsumer(Run(environment=rpk.environment), options)) as consumer:
        consumer.assign({key: 0})
        assert read_to(consumer, key, 1) == [b"first"]
        yield consumer


def read_to(consumer, key, end):
    values = []

    def has_reached():
        values.extend(record.value() for record in consumer.fetch(0))
        return consumer.reached.get(key) == end

    wait_until(has_reached)
    return values


def test_the_record_after_the_end_of_a_partition_is_read(rpk, consumer, key):
    assert consumer.positions() == {key: 1}
    rpk.produce(key[0], b"second\n")
    consumer.prepare_to_wait(lambda: True)  # restarts at the position, as a rebalance does
    assert read_to(consumer, key, 2) == [b"second"]
    assert consumer.positions() == {key: 2}


def test_a_record_at_the_previous_end_advances_the_position(rpk, consumer, key):
    rpk.produce(key[0], b"second\n")
    consumer.batch_records = 1  # leaves the next end-of-partition event in the queue
    wait_until(lambda: consumer.fetch(0))
    assert (consumer.reached, consumer.positions()) == ({key: 1}, {key: 2})
