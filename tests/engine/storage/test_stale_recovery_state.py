"""Recovery must not apply frames or checkpoint rows to files that have since been replaced."""

import itertools
from contextlib import suppress
from pathlib import PurePosixPath

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.config import StorageConfig
from engine.storage.errors import StorageError
from engine.storage.storage import Storage
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch, iter_records
from tests.support.virtual_time import LoopFlusher, VirtualClock, run_virtually

PARTITION = TopicPartition("t", 0)
CONFIG = StorageConfig(compaction_in_process=False, wal_first_file_bytes=65536, wal_file_bytes=65536)
COMPACTED = TopicConfig(cleanup_policy=frozenset({"compact"}), segment_bytes=200)


async def start(loop, disk):
    return await Storage.open(
        PurePosixPath("/data"),
        config=CONFIG,
        clock=VirtualClock(loop),
        loop=loop,
        disk=disk,
        flusher=LoopFlusher,
    )


async def write(storage, log, values):
    for value in values:
        batch = build_batch([(b"key", value)], base_offset=log.end_offset, leader_epoch=0)
        log.append(batch, parse_header(batch))
        await storage.flusher.run(lambda: None)


def contents(log):
    batches = log.batches(log.start_offset, log.end_offset)
    return [(record.offset, record.value) for _, batch in batches for record in iter_records(batch)]


def test_a_reused_log_id_recovers_only_the_new_log(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        old = storage.create_log(1, PARTITION, COMPACTED)
        await write(storage, old, [b"old"] * 8)
        await storage.checkpointer.run()
        await storage.delete_log(old)
        await storage.release_log_id(1)
        await write(storage, storage.create_log(1, PARTITION, COMPACTED), [b"new"])
        log = (await start(loop, disk.crash(kill_only=True))).logs[1]
        assert (contents(log), log.damage) == ([(0, b"new")], ())

    run_virtually(main)


def test_recovery_without_a_checkpoint_leaves_compacted_segments_alone(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        log = storage.create_log(1, PARTITION, COMPACTED)
        await write(storage, log, [b"%d" % number for number in range(9)])
        assert (await storage.housekeep()).compacted
        compacted = contents(log)
        after = disk.crash(kill_only=True)
        after.unlink("/data/checkpoint")
        after.unlink("/data/checkpoint.copy")
        recovered = (await start(loop, after)).logs[1]
        assert contents(recovered) == compacted
        assert recovered.cleaned_offset == log.cleaned_offset > 0

    run_virtually(main)


def test_a_crash_at_any_step_of_the_start_loses_no_log(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        await write(storage, storage.create_log(1, PARTITION, COMPACTED), [b"kept"])
        for steps in itertools.count(1):
            interrupted = disk.crash(kill_only=True)
            interrupted.steps_left = steps
            with suppress(OSError, StorageError):
                await start(loop, interrupted)
            if not interrupted.off:
                return steps
            recovered = await start(loop, interrupted.crash(kill_only=True))
            assert (contents(recovered.logs[1]), recovered.lost.ends) == ([(0, b"kept")], {}), steps

    assert run_virtually(main) > 5


def crash_and_lose(disk, *prefixes):
    after = disk.crash(kill_only=True)
    for path in [path for path in after.tree if path.startswith(prefixes)]:
        after.unlink(path)
    return after


def test_recovery_without_a_checkpoint_skips_the_frames_of_a_discarded_log(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        old = storage.create_log(1, PARTITION, TopicConfig())
        await write(storage, old, [b"old"] * 3)
        await storage.discard_logs({old: None})
        await write(storage, storage.create_log(1, PARTITION, TopicConfig()), [b"new"])
        recovered = await start(loop, crash_and_lose(disk, "/data/checkpoint"))
        assert contents(recovered.logs[1]) == [(0, b"new")]

    run_virtually(main)


def test_recovery_without_a_checkpoint_drops_a_first_segment_that_starts_with_a_hole(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        await write(storage, storage.create_log(1, PARTITION, COMPACTED), [b"has no frame"])
        await storage.close()
        storage = await start(loop, disk)
        log = storage.logs[1]
        log.set_config(COMPACTED)
        await write(storage, log, [b"has a frame"] * 4)
        second, written = log.segments[1].base_offset, contents(log)
        after = crash_and_lose(disk, "/data/checkpoint", *(segment.path for segment in log.segments))
        recovered = (await start(loop, after)).logs[1]
        assert (recovered.start_offset, contents(recovered)) == (second, written[second:])

    run_virtually(main)


@pytest.mark.parametrize(("later", "expected"), [([b"new"], b"new"), ([], b"removed")])
def test_recovery_without_a_checkpoint_leaves_no_overlap_after_a_roll(simulated_disk, later, expected):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        log = storage.create_log(1, PARTITION, TopicConfig())
        await write(storage, log, [b"kept", b"removed"])
        await log.truncate(1)
        log.roll()
        await write(storage, log, later)
        after = crash_and_lose(disk, "/data/checkpoint")
        after.close(after.open(log.active.path, create=True))
        recovered = (await start(loop, after)).logs[1]
        recovered.check_invariants()
        assert contents(recovered) == [(0, b"kept"), (1, expected)]

    run_virtually(main)


@pytest.mark.parametrize("rolls", [False, True])
def test_recovery_without_a_checkpoint_omits_segments_that_a_truncation_removed(simulated_disk, rolls):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        log = storage.create_log(1, PARTITION, TopicConfig())
        await write(storage, log, [b"kept", b"old"])
        for _ in range(2):
            log.roll()
            await write(storage, log, [b"old"] * 3)
        await log.truncate(1)
        await write(storage, log, [b"new"] * 2)
        if rolls:
            log.roll()
            await write(storage, log, [b"new"] * 3)
        recovered = (await start(loop, crash_and_lose(disk, "/data/checkpoint"))).logs[1]
        recovered.check_invariants()
        assert contents(recovered) == contents(log)

    run_virtually(main)


def test_a_lost_checkpoint_puts_the_logs_in_doubt(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        await write(storage, storage.create_log(1, PARTITION, COMPACTED), [b"kept"])
        intact = await start(loop, disk.crash(kill_only=True))
        assert 1 not in intact.lost
        recovered = await start(loop, crash_and_lose(disk, "/data/checkpoint"))
        assert 1 in recovered.lost

    run_virtually(main)


def test_a_lost_write_ahead_log_resets_the_age(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        await (await start(loop, disk)).close()
        await (await start(loop, disk)).set_age(2)
        assert (await start(loop, disk.crash(kill_only=True))).age == 3
        recovered = await start(loop, crash_and_lose(disk, "/data/wal/"))
        assert (recovered.report.wal_lost, recovered.age) == (True, 1)

    run_virtually(main)


def test_a_roll_during_the_replay_of_a_lost_log_saves_no_snapshot(simulated_disk):
    async def main(loop):
        disk = simulated_disk()
        storage = await start(loop, disk)
        old = storage.create_log(1, PARTITION, COMPACTED)
        await write(storage, old, [b"value"] * 8)
        after = disk.crash(kill_only=True)
        after.remove_tree(old.directory)
        storage = await start(loop, after)
        log = storage.create_log(1, PARTITION, COMPACTED)
        snapshots = []
        log.take_snapshot = lambda: snapshots.append(log.end_offset) or b""
        await storage.lost.continue_unreplicated(log)
        assert len(log.segments) > 1
        assert (log.end_offset, snapshots) == (8, [])
        await storage.close()

    run_virtually(main)
