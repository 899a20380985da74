"""Reaching the end of a partition does not move a consumer past the next record."""

from contextlib import closing

import pytest

from rpk.client.records.consumer import ConsumerOptions, RecordConsumer
from rpk.config.run import Run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def test_the_record_after_the_end_of_a_partition_is_read(rpk, new_topic):
    """The oldest supported librdkafka must not count the end-of-partition event as a record."""
    topic = new_topic()
    rpk.produce(topic, b"first\n")
    options = ConsumerOptions(waiting_fetch_wait_ms=100)
    values = []

    def has_reached(offset):
        values.extend(record.value() for record in consumer.fetch(0))
        return consumer.reached.get((topic, 0)) == offset

    with closing(RecordConsumer(Run(environment=rpk.environment), options)) as consumer:
        consumer.assign({(topic, 0): 0})
        wait_until(lambda: has_reached(1))
        rpk.produce(topic, b"second\n")
        consumer.prepare_to_wait(lambda: True)  # restarts at the position, as a rebalance does
        wait_until(lambda: has_reached(2))
    assert values == [b"first", b"second"]
