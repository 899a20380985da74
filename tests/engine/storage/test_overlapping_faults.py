"""Failed calls that overlap other work, or that keep failing for only one log. The sweep has neither."""

import asyncio
import errno
from dataclasses import replace
from functools import partial

import pytest

from engine.storage.errors import StorageFailed, StorageSuspended
from engine.storage.log_lifecycle import Event, State
from engine.storage.segment_rewrite import SegmentRewrite
from tests.engine.storage.faulty_disk import Fault
from tests.engine.storage.sweep.operations import write_segments
from tests.engine.storage.sweep.shard import TOPICS, reported_errors
from tests.engine.storage.test_failed_syncs import fail_segment_syncs, scenario
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture


def fail_calls(shard, call, matches, code=errno.EIO):
    """Fail `call` for the paths that match, until the returned function is called."""
    disk = shard.disk.disk
    original = getattr(disk, call)

    def failing(path, *arguments, **options):
        if matches(path):
            raise OSError(code, "injected", path)
        return original(path, *arguments, **options)

    setattr(disk, call, failing)
    return partial(delattr, disk, call)


async def repair_first_segment(shard, log):
    rewrite = await SegmentRewrite.begin(shard.storage, log, log.segments[0])
    await rewrite.copy(0, log.segments[0].size)
    await rewrite.finish()


def expire_sealed_segments(owner):
    owner.model.start_max = owner.log.end_offset
    owner.partition.configure(replace(TOPICS["plain"], retention_bytes=1))


@scenario
async def test_a_write_ahead_file_that_vanishes_during_a_rewrite_does_not_stop_the_log(shard, log):
    listing = shard.disk.disk.list_directory
    # The flusher removes a new file that it could not fill.
    vanished = [(f"{99:020}.wal", False, 0)]
    shard.disk.disk.list_directory = lambda path: listing(path) + vanished * path.endswith("wal")
    shard.disk.inject(Fault(errno.ENOSPC, evicts=True))
    await shard.storage.checkpointer.run()
    await asyncio.sleep(3)
    assert log.refusal() is None


@scenario
async def test_a_failure_in_the_last_step_of_a_resumption_does_not_block_the_log(shard, log):
    storage = shard.storage

    def unblock(_log):
        del storage.flusher.unblock
        storage.flusher.unblock(log)
        storage.fail(log, StorageSuspended("no descriptors again"))

    storage.flusher.unblock = unblock
    storage.fail(log, StorageSuspended("no descriptors"))
    await asyncio.sleep(3)
    end = log.end_offset
    await shard.write_some()
    assert log.durable_offset > end


@scenario
async def test_a_late_resumption_waits_for_the_appends_in_flight(shard, log):
    storage, faults, in_flight = shard.storage, shard.storage._faults, []
    async with storage.context.files_lock:
        faults.sync_failed(log, StorageSuspended("first"))
        await asyncio.sleep(0.1)
        await faults._resume([log])  # an attempt that got the lock earlier
        await asyncio.sleep(0.1)
        held = []
        storage.flusher.hand_over = held.append  # a slow flush
        await shard.write_some()
        faults.sync_failed(log, StorageSuspended("second"))
        log.before_resume = lambda: in_flight.append(len(log.tail.unsynced))
    await asyncio.sleep(0.5)
    del storage.flusher.hand_over
    storage.flusher.hand_over(*held)
    await asyncio.sleep(3)
    assert in_flight == [0]


@scenario
async def test_a_repair_that_is_cancelled_during_its_last_rename_leaves_the_segment_readable(shard, log):
    await write_segments(shard, 1)
    repair = asyncio.ensure_future(repair_first_segment(shard, log))
    rename = shard.disk.disk.rename

    def cancel_and_rename(old, new):
        if old.endswith(".swap"):
            repair.cancel()
        rename(old, new)

    shard.disk.disk.rename = cancel_and_rename
    await asyncio.wait([repair])
    assert repair.cancelled()
    await shard.check()
    await asyncio.sleep(2)
    assert not shard.storage.swapper.unfinished


@scenario
async def test_a_swap_that_cannot_finish_is_checkpointed_only_once(shard, log):
    await write_segments(shard, 1)
    fail_calls(shard, "rename", lambda path: path.endswith(".swap"))
    with pytest.raises(OSError, match="injected"):
        await repair_first_segment(shard, log)
    number = shard.storage.checkpointer.number
    await asyncio.sleep(5)
    assert shard.storage.checkpointer.number == number


