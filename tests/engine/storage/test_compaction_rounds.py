"""Compaction of logs that take many steps and have more keys than fit in memory."""

import asyncio
import os
import random
import threading

import pytest

from engine.base.clock import ManualClock
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage import compaction
from engine.storage.compaction_keys import LatestRecords
from engine.storage.compactor import Compactor
from engine.storage.disk import HostDisk
from engine.wire.records import Record, build_batch
from tests.engine.storage.helpers import wait_durable
from tests.engine.storage.housekeeping_helpers import START_MS, compacting, open_test_storage, put, records_of
from tests.support.seeds import seeds
from tests.support.waiting import until

SMALL = {"compaction_map_bytes_max": 8000, "compaction_step_bytes": 4000}


async def filled(storage, log_id, keys, config=None):
    """Create a log with `keys` in sealed segments, ten per batch."""
    log = storage.create_log(log_id, TopicPartition("t", log_id), config or compacting(segment_bytes=1000))
    await extend(log, keys)
    return log


async def extend(log, keys):
    for at in range(0, len(keys), 10):
        records = [(b"%d" % key, b"v") for key in keys[at : at + 10]]
        put(log, build_batch(records, base_offset=log.end_offset, timestamp_ms=START_MS))
    log.roll()
    put(log, build_batch([(b"tail", b"v")], base_offset=log.end_offset, timestamp_ms=START_MS))
    await wait_durable(log)


def latest_of(records):
    return sorted({record.key: record for record in records}.values())


def after_each_step(monkeypatch, action):
    """Await `action(log, result)` after each worker response, before the segments are swapped."""
    step = Compactor._step

    async def watched(self, log, job):
        result = await step(self, log, job)
        if result is not None:
            await action(log, result)
        return result

    monkeypatch.setattr(Compactor, "_step", watched)


@pytest.mark.parametrize("seed", seeds(2))
@pytest.mark.parametrize("bytes_max", [1, 2000, 1 << 30])
def test_the_latest_records_are_found_in_any_amount_of_memory(tmp_path, seed, bytes_max):
    rng = random.Random(seed)
    keys = [b"", *(b"x" * rng.randrange(60) + b"%d" % number for number in range(1500))]
    records = [
        Record(offset, 0, rng.choice(keys), b"") for offset in sorted(rng.sample(range(1 << 23), 4000))
    ]
    key_map = LatestRecords(HostDisk(), str(tmp_path), bytes_max)
    key_map.add(records[2000:])
    key_map.add(records[:2000])
    list(key_map.resolve())
    assert key_map.has_spilled == (bytes_max < 1 << 30)
    assert [record for record in records if key_map.is_latest(record.key, record.offset)] == latest_of(
        records
    )
    assert not list(tmp_path.iterdir())


def test_a_damaged_scratch_file_is_an_error(tmp_path):
    class Damaging(HostDisk):
        def read(self, handle, length, position):
            return super().read(handle, length, position)[:-1] + b"\xff"

    key_map = LatestRecords(Damaging(), str(tmp_path), 1)
    key_map.add(Record(offset, 0, b"%d" % offset, b"") for offset in range(3))
    with pytest.raises(OSError, match="does not read back"):
        list(key_map.resolve())


@pytest.mark.integration
@pytest.mark.parametrize("in_process", [False, True])
async def test_spilled_keys_supersede_clean_and_dirty_records(tmp_path, in_process):
    storage = await open_test_storage(
        tmp_path, ManualClock(START_MS), compaction_in_process=in_process, **SMALL
    )
    log = await filled(storage, 1, range(300))
    await storage.housekeep()
    await extend(log, [*range(200, 400), *range(350, 450)])
    *sealed, tail = records_of(log)
    assert (await storage.housekeep()).compacted == 1
    assert records_of(log) == [*latest_of(sealed), tail]
    await storage.close()


@pytest.mark.parametrize("count", [500, 5000])
def test_each_batch_is_decoded_a_bounded_number_of_times(tmp_path, monkeypatch, count):
    decoded, records = [], compaction._records
    monkeypatch.setattr(compaction, "_records", lambda batch: decoded.append(1) or records(batch))

    async def main():
        storage = await open_test_storage(
            tmp_path, ManualClock(START_MS), compaction_map_bytes_max=8000, compaction_round_bytes=1000
        )
        log = await filled(storage, 1, range(count), compacting(segment_bytes=count))
        while (await storage.housekeep()).compacted:
            pass
        assert log.cleaned_offset == count
        assert len(decoded) <= 6 * count // 10
        await storage.close()

    asyncio.run(main())


