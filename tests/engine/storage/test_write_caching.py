"""Write caching: acknowledged from the page cache, on disk within flush.ms or flush.bytes."""

import asyncio
import errno
import threading
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import PurePosixPath

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage import wal
from engine.storage.config import StorageConfig
from engine.storage.errors import StorageSuspended
from engine.storage.storage import Storage
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.conftest import SimulatedDisk
from tests.engine.storage.helpers import open_simulated
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.virtual_time import LoopFlusher, VirtualClock, run_virtually
from tests.support.waiting import until

NEVER_MS = 3_600_000
CONFIG = StorageConfig(
    checkpoint_interval_ms=NEVER_MS,
    compaction_in_process=False,
    close_timeout_ms=5000,
    wal_files_max=1,
    wal_space_timeout_ms=100,
)


def caching(**settings):
    settings.setdefault("flush_ms", NEVER_MS)
    settings.setdefault("flush_bytes", 1 << 40)
    return TopicConfig(write_caching=True, **settings)


class RangeSyncingDisk(SimulatedDisk):
    """Like RWF_DSYNC, a durable write leaves the file's other writes unsynced."""

    def write_durable(self, handle, buffers, position):
        self.write(handle, buffers, position)
        data = b"".join(buffers)
        self.handles[handle].synced[position : position + len(data)] = data


@pytest.fixture
def disk():
    return RangeSyncingDisk()


@asynccontextmanager
async def opened(disk, config=CONFIG, **settings):
    """Yield a storage and a write-cached log with two records, of which the second is not synced."""
    storage = await open_simulated(disk, config)
    try:
        log = await create(storage, 1, caching(**settings))
        await put(log)
        yield storage, log
    finally:
        await storage.close()


async def create(storage, log_id, config):
    log = storage.create_log(log_id, TopicPartition("t", log_id), config)
    await put(log)  # a segment's first record is synced
    return log


def append(log, size=100):
    batch = build_batch([(None, bytes(size))], base_offset=log.end_offset)
    log.append(batch, parse_header(batch))


async def put(log, size=100):
    append(log, size)
    await until(lambda: log.durable_offset == log.end_offset)


async def survivors(disk, *, kill_only=False):
    """Return the end offset of each log after a crash, which recovery must not take for damage."""
    storage = await open_simulated(disk.crash(kill_only=kill_only, lose_all=True), CONFIG)
    await storage.close()
    assert not storage.report.warnings
    assert not storage.lost.ends
    return [log.end_offset for _, log in sorted(storage.logs.items())]


@pytest.mark.parametrize(("kill_only", "end"), [(True, 2), (False, 1)])
async def test_only_a_power_cut_loses_an_unsynced_record(disk, kill_only, end):
    async with opened(disk) as (_, log):
        assert log.settled_offset < 2
        assert await survivors(disk, kill_only=kill_only) == [end]


async def test_cached_records_survive_a_power_cut_after_an_explicit_sync(disk):
    async with opened(disk) as (_, log):
        await log.make_durable(2)
        assert await survivors(disk) == [2]


async def test_making_records_durable_reports_a_failed_sync_and_can_be_repeated(disk):
    async with opened(disk) as (_, log):
        disk.fail_write_back(".wal")
        with pytest.raises(StorageSuspended, match="cannot be synced"):
            await log.make_durable(2)
        await log.make_durable(2)
        assert await survivors(disk) == [2]


async def test_a_large_batch_is_acknowledged_before_its_sync(disk):
    async with opened(disk) as (_, log):
        await put(log, CONFIG.direct_always_bytes)
        assert await survivors(disk) == [1]
        assert await survivors(disk, kill_only=True) == [3]


async def test_a_backlog_is_synced_in_its_segment_instead_of_written_twice(disk):
    async with opened(disk) as (storage, log):
        lsn = storage.wal.lsn
        await put(log, CONFIG.direct_cached_bytes)
        assert storage.wal.lsn == lsn
        assert await survivors(disk) == [3]


async def test_flush_bytes_bounds_the_bytes_of_each_log(disk):
    async with opened(disk, flush_bytes=1000) as (storage, log):
        await put(await create(storage, 2, caching()), 2000)
        await put(log)
        await asyncio.sleep(0.02)
        assert log.has_cached_records
        await put(log, 700)
        await until(lambda: log.settled_offset == 4)
        await put(log)
        await asyncio.sleep(0.02)
        assert await survivors(disk) == [4, 2]


