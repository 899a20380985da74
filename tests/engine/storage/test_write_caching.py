"""Write caching: acknowledged from the page cache, on disk within flush.ms or flush.bytes."""

import asyncio
import errno
import threading
from functools import partial
from pathlib import PurePosixPath

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage import flusher
from engine.storage.config import StorageConfig
from engine.storage.storage import Storage
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.helpers import (
    open_simulated,
)
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.virtual_time import LoopFlusher, VirtualClock, run_virtually
from tests.support.waiting import until

NEVER_MS = 3_600_000
CONFIG = StorageConfig(checkpoint_interval_ms=NEVER_MS, compaction_in_process=False, close_timeout_ms=5000)


def caching(**settings):
    settings.setdefault("flush_ms", NEVER_MS)
    settings.setdefault("flush_bytes", 1 << 40)
    return TopicConfig(write_caching=True, **settings)


open_test_storage = partial(open_simulated, config=CONFIG)


async def put(log, size):
    batch = build_batch([(None, bytes(size))], base_offset=log.end_offset)
    log.append(batch, parse_header(batch))
    await until(lambda: log.durable_offset == log.end_offset)


def run(simulated_disk, scenario):
    async def main():
        disk = simulated_disk()
        storage = await open_test_storage(disk)
        try:
            await scenario(disk, storage)
        finally:
            await storage.close()

    asyncio.run(main())


async def survivors(disk):
    storage = await open_test_storage(disk.crash(lose_all=True))
    end = storage.logs[1].end_offset if 1 in storage.logs else 0
    await storage.close()
    return end


def test_flush_ms_bounds_the_time(simulated_disk):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching(flush_ms=30))
        await put(log, 100)
        assert storage.cached_sync.syncs == 0
        await until(lambda: log.active.synced_bytes == log.active.size)
        await put(log, 100)
        await until(lambda: log.active.synced_bytes == log.active.size)
        assert storage.cached_sync.syncs == 2
        assert await survivors(disk) == 2

    run(simulated_disk, scenario)


def test_flush_bytes_bounds_the_bytes(simulated_disk):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching(flush_bytes=1000))
        await put(log, 100)
        await asyncio.sleep(0.02)
        assert log.active.synced_bytes == 0
        await put(log, 1000)
        await until(lambda: log.active.synced_bytes == log.active.size)
        await put(log, 100)
        await asyncio.sleep(0.02)
        assert log.active.synced_bytes < log.active.size
        assert await survivors(disk) == 2

    run(simulated_disk, scenario)


def test_flush_limits_apply_to_each_log_separately(simulated_disk):
    async def scenario(disk, storage):
        slow = storage.create_log(1, TopicPartition("t", 0), caching())
        fast = storage.create_log(2, TopicPartition("t", 1), caching(flush_ms=1))
        await put(slow, 100)
        await put(fast, 100)
        await until(lambda: fast.active.synced_bytes == fast.active.size)
        assert slow.active.synced_bytes == 0
        slow.set_config(caching(flush_bytes=1))
        await put(slow, 100)
        await until(lambda: slow.active.synced_bytes == slow.active.size)

    run(simulated_disk, scenario)


def test_logs_that_are_nearly_due_share_a_round_and_none_is_late(simulated_disk):
    async def main(loop):
        storage = await Storage.open(
            PurePosixPath("/data"),
            config=CONFIG,
            clock=VirtualClock(loop),
            loop=loop,
            disk=simulated_disk(),
            flusher=LoopFlusher,
        )
        logs = [storage.create_log(n, TopicPartition("t", n), caching(flush_ms=1000)) for n in range(3)]
        began = loop.time()

        async def synced_at(seconds):
            await asyncio.sleep(began + seconds - loop.time())
            return [log.active.synced_bytes > 0 for log in logs]

        for log, seconds in zip(logs, (0, 0.2, 0.4), strict=True):
            assert not any(await synced_at(seconds))
            batch = build_batch([(None, b"x")], base_offset=0)
            log.append(batch, parse_header(batch))
        assert await synced_at(0.95) == [False, False, False]
        assert await synced_at(1.05) == [True, True, False]
        assert await synced_at(1.45) == [True, True, True]
        assert storage.cached_sync.syncs == 2
        await storage.close()

    run_virtually(main)


@pytest.mark.parametrize("is_caching_disabled", [False, True])
def test_a_file_stays_open_when_it_is_evicted_during_its_sync(simulated_disk, is_caching_disabled):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching(segment_bytes=200))
        await put(log, 100)
        log.set_config(TopicConfig(segment_bytes=200) if is_caching_disabled else caching(flush_bytes=1))
        gate = disk.hold("sync", log.active.path)
        batch = build_batch([(None, bytes(100))], base_offset=1)
        log.append(batch, parse_header(batch))
        await until(lambda: gate.reached)
        storage.context.files.clear()
        open_paths = [file.path for file in list(disk.handles.values())]
        gate.open()
        assert gate.path_part in open_paths
        await until(lambda: log.durable_offset == 2)

    run(simulated_disk, scenario)


def test_sealed_segments_are_synced_and_forgotten(simulated_disk):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching(flush_ms=1, segment_bytes=300))
        for _ in range(12):
            await put(log, 100)
        await until(lambda: all(s.synced_bytes == s.size for s in log.segments))
        await until(lambda: len(log.cached_paths) == 1)
        assert await survivors(disk) == 12

    run(simulated_disk, scenario)


