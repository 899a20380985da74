"""Reaching the end of a partition does not move a consumer past the next record."""

from contextlib import ExitStack, closing

import pytest

from rpk.client.records.cluster import Cluster
from rpk.client.records.consumer import RecordConsumer, library_starts
from rpk.client.records.group_consumer import GroupConsumer
from rpk.client.records.leader_epochs import Position
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.source import End, Records, Truncation
from rpk.config.run import Run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def records_in(events):
    return [record for event in events if isinstance(event, Records) for record in event.records]


def ends_in(events):
    return {event.key: event.position.offset for event in events if isinstance(event, End)}


def read_to(consumer, key, end):
    events = []
    wait_until(lambda: events.extend(consumer.fetch(0)) or ends_in(events).get(key) == end)
    return [record.value() for record in records_in(events)]


def test_the_record_after_the_end_of_a_partition_is_read(rpk, new_topic):
    topic = new_topic()
    key = topic, 0
    rpk.produce(topic, b"first\n")
    options = ConsumerOptions(waiting_fetch_wait_ms=100)
    run = Run(environment=rpk.environment)
    with closing(Cluster(run)) as cluster, closing(RecordConsumer(run, cluster, options)) as consumer:
        consumer.add({key: Position(0)})
        assert read_to(consumer, key, 1) == [b"first"]
        assert consumer.positions() == {key: 1}
        rpk.produce(topic, b"second\n")
        consumer.prepare_to_wait(lambda: True)  # restarts at the position
        assert read_to(consumer, key, 2) == [b"second"]


def test_a_member_parks_an_unchecked_partition_at_a_numeric_offset(rpk, new_topic, monkeypatch):
    """librdkafka can apply the result of a lookup of the end to the next assignment."""
    topic, assigned, check = new_topic(), [], GroupConsumer._check
    rpk.produce(topic, b"first\n")
    monkeypatch.setattr(GroupConsumer, "_check", lambda self, keys: check(self, keys) if assigned else {})
    monkeypatch.setattr(
        "rpk.client.records.group_consumer.library_starts",
        lambda starts: assigned.extend(starts.values()) or library_starts(starts),
    )
    run, options = Run(environment=rpk.environment), ConsumerOptions(group=topic)
    with closing(Cluster(run)) as cluster, closing(GroupConsumer(run, cluster, options)) as member:
        member.subscribe([topic], lambda _: None, lambda _: None)
        assert read_to(member, (topic, 0), 1) == [b"first"]
    assert [each.offset for each in assigned] == [0, 0]


def test_a_partition_retained_in_a_cooperative_rebalance_resumes_at_its_end(rpk, new_topic):
    """librdkafka itself pauses and resumes that partition, at a position that rpk does not set."""
    topic = new_topic(2)
    events, assignments = [], []

    def produce():
        for partition in "01":
            rpk.produce(topic, b"record\n", "-p", partition)

    def join():
        run, options = Run(environment=rpk.environment), ConsumerOptions(group=topic)
        cluster = stack.enter_context(closing(Cluster(run)))
        member = stack.enter_context(closing(GroupConsumer(run, cluster, options, session_timeout_s=6)))
        member.subscribe(
            [topic],
            assignments.extend,
            lambda keys: member.commit(dict.fromkeys(keys, Position(1)), wait=True),
        )
        members.append(member)

    def fetch():
        events.extend(each for member in members for each in member.fetch(0))

    with ExitStack() as stack:
        members = []
        produce()
        join()
        wait_until(lambda: fetch() or len(ends_in(events)) == 2)
        join()
        wait_until(lambda: fetch() or len(assignments) == 3)
        produce()
        wait_until(lambda: fetch() or [list(each.positions().values()) for each in members] == [[2], [2]])
    assert not any(isinstance(each, Truncation) for each in events)
    assert sorted((each.partition(), each.offset()) for each in records_in(events)) == [
        (0, 0),
        (0, 1),
        (1, 0),
        (1, 1),
    ]
