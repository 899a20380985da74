"""Durable records that are only in memory and in the write-ahead log."""

import asyncio
import errno
import random
import socket
import tracemalloc
from dataclasses import replace
from pathlib import PurePosixPath
from queue import SimpleQueue

import pytest

from engine.base.clock import ManualClock
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.config import KIB, MIB, StorageConfig
from engine.storage.errors import StorageFailed, StorageFull
from engine.storage.flusher import Flusher
from engine.storage.lookup import find_max_timestamp, find_timestamp
from engine.storage.read_plan import FileSlice
from engine.storage.reserve import RESERVE_BYTES, ReservedDisk
from engine.storage.storage import Storage
from tests.engine.storage.conftest import SimulatedDisk
from tests.engine.storage.helpers import (
    PARTITION,
    append,
    append_durably,
    open_simulated,
    open_storage,
    read_values,
    wait_durable,
)
from tests.engine.storage.test_reserve import SmallDisk
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.storage_config import small_wal_config
from tests.support.waiting import until

NO_POLLS = {"free_bytes_poll_ms": 3_600_000}
CONFIG = small_wal_config(**NO_POLLS)


async def log_with_tail(storage, value=b"tail", log_id=1):
    log = storage.create_log(log_id, TopicPartition("t", log_id), TopicConfig())
    await append_durably(log, b"file")
    await append_durably(log, value)
    assert log.tail.has_unwritten
    return log


def file_size(log):
    return log.context.disk.status(log.active.path).size


@pytest.mark.parametrize("crash", ["kill_only", "lose_all"])
async def test_a_flush_leaves_the_segment_alone_and_survives_a_crash(crash):
    disk = SimulatedDisk()
    storage = await open_simulated(disk, CONFIG)
    log = await log_with_tail(storage)
    assert file_size(log) == log.active.size // 2
    again = await open_simulated(disk.crash(**{crash: True}), CONFIG)
    assert read_values(again.logs[1]) == [b"file", b"tail"]
    await again.close()
    await storage.close()


@pytest.mark.parametrize("seed", range(6))
async def test_every_reader_sees_the_same_log_wherever_its_bytes_are(tmp_path, seed):
    draw = random.Random(seed)
    storage = await open_storage(tmp_path, tail_bytes_max=24 * KIB, direct_write_bytes=8 * KIB, **NO_POLLS)
    log = storage.create_log(1, PARTITION, TopicConfig(segment_bytes=60_000))
    batches, reads_of_both = [], 0
    for _ in range(80):
        log.set_config(replace(log.config, write_caching=draw.random() < 0.05))
        for _ in range(draw.randint(1, 3)):
            batches.append(
                append(log, draw.randbytes(draw.choice((5, 50, 500, 4000))), timestamp=len(batches) + 1)
            )
        await storage.flusher.run(lambda: None)
        start = max(len(batches) - draw.randint(1, 20), 0)
        end = draw.randint(start + 1, len(batches))
        read = log.read(start, draw.choice((1, 5000, MIB)), end)
        reads_of_both += len(set(map(type, read.slices))) == 2
        await storage.context.files.readers.when_cached(log, read.check_headers)
        assert start < read.next_offset <= end
        assert read.checked() == b"".join(batches[start : read.next_offset])
        assert [batch for _, batch in log.batches(start, end)] == batches[start:end]
        assert (await find_timestamp(log, start + 1, end)).offset == start
        assert (await find_max_timestamp(log, end)).offset == end - 1
        await storage.scrubber.check(log, log.active)
        await storage.watch._check_logs([(log, 0)])
        assert (log.damage, log.error) == ((), None)
        if draw.random() < 0.05:
            await log.truncate(end)
            del batches[end:]
    await storage.close()
    assert reads_of_both
    assert storage.tails.used_bytes == 0
    assert b"".join((tmp_path / each.path).read_bytes() for each in log.segments) == b"".join(batches)


