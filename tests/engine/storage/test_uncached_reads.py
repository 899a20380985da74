"""Reads of data that is not in the page cache, or that the disk cannot read."""

import asyncio
import os
import random
import threading
from functools import partial
from pathlib import Path

import pytest

from engine.model.topic_config import TopicConfig
from engine.storage.config import StorageConfig
from engine.storage.disk import HostDisk
from engine.storage.errors import DamagedRecords, UnreadableFile
from engine.storage.lookup import find_max_timestamp, find_timestamp
from engine.storage.open_files import OpenFile
from engine.storage.readers import THREADS, NotCached, Readers
from engine.storage.replay import replay
from engine.storage.wal import Wal
from tests.engine.storage.helpers import PARTITION, append, open_storage, wait_durable
from tests.support.active_conditions import active_conditions
from tests.support.fakes.cold_disk import ColdDisk
from tests.support.seeds import FIRST_SEED
from tests.support.waiting import until

CONFIG = TopicConfig(segment_bytes=1 << 20, retention_ms=None)


async def filled(path, disk):
    storage = await open_storage(path, disk=disk)
    log = storage.create_log(1, PARTITION, CONFIG)
    batches = [append(log, bytes(10_000), timestamp=1000 + offset) for offset in range(300)]
    await wait_durable(log)
    await storage.checkpointer.run()
    return storage, log, batches


async def load(log, offset, max_bytes=1):
    def read():
        result = log.read_cached(offset, max_bytes, log.end_offset)
        result.check_headers()
        result.copy_cached()
        return result.data

    return await log.context.files.readers.when_cached("test", read)


def test_the_host_reports_which_pages_are_cached(tmp_path):
    disk = HostDisk()
    file = OpenFile(disk, str(tmp_path / "file"), create=True)
    disk.write(file.fd, [b"x" * (4 << 20)], 0)
    disk.truncate(file.fd, 64 << 20)  # a hole is never cached, even on tmpfs
    assert file.read_cached(3, 5) == b"xxx"
    assert file.is_cached(4 << 20, 0)
    assert not file.is_cached(32 << 20, 0)
    with pytest.raises(NotCached) as miss:
        file.read_cached(100_000, 32 << 20)
    miss.value.load()
    assert file.read_cached(100_000, 32 << 20) == bytes(100_000)
    del file, miss
    assert disk.open_cached(str(tmp_path / "missing")) is None


async def test_reads_lookups_replays_and_truncations_load_on_other_threads(tmp_path):
    disk, draw = ColdDisk(), random.Random(FIRST_SEED)
    storage, log, batches = await filled(tmp_path, disk)
    for offset in draw.sample(range(300), 20):
        disk.evict_log(log)
        data = await load(log, offset, draw.choice([1, 50_000, 2 << 20]))
        assert data.startswith(batches[offset])
        assert b"".join(batches[offset:]).startswith(data)
        disk.evict_log(log)
        assert (await find_timestamp(log, 1000 + offset, 300)).offset == offset
    disk.evict_log(log)
    assert (await find_max_timestamp(log, 250)).offset == 249
    disk.evict_log(log)
    assert [batch async for _, batch in replay(log, 7, partial(log.stored_batches, wait=False))] == batches[
        7:
    ]
    disk.evict_log(log)
    await log.truncate(150)
    assert (log.end_offset, log.active.max_timestamp) == (150, 1149)
    await storage.close()


async def test_a_file_system_that_reports_nothing_as_cached_is_read_once(tmp_path):
    disk = HostDisk()
    disk.open_cached = disk.read_cached = disk.is_cached = lambda *_: None
    storage, log, batches = await filled(tmp_path, disk)
    storage.context.files.clear()
    with pytest.raises(NotCached):
        log.read_cached(0, 1, 300)
    assert await load(log, 0, 4 << 20) == b"".join(batches)
    await storage.close()


async def test_clients_take_turns():
    readers, gates, order = Readers(), [threading.Event() for _ in range(THREADS)], []
    busy = [readers.run(gate, gate.wait) for gate in gates]
    reads = [readers.run(client, partial(order.append, client)) for client in "aaaabbc"]
    gates[0].set()
    await asyncio.gather(*reads)
    for gate in gates:
        gate.set()
    await asyncio.gather(*busy)
    assert "".join(order) == "abcabaa"


