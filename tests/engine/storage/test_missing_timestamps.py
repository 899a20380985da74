"""Retention, compaction and lookups for records without timestamps, and for stored headers without a max timestamp."""

import pytest

import engine.storage.log
from engine.base.clock import ManualClock
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.lookup import find_max_timestamp, find_timestamp, recover_timestamps
from engine.wire.batch_header import parse_header
from engine.wire.compression import GZIP, NONE
from engine.wire.records import NewRecord, build_batch, rebuild_batch
from tests.engine.storage.helpers import wait_durable
from tests.engine.storage.housekeeping_helpers import START_MS, compacting, open_test_storage, put, records_of
from tests.support.data.lying_batches import without_max_timestamp

PARTITION = TopicPartition("orders", 0)
RETAINED = TopicConfig(retention_ms=600_000)
BATCHES = 30


async def write_every_minute(log, clock, *, has_max=lambda number: False, codec=NONE, count=BATCHES):
    """Append batches of two records, half a minute apart, and return their timestamps."""
    timestamps = []
    for number in range(count):
        clock.advance(60)
        timestamps += clock.wall_ms() - 30_000, clock.wall_ms()
        records = [NewRecord(b"k", bytes(range(256)) * 4, (), each) for each in timestamps[-2:]]
        batch = build_batch(records, base_offset=log.end_offset, codec=codec)
        put(log, batch if has_max(number) else without_max_timestamp(batch))
    await wait_durable(log)
    return timestamps


async def upgraded(path, clock, monkeypatch, *, sealed, **writes):
    """Write a log whose checkpoint and index hold the headers' timestamps, as release 23 did, and open it again."""
    with monkeypatch.context() as patch:
        patch.setattr(engine.storage.log, "newest_timestamp", lambda _batch, header: header.max_timestamp)
        storage = await open_test_storage(path, clock)
        log = storage.create_log(1, PARTITION, TopicConfig(retention_ms=None))
        timestamps = await write_every_minute(log, clock, **writes)
        assert log.active.max_timestamp < timestamps[-1]
        if sealed:
            log.roll()
        await storage.close()
    storage = await open_test_storage(path, clock)
    return storage, storage.logs[1], timestamps


async def assert_lookups(log, timestamps):
    for offset, timestamp in enumerate(timestamps):
        assert (await find_timestamp(log, timestamp - 1, log.end_offset))[:2] == (offset, timestamp)
    assert (await find_max_timestamp(log, log.end_offset))[:2] == (len(timestamps) - 1, timestamps[-1])


async def assert_expires_in(seconds, storage, log, clock):
    clock.advance(seconds - 1)
    await storage.housekeep()
    assert log.start_offset == 0
    clock.advance(2)
    await storage.housekeep()
    assert log.start_offset == log.end_offset


@pytest.mark.parametrize("codec", [NONE, GZIP])
async def test_replica_derives_the_timestamps_of_batches_from_an_earlier_release(tmp_path, codec):
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock)
    log = storage.create_log(1, PARTITION, RETAINED)
    await assert_lookups(log, await write_every_minute(log, clock, codec=codec))
    await assert_expires_in(600, storage, log, clock)
    await storage.close()


@pytest.mark.parametrize("sealed", [False, True])
@pytest.mark.parametrize(
    "has_max", [lambda number: False, lambda number: number in {0, 9}], ids=["none", "some"]
)
async def test_upgrade_deletes_no_fresh_record_before_its_segment_is_scanned(
    tmp_path, monkeypatch, sealed, has_max
):
    clock = ManualClock(START_MS)
    storage, log, timestamps = await upgraded(tmp_path, clock, monkeypatch, sealed=sealed, has_max=has_max)
    log.set_config(RETAINED)
    await storage.housekeep()
    await assert_lookups(log, timestamps)
    await storage.close()

    storage = await open_test_storage(tmp_path, clock)
    log = storage.logs[1]
    log.set_config(RETAINED)
    await assert_lookups(log, timestamps)  # without another scan
    index = log.context.indexes.index_of(log.segments[0], wait=True)
    assert index.timestamps[-1] == timestamps[index.offsets[-1] - 1]
    await assert_expires_in(600, storage, log, clock)
    await storage.close()


@pytest.mark.parametrize("sealed", [False, True])
async def test_first_lookup_after_an_upgrade_scans_segments_without_a_timestamp(
    tmp_path, monkeypatch, sealed
):
    storage, log, timestamps = await upgraded(
        tmp_path, ManualClock(START_MS), monkeypatch, sealed=sealed, codec=GZIP
    )
    await recover_timestamps(log)
    await assert_lookups(log, timestamps)
    await storage.close()


async def test_appends_after_an_upgrade_keep_the_index_in_order(tmp_path, monkeypatch):
    clock = ManualClock(START_MS)
    storage, log, timestamps = await upgraded(tmp_path, clock, monkeypatch, sealed=False)
    timestamps += await write_every_minute(log, clock, has_max=lambda number: True)
    await assert_lookups(log, timestamps)
    await storage.close()


async def write_without_timestamps(log, clock):
    for _ in range(20):
        clock.advance(60)
        put(log, build_batch([(b"k", b"v")], base_offset=log.end_offset, timestamp_ms=-1))
    await wait_durable(log)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("sealed", [False, True])
async def test_segment_without_timestamps_ages_from_its_last_write(tmp_path, sealed, restarts):
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock)
    log = storage.create_log(1, PARTITION, RETAINED)
    await write_without_timestamps(log, clock)
    if sealed:
        log.roll()
    if restarts:
        await storage.close()
        storage = await open_test_storage(tmp_path, clock)
        log = storage.logs[1]
        log.set_config(RETAINED)
    await assert_expires_in(600, storage, log, clock)
    await storage.close()


@pytest.mark.parametrize("write", [write_without_timestamps, write_every_minute])
async def test_minimum_compaction_lag_counts_from_the_last_record(tmp_path, write):
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock)
    log = storage.create_log(1, PARTITION, compacting(min_compaction_lag_ms=600_000))
    await write(log, clock)
    log.roll()
    clock.advance(599)
    await storage.housekeep()
    assert len(records_of(log)) == log.end_offset
    clock.advance(2)
    await storage.housekeep()
    assert len(records_of(log)) == 1
    await storage.close()


async def test_max_timestamp_lookup_passes_over_removed_records(tmp_path):
    storage = await open_test_storage(tmp_path, ManualClock(START_MS))
    log = storage.create_log(1, PARTITION, TopicConfig(retention_ms=None))
    put(log, build_batch([NewRecord(None, b"", (), each) for each in (90, 50, 70, 60)]))
    emptied = build_batch([(None, b"")], base_offset=4, timestamp_ms=99)
    put(log, rebuild_batch(parse_header(emptied), []))
    put(log, build_batch([(None, b"")], base_offset=5, timestamp_ms=65))
    await wait_durable(log)
    for start, expected in ((0, (0, 90)), (1, (2, 70)), (3, (5, 65))):
        await log.trim_prefix(start)
        assert (await find_max_timestamp(log, log.end_offset))[:2] == expected
    await storage.close()