@pytest.mark.parametrize("trigger", [{"free_bytes_poll_ms": 5}, {"tail_bytes_max": 12 * KIB}])
async def test_a_poll_or_half_of_the_budget_has_the_tails_written(trigger):
    storage = await open_simulated(SimulatedDisk(), replace(CONFIG, **trigger))
    log = storage.create_log(1, PARTITION, TopicConfig())
    for value in (b"file", bytes(9 * KIB)):
        await append_durably(log, value)
    await until(lambda: file_size(log) == log.active.size and not storage.tails.used_bytes)
    assert log.recovery_offset == 0
    await storage.close()


async def test_acknowledgements_wait_for_a_stalled_segment_only_beyond_the_budget():
    disk = SimulatedDisk()
    storage = await open_simulated(disk, replace(CONFIG, tail_bytes_max=32 * KIB))
    log = await log_with_tail(storage)
    gate = disk.hold("write", ".log")
    for _ in range(7):
        await append_durably(log, bytes(4 * KIB))
    await until(lambda: gate.reached)
    append(log, bytes(4 * KIB))
    await asyncio.sleep(0.05)
    assert (log.durable_offset, storage.tails.used_bytes) == (9, 28 * KIB)
    assert len(read_values(log)) == 9
    gate.open()
    await wait_durable(log)
    assert file_size(log) == log.active.size
    await storage.close()


@pytest.mark.parametrize(("first_bytes", "expected_writes"), [(200 * KIB, 2), (10, 0)])
async def test_the_thread_continues_without_the_loop_unless_a_chunk_must_join_a_tail(
    first_bytes, expected_writes
):
    storage = await Storage.open(
        PurePosixPath("/data"),
        config=CONFIG,
        clock=ManualClock(),
        loop=asyncio.get_running_loop(),
        disk=SimulatedDisk(),
        flusher=type("Patchable", (Flusher,), {}),
    )
    log, other = await log_with_tail(storage), await log_with_tail(storage, log_id=2)
    await storage.checkpointer.run()
    size, work = file_size(log), SimpleQueue()
    storage.flusher.hand_over = work.put
    append(log, bytes(first_bytes))
    append(other, bytes(200 * KIB))
    await asyncio.sleep(0)
    batch = append(log, bytes(200 * KIB))
    while not work.empty():
        work.get()()
    assert file_size(log) == size + expected_writes * len(batch)
    del storage.flusher.hand_over
    await wait_durable(log)
    assert read_values(log)[2:] == [bytes(first_bytes), bytes(200 * KIB)]
    await storage.close()


async def test_a_late_tail_write_does_not_reach_a_new_log_with_the_same_paths():
    storage = await open_simulated(SimulatedDisk(), CONFIG)
    old = await log_with_tail(storage, bytes(9 * KIB))
    await storage.delete_log(old)
    assert storage.tails.used_bytes == 0
    await storage.release_log_id(1)
    new = await log_with_tail(storage)
    await storage.checkpointer.run()
    old.tail.write()
    assert read_values(new) == [b"file", b"tail"]
    await storage.close()


async def test_a_log_that_is_set_aside_takes_its_tail_along(tmp_path):
    storage = await open_storage(tmp_path, **NO_POLLS)
    taken = await storage.set_aside.take(await log_with_tail(storage), "unclaimed")
    (segment,) = (tmp_path / taken.path).glob("*.log")
    assert b"tail" in segment.read_bytes()
    await storage.close()


async def test_a_stopped_log_is_replaced_with_its_tail_set_aside(tmp_path):
    storage = await open_storage(tmp_path, **NO_POLLS)
    log = await log_with_tail(storage)
    storage.fail(log, StorageFailed("the write-ahead log failed"))
    await storage.discard_logs({log: "replaced"})
    (segment,) = (tmp_path / "set_aside").rglob("*.log")
    assert b"tail" in segment.read_bytes()
    await storage.close()


