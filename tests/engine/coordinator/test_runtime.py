"""The coordinator runtime, tested with a minimal shard that stores counters.

The shard also serves as a template for new coordinators.
"""

import asyncio
from collections import namedtuple

import pytest

from engine.base.conditions import TABLE
from engine.coordinator.errors import CoordinatorError
from engine.coordinator.outbox import Outbox
from engine.coordinator.partition_runtime import PartitionRuntime, Phase
from engine.coordinator.runtime import CoordinatorRuntime
from engine.coordinator.timers import Timers
from engine.wire.error_codes import ErrorCode
from tests.support.active_conditions import active_conditions
from tests.support.fakes.internal_topic import FakeLog, FakeLogError, FakeTopic
from tests.support.virtual_time import VirtualClock, run_virtually

Counted = namedtuple("Counted", "error value")
Change = namedtuple("Change", "token name value")
WRITE_TIMEOUT_MS = 5_000
IDLE_SECONDS = 60


class CounterShard:
    """Named counters, each deleted after a minute without changes."""

    def __init__(self, clock):
        self.clock = clock
        self.outbox = Outbox(clock)
        self.take_ready = self.outbox.take_ready
        self.timers = Timers()
        self.values = {}
        self.pending = set()
        """Counters with a write in flight. Like transactions, they allow one at a time."""

    def replay(self, key, value):
        name = key.decode()
        if value is None:
            del self.values[name]
            self.timers.cancel(name)
        else:
            self.values[name] = int(value)
            self.timers.set(name, self.clock.monotonic() + IDLE_SECONDS)
        return True

    def loaded(self):
        pass

    def add(self, token, name, amount):
        if name in self.pending:
            self.outbox.reply(token, Counted(ErrorCode.CONCURRENT_TRANSACTIONS, None))
        else:
            value = self.values.get(name, 0) + amount
            self._write(name, str(value).encode(), Change(token, name, value))

    def _write(self, name, stored, change):
        self.pending.add(name)
        self.outbox.write([(name.encode(), stored)], change, WRITE_TIMEOUT_MS)

    def written(self, number):
        change, is_overdue = self.outbox.settle(number)
        self.pending.discard(change.name)
        if not is_overdue:
            self.outbox.reply(change.token, Counted(ErrorCode.NONE, change.value))

    def write_failed(self, number, error):
        change, is_overdue = self.outbox.settle(number)
        self.pending.discard(change.name)
        if not is_overdue:
            self.outbox.reply(change.token, Counted(error, None))

    def next_deadline(self):
        deadlines = (self.outbox.next_deadline(), self.timers.next_deadline())
        return min((deadline for deadline in deadlines if deadline is not None), default=None)

    def run_timers(self):
        while (change := self.outbox.take_overdue()) is not None:
            self.outbox.reply(change.token, Counted(ErrorCode.REQUEST_TIMED_OUT, None))
        while (name := self.timers.pop_due(self.clock.monotonic())) is not None:
            if name not in self.pending:
                self._write(name, None, Change(None, name, None))


class Counters:
    """One broker's coordinator of counters."""

    def __init__(self, topic, loop, **options):
        clock = VirtualClock(loop)
        self.runtime = CoordinatorRuntime(
            name="counters", topic=topic, new_shard=lambda: CounterShard(clock), clock=clock, **options
        )
        self.runtime.start()

    async def add(self, name, amount=1):
        runtime = await self.runtime.find_or_create(name)
        return await runtime.request(Counted, runtime.shard.add, name, amount)

    @property
    def values(self):
        return {name: value for shard in self.runtime.serving() for name, value in shard.values.items()}


def test_acknowledged_writes_survive_a_restart():
    async def scenario(loop):
        topic = FakeTopic()
        counters = Counters(topic, loop)
        assert await asyncio.gather(*(counters.add(name) for name in "abc")) == [(ErrorCode.NONE, 1)] * 3
        assert await counters.add("a", 5) == (ErrorCode.NONE, 6)
        await counters.runtime.close()
        with pytest.raises(CoordinatorError, match="NOT_COORDINATOR"):
            await counters.add("a")
        after = Counters(topic, loop)
        with pytest.raises(CoordinatorError, match="COORDINATOR_LOAD_IN_PROGRESS"):
            await after.add("a")
        assert after.runtime.is_loading
        await after.runtime.loaded()
        assert after.values == {"a": 6, "b": 1, "c": 1}
        assert topic.creations == 1
        await after.runtime.close()

    run_virtually(scenario)


