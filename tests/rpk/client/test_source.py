"""Where a partition continues from a position in doubt. Every source uses this one check."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.records import batch_consumer, source
from rpk.client.records.batch_view import Watermarks
from rpk.client.records.leader_epochs import Position
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.source import Failure, Gap, Source, Start, Truncation
from rpk.config.run import Run

KEY, OTHER = ("t", 0), ("t", 1)
LEADER_NOT_AVAILABLE = 5


class Logs(Source):
    """Each log has the offsets 10 to 49. Epoch 1 ended at offset 30, and epoch 2 is the current one."""

    def __init__(self):
        super().__init__(self, ConsumerOptions())
        self.leaderless, self.started = set(), {}

    def offsets(self, keys, at, **_):
        position = Position(10) if at == EARLIEST else Position(50, 2)
        error = broker_error(LEADER_NOT_AVAILABLE, "no leader")
        return {key: error if key in self.leaderless else position for key in keys}

    def client(self):
        return nullcontext()

    def _start(self, starts):
        self.started |= starts

    def _fetch(self, timeout_s):
        return []

    close = _stop = _apply_fetch_wait = None


@pytest.fixture
def logs(monkeypatch):
    monkeypatch.setattr(source, "epoch_ends", lambda _, positions: dict.fromkeys(positions, 30))
    return Logs()


@pytest.mark.parametrize(
    ("position", "before", "start"),
    [
        (Position(EARLIEST), [], 10),
        (Position(LATEST), [], 50),
        (Position(30, 1), [], 30),
        (Position(40, 2), [], 40),
        (Position(40), [], 40),
        (Position(40, 7), [], 40),
        (Position(40, 1), [Truncation(KEY, range(30, 40))], 30),
        (Position(60, 1), [Truncation(KEY, range(30, 60))], 30),
        (Position(4, 1), [Gap(KEY, range(4, 10))], 10),
    ],
)
def test_a_partition_continues_in_the_current_epoch(logs, position, before, start):
    logs.add_unchecked({KEY: position})
    assert logs.fetch(0) == [*before, Start(KEY, Position(start, 2))]
    assert logs.started == {KEY: Position(start, 2)}


def test_a_position_past_the_end_without_an_epoch_fails(logs):
    logs.add_unchecked({KEY: Position(60)})
    assert [type(each) for each in logs.fetch(0)] == [Failure]
    assert logs.started == {}


def test_a_partition_without_a_leader_delays_only_its_own_check(logs):
    logs.leaderless = {OTHER}
    logs.add_unchecked(dict.fromkeys((KEY, OTHER), Position(40, 1)))
    assert logs.fetch(0) == [Truncation(KEY, range(30, 40)), Start(KEY, Position(30, 2))]
    assert logs.positions() == {KEY: 30, OTHER: -1}
    logs.leaderless, logs._check_due_s = set(), 0
    assert logs.fetch(0) == [Truncation(OTHER, range(30, 40)), Start(OTHER, Position(30, 2))]


@pytest.mark.parametrize(("times_s", "fails"), [((0, 40, 41), False), (range(31), True)])
def test_a_pause_between_empty_responses_is_not_time_spent_stuck(monkeypatch, home, times_s, fails):
    errors = []
    consumer = batch_consumer.BatchConsumer(
        Run(),
        ConsumerOptions(),
        control_records=False,
        on_error=lambda _, error: errors.append(error),
        client=object(),
    )
    consumer.add({KEY: 0})
    empty = batch_consumer._PartitionResponse(KEY, 0, Watermarks(log_start=0, last_stable=9, high=9), [], b"")
    for now_s in times_s:
        monkeypatch.setattr(batch_consumer, "time", SimpleNamespace(monotonic=lambda now_s=now_s: now_s))
        consumer._collect_batches(empty, [], is_first=True)
    consumer.check_readable()
    assert bool(errors) == fails
