"""Write caching writes a busy log's large batches once, and keeps them in memory until their segment is synced."""

import asyncio
import errno
import threading
from dataclasses import replace

import pytest

from engine.model.topic_config import TopicConfig
from engine.storage.errors import StorageSuspended
from engine.storage.write_path import TAIL_CHUNK_BYTES
from tests.engine.storage.helpers import open_simulated
from tests.engine.storage.test_write_caching import (
    CONFIG,
    RangeSyncingDisk,
    append,
    caching,
    create,
    opened,
    put,
    survivors,
)
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.waiting import WAIT_SECONDS_MAX, until

BUSY = CONFIG.busy_cached_bytes


@pytest.fixture
def disk():
    return RangeSyncingDisk()


async def is_framed(storage, log, size):
    lsn = storage.wal.lsn
    await put(log, size)
    return storage.wal.lsn > lsn


@pytest.mark.parametrize(("kill_only", "end"), [(True, 3), (False, 2)])
async def test_a_large_chunk_has_no_frame_and_survives_a_kill(disk, kill_only, end):
    async with opened(disk) as (storage, log):
        await log.make_durable(2)
        assert not await is_framed(storage, log, BUSY)
        assert log.settled_offset < 3
        assert await survivors(disk, kill_only=kill_only) == [end]


async def test_an_explicit_sync_covers_held_chunks(disk):
    async with opened(disk) as (storage, log):
        await put(log, BUSY)
        await log.make_durable(3)
        assert (await survivors(disk), storage.flusher.held.size) == ([3], 0)


