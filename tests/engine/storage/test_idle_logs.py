"""Periodic work visits the logs that changed or are due, and an idle log still gets its time-based work."""

import asyncio
import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.base.clock import ManualClock
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage import file_watch
from engine.storage.compaction_plan import CompactionSegment, dirty_ratio, due_ms
from engine.storage.housekeeping import Housekeeper
from engine.storage.storage import CHECKPOINT_INTERVALS_MAX, CHECKPOINT_SYNC_INTERVALS_MAX
from engine.wire.records import build_batch
from tests.engine.storage.helpers import wait_durable
from tests.engine.storage.housekeeping_helpers import START_MS, compacting, open_test_storage, put, records_of
from tests.support.properties import examples
from tests.support.waiting import until

HOUR_MS = 3_600_000


@pytest.fixture
def visited(monkeypatch):
    """The ids of the logs that housekeeping has visited."""
    log_ids, plan = [], Housekeeper._plan

    def recording(self, log, authority):
        log_ids.append(log.log_id)
        return plan(self, log, authority)

    monkeypatch.setattr(Housekeeper, "_plan", recording)
    return log_ids


async def write(log, clock, value=b"v"):
    put(log, build_batch([(b"k", value)], base_offset=log.end_offset, timestamp_ms=clock.wall_ms()))
    await wait_durable(log)


async def test_housekeeping_visits_only_logs_that_changed_or_are_due(tmp_path, visited):
    async def visits_after(hours):
        clock.advance(hours * 3600)
        visited.clear()
        await storage.housekeep()
        return sorted(visited)

    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock)
    configs = [
        TopicConfig(retention_ms=2 * HOUR_MS),
        TopicConfig(segment_ms=4 * HOUR_MS),
        *[TopicConfig()] * 3,
    ]
    logs = [storage.create_log(at, TopicPartition("t", at), config) for at, config in enumerate(configs)]
    for log in logs:
        await write(log, clock)
    assert await visits_after(0) == [0, 1, 2, 3, 4]
    assert await visits_after(1) == []
    await write(logs[2], clock)
    logs[3].set_config(TopicConfig(retention_ms=100 * HOUR_MS))
    assert await visits_after(0) == [2, 3]
    assert await visits_after(1.5) == [0]
    assert logs[0].start_offset == 1
    await storage.housekeep()
    assert await visits_after(2) == [1]
    assert len(logs[1].segments) == 2
    await storage.housekeep()
    assert await visits_after(1) == []
    await storage.close()


async def test_an_idle_log_is_compacted_at_its_maximum_lag_and_then_left_alone(tmp_path, visited):
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock)
    log = storage.create_log(1, TopicPartition("t", 0), compacting(max_compaction_lag_ms=HOUR_MS))
    await write(log, clock, b"old")
    await write(log, clock, b"new")
    await storage.housekeep()
    clock.advance(3601)
    for _ in range(4):
        await storage.housekeep()
        await storage.flusher.run(lambda: None)
    assert [record.value for record in records_of(log)] == [b"new"]
    visited.clear()
    await storage.housekeep()
    assert visited == []
    await storage.close()


CONFIGS = st.builds(
    TopicConfig,
    segment_bytes=st.sampled_from([100, 10_000]),
    segment_ms=st.sampled_from([None, HOUR_MS, 5 * HOUR_MS]),
    retention_ms=st.sampled_from([None, 1000, 3 * HOUR_MS]),
    retention_bytes=st.sampled_from([None, 0, 150]),
)
STEPS = st.one_of(CONFIGS, st.sampled_from(["write", "write", "hold", "release", "trim"]), st.integers(1, 4))


@settings(max_examples=examples(25), deadline=None)
@given(CONFIGS, st.lists(STEPS, min_size=5, max_size=20))
def test_a_log_visited_when_due_equals_one_visited_in_every_round(config, steps):
    async def main(directory):
        clock = ManualClock(START_MS)
        storage = await open_test_storage(directory, clock)
        scheduled, scanned = (storage.create_log(at, TopicPartition("t", at), config) for at in range(2))
        for step in steps:
            if isinstance(step, int):
                clock.advance(step * 3600)
            for log in (scheduled, scanned):
                if isinstance(step, TopicConfig):
                    log.set_config(step)
                elif step == "write":
                    await write(log, clock)
                elif step == "trim":
                    await log.trim_prefix(min(log.start_offset + 1, log.end_offset))
                elif step in ("hold", "release"):
                    log.delete_limit = log.start_offset if step == "hold" else None
            storage.changes.add(scanned)
            await storage.housekeep()
            assert (scheduled.start_offset, scheduled.bases[-1]) == (scanned.start_offset, scanned.bases[-1])
        await storage.close()

    with tempfile.TemporaryDirectory() as directory:
        asyncio.run(main(Path(directory)))


