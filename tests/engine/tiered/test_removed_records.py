"""Uploads and lookups in ranges whose records compaction or a trim has removed."""

from dataclasses import replace

import pytest

from engine.base.clock import ManualClock
from engine.wire.compression import GZIP
from tests.engine.tiered.simulation import Simulation, open_storage
from tests.engine.tiered.test_hidden_timestamps import START_MS, batch_at
from tests.engine.tiered.test_reader import Archive
from tests.support.fakes.bucket import MemoryBucket, WrittenLog


async def test_formerly_compacted_log_is_uploaded_past_its_empty_segments(tmp_path):
    clock = ManualClock(START_MS)
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1, compacted=True)
    log = simulation.log
    log.set_config(replace(simulation.config, remote_write=False))
    await simulation.write(100)
    clock.advance(70)
    await storage.housekeep()
    assert any(not segment.size for segment in log.segments[:-1])
    log.set_config(replace(simulation.config, cleanup_policy=frozenset({"delete"})))
    await simulation.write_and_work(1, turns=4)
    await storage.close()
    assert not simulation.leaders[0].current_errors()
    assert simulation.known.end_offset == 101


@pytest.mark.parametrize("spilled", [0, 2])
async def test_max_timestamp_ignores_trimmed_records(tmp_path, spilled):
    timestamps = [START_MS + each for each in (99, 90, 1, 80, 70, 2, 60, 3, 4, 50, 6, 5)]
    batches = [
        bytes(batch_at(at, timestamps[at : at + 2], has_max=True, codec=GZIP)) for at in range(0, 12, 2)
    ]
    bucket = MemoryBucket()
    manifest = WrittenLog(batches, []).upload(bucket, [2, 4], spilled)
    archive = Archive(str(tmp_path), bucket, 4000)
    found = [await archive.reader.max_timestamp(manifest, start) for start in range(12)]
    await archive.cache.close()
    assert found == [max(timestamps[start:]) for start in range(12)]