def test_caching_can_be_disabled_after_segments_were_deleted(simulated_disk):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching(segment_bytes=300))
        for _ in range(8):
            await put(log, 100)
        await log.trim_prefix(8)
        log.set_config(TopicConfig())
        await put(log, 100)
        assert log.failed is None
        assert await survivors(disk) == 9

    run(simulated_disk, scenario)


def test_a_failed_sync_suspends_the_log(simulated_disk):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching(flush_bytes=1))
        real = disk.sync

        def failing(handle):
            if "/kafka/" in disk.handles[handle].path:  # the write-ahead log syncs files of its own meanwhile
                raise OSError(errno.EIO, "injected")
            real(handle)

        disk.sync = failing
        batch = build_batch([(None, b"x")], base_offset=0)
        log.append(batch, parse_header(batch))
        await until(lambda: log.suspended)
        disk.sync = real
        await until(lambda: log.error is None)
        assert log.recovery_offset == 1

    run(simulated_disk, scenario)


def test_logs_that_are_due_at_once_share_a_sync_on_uvloop_too(simulated_disk):
    uvloop = pytest.importorskip("uvloop")

    async def main():
        storage = await open_test_storage(simulated_disk())
        logs = [storage.create_log(n, TopicPartition("t", n), caching(flush_bytes=1)) for n in range(3)]
        try:
            for log in logs:  # all in one turn of the loop, so that one flush brings all
                batch = build_batch([(None, b"x")], base_offset=0)
                log.append(batch, parse_header(batch))
            await until(lambda: all(log.durable_offset == 1 for log in logs))
            await until(lambda: all(log.active.synced_bytes == log.active.size for log in logs))
        finally:
            await storage.close()

    uvloop.run(main())


def writers_of_segments(disk):
    """Return a list that records, for each segment write, whether it ran on the event loop thread."""
    on_loop = []
    real, loop_thread = disk.write, threading.current_thread()

    def write(handle, buffers, position):
        if disk.handles[handle].path.endswith(".log"):
            on_loop.append(threading.current_thread() is loop_thread)
        real(handle, buffers, position)

    disk.write = write
    return on_loop


async def put_when_idle(storage, log, size):
    await until(lambda: storage.flusher.idle)
    await put(log, size)


def test_only_small_cached_writes_to_an_existing_segment_run_on_the_loop(simulated_disk, monkeypatch):
    monkeypatch.setattr(flusher, "LOOP_SLOW_S", float("inf"))

    async def scenario(disk, storage):
        cached = storage.create_log(1, TopicPartition("t", 0), caching())
        synced = storage.create_log(2, TopicPartition("t", 1), TopicConfig())
        on_loop = writers_of_segments(disk)
        for log, size in (
            (cached, 9),
            (cached, 9),
            (cached, flusher.LOOP_BYTES_MAX),
            (synced, 9),
            (synced, 9),
        ):
            await put_when_idle(storage, log, size)
        await storage.checkpointer.run()
        assert on_loop == [False, True, False, False, False]
        assert [header.base_offset for header, _ in cached.batches(0, 3)] == [0, 1, 2]

    run(simulated_disk, scenario)


def test_after_a_slow_write_on_the_loop_the_thread_takes_over(simulated_disk, monkeypatch):
    monkeypatch.setattr(flusher, "LOOP_SLOW_S", 0.0)
    monkeypatch.setattr(flusher, "LOOP_PAUSE_FACTOR", float("inf"))

    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching())
        on_loop = writers_of_segments(disk)
        for _ in range(4):
            await put_when_idle(storage, log, 9)
        assert on_loop == [False, True, False, False]

    run(simulated_disk, scenario)


def test_a_write_on_the_loop_does_not_overtake_an_outcome_of_the_thread(simulated_disk):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching())
        await put(log, 9)
        await until(lambda: storage.flusher.idle)
        reported = []
        log.on_durable = lambda _: reported.append(log.durable_offset)
        for size in (flusher.LOOP_BYTES_MAX, 1):
            batch = build_batch([(None, bytes(size))], base_offset=log.end_offset)
            log.append(batch, parse_header(batch))
            await asyncio.sleep(0)  # the first flush starts, on the thread
        await until(lambda: len(reported) == 2)
        assert reported == [2, 3]

    run(simulated_disk, scenario)


def test_a_failed_write_on_the_loop_is_not_acknowledged(simulated_disk):
    async def scenario(disk, storage):
        log = storage.create_log(1, TopicPartition("t", 0), caching())
        await put(log, 9)
        await until(lambda: storage.flusher.idle)
        real, writers = disk.write, []

        def failing(handle, buffers, position):
            if disk.handles[handle].path.endswith(".log"):
                writers.append(threading.current_thread())
                raise OSError(errno.EIO, "injected")
            real(handle, buffers, position)

        disk.write = failing
        batch = build_batch([(None, b"x")], base_offset=1)
        log.append(batch, parse_header(batch))
        failures = []
        log.on_failure = lambda _log, error: failures.append(error)
        await until(lambda: failures)
        assert writers == [threading.current_thread()]
        assert (log.durable_offset, log.end_offset) == (1, 1)

    run(simulated_disk, scenario)