async def test_a_slow_client_leaves_threads_to_others_and_its_cancelled_loads_never_run():
    readers, gate, loaded = Readers(), threading.Event(), []
    slow = [readers.run("slow", gate.wait) for _ in range(THREADS)]
    cancelled = asyncio.ensure_future(readers.load("slow", NotCached("key", partial(loaded.append, "slow"))))
    try:
        readers.run("other", partial(loaded.append, "other"))
        await asyncio.sleep(0)
        await until(lambda: loaded, "the other client reads")
        cancelled.cancel()
        await asyncio.wait((cancelled,))
    finally:
        gate.set()
    await asyncio.gather(*slow, readers.run("slow", list))
    assert loaded == ["other"]


@pytest.mark.parametrize("restart", [False, True])
async def test_an_unreadable_block_is_damage_until_it_can_be_read_again(tmp_path, restart):
    disk = ColdDisk()
    storage, log, batches = await filled(tmp_path, disk)
    path = Path(log.segments[0].path)
    content = await asyncio.to_thread(path.read_bytes)
    disk.break_block(path, 14_000)  # only zeros of the second batch
    # The report waits for the read: once the scrubber has found the damage, the read returns the batch before it.
    readers, reported = log.context.files.readers, []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(readers, "on_unreadable", reported.append)
        with pytest.raises(UnreadableFile):
            await load(log, 0, 100_000)
    readers.on_unreadable(reported[0])
    await until(lambda: log.damage, "the damage is found")
    await storage.housekeep()
    assert [part[:2] for part in log.damage] == [(1, 2)]
    assert str(path) in str(active_conditions()["disk_io_error"].cause)
    assert (await load(log, 0, 100_000), await load(log, 2)) == (batches[0], batches[2])
    with pytest.raises(DamagedRecords):
        await load(log, 1)
    disk.bad.clear()
    if restart:
        await storage.close()
        storage = await open_storage(tmp_path, topic_config=CONFIG)
    else:
        await storage.housekeep()
    assert await load(storage.logs[1], 1) == batches[1]
    assert await asyncio.to_thread(path.read_bytes) == content
    await storage.close()


@pytest.mark.parametrize("kind", ["snapshot", "index"])
async def test_an_unreadable_snapshot_or_index_is_reported_and_does_not_stop_the_start(tmp_path, kind):
    disk = ColdDisk()
    storage, log, batches = await filled(tmp_path, disk)
    log.take_snapshot = lambda: b"state"
    await storage.close()
    path = max(tmp_path.glob(f"kafka/*/*/*.{kind}"))
    disk.break_block(path, 0)
    storage = await open_storage(tmp_path, disk=disk, topic_config=CONFIG)
    assert await load(storage.logs[1], 290) == batches[290]
    assert str(path) in active_conditions()["disk_io_error"].cause
    assert path.exists()
    await storage.close()


async def test_the_last_close_of_a_deleted_file_leaves_the_loop(tmp_path, monkeypatch):
    threads = []
    monkeypatch.setattr(
        "engine.storage.disk._free_in_steps", lambda _: threads.append(threading.current_thread())
    )
    file = OpenFile(HostDisk(), str(tmp_path / "file"), create=True)
    os.unlink(file.path)
    del file
    await until(lambda: set(threads) - {threading.current_thread()}, "another thread frees the file")


def test_the_write_ahead_log_overwrites_each_block_whole_when_it_enters_it(tmp_path):
    """A partial write of an evicted block would wait for a read, behind those of a replay."""
    disk, draw, ends = HostDisk(), random.Random(FIRST_SEED), []
    disk.write_durable = lambda _handle, buffers, position: ends.append(position + sum(map(len, buffers)))
    wal = Wal(disk, str(tmp_path), StorageConfig(), 1)
    wal.create_first()
    for _ in range(50):
        wal.write([(1, 0, 0, 0, bytes(draw.randrange(6000)))])
        assert max(ends) % 4096 == 0
    wal.close()