async def test_a_put_callback_that_raises_leaves_no_hole(tmp_path):
    asyncio.get_running_loop().set_exception_handler(lambda *_: None)
    storage = await open_storage(tmp_path, **NO_POLLS)
    log = storage.create_log(1, PARTITION, TopicConfig())
    await append_durably(log, b"a")
    append(log, b"b")
    storage.key_value.put(9, {0: b"x"}, lambda _: 1 / 0)
    await storage.flusher.run(lambda: None)
    await append_durably(log, b"c")
    assert read_values(log) == [b"a", b"b", b"c"]
    await storage.close()


async def test_waiting_responses_hold_no_copy_and_follow_the_tail_into_the_file(tmp_path):
    storage = await open_storage(tmp_path, **NO_POLLS)
    log = await log_with_tail(storage)
    batch = append(log, random.Random(0).randbytes(30 * KIB))
    await wait_durable(log)
    await storage.context.background.finish_tasks(60)
    tracemalloc.start()
    reads = [log.read(2, MIB, 3) for _ in range(100)]
    held_bytes, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert held_bytes < 30 * len(batch)
    (part,) = reads[0].slices
    sender, receiver = socket.socketpair()
    with sender, receiver:
        assert part.send_cached(sender.fileno(), 0, 1000) == 1000
        await storage.delete_log(log)
        await part.load(log, 1000, 1000)
        assert part.send_cached(sender.fileno(), 1000, 1000) == 1000
        assert receiver.recv(2000, socket.MSG_WAITALL) == batch[:2000]
    await storage.close()


async def test_an_upload_gets_files_and_needs_no_write_for_earlier_segments(tmp_path):
    storage = await open_storage(tmp_path, **NO_POLLS)
    log = await log_with_tail(storage)
    log.roll()
    for value in (b"file", b"tail"):
        await append_durably(log, value)
    assert (await log.write_segments(2), log.tail.has_unwritten) == (2, True)
    append(log, b"unsynced")
    assert await log.write_segments(5) == 4
    assert {type(part) for part in log.read(0, MIB, 4).slices} == {FileSlice}
    await storage.close()


async def test_a_failed_tail_write_rejects_appends_and_keeps_the_records():
    disk = SimulatedDisk()
    storage = await open_simulated(disk, CONFIG)
    log = await log_with_tail(storage)
    write = disk.write

    def fail_segments(handle, buffers, position):
        if disk.handles[handle].path.endswith(".log"):
            raise OSError(errno.ENOSPC, "injected")
        write(handle, buffers, position)

    disk.write = fail_segments
    for _ in range(8):  # the write-ahead files are recycled
        storage.key_value.put(9, {0: bytes(MIB)})
        await storage.flusher.run(lambda: None)
        await storage.checkpointer.run()
    assert isinstance(log.refusal(), StorageFull)
    again = await open_simulated(disk.crash(lose_all=True), CONFIG)
    assert read_values(log) == read_values(again.logs[1]) == [b"file", b"tail"]
    await again.close()
    await storage.close()


async def test_on_a_full_disk_the_reserve_takes_the_tails_and_no_new_ones_form(tmp_path):
    small = SmallDisk(1 << 40)
    disk = ReservedDisk(small, str(tmp_path / "reserve"), 4 * MIB)
    disk.fill()
    storage = await open_storage(tmp_path, disk=disk, **NO_POLLS)
    log = await log_with_tail(storage)
    await storage.context.background.finish_tasks(60)
    small.space = sum(small.sizes.values())
    log.tail.write()
    await append_durably(log, b"written at once")
    assert (file_size(log), disk.missing_bytes) == (log.active.size, 2 * MIB)
    await storage.close()


def test_either_half_of_the_reserve_has_room_for_all_tails():
    assert StorageConfig().tail_bytes_max < RESERVE_BYTES // 2
