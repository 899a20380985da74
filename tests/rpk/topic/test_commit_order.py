"""The order of a group member's commits, with a library whose commits complete when the test says so."""

import io

import confluent_kafka
import pytest
from confluent_kafka import KafkaError, KafkaException, TopicPartition

from rpk.client.records import group_consumer
from rpk.client.records.cluster import Cluster
from rpk.client.records.group_consumer import GroupConsumer
from rpk.client.records.leader_epochs import Position
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.config.run import Run
from rpk.out.errors import RpkError, TransientError
from rpk.out.output import Output

KEY = ("jobs", 0)


class Library:
    """Stores a synchronous commit at once, and the asynchronous ones in a later poll, newest first."""

    def __init__(self, config):
        self.on_commit = config["on_commit"]
        self.stored, self.pending, self.errors = [], [], []
        self.is_reachable, self.partition_error = True, None

    def subscribe(self, topics, on_assign, on_revoke):
        self.on_revoke = on_revoke

    def commit(self, offsets, asynchronous):
        if asynchronous:
            self.pending.append(offsets)
        elif self.errors:
            raise KafkaException(KafkaError(self.errors.pop()))
        elif self.partition_error:
            return [type("Item", (), {"topic": KEY[0], "error": KafkaError(self.partition_error)})]
        else:
            self.stored.append(offsets[0].offset)
        return None

    def poll(self, timeout):
        while self.is_reachable and self.pending:
            offsets = self.pending.pop()
            self.stored.append(offsets[0].offset)
            self.on_commit(None, offsets)

    def consume(self, count, timeout):
        return []

    def committed(self, items, timeout):
        return [TopicPartition(*KEY, self.stored[-1])]


@pytest.fixture
def member(home, monkeypatch):
    monkeypatch.setattr(confluent_kafka, "Consumer", Library)
    run = Run()
    run.out = Output(stderr=io.StringIO(), environment={})
    run.options.overrides = ["brokers=127.0.0.1:1"]
    consumer = GroupConsumer(run, Cluster(run), ConsumerOptions(group="workers"))
    consumer._assigned.add(KEY)
    return consumer


def commit(member, *offsets, wait=False):
    for offset in offsets:
        member.commit({KEY: Position(offset, 0)}, wait=wait)


@pytest.fixture
def overdue(monkeypatch):
    """Every commit in flight counts as overdue."""
    monkeypatch.setattr(group_consumer, "_COMMIT_OVERDUE_S", 0)


@pytest.fixture
def healthy(monkeypatch):
    """No commit in flight counts as overdue."""
    monkeypatch.setattr(group_consumer, "_COMMIT_OVERDUE_S", float("inf"))


def test_a_commit_does_not_wait_for_a_healthy_one(member, healthy):
    commit(member, 1, 2, 2, 3)
    assert [items[0].offset for items in member._consumer.pending] == [1, 2, 3]


def test_the_last_commit_repairs_reordered_ones(member, healthy):
    commit(member, 1, 2, 3)
    commit(member, 3, wait=True)
    assert member._consumer.stored == [3, 2, 1, 3]


def test_the_last_commit_follows_the_one_in_flight(member, overdue):
    commit(member, 1, 2, 3)
    commit(member, 4, wait=True)
    member.fetch(0)
    assert member._consumer.stored == [1, 4]


def test_a_fetch_sends_the_newest_deferred_commit(member, overdue):
    commit(member, 1, 2, 3)
    member.fetch(0)
    member.fetch(0)
    assert member._consumer.stored == [1, 3]


def test_a_commit_that_stays_in_flight_fails_the_last_one(member, monkeypatch):
    monkeypatch.setattr(group_consumer, "_COMMIT_S", 0.05)
    member._consumer.is_reachable = False
    commit(member, 1)
    with pytest.raises(TransientError, match="cannot commit"):
        commit(member, 2, wait=True)


@pytest.mark.parametrize(
    "code", [KafkaError._WAIT_COORD, KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_LOAD_IN_PROGRESS]
)
def test_the_last_commit_is_retried_without_a_coordinator(member, code):
    member._consumer.errors = [code]
    commit(member, 2, wait=True)
    assert member._consumer.stored == [2]


def test_a_refused_partition_fails_the_last_commit(member):
    member._consumer.partition_error = KafkaError.TOPIC_AUTHORIZATION_FAILED
    with pytest.raises(RpkError, match="cannot commit"):
        commit(member, 2, wait=True)


def test_a_commit_that_lands_after_a_revocation_is_reported(member):
    member.subscribe([KEY[0]], lambda _: None, lambda _: commit(member, 2, wait=True))
    commit(member, 1)
    member._consumer.on_revoke(None, [TopicPartition(*KEY)])
    member.fetch(0)
    assert member._consumer.stored == [2, 1]
    assert "moved group workers back in jobs/0" in member._run.out.stderr.getvalue()
