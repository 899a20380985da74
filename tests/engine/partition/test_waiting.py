"""The timer wheel, the fetch purgatory and the record log."""

import asyncio

import pytest

from engine.base.errors import InvariantError
from engine.partition.delayed_fetch import DelayedFetch, FetchPurgatory
from engine.partition.record_log import AppendFailed, RecordLog
from engine.partition.timer_wheel import DELAY_MS_MAX, TimerWheel
from engine.partition.waiters import LISTENERS_MAX
from engine.wire.records import build_batch
from tests.support.data.lying_batches import malformed_batches
from tests.support.waiting import until


class Timed:
    def __init__(self, log, name):
        self.timer_bucket, self.log, self.name = -1, log, name

    def timed_out(self):
        self.log.append(self.name)


async def test_timers_fire_in_order_unless_removed():
    loop = asyncio.get_running_loop()
    wheel, log = TimerWheel(loop), []
    entries = {name: Timed(log, name) for name in ("late", "soon", "gone", "never")}
    started = loop.time()
    wheel.add(entries["late"], 60)
    wheel.add(entries["soon"], 5)
    wheel.add(entries["gone"], 20)
    wheel.add(entries["never"], 10**12)
    wheel.remove(entries["gone"])
    wheel.remove(entries["gone"])
    added = loop.time()
    await until(lambda: len(log) == 2)
    assert loop.time() - started >= 0.06
    assert log == ["soon", "late"]
    assert len(wheel) == 1
    assert entries["never"].timer_bucket * 8 <= added * 1000 + DELAY_MS_MAX + 512
    wheel.remove(entries["never"])


async def test_failing_callback_does_not_stop_the_timer_wheel():
    loop = asyncio.get_running_loop()
    problems = []
    loop.set_exception_handler(lambda _, context: problems.append(context))
    wheel, log = TimerWheel(loop), []
    bad = Timed(log, "bad")
    bad.timed_out = lambda: 1 / 0
    wheel.add(bad, 0)
    wheel.add(Timed(log, "good"), 0)
    await until(lambda: log)
    assert len(problems) == 1


class Fetch(DelayedFetch):
    def __init__(self, log, name, changes_needed=1):
        super().__init__()
        self.log, self.name, self.changes_needed, self.changes = log, name, changes_needed, 0

    def enough(self, partition):
        self.changes += 1
        return self.changes >= self.changes_needed

    def finish(self):
        self.log.append(self.name)


def test_fetches_wake_at_the_watermark_at_their_deadline_or_never(with_local_broker, when_committed):
    async def scenario(broker):
        loop = asyncio.get_running_loop()
        purgatory, log = FetchPurgatory(loop, TimerWheel(loop), parked_max=4), []
        partition = await broker.partition()
        assert purgatory.park(Fetch(log, "woken"), [partition], 60_000)
        assert purgatory.park(Fetch(log, "timed"), [partition], 1)
        cancelled, needs_two_changes = Fetch(log, "gone"), Fetch(log, "patient", changes_needed=2)
        assert purgatory.park(cancelled, [partition], 60_000)
        assert purgatory.park(needs_two_changes, [partition], 60_000)
        assert not purgatory.park(Fetch(log, "refused"), [partition], 1)
        purgatory.cancel(cancelled)
        await until(lambda: log)
        partition.append(memoryview(build_batch([(b"k", b"v")], timestamp_ms=1_700_000_000_000)))
        await when_committed(partition, 1)
        await until(lambda: len(log) >= 2)
        assert log == ["timed", "woken"]
        purgatory.finish_all()
        assert log == ["timed", "woken", "patient"]
        assert len(purgatory) == 0
        assert not partition.waiters.fetches

    with_local_broker(scenario)


def test_closing_a_partition_wakes_its_fetches(with_local_broker):
    async def scenario(broker):
        loop = asyncio.get_running_loop()
        purgatory, log = FetchPurgatory(loop, TimerWheel(loop)), []
        partition = await broker.partition()
        purgatory.park(Fetch(log, "told", changes_needed=99), [partition], 60_000)
        await broker.manager.delete("t", 0, 1)
        await until(lambda: log)
        assert log == ["told"]

    with_local_broker(scenario)


def test_commit_listeners_run_in_order_before_the_acknowledgement(with_local_broker):
    async def scenario(broker):
        partition, events = await broker.partition(), []
        partition.waiters.listen(lambda offset: events.append(("first", offset)))
        stop = partition.waiters.listen(lambda offset: events.append(("second", offset)))

        async def append():
            end = partition.append_internal(build_batch([(b"k", b"v")]))
            partition.when_committed(end, lambda code: events.append(("acknowledged", end)))
            await until(lambda: events[-1:] == [("acknowledged", end)])

        await append()
        assert events == [("first", 1), ("second", 1), ("acknowledged", 1)]
        stop()
        await append()
        assert events[3:] == [("first", 2), ("acknowledged", 2)]
        for _ in range(LISTENERS_MAX - 1):
            partition.waiters.listen(events.append)
        with pytest.raises(InvariantError):
            partition.waiters.listen(events.append)

    with_local_broker(scenario)


def test_concurrent_appends_share_a_batch_and_replay_in_order(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        log = RecordLog(partition, broker.clock, asyncio.get_running_loop())
        offsets = await asyncio.gather(
            log.append([(b"a", b"1"), (b"b", None)]),
            log.append([(None, b"2")]),
            log.append([(b"c", b"3")]),
        )
        assert offsets == [1, 2, 3]
        assert len(list(partition.log.batches(0, 4))) == 1
        await log.append([(b"d", b"4")])
        now = broker.clock.wall_ms()
        replayed = [
            (0, b"a", b"1", now),
            (1, b"b", None, now),
            (2, None, b"2", now),
            (3, b"c", b"3", now),
            (4, b"d", b"4", now),
        ]
        assert [record async for batch in log.replay() for record in batch] == replayed
        await log.trim_prefix(2)
        assert [record async for batch in log.replay() for record in batch] == replayed[2:]

    with_local_broker(scenario)


def test_replay_passes_over_a_batch_whose_records_do_not_decode(with_local_broker, caplog):
    async def scenario(broker):
        partition = await broker.partition()
        log = RecordLog(partition, broker.clock, asyncio.get_running_loop())
        await log.append([(b"a", b"1")])
        partition.append_internal(bytearray(malformed_batches(0)["a record too many"]))
        await log.append([(b"b", b"2")])
        assert [record[:3] async for batch in log.replay() for record in batch] == [
            (0, b"a", b"1"),
            (5, b"b", b"2"),
        ]

    with_local_broker(scenario)
    assert "skipping offsets 1-4" in caplog.text


def test_a_closed_partition_refuses_records(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        log = RecordLog(partition, broker.clock, asyncio.get_running_loop())
        waiting = asyncio.ensure_future(log.append([(b"a", b"1")]))
        await asyncio.sleep(0)
        partition.close()
        with pytest.raises(AppendFailed):
            await waiting
        with pytest.raises(AppendFailed):
            await log.append([(b"a", b"1")])

    with_local_broker(scenario)
