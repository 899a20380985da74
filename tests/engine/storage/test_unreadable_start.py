"""Reads skip no records after the first batches of a segment were unreadable for a while."""

import asyncio
import errno

import pytest

from engine.model.topic_config import TopicConfig
from engine.storage.config import MIB, StorageConfig
from engine.storage.segment_index import SegmentIndex
from tests.engine.storage.conftest import SimulatedDisk
from tests.engine.storage.faulty_disk import Fault, FaultyDisk
from tests.engine.storage.helpers import PARTITION, append_durably, open_simulated

CONFIG = StorageConfig(wal_file_bytes=MIB)


async def reopened(disk, *, is_sealed):
    storage = await open_simulated(disk, CONFIG)
    log = storage.create_log(1, PARTITION, TopicConfig())
    await append_durably(log, b"a", b"b", b"c")
    if is_sealed:
        log.roll()
        await append_durably(log, b"d")
    await storage.close()
    storage = await open_simulated(disk, CONFIG)
    return storage, storage.logs[1]


@pytest.mark.parametrize("is_sealed", [False, True])
def test_batches_are_found_once_they_are_readable_again(is_sealed):
    async def scenario():
        disk = FaultyDisk(SimulatedDisk())
        storage, log = await reopened(disk, is_sealed=is_sealed)
        log.read(1, 1, log.end_offset)
        log.segments[0].timestamps_verified = False
        disk.inject(Fault(errno.EIO, is_lasting=True))
        await log.context.scrubber.check(log, log.segments[0])
        assert log.damage
        disk.heal()
        await log.context.scrubber.retry_unreadable(log)
        assert log.read(1, 1, log.end_offset).first_base_offset == 1
        await storage.close()

    asyncio.run(scenario())


def test_a_saved_index_without_the_first_batch_is_rebuilt():
    async def scenario():
        storage, log = await reopened(SimulatedDisk(), is_sealed=True)
        segment, index = log.segments[0], SegmentIndex(CONFIG.index_interval_bytes)
        index.insert(segment.next_offset, segment.size, -1)
        log.context.indexes.write(segment, index, segment.size)
        segment.index = None
        assert log.read(1, 1, log.end_offset).first_base_offset == 1
        await storage.close()

    asyncio.run(scenario())
