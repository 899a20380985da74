"""Recovery must not replay write-ahead log frames of failed or truncated writes."""

import errno
import logging
from functools import partial

from engine.base.clock import SystemClock
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.config import StorageConfig
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch, iter_records
from tests.engine.storage.conftest import SimulatedDisk
from tests.engine.storage.helpers import (
    open_simulated,
)
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.waiting import until


class FullAfterWriteDisk(SimulatedDisk):
    """A disk whose next `refusals` durable writes store their data and then raise ENOSPC."""

    refusals = 0

    def write_durable(self, handle, buffers, position):
        super().write_durable(handle, buffers, position)
        if self.refusals:
            self.refusals -= 1
            raise OSError(errno.ENOSPC, "no space")


CONFIG = StorageConfig(compaction_in_process=False, free_bytes_poll_ms=1, direct_write_bytes=2000)
open_test_storage = partial(open_simulated, config=CONFIG, clock=SystemClock())


def append(log, value):
    batch = build_batch([(None, value)], base_offset=log.end_offset)
    log.append(batch, parse_header(batch))
    return bytes(batch)


async def test_frame_of_a_failed_write_does_not_overwrite_newer_data():
    disk = FullAfterWriteDisk()
    storage = await open_test_storage(disk)
    storage.checkpointer.request = lambda: None  # the crash comes before it
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig())
    append(log, b"first")
    await until(lambda: log.durable_offset == 1)
    failures = []
    log.on_failure = lambda log, error: failures.append(error)
    disk.refusals = 3  # the retries, in fresh files, fail too
    append(log, b"lost" * 50)
    await until(lambda: failures, "the failure")
    await until(lambda: not log.state.is_changing and not storage.space.refusing, "room")
    expected = append(log, b"large, so it has no frame" * 100)
    await until(lambda: log.durable_offset == 2)
    append(log, b"last")
    await until(lambda: log.durable_offset == 3)
    after = disk.crash(kill_only=True)
    logging.disable(logging.CRITICAL)
    await storage.close()
    again = await open_test_storage(after)
    log = again.logs[1]
    assert log.end_offset == 3
    assert log.read(1, 1, 2).checked() == expected
    await again.close()


async def test_truncated_batches_are_not_replayed_after_newer_ones():
    """Their frames are still in the write-ahead log, and the checkpoint that invalidated them is lost."""

    disk = SimulatedDisk()
    storage = await open_test_storage(disk)
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig())
    for value in (b"first", b"old a", b"old b", b"old c"):
        put(log, value, 1)
    await until(lambda: log.durable_offset == 4)
    await log.truncate(1)
    put(log, b"new a", 2)
    await until(lambda: log.durable_offset == 2)
    after = disk.crash(kill_only=True)
    await storage.close()
    for name, _, _ in after.list_directory("/data"):
        if name.startswith("checkpoint"):
            after.unlink(f"/data/{name}")
    again = await open_test_storage(after)
    log = again.logs[1]
    assert [value for _, batch in log.batches(0, 9) for value in values(batch)] == [b"first", b"new a"]
    assert log.end_offset == 2
    await again.close()


def put(log, value, epoch):
    batch = build_batch([(None, value)], base_offset=log.end_offset, leader_epoch=epoch)
    log.append(batch, parse_header(batch))


def values(batch):
    return [record.value for record in iter_records(batch)]
