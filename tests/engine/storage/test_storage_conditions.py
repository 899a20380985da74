"""The conditions that storage reports, and their ends."""

import errno
from dataclasses import replace

from engine.base.clock import ManualClock
from engine.base.conditions import TABLE
from engine.model.topic_config import TopicConfig
from engine.storage import held_back, space
from engine.storage.config import StorageConfig
from engine.storage.errors import StorageFailed
from engine.wire.records import build_batch
from tests.engine.storage.faulty_disk import Fault, FaultyDisk
from tests.engine.storage.helpers import PARTITION, append, open_simulated, wait_durable
from tests.engine.storage.housekeeping_helpers import START_MS, compacting, open_test_storage, put
from tests.support.waiting import until

FUTURE_MS = START_MS + 86_400_000


def active():
    return [(each.kind.name, each.subject) for each in TABLE.active()]


async def filled(tmp_path, config, first_timestamp_ms=START_MS):
    """Return a clock, a storage and a log of several segments that are two minutes old."""
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock)
    log = storage.create_log(1, PARTITION, config)
    for offset in range(12):
        timestamp_ms = START_MS if offset else first_timestamp_ms
        put(log, build_batch([(b"k", b"v" * 60)], base_offset=offset, timestamp_ms=timestamp_ms))
    await wait_durable(log)
    clock.advance(120)
    return clock, storage, log


async def test_the_cause_is_reported_while_a_log_is_failed(simulated_disk):
    disk = simulated_disk()
    storage = await open_simulated(disk, StorageConfig(free_bytes_poll_ms=5))
    log = storage.create_log(1, PARTITION, TopicConfig())
    storage.fail(log, StorageFailed("injected").caused_by(OSError(errno.EIO, "injected")))
    assert active() == [("disk_io_error", "")]
    TABLE.reset()
    await until(lambda: active() == [("disk_io_error", "")])
    assert "until the broker restarts" in TABLE.active()[0].cause
    await storage.delete_log(log)
    TABLE.reset()
    storage._report_failures()
    assert not active()
    await storage.close()


async def test_open_file_limit_is_reported_while_a_log_is_suspended(simulated_disk):
    disk = FaultyDisk(simulated_disk())
    storage = await open_simulated(disk, StorageConfig(free_bytes_poll_ms=5))
    log = storage.create_log(1, PARTITION, TopicConfig())
    disk.inject(Fault(errno.EMFILE, is_lasting=True))
    append(log, b"v")
    await until(lambda: log.state.is_changing)
    TABLE.reset()
    await until(lambda: active() == [("open_file_limit", "")])
    assert (str(PARTITION), "EMFILE") in [(each.partition, each.errno) for each in storage.failures()]
    assert not storage.full
    disk.heal()
    await until(lambda: not storage.failures())
    assert log.refusal() is None
    await storage.close()


async def test_offsets_that_used_up_their_reserve_do_not_block_the_controller(simulated_disk):
    storage = await open_simulated(simulated_disk(), StorageConfig())
    storage.space.no_space_for("__consumer_offsets")
    refused = [
        bool(storage.space.refusal(topic))
        for topic in ("orders", "__consumer_offsets", "redpanda/controller")
    ]
    await storage.close()
    assert refused == [True, True, False]


async def test_required_batches_are_stored_above_the_floor_after_enospc(simulated_disk):
    disk = simulated_disk()
    storage = await open_simulated(disk, StorageConfig(min_free_bytes=1 << 30))
    storage.space.no_space_for("orders")
    disk.space = 1 << 29
    await storage.space.refresh()
    assert storage.space.refusal("orders") is not None
    assert storage.space.refusal("orders", is_required=True) is None
    await storage.close()


async def test_low_space_and_a_read_only_file_system_are_reported_while_they_last(simulated_disk):
    disk = simulated_disk()
    storage = await open_simulated(disk, StorageConfig(min_free_bytes=1 << 30))
    disk.space, disk.is_read_only = 1 << 29, lambda _: True
    await storage.space.refresh()
    assert sorted(active()) == [("disk_full", ""), ("read_only_file_system", "")]
    disk.space, disk.is_read_only = 1 << 40, lambda _: False
    await storage.space.refresh()
    assert not active()
    await storage.close()


async def test_a_write_backlog_is_reported(simulated_disk, monkeypatch):
    monkeypatch.setattr(space, "DISK_OVERLOADED", replace(space.DISK_OVERLOADED, after_s=0, expires_s=None))
    storage = await open_simulated(simulated_disk(), StorageConfig(pending_bytes_max=1000))
    assert not active()
    append(storage.create_log(1, PARTITION, TopicConfig()), b"v" * 1000)
    storage.space.poll()
    assert active() == [("disk_overloaded", "")]
    await storage.close()


async def test_future_timestamp_holds_retention_until_it_is_trimmed(tmp_path):
    _, storage, log = await filled(tmp_path, TopicConfig(segment_bytes=300, retention_ms=60_000), FUTURE_MS)
    await storage.housekeep()
    assert active() == [("future_timestamps", "orders")]
    assert TABLE.active()[0].fix.endswith(f"trim-prefix orders -p 3 -o {log.bases[1]}")
    await log.trim_prefix(log.bases[1])
    await storage.housekeep()
    assert (active(), log.start_offset) == ([], 12)
    await storage.close()


async def test_future_timestamp_holds_compaction_only_with_a_minimum_lag(tmp_path):
    _, storage, log = await filled(
        tmp_path, compacting(segment_bytes=300, min_compaction_lag_ms=1), FUTURE_MS
    )
    assert (await storage.housekeep()).compacted == 0
    assert active() == [("future_timestamps", "orders")]
    log.set_config(compacting(segment_bytes=300))
    assert (await storage.housekeep()).compacted == 1
    assert not active()
    await storage.close()


async def test_retention_that_awaits_uploads_is_reported_while_they_make_no_progress(tmp_path):
    config = TopicConfig(segment_bytes=300, retention_ms=60_000, remote_write=True)
    clock, storage, log = await filled(tmp_path, config)
    await storage.housekeep()
    assert not active()
    clock.advance(held_back.UPLOAD_WAIT_S)
    await storage.housekeep()
    assert active() == [("retention_awaits_upload", "orders")]
    log.set_archive(0, log.bases[1])
    await storage.housekeep()
    assert not active()
    await storage.close()


async def test_failed_compaction_has_the_fix_for_its_errno_and_ends_with_success(tmp_path, monkeypatch):
    _, storage, _ = await filled(tmp_path, compacting(segment_bytes=300))

    def step(*_):
        raise OSError(errno.EDQUOT, "Disk quota exceeded")

    with monkeypatch.context() as patch:
        patch.setattr(storage._housekeeper.compactor._rounds, "step", step)
        await storage.housekeep()
    assert active() == [("compaction_failed", "orders")]
    assert "quota" in TABLE.active()[0].fix
    assert (await storage.housekeep()).compacted == 1
    await storage.housekeep()
    assert not active()
    await storage.close()
