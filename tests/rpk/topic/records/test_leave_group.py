"""A group member that exits is removed at once, in whichever phase of a rebalance it is."""

import subprocess
import sys
import threading
from contextlib import closing, contextmanager

import confluent_kafka
import pytest

from rpk.client.kafka.client import connect
from rpk.client.records import group_consumer
from rpk.client.records.cluster import Cluster
from rpk.client.records.consumer import RecordConsumer
from rpk.client.records.group_consumer import GroupConsumer
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.config.run import Run
from tests.support.brokers.delaying_relay import DelayingRelay
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.integration

JOIN_GROUP = 11
HEARTBEAT = 12
LEAVE_GROUP = 13
SESSION_S = 4 * WAIT_SECONDS_MAX
"""No session expires while a test waits."""


@pytest.fixture(autouse=True)
def long_timeouts(monkeypatch):
    for name in ("REQUEST_S", "_MEMBER_ID_S", "_LEAVE_S"):
        monkeypatch.setattr(group_consumer, name, WAIT_SECONDS_MAX)
    monkeypatch.setattr("rpk.client.records.cluster.REQUEST_S", WAIT_SECONDS_MAX)
    monkeypatch.setattr(group_consumer, "_HEARTBEAT_S", 0.1)


@contextmanager
def member(rpk, topic, **environment):
    """Join the group that has the topic's name. Yields a function that polls and returns all assignments so far."""
    run = Run(environment=rpk.environment | environment)
    assignments = []
    options = ConsumerOptions(group=topic)
    with (
        closing(Cluster(run)) as cluster,
        closing(GroupConsumer(run, cluster, options, session_timeout_s=SESSION_S)) as consumer,
    ):

        def poll():
            consumer.fetch(0)
            return assignments

        consumer.subscribe([topic], assignments.append, lambda _: None)
        yield poll


def describe(rpk, group):
    with connect(Run(environment=rpk.environment), timeout_s=WAIT_SECONDS_MAX) as client:
        return client.groups.describe([group])[0]


def test_a_member_without_partitions_leaves(rpk, new_topic):
    topic = new_topic()
    with member(rpk, topic) as poll_owner:
        wait_until(poll_owner)
        with member(rpk, topic) as poll:
            wait_until(lambda: poll_owner() and poll())
            assert not any(poll())
        assert len(describe(rpk, topic).members) == 1
    assert describe(rpk, topic).members == ()


def test_a_member_that_waits_for_a_rebalance_leaves(rpk, new_topic):
    topic = new_topic()
    with member(rpk, topic):
        wait_until(lambda: describe(rpk, topic).state == "Stable")
        # The first member never polls, so the rebalance cannot complete.
        with member(rpk, topic):
            wait_until(lambda: len(describe(rpk, topic).members) == 2)
        assert len(describe(rpk, topic).members) == 1
    assert describe(rpk, topic).members == ()


def test_a_member_id_in_flight_is_released(rpk, new_topic):
    """DescribeGroups does not list a pending member, but a rebalance waits for it."""
    topic = new_topic()
    with DelayingRelay(rpk.brokers, 0.2) as relay, member(rpk, topic, RPK_BROKERS=relay.bootstrap):
        wait_until(lambda: relay.requests[JOIN_GROUP])
    assert relay.requests[LEAVE_GROUP]
    assert describe(rpk, topic).members == ()


def test_a_pending_assignment_is_handled_before_the_close(rpk, new_topic, monkeypatch):
    """Two rebalance callbacks within librdkafka's close can deadlock the process."""
    topic, events = new_topic(), []

    class RecordingConsumer(confluent_kafka.Consumer):
        def subscribe(self, topics, on_assign, on_revoke):
            def assigned(*args):
                events.append("assign")
                on_assign(*args)

            super().subscribe(topics, on_assign=assigned, on_revoke=on_revoke)

        def close(self):
            events.append("close")
            super().close()

    monkeypatch.setattr(confluent_kafka, "Consumer", RecordingConsumer)
    with DelayingRelay(rpk.brokers, 0) as relay, member(rpk, topic, RPK_BROKERS=relay.bootstrap):
        # Heartbeats start once the client has received its assignment.
        wait_until(lambda: relay.requests[HEARTBEAT])
    assert events == ["assign", "close"]
    assert describe(rpk, topic).members == ()


def test_a_second_callback_within_the_close_never_returns_to_the_library(rpk, new_topic, monkeypatch):
    topic, returned = new_topic(), []

    class RebalancingConsumer(confluent_kafka.Consumer):
        def subscribe(self, topics, on_assign, on_revoke):
            self.on_assign = on_assign
            super().subscribe(topics, on_assign=on_assign, on_revoke=on_revoke)

        def close(self):
            super().close()
            returned.append("revoke")
            self.on_assign(self, [])
            returned.append("assign")

    monkeypatch.setattr(confluent_kafka, "Consumer", RebalancingConsumer)
    with member(rpk, topic) as poll:
        wait_until(poll)
    assert returned == ["revoke"]
    assert describe(rpk, topic).members == ()


CLOSE_THAT_HOLDS_THE_GIL = """
import ctypes
from rpk.client.records import cluster, consumer, group_consumer, librdkafka
from rpk.config.run import Run

group_consumer._CLOSE_MAX_S = 0.5
consumer.RecordConsumer.close = lambda _: ctypes.PyDLL(None).pause()
group_consumer.GroupConsumer(Run(), cluster.Cluster(Run()), librdkafka.ConsumerOptions(group="stuck")).close()
"""


def test_a_close_that_holds_the_gil_ends_the_process(rpk):
    command = [sys.executable, "-c", CLOSE_THAT_HOLDS_THE_GIL]
    done = subprocess.run(
        command, env=rpk.environment, capture_output=True, timeout=WAIT_SECONDS_MAX, check=False
    )
    assert (done.returncode, b"identify_and_close" in done.stderr) == (1, True)


def test_a_member_whose_close_hangs_leaves(rpk, new_topic, monkeypatch):
    topic, checked, close = new_topic(), threading.Event(), RecordConsumer.close
    monkeypatch.setattr(group_consumer, "_LEAVE_S", 2.0)
    monkeypatch.setattr(RecordConsumer, "close", lambda self: checked.wait() and close(self))
    try:
        with member(rpk, topic) as poll:
            wait_until(poll)
        assert describe(rpk, topic).members == ()
    finally:
        checked.set()