async def test_an_interrupted_round_keeps_what_it_finished(tmp_path, monkeypatch):
    storage = await open_test_storage(tmp_path, ManualClock(START_MS), **SMALL)
    log = await filled(storage, 1, [*range(400), *range(400)])
    expected = latest_of(records_of(log))
    closing = []

    async def close(log, _result):
        if log.cleaned_offset and not closing:
            closing.append(asyncio.create_task(storage.close()))
            await until(lambda: storage._housekeeper.compactor._stopped)

    with monkeypatch.context() as patch:
        after_each_step(patch, close)
        assert (await storage.housekeep()).compacted == 0
        await closing[0]
    assert not list(tmp_path.rglob("*.cleaned"))
    storage = await open_test_storage(tmp_path, ManualClock(START_MS), **SMALL)
    log = storage.logs[1]
    log.config = compacting(segment_bytes=1000)
    assert 0 < log.cleaned_offset == records_of(log)[0].offset < 400
    await storage.housekeep()
    assert records_of(log) == expected
    await storage.close()


async def test_retention_and_small_logs_do_not_wait_for_a_large_log(tmp_path, monkeypatch):
    clock = ManualClock(START_MS)
    storage = await open_test_storage(tmp_path, clock, compaction_small_log_bytes=2000, **SMALL)
    large = await filled(storage, 1, range(500))
    paused, resume = asyncio.Event(), asyncio.Event()

    async def pause(log, _result):
        if log is large:
            paused.set()
            await resume.wait()

    after_each_step(monkeypatch, pause)
    await storage.housekeep(wait_for_compaction=False)
    await until(paused.is_set)
    small = await filled(storage, 2, [1] * 20)
    expiring = await filled(storage, 3, range(20), TopicConfig(retention_ms=1000))
    clock.advance(2)
    assert (await storage.housekeep()).compacted == 1
    assert (len(records_of(small)), expiring.start_offset, large.cleaned_offset) == (2, 21, 0)
    resume.set()
    await until(lambda: large.cleaned_offset == 500)
    await storage.close()


@pytest.mark.parametrize("finished_group", [False, True])
async def test_segments_may_be_deleted_during_a_round(tmp_path, monkeypatch, finished_group):
    storage = await open_test_storage(tmp_path, ManualClock(START_MS), **SMALL)
    log = await filled(storage, 1, [*range(300), *range(150, 300)])
    log.config = compacting(segment_bytes=2000)
    start = log.bases[1]
    expected = [record for record in latest_of(records_of(log)) if record.offset >= start]

    async def trim(log, result):
        if bool(result.groups) == finished_group:
            await log.trim_prefix(start)

    after_each_step(monkeypatch, trim)
    if finished_group:
        assert (await storage.housekeep()).compacted == 0
        assert not list(tmp_path.rglob("*.cleaned"))
    assert (await storage.housekeep()).compacted == 1
    assert records_of(log) == expected
    await storage.close()


async def test_a_missing_segment_that_the_log_still_has_stops_the_round(tmp_path, caplog):
    storage = await open_test_storage(tmp_path, ManualClock(START_MS))
    log = await filled(storage, 1, [1] * 300)
    await storage.checkpointer.run()
    before = list(log.segments)
    storage.disk.unlink(before[1].path)
    assert await asyncio.gather(*storage._housekeeper.compactor.start([log])) == [0]
    assert (log.segments, log.cleaned_offset) == (before, 0)
    assert f"{before[1].path} is missing" in caplog.text
    await storage.close()


async def test_a_segment_that_was_sealed_during_its_last_flush_is_compacted(tmp_path):
    storage = await open_test_storage(tmp_path)
    log = storage.create_log(1, TopicPartition("t", 1), compacting())
    put(log, build_batch([(b"k", b"old"), (b"k", b"new")], timestamp_ms=START_MS))
    log.roll()
    await wait_durable(log)
    await storage.housekeep()
    values = [record.value for record in records_of(log)]
    await storage.close()
    assert values == [b"new"]


async def test_replaced_segments_are_freed_in_steps_off_the_event_loop(tmp_path, monkeypatch):
    def ftruncate(handle, size):
        if size:
            freed.append((os.fstat(handle).st_ino, threading.current_thread()))
        truncate(handle, size)

    freed, truncate = [], os.ftruncate
    storage = await open_test_storage(tmp_path, ManualClock(START_MS))
    log = await filled(storage, 1, [1, 2] * 200)
    inodes = {os.stat(segment.path).st_ino for segment in log.segments if segment.size > 500}
    for module in ("disk", "open_files"):
        monkeypatch.setattr(f"engine.storage.{module}.FREE_STEP_BYTES", 500)
    monkeypatch.setattr(os, "ftruncate", ftruncate)
    assert (await storage.housekeep()).compacted == 1
    assert len(inodes) > 1
    assert inodes <= {inode for inode, thread in freed if thread is not threading.current_thread()}
    await storage.close()
