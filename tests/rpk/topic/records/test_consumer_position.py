"""Reaching the end of a partition does not move a consumer past the next record.

librdkafka before 2.13.2 counts the end-of-partition event as a record. The `dependencies` soak part runs these
tests with the oldest supported version.
"""

from contextlib import ExitStack, closing

import pytest

from rpk.client.records.consumer import ConsumerOptions, RecordConsumer
from rpk.client.records.group_consumer import GroupConsumer
from rpk.config.run import Run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def read_to(consumer, key, end):
    values = []

    def has_reached():
        values.extend(record.value() for record in consumer.fetch(0))
        return consumer.reached.get(key) == end

    wait_until(has_reached)
    return values


def test_the_record_after_the_end_of_a_partition_is_read(rpk, new_topic):
    topic = new_topic()
    key = topic, 0
    rpk.produce(topic, b"first\n")
    options = ConsumerOptions(waiting_fetch_wait_ms=100)
    with closing(RecordConsumer(Run(environment=rpk.environment), options)) as consumer:
        consumer.assign({key: 0})
        assert read_to(consumer, key, 1) == [b"first"]
        assert consumer.positions() == {key: 1}
        rpk.produce(topic, b"second\n")
        consumer.prepare_to_wait(lambda: True)  # restarts at the position
        assert read_to(consumer, key, 2) == [b"second"]


def test_a_partition_retained_in_a_cooperative_rebalance_resumes_at_its_end(rpk, new_topic):
    """librdkafka itself pauses and resumes that partition, at a position that rpk does not set."""
    topic = new_topic(2)
    records, assignments = [], []

    def produce():
        for partition in "01":
            rpk.produce(topic, b"record\n", "-p", partition)

    def join():
        run, options = Run(environment=rpk.environment), ConsumerOptions(group=topic)
        member = stack.enter_context(closing(GroupConsumer(run, options, session_timeout_s=6)))
        member.subscribe(
            [topic], assignments.extend, lambda keys: member.commit(dict.fromkeys(keys, 1), wait=True)
        )
        members.append(member)

    def fetch():
        records.extend((each.partition(), each.offset()) for member in members for each in member.fetch(0))

    with ExitStack() as stack:
        members = []
        produce()
        join()
        wait_until(lambda: fetch() or len(members[0].reached) == 2)
        join()
        wait_until(lambda: fetch() or len(assignments) == 3)
        produce()
        wait_until(lambda: fetch() or [list(each.reached.values()) for each in members] == [[2], [2]])
        assert [each.truncations for each in members] == [[], []]
    assert sorted(records) == [(0, 0), (0, 1), (1, 0), (1, 1)]