def test_the_earliest_flush_ms_syncs_all_logs(disk):
    async def main(loop):
        storage = await Storage.open(
            PurePosixPath("/data"),
            config=CONFIG,
            clock=VirtualClock(loop),
            loop=loop,
            disk=disk,
            flusher=LoopFlusher,
        )
        logs = [await create(storage, n, caching(flush_ms=ms)) for n, ms in enumerate((5000, 1000, 3000))]
        for _ in range(2):
            for log in logs:
                append(log)
            await asyncio.sleep(0.95)
            assert all(log.has_cached_records for log in logs)
            await asyncio.sleep(0.1)
            assert not any(log.has_cached_records for log in logs)
        assert storage.cached_sync.syncs == 2
        await storage.close()

    run_virtually(main)


def test_records_are_acknowledged_during_a_sync_and_get_the_next_one(disk):
    async def main():
        async with opened(disk, flush_bytes=1000) as (_, log):
            gate = disk.hold("sync", ".wal")
            await put(log, 1000)
            await until(lambda: gate.reached)
            await put(log, 1000)
            gate.open()
            await until(lambda: not log.has_cached_records)
            assert await survivors(disk) == [4]

    pytest.importorskip("uvloop").run(main())


async def test_cached_frames_do_not_hide_a_later_durable_one(disk):
    async with opened(disk) as (storage, log):
        synced = await create(storage, 2, TopicConfig())
        await put(log)
        await put(synced)
        assert await survivors(disk) == [3, 2]


async def test_a_key_value_record_syncs_cached_records(disk):
    async with opened(disk) as (storage, _):
        errors = []
        storage.key_value.put(1, {0: b"mark"}, errors.append)
        await until(lambda: errors == [None])
        assert await survivors(disk) == [2]


async def test_a_checkpoint_names_no_unsynced_frame(disk):
    async with opened(disk) as (storage, _):
        await storage.checkpointer.run()
        assert await survivors(disk) == [2]


async def test_a_full_write_ahead_file_is_synced_before_the_next_begins(disk):
    async with opened(
        disk, replace(CONFIG, wal_first_file_bytes=1000, wal_files_max=2, wal_file_bytes=4000)
    ) as (storage, log):
        storage.checkpointer.request = lambda: None
        await put(log, 1000)
        assert await survivors(disk) == [3]


async def test_unsynced_frames_are_bounded(disk, monkeypatch):
    monkeypatch.setattr(wal, "UNSYNCED_BYTES_MAX", 1000)
    async with opened(disk) as (_, log):
        await put(log, 700)
        assert await survivors(disk) == [3]


@pytest.mark.parametrize("size", [100, CONFIG.direct_write_bytes, CONFIG.direct_cached_bytes])
@pytest.mark.parametrize("segment_bytes", [400, 1 << 20])
async def test_the_first_record_without_caching_syncs_the_earlier_ones(disk, size, segment_bytes):
    async with opened(disk) as (_, log):
        log.set_config(TopicConfig(segment_bytes=segment_bytes))
        await put(log, size)
        assert await survivors(disk) == [3]


async def test_a_log_keeps_its_records_when_every_sync_drops_and_evicts_its_pages(disk, monkeypatch):
    def fail(handle):
        disk.drop_dirty_pages(handle)
        disk.evict(handle, 0, 0)
        raise OSError(errno.EIO, "injected")

    async with opened(disk, flush_bytes=1000) as (_, log):
        with monkeypatch.context() as patch:
            patch.setattr(disk, "sync", fail)
            await put(log, 1000)
            await until(lambda: log.state.is_changing and log.needs_rewrite)
        await until(lambda: log.error is None)
        assert await survivors(disk) == [3]


def test_a_write_in_flight_during_a_failed_sync_is_rewritten(disk):
    frames = wal.Wal(disk, "/data/wal", replace(CONFIG, wal_file_bytes=4000), 1)
    entries = [(1, 0, 0, 0, b"record")]
    for _ in range(2):
        frames.write(entries, may_cache=True)
    write = frames.plan(entries, may_cache=True)
    frames.perform(write)
    disk.drop_dirty_pages(write.handle)
    disk.fail_next["sync"] = errno.EIO
    with pytest.raises(OSError, match="injected"):
        frames.sync()
    assert not frames.plan(entries, may_cache=True).is_cached
    frames.sync()
    frames.complete(write)
    frames.sync()
    assert disk.handles[write.handle].synced.count(b"record") == 3


async def test_a_failed_write_is_not_acknowledged_and_runs_off_the_loop(disk, monkeypatch):
    writers, failures = [], []

    def fail(*_):
        writers.append(threading.current_thread())
        raise OSError(errno.EIO, "injected")

    async with opened(disk) as (_, log):
        monkeypatch.setattr(disk, "write", fail)
        log.on_failure = lambda _log, error: failures.append(error)
        append(log)
        await until(lambda: failures)
        assert threading.current_thread() not in writers
        assert (log.durable_offset, log.end_offset) == (2, 2)
