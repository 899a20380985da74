"""Failed syncs in the situations that the sweep lacks: real threads, a second fault, and a long outage."""

import asyncio
import errno
import threading
import weakref
from itertools import pairwise
from types import SimpleNamespace

import pytest

from engine.model.ids import TopicPartition
from engine.partition.producer_state import ProducerStates
from engine.storage.dropped_pages import Extent, Rewrite, rewrite_logs
from engine.storage.errors import CorruptFile, SyncFailed
from engine.storage.failure_streak import BACKOFF_MAX_S, QUIET_S
from engine.storage.sync_guard import SyncGuard
from tests.engine.storage.faulty_disk import Fault
from tests.engine.storage.sweep.model import LogModel, stored_entries
from tests.engine.storage.sweep.owners import Leader
from tests.engine.storage.sweep.shard import CONFIG, Shard
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.virtual_time import run_virtually


def test_a_sync_concurrent_with_a_failing_one_fails_too():
    guard, errors = SyncGuard(), []

    def sync_concurrently():
        try:
            guard.run(lambda: None)
        except SyncFailed as error:
            errors.append(error.errno)

    thread = threading.Thread(target=sync_concurrently)

    def fail():
        thread.start()
        thread.join(0.1)  # without the guard's lock, it succeeds meanwhile
        raise OSError(errno.ENOSPC, "no space")

    with pytest.raises(SyncFailed):
        guard.run(fail)
    thread.join()
    assert errors == [errno.ENOSPC]


def scenario(body):
    """Run `body(shard, log)` with unsynced records in the log, then compare with the model, also after a power cut."""

    async def main(_loop):
        shard = Shard()
        await shard.start()
        await shard.create("plain")
        await shard.write_some()
        await body(shard, shard.owners["plain"].log)
        await shard.check()
        restarted = shard.after_power_cut()
        await shard.stop()
        await restarted.start()
        await restarted.check()
        await restarted.stop()

    def test():
        run_virtually(main)

    return test


def fail_segment_syncs(shard, code, matches=lambda _path: True):
    """Drop and evict the pages at each sync of a segment, while all other files work. Undo it with `del disk.sync`."""
    disk = shard.disk.disk
    sync = disk.sync

    def failing(handle):
        path = disk.handles[handle].path
        if not (path.endswith(".log") and matches(path)):
            return sync(handle)
        disk.drop_dirty_pages(handle)
        disk.evict(handle, 0, 0)
        raise OSError(code, "injected")

    disk.sync = failing
    return disk


async def fill_wal_files(shard, count):
    for _ in range(count):
        shard.storage.key_value.put(99, {0: bytes(3_800)})
        await asyncio.sleep(0.3)
    return [path for path in shard.disk.tree if path.endswith(".wal")]


@scenario
async def test_a_full_thin_pool_counts_as_a_full_disk_until_the_records_are_rewritten(shard, log):
    disk = fail_segment_syncs(shard, errno.ENOSPC)
    first, *_ = await fill_wal_files(shard, 12)
    assert first.endswith("01.wal")
    assert "thin pool" in str(shard.storage.space.refusal("other"))
    del disk.sync
    assert first not in await fill_wal_files(shard, 8)
    assert log.refusal() is None


@scenario
async def test_a_suspended_log_keeps_only_the_write_ahead_files_with_its_records(shard, log):
    disk = fail_segment_syncs(shard, errno.EIO)
    assert len(await fill_wal_files(shard, 20)) <= CONFIG.wal_files_max + 2
    assert log.state.is_changing
    del disk.sync
    await asyncio.sleep(BACKOFF_MAX_S + 2)
    assert log.refusal() is None