@given(st.lists(st.tuples(st.integers(0, 5), st.integers(0, 20)), max_size=5), st.data())
def test_compaction_is_never_due_before_its_computed_time(parts, data):
    segments = [
        CompactionSegment(at, at + 1, size, timestamp, sealed=True)
        for at, (size, timestamp) in enumerate(parts)
    ]
    numbers = st.integers(0, 20)
    state = {
        "cleaned_offset": data.draw(st.integers(0, 5)),
        "max_lag_ms": data.draw(numbers),
        "min_dirty_ratio": data.draw(st.floats(0, 1)),
        "horizon_ms": data.draw(numbers),
    }
    due, limit, min_lag_ms = due_ms(segments, **state), data.draw(numbers), data.draw(numbers)
    for now_ms in range(50 if due is None else due):
        assert dirty_ratio(segments, limit=limit, now_ms=now_ms, min_lag_ms=min_lag_ms, **state) is None


async def test_the_file_watch_checks_written_logs_at_once_and_idle_ones_in_turn(tmp_path, monkeypatch):
    async def next_round():
        checked.clear()
        storage.watch._timer.cancel()
        await storage.watch._check_slice()
        return set(checked)

    checked = []
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock, free_bytes_poll_ms=HOUR_MS)
    monkeypatch.setattr(file_watch, "IDLE_LOGS_PER_ROUND", 2)
    monkeypatch.setattr(file_watch, "_find_problem", lambda _, expected: checked.append(expected.log.log_id))
    logs = [storage.create_log(at, TopicPartition("t", at), TopicConfig()) for at in range(10)]
    assert await next_round() == set(range(10))
    rounds = [await next_round() for _ in range(5)]
    assert sorted(log_id for each in rounds for log_id in each) == list(range(10))
    await write(logs[0], clock)
    assert await next_round() == {0, 6, 7}
    await storage.close()


async def test_checkpoints_are_rarer_while_many_logs_receive_little(tmp_path, monkeypatch):
    def intervals_until_checkpoint():
        requested.clear()
        for interval in range(1, 50):
            clock.advance(storage.config.checkpoint_interval_ms / 1000)
            storage._poll_timer.cancel()
            storage._poll()
            if requested:
                return interval
        return None

    requested = []
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock, free_bytes_poll_ms=HOUR_MS)
    monkeypatch.setattr("engine.storage.storage.CHECKPOINT_ROWS_PER_DIRTY_LOG", 3)
    monkeypatch.setattr("engine.storage.storage.CHECKPOINT_BYTES", 1000)
    monkeypatch.setattr(storage.checkpointer, "request", lambda: requested.append(True))
    logs = [storage.create_log(at, TopicPartition("t", at), TopicConfig()) for at in range(6)]
    assert intervals_until_checkpoint() is None
    await write(logs[0], clock)
    assert intervals_until_checkpoint() == CHECKPOINT_INTERVALS_MAX
    await write(logs[0], clock, bytes(1000))
    assert intervals_until_checkpoint() == 1
    await write(logs[1], clock)
    assert intervals_until_checkpoint() == 1
    monkeypatch.setattr("engine.storage.storage.CHECKPOINT_SYNCS_PER_INTERVAL", 1)
    monkeypatch.setattr("engine.storage.storage.CHECKPOINT_BYTES_PER_SYNC", 100)
    assert intervals_until_checkpoint() == 2
    for log in logs:
        await write(log, clock)
    assert intervals_until_checkpoint() == CHECKPOINT_SYNC_INTERVALS_MAX
    await write(logs[0], clock, bytes(600))
    assert intervals_until_checkpoint() == 1
    await storage.close()


async def test_the_small_tails_of_many_logs_are_written_in_turn(tmp_path, monkeypatch):
    async def unwritten_after_poll():
        storage._poll_timer.cancel()
        storage._poll()
        await until(lambda: not storage._write_behind._is_running)
        return sum(log.tail.has_unwritten for log in logs)

    monkeypatch.setattr("engine.storage.backlog.VISITS_MIN", 2)
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock, free_bytes_poll_ms=HOUR_MS)
    logs = [storage.create_log(at, TopicPartition("t", at), TopicConfig()) for at in range(6)]
    for log in logs * 2:  # the first write creates the segment
        await write(log, clock)
    assert [await unwritten_after_poll() for _ in range(3)] == [4, 2, 0]
    await storage.close()


async def test_a_roll_by_the_owner_of_an_idle_log_makes_retention_due(tmp_path):
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock)
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig(retention_bytes=0))
    await write(log, clock)
    await storage.housekeep()
    log.roll()
    await storage.housekeep()
    assert log.start_offset == 1
    await storage.close()


async def test_brokers_that_start_together_checkpoint_in_different_seconds(tmp_path):
    async def checkpoint_seconds(node_id):
        clock, seconds = ManualClock(START_MS), []
        storage = await open_test_storage(tmp_path / str(node_id), clock, free_bytes_poll_ms=HOUR_MS)
        storage.node_id = node_id
        storage.checkpointer.request = lambda: seconds.append(clock.monotonic())
        await write(storage.create_log(1, TopicPartition("t", 0), TopicConfig()), clock)
        for _ in range(40):
            clock.advance(1)
            storage._poll_timer.cancel()
            storage._poll()
        await storage.close()
        return seconds

    assert [await checkpoint_seconds(node_id) for node_id in range(3)] == [
        [10, 20, 30, 40],
        [10, 17, 27, 37],
        [10, 13, 23, 33],
    ]
