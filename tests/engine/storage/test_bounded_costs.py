"""Index memory and the bytes read at startup do not follow the size of the logs."""

import random
from dataclasses import replace

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.config import KIB, StorageConfig
from engine.storage.lookup import find_timestamp
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.helpers import PARTITION, append, open_simulated, open_storage, wait_durable
from tests.support.fakes.cold_disk import ColdDisk
from tests.support.seeds import FIRST_SEED
from tests.support.waiting import until

SMALL = StorageConfig(index_interval_bytes=100, unsaved_bytes_min=4 * KIB, compaction_in_process=False)


def index_bytes(logs):
    return sum(24 * len(each.index.offsets) for log in logs for each in log.segments if each.index)


async def assert_found(log, batches, offsets):
    for offset in offsets:
        assert (await log.load("test", offset, 1, log.end_offset)).read() == batches[offset]
        assert (await find_timestamp(log, 1000 + offset, log.end_offset)).offset == offset


@pytest.mark.parametrize("segment_bytes", [70 * KIB, 1 << 30], ids=["sealed", "active"])
async def test_indexes_share_one_budget(simulated_disk, segment_bytes):
    storage = await open_simulated(
        simulated_disk(), replace(SMALL, index_bytes_max=128 * KIB, free_bytes_poll_ms=10)
    )
    logs = [
        storage.create_log(n, TopicPartition("t", n), TopicConfig(segment_bytes=segment_bytes))
        for n in range(1, 9)
    ]
    for log in logs:
        batches = [append(log, bytes(100), timestamp=1000 + offset) for offset in range(2000)]
    await wait_durable(*logs)
    await storage.checkpointer.run()
    await until(lambda: index_bytes(logs) <= 128 * KIB, "the indexes fit")
    for log in logs:
        await assert_found(log, batches, range(0, 2000, 97))
    assert index_bytes(logs) <= 128 * KIB
    await storage.close()


async def test_a_clean_start_reads_a_few_kib_and_an_idle_log_writes_nothing(tmp_path):
    storage = await open_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig())
    log.take_snapshot = lambda: b"state"
    batches = [append(log, bytes(4100), timestamp=1000 + offset) for offset in range(2000)]
    await storage.close()
    files = {path: path.stat().st_mtime_ns for path in tmp_path.glob("kafka/*/*/*")}

    disk = ColdDisk()
    storage = await open_storage(tmp_path, disk=disk)
    log = storage.logs[1]
    log.take_snapshot = lambda: b"state"
    assert log.active.index is not None
    assert disk.read_bytes < 8 * KIB
    await assert_found(log, batches, range(0, 2000, 97))
    assert 980_000 < log.read(5, 1_000_000, 2000).bytes <= 1_000_000
    await storage.scrubber.scrub()
    await storage.close()
    assert files == {path: path.stat().st_mtime_ns for path in tmp_path.glob("kafka/*/*/*")}


@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 4))
async def test_recovery_scans_only_the_tail_after_the_saved_index(simulated_disk, seed):
    draw, disk, batches = random.Random(seed), simulated_disk(seed), []
    storage = await open_simulated(disk, SMALL)
    log = storage.create_log(1, PARTITION, TopicConfig())

    async def write(count):
        for _ in range(count):
            batches.append(append(log, bytes(draw.randrange(300)), timestamp=1000 + log.end_offset))
        await wait_durable(log)

    for _ in range(5):
        log.take_snapshot = lambda: b"state"
        await write(300)
        await storage.checkpointer.run()
        await storage.context.background.finish_tasks(60)
        saved_offset, is_truncated = log.end_offset, draw.random() < 0.4
        if is_truncated:
            del batches[-draw.randrange(1, 200) :]
            await log.truncate(len(batches))
        await write(10)
        disk = disk.crash(kill_only=draw.random() < 0.5)
        await storage.close()
        storage = await open_simulated(disk, SMALL)
        log = storage.logs[1]
        if not is_truncated:
            assert storage.report.bytes_scanned < 5 * KIB
            assert log.snapshot == (saved_offset, b"state")
        assert log.read(0, 1 << 30, log.end_offset).read() == b"".join(batches)
        await assert_found(log, batches, draw.sample(range(len(batches)), 20))
    await storage.close()


async def test_a_seek_does_not_scan_a_compacted_segment(tmp_path):
    disk = ColdDisk()
    storage = await open_storage(tmp_path, disk=disk, compaction_in_process=False)
    log = storage.create_log(1, PARTITION, TopicConfig(cleanup_policy=frozenset({"compact"})))
    batches = [
        build_batch([(b"%d" % (n % 99), bytes(50_000))], base_offset=n, timestamp_ms=1000 + n)
        for n in range(100)
    ]
    for batch in batches:
        log.append(batch, parse_header(batch))
    await wait_durable(log)
    log.roll()
    await storage.checkpointer.run()
    assert (await storage.housekeep()).compacted
    disk.read_bytes = 0
    await log.load("test", 50, 1, 100)
    assert disk.read_bytes < 1 << 20
    await assert_found(log, batches, range(1, 100, 7))
    await storage.close()