def test_shard_can_reject_a_request_while_a_write_is_in_flight():
    async def scenario(loop):
        topic = FakeTopic(partitions=1)
        counters = Counters(topic, loop)
        await counters.add("a")
        topic.logs[0].gate.clear()
        first = asyncio.ensure_future(counters.add("a"))
        await asyncio.sleep(1)
        assert await counters.add("a") == (ErrorCode.CONCURRENT_TRANSACTIONS, None)
        assert counters.values == {"a": 1}
        topic.logs[0].gate.set()
        assert await first == (ErrorCode.NONE, 2)
        await counters.runtime.close()

    run_virtually(scenario)


def test_slow_write_times_out_and_is_applied_once_committed():
    async def scenario(loop):
        topic = FakeTopic(partitions=1)
        counters = Counters(topic, loop)
        await counters.add("a")
        topic.logs[0].gate.clear()
        started_at = loop.time()
        assert await counters.add("a") == (ErrorCode.REQUEST_TIMED_OUT, None)
        assert WRITE_TIMEOUT_MS / 1000 <= loop.time() - started_at < WRITE_TIMEOUT_MS / 1000 + 0.1
        assert await counters.add("a") == (ErrorCode.CONCURRENT_TRANSACTIONS, None)
        topic.logs[0].gate.set()
        await asyncio.sleep(0.1)
        assert counters.values == {"a": 2}
        await counters.runtime.close()

    run_virtually(scenario)


def test_writes_from_timers_are_appended():
    async def scenario(loop):
        topic = FakeTopic(partitions=1)
        counters = Counters(topic, loop)
        await counters.add("a")
        await asyncio.sleep(IDLE_SECONDS / 2)
        await counters.add("b")
        await asyncio.sleep(IDLE_SECONDS / 2 + 1)
        assert counters.values == {"b": 1}
        assert topic.logs[0].records[-1] == (b"a", None)
        await counters.runtime.close()

    run_virtually(scenario)


def test_deposed_leader_fails_requests_and_drops_queued_writes():
    async def scenario(loop):
        topic = FakeTopic(partitions=1)
        elsewhere = topic.seen_by_another_broker()
        old, new = Counters(topic, loop), Counters(elsewhere, loop)
        await old.add("a")
        log = topic.logs[0]
        log.gate.clear()
        adding = [asyncio.ensure_future(old.add(name)) for name in "abc"]
        await asyncio.sleep(0.1)
        adding += [
            asyncio.ensure_future(old.add(name)) for name in "de"
        ]  # queued behind the append in flight
        await asyncio.sleep(0.1)
        topic.lose_leadership()
        for request in adding:
            with pytest.raises(CoordinatorError) as rejection:
                await request
            assert rejection.value.code is ErrorCode.NOT_COORDINATOR
        log.failure = FakeLogError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        log.gate.set()
        await asyncio.sleep(0.1)
        log.failure = None
        elsewhere.gain_leadership()
        await new.runtime.loaded()
        assert new.values == {"a": 1}
        assert (await new.add("d")).value == 1
        topic.gain_leadership()
        await old.runtime.loaded()
        assert old.values == {"a": 1, "d": 1}
        assert len(log.records) == 2
        await old.runtime.close()
        await new.runtime.close()

    run_virtually(scenario)


def test_failed_load_is_retried_without_a_request(monkeypatch):
    async def scenario(loop):
        monkeypatch.setattr(TABLE, "_monotonic", asyncio.get_running_loop().time)
        topic = FakeTopic(partitions=1, exists=True)
        log = topic.logs[0]
        log.records += [(b"a", b"1"), (b"b", b"2")]
        log.failure = FakeLogError(ErrorCode.KAFKA_STORAGE_ERROR)
        counters = Counters(topic, loop)
        await asyncio.sleep(3)
        assert counters.runtime.is_loading
        assert not active_conditions()
        await asyncio.sleep(5)
        assert list(active_conditions()) == ["coordinator_cannot_load"]
        log.failure = None
        await counters.runtime.loaded()
        assert not active_conditions()
        assert counters.values == {"a": 1, "b": 2}
        await counters.runtime.close()

    run_virtually(scenario)


