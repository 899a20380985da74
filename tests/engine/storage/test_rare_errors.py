"""The error handlers that the sweep cannot reach: those of the host's file system, of corrupt files, and of bugs."""

import asyncio
import errno
import os
from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

import pytest
from crc32c import crc32c

from engine.base.conditions import TABLE
from engine.base.worker import Worker, WorkerFailed
from engine.model.topic_config import TopicConfig
from engine.storage import checked_file, snapshots
from engine.storage.config import MIB, StorageConfig
from engine.storage.disk import HostDisk
from engine.storage.errors import StorageFailed, UnreadableFile
from engine.storage.lookup import find_max_timestamp, newest_from
from engine.storage.open_files import OpenFile
from engine.storage.page_cache import PageCache
from engine.storage.read_plan import FileSlice
from engine.storage.reserve import ReservedDisk
from engine.storage.wal_frame import KEY_VALUE_BASE
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.conftest import SimulatedDisk
from tests.engine.storage.faulty_disk import Fault, FaultyDisk
from tests.engine.storage.helpers import (
    PARTITION,
    append,
    append_durably,
    open_simulated,
    read_values,
)
from tests.engine.storage.housekeeping_helpers import compacting, put
from tests.support.waiting import until

IO_ERROR = OSError(errno.EIO, "injected")


@pytest.fixture
def disk():
    return FaultyDisk(SimulatedDisk())


@pytest.fixture
def host_file(tmp_path):
    (tmp_path / "file").write_bytes(b"records")
    return OpenFile(HostDisk(), str(tmp_path / "file"))


async def one_record(disk, config=None, **settings):
    storage = await open_simulated(disk, StorageConfig(wal_file_bytes=MIB, **settings))
    log = storage.create_log(1, PARTITION, config or TopicConfig())
    await append_durably(log, b"first")
    return storage, log


def test_a_damaged_file_is_restored_from_its_copy_once_the_disk_has_space(disk):
    path, sealed = "/data/identity", checked_file.seal(b"TEST", 1, b"payload")
    checked_file.replace_with_copy(disk, path, sealed)
    disk.tree[path].data[-1] ^= 1
    disk.inject(Fault(errno.ENOSPC))
    for is_restored in (False, True):
        checked_file.repair_copies(disk, path, b"TEST", 1)
        assert checked_file.read_with_fallback(disk, path, b"TEST", 1) == b"payload"
        assert (disk.tree[path].data == sealed) is is_restored


def test_a_damaged_staged_snapshot_is_not_installed(disk):
    snapshots.stage_snapshot(disk, "/data/log", snapshots.Snapshot(5, b"state"))
    disk.tree["/data/log/next_snapshot"].data[-1] ^= 1
    assert snapshots.install_snapshot(disk, "/data/log", 5) is None
    assert not disk.tree


def test_a_durable_write_uses_the_reserve_while_that_exists(disk):
    reserved = ReservedDisk(disk, "/data/reserve", 4 * MIB)
    reserved.fill()
    handle = disk.open("/data/file", create=True)
    disk.inject(Fault(errno.ENOSPC), skip=1)  # the sync
    reserved.write_durable(handle, [b"frame"], 0)
    assert (disk.tree["/data/file"].synced, reserved.missing_bytes) == (b"frame", 2 * MIB)
    disk.unlink("/data/reserve")
    disk.inject(Fault(errno.ENOSPC))
    with pytest.raises(OSError, match="No space"):
        reserved.write_durable(handle, [b"other"], 0)
    assert reserved.missing_bytes == 4 * MIB


@pytest.mark.parametrize("code", [errno.EOPNOTSUPP, errno.EIO])
def test_a_durable_write_falls_back_only_if_its_flag_is_unsupported(tmp_path, monkeypatch, code):
    def write(handle, buffers, position, flags):
        if flags:
            raise OSError(code, "injected")
        return os.pwrite(handle, b"".join(buffers), position)

    monkeypatch.setattr("engine.storage.disk._DSYNC", 2)
    monkeypatch.setattr(os, "pwritev", write)
    host = HostDisk()
    file = OpenFile(host, str(tmp_path / "file"), create=True)
    with pytest.raises(OSError, match="injected") if code == errno.EIO else nullcontext():
        host.write_durable(file.fd, [b"frame"], 0)
    assert file.read(5, 0) == (b"" if code == errno.EIO else b"frame")


def test_a_listing_omits_a_file_that_is_removed_meanwhile(tmp_path, monkeypatch):
    for name in ("kept", "removed"):
        (tmp_path / name).touch()
    entries = list(os.scandir(tmp_path))
    (tmp_path / "removed").unlink()
    with monkeypatch.context() as patch:
        patch.setattr(os, "scandir", lambda _path: nullcontext(entries))
        assert HostDisk().list_directory(str(tmp_path)) == [("kept", False, 0)]


def test_a_failed_read_from_the_cache_is_a_miss():
    assert PageCache().read(-1, 1, 0) is None


def test_an_uncached_slice_is_not_read_on_the_loop(disk):
    disk.disk.is_cold = True
    assert FileSlice(OpenFile(disk, "/data/file", create=True), 0, 5).read_cached(0, 5) is None


