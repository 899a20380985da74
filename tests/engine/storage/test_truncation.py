"""Truncation concurrent with a checkpoint, with a power cut at every step.

Gates on the simulated disk block the checkpoint thread at fixed points, which makes the interleaving
deterministic.
"""

import asyncio
import contextlib
from functools import partial

import pytest

from engine.base.errors import OperatingError
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.config import StorageConfig
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.helpers import (
    open_simulated,
    read_values,
    wait_durable,
)
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture
from tests.support.waiting import until

CONFIG = StorageConfig(
    wal_first_file_bytes=4096,
    wal_file_bytes=4096,
    compaction_in_process=False,
    free_bytes_poll_ms=60_000,
    checkpoint_interval_ms=3_600_000,
    close_timeout_ms=2000,
)
NAME = TopicPartition("t", 0)
OTHER = TopicPartition("u", 0)


open_test_storage = partial(open_simulated, config=CONFIG)


def put(log, value):
    batch = build_batch([(b"k", value)], base_offset=log.end_offset, leader_epoch=1)
    log.append(batch, parse_header(batch))


class Scenario:
    """A scenario: append six records, block a checkpoint at `operation`, append four, truncate to `keep`,
    append three.

    The blocked checkpoint does not cover the four records, so only the write-ahead log holds them durably.
    """

    def __init__(self, disk, keep, operation, path_part, *, second_run):
        self.disk = disk
        self.keep = keep
        self.operation, self.path_part, self.second_run = operation, path_part, second_run
        self.truncated = False
        self.acked_after = 0

    async def play(self, steps):
        storage = await open_test_storage(self.disk)
        log = storage.create_log(1, NAME, TopicConfig(segment_bytes=300))
        other = storage.create_log(2, OTHER, TopicConfig())
        for number in range(6):
            put(log, b"old %d" % number)
            put(other, b"other %d" % number)
        await wait_durable(log, other)
        gate = self.disk.hold(self.operation, self.path_part)
        checkpoint = asyncio.ensure_future(storage.checkpointer.run())
        await until(lambda: gate.reached, "the checkpoint stands at its gate")
        for number in range(6, 10):
            put(log, b"old %d" % number)
        await wait_durable(log)
        self.disk.steps_left = steps
        truncation = asyncio.ensure_future(log.truncate(self.keep))
        if self.second_run:
            # Also block the truncation's own checkpoint, and queue another after it.
            second = self.disk.hold("rename", "/checkpoint")
            gate.open()
            await until(
                lambda: second.reached or truncation.done(), "the second checkpoint stands at its gate"
            )
            storage.checkpointer.request()
            late = asyncio.ensure_future(storage.checkpointer.run())
            await asyncio.sleep(0.01)
            second.open()
            with contextlib.suppress(OSError):
                await late
        else:
            await asyncio.sleep(0.01)
            gate.open()
        try:
            await checkpoint
            await truncation
            self.truncated = True
            log.on_durable = self.note
            for number in range(3):
                put(log, b"new %d" % number)
            await until(lambda: log.durable_offset == log.end_offset or log.state.has_stopped)
        except OperatingError, OSError:
            pass
        finally:
            await asyncio.wait([truncation])
            truncation.exception()
        return storage

    def note(self, log):
        self.acked_after = log.durable_offset - self.keep

    def check(self, storage):
        assert read_values(storage.logs[2]) == [b"other %d" % number for number in range(6)]
        log = storage.logs[1]
        actual = read_values(log)
        assert log.start_offset == 0
        kept = [b"old %d" % number for number in range(self.keep)]
        assert actual[: self.keep] == kept, "acknowledged records are lost"
        rest = actual[self.keep :]
        if self.truncated:
            expected = [b"new %d" % number for number in range(3)]
            assert rest == expected[: len(rest)]
            assert len(rest) >= self.acked_after
        else:
            assert rest == [b"old %d" % number for number in range(self.keep, self.keep + len(rest))]


@pytest.mark.parametrize("keep", [4, 8])
@pytest.mark.parametrize(
    ("operation", "path_part", "second_run"),
    [
        ("sync", "/kafka/t/", False),
        ("sync", "/kafka/u/", False),
        ("sync", "/kafka/u/", True),
        ("rename", "/checkpoint", False),
    ],
)
def test_truncation_during_a_checkpoint_loses_no_records(
    simulated_disk, keep, operation, path_part, second_run
):
    async def truncate_from_end(steps):
        disk = simulated_disk(steps)
        disk.jitter = 0
        scenario = Scenario(disk, keep, operation, path_part, second_run=second_run)
        storage = await scenario.play(steps)
        completed = not disk.off
        survivor = disk.crash(lose_all=True)
        await storage.close()
        recovered = await open_test_storage(survivor)
        scenario.check(recovered)
        await recovered.close()
        return completed

    async def main():
        for steps in range(1, 200):
            try:
                if await truncate_from_end(steps):
                    return
            except BaseException as error:
                error.add_note(f"power cut at step {steps}")
                raise
        raise AssertionError("the story has no end")

    asyncio.run(main())
