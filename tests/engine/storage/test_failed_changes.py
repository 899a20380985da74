"""Trims and rollbacks whose disk operations fail or are delayed."""

import asyncio
import errno

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.errors import StorageFull
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.conftest import SimulatedDisk
from tests.engine.storage.helpers import read_values, wait_durable
from tests.engine.storage.test_truncation import open_test_storage
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.waiting import until


def append(log, epoch=1):
    offset = log.end_offset
    batch = build_batch([(b"k", b"v")], base_offset=offset, leader_epoch=epoch, timestamp_ms=1_000 + offset)
    log.append(batch, parse_header(batch))


async def ten_records():
    disk = SimulatedDisk()
    storage = await open_test_storage(disk)
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig(segment_bytes=300))
    for _ in range(10):
        append(log)
    await wait_durable(log)
    await storage.checkpointer.run()
    return disk, storage, log


async def after_power_cut(disk, storage):
    """Return the log's start offset, its number of records, and whether it counts as lost."""
    image = disk.crash(lose_all=True)
    await storage.close()
    storage = await open_test_storage(image)
    log = storage.logs[1]
    result = log.start_offset, len(read_values(log)), 1 in storage.lost
    await storage.close()
    return result


async def fail_to_trim(disk, log, offset):
    space, disk.space = disk.space, 0
    with pytest.raises(OSError, match="no space"):
        await log.trim_prefix(offset)
    disk.space = space


@pytest.mark.parametrize("offset", [5, 8])
async def test_a_trim_after_a_failed_one_is_durable(offset):
    disk, storage, log = await ten_records()
    await fail_to_trim(disk, log, 8)
    await log.trim_prefix(offset)
    assert await after_power_cut(disk, storage) == (8, 2, False)


async def test_a_repeated_trim_waits_for_the_checkpoint_in_progress():
    disk, storage, log = await ten_records()
    gate = disk.hold("rename", "/checkpoint")
    first = asyncio.ensure_future(log.trim_prefix(8))
    await until(lambda: gate.reached, "the checkpoint reaches its gate")
    second = asyncio.ensure_future(log.trim_prefix(8))
    await asyncio.sleep(0)
    was_acknowledged = second.done()
    gate.open()
    await asyncio.gather(first, second)
    await storage.close()
    assert not was_acknowledged


async def test_a_durable_trim_can_be_repeated_on_a_full_disk():
    disk, storage, log = await ten_records()
    await log.trim_prefix(8)
    space, disk.space = disk.space, 0
    await log.trim_prefix(8)
    disk.space = space
    assert await after_power_cut(disk, storage) == (8, 2, False)


async def test_segments_stay_until_a_checkpoint_has_the_new_start():
    disk, storage, log = await ten_records()
    await fail_to_trim(disk, log, 8)
    await storage.truncator.drop_trimmed(log)  # as at the end of an earlier trim
    disk.sync_directory(log.directory)
    assert await after_power_cut(disk, storage) == (0, 10, False)


@pytest.mark.parametrize("has_index", [True, False])
async def test_a_rollback_completes_if_the_segment_is_unreadable(monkeypatch, has_index):
    def unreadable(*_arguments):
        raise OSError(errno.EIO, "injected")

    disk, storage, log = await ten_records()
    size = log.size_bytes
    for epoch in range(2, 8):
        append(log, epoch)
    if not has_index:
        log.durable_segment.index = None
    with monkeypatch.context() as patch:
        patch.setattr(disk, "read", unreadable)
        storage.fail(log, StorageFull("no space"))
        await until(storage.failures, "the resumption fails")
    await until(lambda: storage.context.background.poll() or log.error is None, "the log resumes")
    assert (log.end_offset, log.size_bytes, log.epochs.latest) == (10, size, 1)
    log.check_invariants()
    assert await after_power_cut(disk, storage) == (0, 10, False)