@pytest.mark.parametrize(
    ("error", "raised"), [(BlockingIOError(), BlockingIOError), (IO_ERROR, UnreadableFile)]
)
def test_only_a_failed_medium_makes_a_sent_file_unreadable(host_file, monkeypatch, error, raised):
    monkeypatch.setattr("engine.base.platform.send_file", Mock(side_effect=error))
    part = FileSlice(host_file, 0, 7)
    host_file.load(7, 0)
    with pytest.raises(raised):
        part.send_cached(-1, 0, 7)


async def test_a_dead_compaction_worker_is_reported(disk, monkeypatch):
    storage, log = await one_record(disk, compacting())
    log.roll()
    monkeypatch.setattr(Worker, "send_request", AsyncMock(side_effect=WorkerFailed("it was killed")))
    assert not (await storage.housekeep()).compacted
    assert [each.kind.name for each in TABLE.active()] == ["compaction_failed"]
    assert read_values(log) == [b"first"]
    await storage.close()


async def test_the_error_of_a_job_reaches_its_caller_and_the_flusher_continues(disk):
    storage, log = await one_record(disk)
    with pytest.raises(OSError, match="injected"):
        await storage.flusher.run(Mock(side_effect=IO_ERROR))
    await append_durably(log, b"second")
    assert read_values(log) == [b"first", b"second"]
    await storage.close()


@pytest.mark.parametrize("write_caching", [False, True], ids=["synced", "cached"])
async def test_a_bug_in_a_flush_stops_the_logs_and_the_shutdown_is_not_clean(
    disk, monkeypatch, write_caching
):
    # Without a spare write-ahead file to prepare, only the flush writes.
    storage, log = await one_record(
        disk, TopicConfig(write_caching=write_caching), close_timeout_ms=50, wal_files_max=1
    )
    await until(lambda: storage.flusher.idle)
    bugs = []
    asyncio.get_running_loop().set_exception_handler(lambda _loop, context: bugs.append(context["exception"]))
    with monkeypatch.context() as patch:
        patch.setattr(disk, "write", Mock(side_effect=ZeroDivisionError))
        append(log, b"second")
        await until(lambda: bugs)
    assert (type(bugs[0]), type(log.error)) == (ZeroDivisionError, StorageFailed)
    await storage.close()
    storage = await open_simulated(disk.crash(kill_only=True), StorageConfig())
    assert (storage.report.clean, read_values(storage.logs[1])) == (False, [b"first"])
    await storage.close()


async def test_an_unreadable_active_segment_does_not_prevent_the_start(disk, monkeypatch):
    storage, _ = await one_record(disk)
    await storage.close()
    with monkeypatch.context() as patch:
        patch.setattr("engine.storage.index_cache.scan_headers", Mock(side_effect=UnreadableFile))
        storage = await open_simulated(disk, StorageConfig())
    await append_durably(storage.logs[1], b"second")
    assert read_values(storage.logs[1]) == [b"first", b"second"]
    await storage.close()


async def test_a_malformed_key_value_frame_does_not_end_the_replay(disk):
    storage, log = await one_record(disk)
    await storage.flusher.run(lambda: storage.wal.write([(1, KEY_VALUE_BASE, 0, 0, b"bad")]))
    await append_durably(log, b"second")
    image = disk.crash(lose_all=True)
    await storage.close()
    storage = await open_simulated(image, StorageConfig())
    assert read_values(storage.logs[1]) == [b"first", b"second"]
    assert ["cut short" in each for each in storage.report.warnings] == [True]
    await storage.close()


async def test_timestamps_count_as_verified_only_once_the_index_file_is_correct(disk, monkeypatch):
    storage, log = await one_record(disk)
    log.active.timestamps_verified = False
    with monkeypatch.context() as patch:
        patch.setattr(storage.context.indexes, "read", Mock(side_effect=IO_ERROR))
        await storage.scrubber.check(log, log.active)
    assert not log.active.timestamps_verified
    await storage.scrubber.check(log, log.active)
    assert log.active.timestamps_verified
    await storage.close()


async def test_a_set_aside_log_with_a_damaged_reason_never_expires(disk):
    storage, log = await one_record(disk, set_aside_retention_ms=0)
    taken = await storage.set_aside.take(log, "a test")
    disk.tree[f"/data/{taken.path}/set_aside"].data[-1] ^= 1
    storage.context.clock.advance(60)
    await storage.housekeep()
    assert [each.since_ms for each in storage.set_aside.logs] == [0]
    await storage.close()


async def test_the_newest_record_of_an_undecodable_batch_is_not_below_the_log_start(disk):
    storage, log = await one_record(disk)
    batch = build_batch([(b"k", b"v")] * 3, base_offset=1, timestamp_ms=5_000)
    batch[61:] = b"\xff" * (len(batch) - 61)
    batch[17:21] = crc32c(batch[21:]).to_bytes(4)
    put(log, batch)
    await log.trim_prefix(2)
    assert newest_from(parse_header(batch), memoryview(batch), 2)[:2] == (2, 5_000)
    assert (await find_max_timestamp(log, log.end_offset))[:2] == (2, 5_000)
    await storage.close()
