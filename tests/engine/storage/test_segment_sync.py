"""Parallel syncs of many logs, in checkpoints and after a crash."""

import errno

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage import segment_sync
from engine.storage.config import StorageConfig
from tests.engine.storage.helpers import append, open_simulated
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.waiting import until

LOGS = 12
CONFIG = StorageConfig(compaction_in_process=False, open_files_max=2, wal_file_bytes=1 << 20)


@pytest.fixture(autouse=True)
def parallel(monkeypatch):
    monkeypatch.setattr(segment_sync, "PARALLEL_FROM", 2)


async def open_with_dirty_logs(disk):
    storage = await open_simulated(disk, CONFIG)
    logs = [storage.create_log(n, TopicPartition("t", n), TopicConfig()) for n in range(LOGS)]
    for log in logs:
        append(log, b"x")
    await until(lambda: all(log.durable_offset == 1 for log in logs))
    return storage, logs


async def test_recovery_syncs_every_replayed_segment(simulated_disk):
    disk = simulated_disk()
    storage, _ = await open_with_dirty_logs(disk)
    for _ in range(2):  # the first recovery removes the frames, so the second has only the segments
        disk = disk.crash(lose_all=True)
        await storage.close()
        storage = await open_simulated(disk, CONFIG)
        assert [len(list(log.batches(0, 1))) for log in storage.logs.values()] == [1] * LOGS
    assert storage.report.frames_replayed == 0
    await storage.close()


async def test_a_failed_sync_in_a_checkpoint_suspends_only_its_log(simulated_disk):
    disk = simulated_disk()
    storage, (broken, *others) = await open_with_dirty_logs(disk)
    real = disk.sync

    def sync(handle):
        if disk.handles[handle].path == broken.active.path:
            raise OSError(errno.EIO, "injected")
        real(handle)

    disk.sync = sync
    await storage.checkpointer.run()
    assert broken.state.is_changing
    assert broken.recovery_offset == 0
    assert [(log.error, log.recovery_offset) for log in others] == [(None, 1)] * (LOGS - 1)
    await storage.close()