@scenario
async def test_logs_that_fail_one_after_another_pin_a_bounded_number_of_files(shard, log):
    storage, failing, owners = shard.storage, [], []
    disk = fail_segment_syncs(shard, errno.EIO, lambda path: path.rpartition("/")[0] in failing)
    for number in range(30):
        other = storage.create_log(100 + number, TopicPartition("other", number), log.config)
        owners.append(Leader(other, LogModel(), ProducerStates()))
        failing.append(other.directory)
        owners[-1].write()
        await asyncio.sleep(0.1)
        files = await fill_wal_files(shard, 2)
    assert len(files) <= CONFIG.wal_pinned_files_max + 2 * CONFIG.wal_files_max
    end = log.end_offset
    await shard.write_some()
    assert log.durable_offset > end
    del disk.sync
    await asyncio.sleep(BACKOFF_MAX_S + 2)
    assert not storage.wal.is_bypassed
    for owner in owners:
        assert owner.log.refusal() is None
        owner.model.check_records(owner.log, stored_entries(owner.log))
        await owner.close()
        await storage.delete_log(owner.log)


@scenario
async def test_a_disk_that_keeps_failing_is_retried_with_backoff_and_counts_as_failing(shard, log):
    storage, attempts = shard.storage, []
    disk = fail_segment_syncs(shard, errno.EIO, lambda path: attempts.append(path) is None)
    await storage.checkpointer.run()
    assert not storage.is_failing
    for _ in range(40):
        await asyncio.sleep(3)
        assert storage.is_failing
    assert len(attempts) < 40
    del disk.sync
    await asyncio.sleep(BACKOFF_MAX_S + 2)
    assert log.refusal() is None
    assert storage.is_failing
    await asyncio.sleep(QUIET_S)
    assert not storage.is_failing


@scenario
async def test_dropped_pages_that_were_read_before_the_sync_failed_do_not_stay_damaged(shard, log):
    file = shard.storage.context.files.get(log.active.path)
    shard.disk.drop_dirty_pages(file.fd)  # by the kernel's own write-back
    shard.disk.evict(file.fd, 0, 0)
    shard.disk.inject(Fault(errno.ENOSPC, evicts=True))
    await shard.storage.scrubber.check(log, log.active)
    assert log.damage
    await asyncio.sleep(2)
    assert not log.damage


@scenario
async def test_a_read_does_not_skip_records_whose_headers_are_zeroed(shard, log):
    headers = [header for header, _ in log.batches(0, log.end_offset)]
    first, second = next(pair for pair in pairwise(headers) if pair[1].base_offset not in log.bases)
    segment = log.segments[log.segment_number(first.base_offset)]
    file = shard.storage.context.files.get(segment.path)
    intact = file.read(first.total_bytes, 0)
    shard.disk.write(file.fd, [bytes(len(intact))], 0)
    log._cursors.clear()
    with pytest.raises(CorruptFile):
        log.read(first.base_offset, 1 << 20, second.base_offset)
    shard.disk.write(file.fd, [intact], 0)


def test_the_errors_of_a_rewrite_keep_no_write_ahead_file_in_memory(monkeypatch):
    class Payload(bytearray):
        """A buffer that supports weak references."""

    def frames(*_):
        payload = Payload(b"x")
        payloads.append(weakref.ref(payload))
        for log_id in 1, 2, 3:
            yield SimpleNamespace(log_id=log_id, lsn=0, segment_base=0, position=0, payload=payload)

    def fail(*_):
        raise OSError(errno.EIO, "Input/output error")

    payloads, extents = [], {0: Extent(SimpleNamespace(path="0.log"), 0, 1)}
    wal = SimpleNamespace(headers=[(None, "0.wal")], frames=frames)
    monkeypatch.setattr("engine.storage.dropped_pages.WalFiles", lambda *_: wal)
    rewrites = {1: Rewrite(extents, range(1)), 2: Rewrite(extents, range(0))}
    errors = rewrite_logs(None, SimpleNamespace(get=fail), "wal", rewrites)
    assert list(errors) == [1, 2]
    assert [each() for each in payloads] == [None]
