"""Lookups and retention in a bucket, for batches whose header has no max timestamp."""

from dataclasses import replace

import pytest

from engine.base.clock import ManualClock
from engine.objectstore.names import SegmentName
from engine.tiered.manifest import Segment, time_candidates
from engine.tiered.upload import segment as uploads
from engine.wire.batch_header import parse_header
from engine.wire.compression import GZIP
from engine.wire.records import NewRecord, build_batch
from tests.engine.tiered.simulation import Simulation, open_storage
from tests.engine.tiered.test_reader import Archive
from tests.support.data.lying_batches import without_max_timestamp
from tests.support.fakes.bucket import MemoryBucket, WrittenLog
from tests.support.waiting import until

START_MS = 1_700_000_000_000


def batch_at(offset, timestamps, *, has_max=False, codec=0):
    records = [NewRecord(None, bytes(range(256)) * 4, (), each) for each in timestamps]
    batch = build_batch(records, base_offset=offset, leader_epoch=1, codec=codec)
    return batch if has_max else without_max_timestamp(batch)


@pytest.mark.parametrize("spilled", [0, 2])
@pytest.mark.parametrize("with_max", [(), (3, 12, 13, 25)], ids=["none", "some"])
async def test_lookups_find_records_that_an_earlier_release_uploaded(tmp_path, spilled, with_max):
    timestamps = [START_MS + 1000 * offset for offset in range(80)]
    batches = [
        bytes(batch_at(2 * at, timestamps[2 * at : 2 * at + 2], has_max=at in with_max, codec=at % 2 * GZIP))
        for at in range(40)
    ]
    bucket = MemoryBucket()
    manifest = WrittenLog(batches, []).upload(bucket, [10, 20, 30], spilled)
    archive = Archive(str(tmp_path), bucket, 4000)
    for offset, timestamp in enumerate(timestamps):
        assert await archive.reader.first_record_at_timestamp(manifest, timestamp, 0) == (
            offset,
            timestamp,
            1,
        )
    assert await archive.reader.max_timestamp(manifest, 0) == timestamps[-1]
    await archive.cache.close()


def test_creation_time_of_another_leaders_segment_bounds_no_record():
    def uploaded(offset, term, created_ms):
        return Segment(SegmentName(offset, offset + 9, 100, 1, term), -1, created_ms)

    entries = [uploaded(0, 1, 1000), uploaded(10, 1, 2000), uploaded(20, 2, 2007), uploaded(30, 2, 9000)]
    assert time_candidates(entries, 5000) == entries[1:]
    assert time_candidates(entries, 9001) == entries[3:]


@pytest.mark.parametrize("kind", ["earlier release", "no max timestamp", "no timestamps"])
async def test_retention_keeps_an_object_until_its_last_record_has_expired(tmp_path, monkeypatch, kind):
    if kind == "earlier release":
        monkeypatch.setattr(
            uploads, "dated_segment", lambda name, *rest: Segment(name, -1, START_MS, rest[-1])
        )
    clock = ManualClock(START_MS)
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    log = simulation.log
    log.set_config(replace(simulation.config, segment_bytes=1 << 20, retention_ms=600_000, local_target_ms=1))

    async def run_for(seconds):
        for _ in range(seconds // 30):
            clock.advance(30)
            await simulation.work(simulation.leaders[-1])
            await storage.housekeep()

    for offset in range(20):
        clock.advance(60)
        batch = batch_at(offset, [-1 if kind == "no timestamps" else clock.wall_ms()])
        log.append(batch, parse_header(batch))
    await until(lambda: log.durable_offset == 20)
    log.roll()
    await run_for(570)
    assert (simulation.known.start_offset, log.local_start_offset) == (0, 20)
    await run_for(150)
    assert simulation.known.start_offset == 20
    await storage.close()