@scenario
async def test_a_swap_that_cannot_finish_does_not_hold_back_the_retention_of_other_logs(shard, log):
    await shard.create("compacted")
    await write_segments(shard, 2)
    fail_calls(shard, "rename", lambda path: path.endswith(".swap"))
    with pytest.raises(OSError, match="injected"):
        await repair_first_segment(shard, log)
    other = shard.owners["compacted"].log.segments[0].path
    for owner in shard.owners.values():
        expire_sealed_segments(owner)
    for _ in range(3):
        with reported_errors:
            await shard.storage.housekeep()
    assert other not in shard.disk.tree


@scenario
async def test_retention_frees_the_space_that_a_suspended_log_waits_for(shard, log):
    await write_segments(shard, 2)
    oldest = log.segments[0].path
    disk = fail_segment_syncs(shard, errno.ENOSPC)
    await shard.write_some()
    await shard.storage.checkpointer.run()
    expire_sealed_segments(shard.owners["plain"])
    await shard.storage.housekeep()
    assert log.state.is_changing
    assert oldest not in disk.tree
    del disk.sync
    await asyncio.sleep(3)
    assert log.refusal() is None


@scenario
async def test_outputs_that_cannot_be_removed_do_not_end_the_compaction_of_other_logs(shard, log):
    await shard.create("compacted")
    await write_segments(shard, 3)
    fail_calls(shard, "list_directory", lambda path: path == log.directory)
    for owner in shard.owners.values():
        await shard.storage._housekeeper.compactor._abandon(owner.log)
    await asyncio.sleep(3)
    assert (await shard.storage.housekeep()).compacted


@scenario
async def test_a_discard_that_is_repeated_after_an_error_frees_the_space(shard, log):
    await shard.owners.pop("plain").close()
    del shard.models["plain"]
    heal = fail_calls(
        shard, "rename", lambda path: log.state is State.DELETED and "checkpoint" in path, errno.ENOSPC
    )
    with pytest.raises(OSError, match="injected"):
        await shard.storage.discard_logs({log: None})
    heal()
    await shard.storage.discard_logs({log: None})
    await asyncio.sleep(2)
    assert not [path for path in shard.disk.tree if path.endswith(".log")]


@scenario
async def test_trash_that_cannot_be_removed_does_not_keep_the_rest(shard, log):
    await shard.create("compacted")
    logs = [log, shard.owners["compacted"].log]
    while shard.owners:
        await shard.owners.popitem()[1].close()
    shard.models.clear()
    first = {}
    fail_calls(shard, "remove_tree", lambda path: first.setdefault("path", path) == path)
    await shard.storage.delete_logs(logs)
    await asyncio.sleep(3)
    assert [path for path in shard.disk.directories if "/trash/" in path] == [first["path"]]


@scenario
async def test_a_shutdown_during_a_suspension_saves_the_queued_snapshots(shard, log):
    heal = fail_calls(shard, "open", lambda path: "snapshot" in path)
    disk = fail_segment_syncs(shard, errno.ENOSPC)
    log.save_snapshot()
    await shard.storage.checkpointer.run()
    await asyncio.sleep(0.1)
    heal()
    await shard.owners.pop("plain").close()
    log.take_snapshot = bytes  # a larger partition leaves its state for the shutdown to save
    await shard.stop()
    del disk.sync
    await shard.start()
    assert shard.storage.logs[log.log_id].snapshot is not None


@scenario
async def test_a_log_that_is_being_removed_does_not_resume(shard, log):
    log.transition(Event.REMOVE, StorageFailed("it is being replaced"))
    shard.storage.fail(log, StorageSuspended("no descriptors"))
    await asyncio.sleep(2)
    assert isinstance(log.refusal(), StorageFailed)


@scenario
async def test_a_log_that_stops_while_its_truncation_reads_keeps_its_files(shard, log):
    readers = shard.storage.context.files.readers

    async def stop_first(_client, read):
        del readers.when_cached
        shard.storage.fail(log, StorageFailed("injected"))
        return read()

    readers.when_cached = stop_first
    with pytest.raises(StorageFailed):
        await log.truncate(1)