async def test_medium_chunks_skip_their_frames_only_while_the_log_is_busy(disk):
    async with opened(disk, flush_bytes=BUSY) as (storage, log):
        assert [await is_framed(storage, log, BUSY // 2) for _ in range(2)] == [True, True]
        await until(lambda: not log.has_cached_records)
        assert [await is_framed(storage, log, size) for size in (BUSY // 2, 100)] == [False, True]
        log.set_config(caching(flush_bytes=1))
        await put(log)
        await until(lambda: not log.has_cached_records)
        assert await is_framed(storage, log, BUSY // 2)


async def test_the_bound_of_one_log_does_not_sync_the_segments_of_others(disk):
    async with opened(disk, flush_bytes=BUSY) as (storage, log):
        other = await create(storage, 2, caching())
        await put(other, BUSY)
        await put(log, BUSY)
        await until(lambda: not log.has_cached_records)
        assert await survivors(disk) == [3, 1]
        assert other.has_cached_records


async def test_a_frame_after_a_lost_chunk_leaves_no_hole(disk):
    async with opened(disk) as (storage, log):
        await put(log, BUSY)
        await put(log)
        await storage.in_background(storage.wal.sync)
        assert await survivors(disk) == [2]
        assert log.has_cached_records


async def test_a_durable_write_to_another_log_does_not_outlive_held_chunks(disk):
    async with opened(disk) as (storage, log):
        other = await create(storage, 2, TopicConfig())
        await put(log, BUSY)
        await put(other)
        assert await survivors(disk) == [3, 2]


@pytest.mark.parametrize(
    ("size", "flushes"), [(100, 1), (TAIL_CHUNK_BYTES, 2), (CONFIG.direct_write_bytes, 2)]
)
async def test_a_durable_write_takes_at_most_two_flushes(disk, monkeypatch, size, flushes):
    def counted(call):
        return lambda *arguments: (calls.append(call), call(*arguments))

    async with opened(disk, replace(CONFIG, wal_first_file_bytes=16 * BUSY)) as (storage, first):
        logs = [first, *[await create(storage, 2 + number, caching()) for number in range(7)]]
        other, calls = await create(storage, 9, TopicConfig()), []
        for log in logs:
            assert not await is_framed(storage, log, BUSY)
        for name in ("sync", "write_durable"):
            monkeypatch.setattr(disk, name, counted(getattr(disk, name)))
        await put(other, size)
        assert (len(calls), storage.flusher.held.size) == (flushes, 0)
        assert await survivors(disk) == [3, *[2] * 8]


async def test_a_direct_write_does_not_outlive_cached_frames(disk):
    async with opened(disk) as (storage, log):
        other = await create(storage, 2, TopicConfig())
        await put(log)
        await put(other, CONFIG.direct_write_bytes)
        assert await survivors(disk) == [3, 2]


@pytest.mark.parametrize("size", [100, BUSY])
async def test_a_chunk_that_is_written_back_early_does_not_outlive_cached_records(disk, monkeypatch, size):
    def write_back_and_crash(handle, buffers, position):
        write(handle, buffers, position)
        if disk.handles[handle] is disk.tree[other.active.path]:
            disk.sync(handle)  # as the kernel or a checkpoint may, before the flush has synced its frames
            crashes.append(disk.crash(lose_all=True))

    write, crashes = disk.write, []
    async with opened(disk) as (storage, log):
        other = await create(storage, 2, TopicConfig())
        await put(log, size)
        with monkeypatch.context() as patch:
            patch.setattr(disk, "write", write_back_and_crash)
            await put(other, TAIL_CHUNK_BYTES)
        assert await survivors(crashes[0]) == [3, 2]


async def test_a_truncation_invalidates_the_frames_of_a_concurrent_durable_write(disk, monkeypatch):
    def delayed(handle, buffers, position):
        if disk.handles[handle].path.endswith(".wal"):
            assert released.wait(WAIT_SECONDS_MAX)
        write(handle, buffers, position)

    write, released = disk.write, threading.Event()
    async with opened(disk) as (storage, log):
        other = await create(storage, 2, TopicConfig())
        await put(log, BUSY)
        async with storage.context.files_lock:
            truncation = asyncio.ensure_future(log.truncate(2))
            await until(lambda: log.error is not None)
            await storage.flusher.run(lambda: None)
            monkeypatch.setattr(disk, "write", delayed)
            append(other)
            await until(lambda: not storage.flusher.idle)
        await until(lambda: log.end_offset == 2)
        released.set()
        await truncation
        assert await survivors(disk) == [2, 2]


async def test_late_frames_restore_a_log_whose_directory_is_missing(disk):
    async with opened(disk) as (storage, log):
        for size in (BUSY, 100, BUSY, 100):
            await put(log, size)
        assert await put_mark(storage) is None
        crashed = disk.crash(lose_all=True)
        crashed.remove_tree(log.directory)
        recovered = await open_simulated(crashed, CONFIG)
        tail = recovered.lost.tails[log.log_id]
        await recovered.close()
        assert ([header.base_offset for header, _ in tail.batches], tail.end) == (list(range(6)), 6)


async def put_mark(storage):
    done = asyncio.get_running_loop().create_future()
    storage.key_value.put(1, {77: b"mark"}, done.set_result)
    return await done


@pytest.mark.parametrize("shares_flush", [True, False])
async def test_a_put_makes_earlier_chunks_durable(disk, shares_flush):
    async with opened(disk) as (storage, log):
        append(log, BUSY) if shares_flush else await put(log, BUSY)
        assert await put_mark(storage) is None
        assert await survivors(disk) == [3]


async def test_a_put_fails_if_earlier_chunks_can_be_neither_framed_nor_synced(disk):
    async with opened(disk) as (storage, log):
        await put(log, CONFIG.wal_first_file_bytes)
        disk.fail_write_back()
        assert isinstance(await put_mark(storage), StorageSuspended)


async def test_a_failed_sync_for_another_log_reports_no_lost_appends(disk):
    async with opened(disk, replace(CONFIG, wal_files_max=4, wal_file_bytes=BUSY)) as (storage, log):
        other, failures = await create(storage, 2, TopicConfig()), []
        await put(log, CONFIG.wal_first_file_bytes)  # too large for a frame
        log.on_failure = lambda *failure: failures.append(failure)
        disk.fail_write_back()
        await put(other)
        await until(lambda: log.error is None and not log.has_cached_records)
        await put(log)
        assert (failures, log.durable_offset) == ([], 4)


async def test_a_failed_sync_at_shutdown_loses_nothing(disk):
    async with opened(disk) as (_, log):
        await put(log, BUSY)
        disk.fail_write_back()
    assert await survivors(disk) == [3]


async def test_a_checkpoint_saves_no_start_beyond_the_synced_records(disk):
    async with opened(disk) as (storage, log):

        async def trim():
            storage.checkpointer.before_write = None
            for _ in range(3):
                await put(log, BUSY)
            log.delete_before(4)

        storage.checkpointer.before_write = trim
        await storage.checkpointer.run()
        assert await survivors(disk) == [5]


async def test_a_rewrite_needs_no_room_for_frames(disk, monkeypatch):
    def write(handle, buffers, position):
        file = disk.handles[handle]
        if file.path.endswith(".wal") and position + sum(map(len, buffers)) > len(file.data):
            raise OSError(errno.ENOSPC, "injected")
        plain_write(handle, buffers, position)

    plain_write = disk.write
    config = replace(CONFIG, wal_files_max=4, wal_first_file_bytes=4 * BUSY, wal_file_bytes=4 * BUSY)
    async with opened(disk, config) as (storage, log):
        for _ in range(12):
            await put(log, BUSY)
        disk.fail_write_back()
        monkeypatch.setattr(disk, "write", write)
        await storage.checkpointer.run()
        await until(lambda: not storage.flusher.held.by_log)
        assert await survivors(disk) == [14]


@pytest.mark.parametrize("config", [TopicConfig(), caching(segment_bytes=400)])
async def test_a_durable_chunk_syncs_the_held_ones(disk, config):
    async with opened(disk) as (_, log):
        await put(log, BUSY)
        log.set_config(config)
        await put(log)
        assert await survivors(disk) == [4]


async def test_held_chunks_are_bounded(disk):
    async with opened(disk, replace(CONFIG, held_bytes_max=3 * BUSY)) as (storage, log):
        for _ in range(3):
            await put(log, BUSY)
        assert storage.flusher.held.size < 2 * BUSY
        assert await survivors(disk) == [4]


async def test_only_as_many_logs_hold_chunks_as_are_synced_at_once(disk):
    async with opened(disk) as (storage, first):
        logs = [first, *[await create(storage, 2 + number, caching()) for number in range(9)]]
        assert [await is_framed(storage, log, BUSY) for log in logs] == [False] * 8 + [True] * 2
        assert not await is_framed(storage, first, BUSY)
        await first.make_durable(first.durable_offset)
        assert not await is_framed(storage, logs[-1], BUSY)
        assert await put_mark(storage) is None
        assert await survivors(disk) == [log.durable_offset for log in logs]


async def test_a_truncation_and_a_deletion_release_held_chunks(disk):
    async with opened(disk) as (storage, log):
        await put(log, BUSY)
        await log.truncate(2)
        assert not storage.flusher.held.by_log
        await put(log, BUSY)
        await storage.delete_log(log)
        assert (storage.flusher.held.by_log, storage.flusher.held.size) == ({}, 0)


async def test_a_failed_write_back_is_repaired_from_memory(disk):
    async with opened(disk) as (_, log):
        await put(log, BUSY)
        disk.fail_write_back()
        for handle in list(disk.handles):
            disk.evict(handle, 0, 0)
        with pytest.raises(StorageSuspended, match="cannot be synced"):
            await log.make_durable(3)
        await until(lambda: log.error is None)
        assert await survivors(disk) == [3]


async def test_held_chunks_survive_a_restart_while_their_segment_cannot_be_synced(disk, monkeypatch):
    def fail_segment(handle):
        if disk.handles[handle] is not disk.tree[log.active.path]:
            return sync(handle)
        disk.drop_dirty_pages(handle)
        disk.evict(handle, 0, 0)
        raise OSError(errno.EIO, "injected")

    sync = disk.sync
    config = replace(CONFIG, wal_files_max=4, wal_first_file_bytes=4000, wal_file_bytes=4000)
    async with opened(disk, config) as (storage, log):
        other = await create(storage, 2, TopicConfig())
        await put(log, BUSY)
        with monkeypatch.context() as patch:
            patch.setattr(disk, "sync", fail_segment)
            async with storage.context.files_lock:  # the checkpoint pins the log before it gets its frames
                await storage.checkpointer.run()
            await until(lambda: not storage.flusher.held.by_log)
            for _ in range(6):
                await put(other, 3000)
                await storage.checkpointer.run()
                await asyncio.sleep(0)
        assert await survivors(disk) == [3, 7]