def test_write_is_split_only_if_it_exceeds_the_append_limit():
    async def scenario(loop):
        topic = FakeTopic(partitions=1, exists=True)
        log = topic.logs[0]
        clock = VirtualClock(loop)
        shard = CounterShard(clock)
        runtime = PartitionRuntime(
            name="counters", log=log, shard=shard, clock=clock, append_bytes_max=200, on_failure=pytest.fail
        )
        await runtime.load()

        def write(count):
            records = [
                (b"%04d" % number, b"1") for number in range(count)
            ]  # 21 bytes each, including overhead
            runtime.step(lambda: shard.outbox.write(records, Change(None, "x", 1), WRITE_TIMEOUT_MS))

        for count in (6, 6, 3, 20):
            write(count)
        await runtime.close()
        assert log.appends == [6, 9, 9, 9, 2]
        assert runtime.phase is Phase.STOPPED

    run_virtually(scenario)


async def loaded_runtime(loop, log, on_failure=pytest.fail):
    clock = VirtualClock(loop)
    runtime = PartitionRuntime(
        name="counters",
        log=log,
        shard=CounterShard(clock),
        clock=clock,
        append_bytes_max=200,
        on_failure=on_failure,
    )
    await runtime.load()
    return runtime


def test_append_that_is_rejected_at_once_fails_only_its_own_request(monkeypatch):
    async def scenario(loop):
        log = FakeLog()
        runtime = await loaded_runtime(loop, log)
        with monkeypatch.context() as patch:
            rejection = FakeLogError(ErrorCode.NOT_ENOUGH_REPLICAS)
            patch.setattr(log, "start_append", lambda _records, done: done(rejection))
            response = await runtime.request(Counted, runtime.shard.add, "a", 1)
        assert response.error is ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert await runtime.request(Counted, runtime.shard.add, "a", 2) == (ErrorCode.NONE, 2)
        await runtime.close()

    run_virtually(scenario)


def test_failing_appends_are_a_condition_until_one_succeeds(monkeypatch):
    async def scenario(loop):
        monkeypatch.setattr(TABLE, "_monotonic", asyncio.get_running_loop().time)
        log = FakeLog()
        runtime = await loaded_runtime(loop, log)
        with monkeypatch.context() as patch:
            rejection = FakeLogError(ErrorCode.NOT_ENOUGH_REPLICAS)
            patch.setattr(log, "start_append", lambda _records, done: done(rejection))
            for _ in range(3):
                await asyncio.sleep(10)
                await runtime.request(Counted, runtime.shard.add, "a", 1)
        assert list(active_conditions()) == ["coordinator_cannot_write"]
        await runtime.request(Counted, runtime.shard.add, "a", 1)
        assert not active_conditions()
        await runtime.close()

    run_virtually(scenario)


@pytest.mark.parametrize("broken", ["start_append", "replay"])
def test_unexpected_exception_around_an_append_stops_the_runtime(broken):
    async def scenario(loop):
        log, failures = FakeLog(), []
        runtime = await loaded_runtime(loop, log, failures.append)
        setattr(log if broken == "start_append" else runtime.shard, broken, lambda *_args: 1 / 0)
        with pytest.raises(CoordinatorError) as rejection:
            await runtime.request(Counted, runtime.shard.add, "a", 1)
        assert rejection.value.code is ErrorCode.UNKNOWN_SERVER_ERROR
        assert [type(failure.__cause__) for failure in failures] == [ZeroDivisionError]
        assert runtime.phase is Phase.STOPPED
        await runtime.close()

    run_virtually(scenario)


def test_nothing_is_appended_after_close_gave_up_waiting():
    async def scenario(loop):
        log = FakeLog()
        runtime = await loaded_runtime(loop, log)
        log.gate.clear()
        for name in "ab":
            runtime.step(runtime.shard.add, None, name, 1)
            await asyncio.sleep(0)  # "a" is in flight before "b" is queued
        await runtime.close()
        log.gate.set()
        await asyncio.sleep(1)
        assert log.records == [(b"a", b"1")]

    run_virtually(scenario)
