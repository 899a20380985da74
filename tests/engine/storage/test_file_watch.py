"""When files are removed or replaced while storage is open, appends fail and the next start reports the loss."""

import asyncio
import ctypes
import re
import shutil
from functools import partial
from pathlib import Path

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage import file_watch
from engine.storage.disk import HostDisk
from engine.storage.errors import StorageFailed
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.helpers import (
    append_durably,
    open_storage,
    read_values,
)
from tests.support.waiting import until

PARTITION = TopicPartition("orders", 0)


open_test_storage = partial(open_storage, free_bytes_poll_ms=5)


def replace_by_copy(path):
    """Exchange a file or directory with its copy, so that the watcher's thread cannot find it missing."""
    path = Path(path)
    copy = path.parent.parent / f"{path.name}-moved"
    (shutil.copytree if path.is_dir() else shutil.copy)(path, copy)
    at_fdcwd, rename_exchange = -100, 2
    assert ctypes.CDLL(None).renameat2(at_fdcwd, bytes(path), at_fdcwd, bytes(copy), rename_exchange) == 0


def remove_at_once(directory):
    """Remove a directory so that the watcher's thread cannot find it half empty."""
    shutil.rmtree(Path(directory).rename(f"{directory}.removed"))


FAULTS = {
    "directory removed": (lambda log: remove_at_once(log.directory), "its directory .* is missing"),
    "directory replaced": (lambda log: replace_by_copy(log.directory), "its active segment .* was replaced"),
    "segment removed": (lambda log: Path(log.active.path).unlink(), "its active segment .* is missing"),
    "segment overwritten": (lambda log: Path(log.active.path).write_bytes(b""), "truncated or replaced"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_only_the_affected_log_refuses_appends(tmp_path, fault):
    damage, message = FAULTS[fault]

    async def main():
        storage = await open_test_storage(tmp_path)
        log = storage.create_log(1, PARTITION, TopicConfig())
        other = storage.create_log(2, TopicPartition("other", 0), TopicConfig())
        await append_durably(log, b"a")
        damage(log)
        await until(lambda: log.state.has_stopped)
        with pytest.raises(StorageFailed, match=f"orders/0: .*{message}"):
            await append_durably(log, b"b")
        await append_durably(other, b"c")
        assert storage.failures() == [(str(log.error), str(log.partition), "ENOENT")]
        await storage.delete_log(log)
        assert (storage.failures(), storage.watch.missing) == ([], {})
        await storage.close()

    asyncio.run(main())


async def test_a_write_that_finds_the_directory_gone_fails_only_that_log(tmp_path):
    storage = await open_test_storage(
        tmp_path, open_files_max=1, tail_bytes_max=0, free_bytes_poll_ms=3_600_000
    )
    log = storage.create_log(1, PARTITION, TopicConfig())
    other = storage.create_log(2, TopicPartition("other", 0), TopicConfig())
    await append_durably(log, b"a")
    await append_durably(other, b"b")
    shutil.rmtree(log.directory)
    batch = build_batch([(None, b"c")], base_offset=1, timestamp_ms=2**50)
    log.append(batch, parse_header(batch))
    await until(lambda: log.state.has_stopped)
    assert log.end_offset == log.durable_offset == 1
    await append_durably(other, b"d")
    await storage.close()


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("noticed", ["while running", "at shutdown"])
async def test_the_next_start_recovers_acknowledged_records_from_the_write_ahead_log(
    tmp_path, fault, noticed
):
    storage = await open_test_storage(
        tmp_path, free_bytes_poll_ms=5 if noticed == "while running" else 3_600_000
    )
    log = storage.create_log(1, PARTITION, TopicConfig())
    other = storage.create_log(2, TopicPartition("other", 0), TopicConfig())
    await append_durably(log, b"a", b"b")
    FAULTS[fault][0](log)
    if noticed == "while running":
        await until(lambda: log.state.has_stopped)
        await append_durably(other, b"c")
        await storage.checkpointer.run()
    await storage.close()
    storage = await open_test_storage(tmp_path)
    log = storage.logs.get(1) or storage.create_log(1, PARTITION, TopicConfig())
    await storage.lost.continue_unreplicated(log)
    assert (read_values(log), storage.lost.records_gone) == ([b"a", b"b"], {})
    await storage.close()


@pytest.mark.parametrize("fault", ["directory removed", "segment removed"])
async def test_offsets_of_lost_records_are_not_used_again(tmp_path, fault):
    storage = await open_test_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig())
    await append_durably(log, b"sealed")
    log.roll()
    await append_durably(log, bytes(600_000), bytes(600_000))  # too large for the write-ahead log
    FAULTS[fault][0](log)
    await storage.close()
    storage = await open_test_storage(tmp_path)
    log = storage.logs.get(1) or storage.create_log(1, PARTITION, TopicConfig())
    await storage.lost.continue_unreplicated(log)
    assert log.end_offset == 3
    assert "are lost" in storage.lost.records_gone["orders/0"]
    await append_durably(log, b"next")
    await storage.close()
    storage = await open_test_storage(tmp_path)
    assert (read_values(storage.logs[1])[-1], storage.logs[1].end_offset) == (b"next", 4)
    await storage.close()


async def test_a_missing_sealed_segment_counts_as_damage(tmp_path):
    storage = await open_test_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig())
    for number in range(8):
        await append_durably(log, b"%d" % number)
        log.roll()
    storage.disk.unlink(log.segments[5].path)
    await until(lambda: log.damage)
    assert [(damage.start, damage.end) for damage in log.damage] == [(5, 6)]
    await append_durably(log, b"more")
    await storage.close()


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda data: remove_at_once(data / "wal"), "write-ahead log directory .* is missing"),
        (lambda data: replace_by_copy(data / "wal"), "write-ahead log file .* was removed or replaced"),
        (lambda data: data.rename(data.parent / "moved"), "the data directory .* is missing"),
    ],
)
def test_without_the_write_ahead_log_all_appends_are_refused(tmp_path, damage, message):
    data = tmp_path / "host" / "data"

    async def main():
        storage = await open_test_storage(data)
        log = storage.create_log(1, PARTITION, TopicConfig())
        await append_durably(log, b"a")
        await until(lambda: not storage.wal.needs_spare(), "the spare file, which would race with the damage")
        damage(data)
        await until(lambda: storage.space.failure)
        assert re.search(message, str(storage.space.failure))
        with pytest.raises(StorageFailed):
            await append_durably(log, b"b")
        await storage.close()
        storage = await open_test_storage(data if data.exists() else data.parent / "moved")
        assert (read_values(storage.logs[1]), storage.lost.ends) == ([b"a"], {})
        await storage.close()

    asyncio.run(main())


def test_no_checkpoint_is_written_to_a_directory_that_replaced_the_data_directory(tmp_path):
    data = tmp_path / "data"

    async def main():
        storage = await open_test_storage(data, free_bytes_poll_ms=3_600_000)
        await append_durably(storage.create_log(1, PARTITION, TopicConfig()), b"a")
        data.rename(tmp_path / "moved")
        data.mkdir()
        with pytest.raises(StorageFailed):
            await storage.checkpointer.run()
        await storage.close()
        assert list(data.iterdir()) == []

    asyncio.run(main())


async def test_a_discarded_log_stays_lost_and_empty_after_a_crash(tmp_path):
    storage = await open_test_storage(tmp_path / "a")
    log = storage.create_log(1, PARTITION, TopicConfig())
    storage.key_value.put(1, {7: b"vote"})
    await append_durably(log, b"sealed")
    log.roll()
    await append_durably(log, b"active")
    storage.disk.unlink(log.active.path)
    await until(lambda: log.state.has_stopped)
    await storage.discard_logs({log: storage.watch.missing[log]})
    (kept,) = storage.set_aside.logs
    assert b"sealed" in (tmp_path / "a" / kept.path / Path(log.segments[0].path).name).read_bytes()
    storage.create_log(1, PARTITION, TopicConfig())
    await storage.checkpointer.settle()
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    await storage.close()
    storage = await open_test_storage(tmp_path / "b")
    assert (read_values(storage.logs[1]), storage.lost.ends) == ([], {1: 2})
    assert storage.key_value.items(1) == {7: b"vote"}
    await storage.close()


async def test_rolls_and_truncations_are_not_reported_as_failures(tmp_path):
    storage = await open_test_storage(
        tmp_path, free_bytes_poll_ms=0, wal_file_bytes=1 << 20, open_files_max=2
    )
    log = storage.create_log(1, PARTITION, TopicConfig(segment_bytes=100_000))
    for _ in range(10):
        await append_durably(log, *[bytes(30_000)] * 4)
        await append_durably(log, *[bytes(30_000)] * 4)
        await log.truncate(log.end_offset - 2)
        await log.trim_prefix(log.end_offset)
        await log.restart_at(log.end_offset + 1)
    assert (storage.failures(), log.damage) == ([], ())
    await storage.close()


def test_checks_are_sliced_and_not_part_of_an_append(tmp_path, monkeypatch):
    monkeypatch.setattr(file_watch, "LOGS_AT_ONCE", 10)
    checked = []

    class CountingDisk(HostDisk):
        def status(self, file):
            checked.append(str(file))
            return super().status(file)

    async def main():
        storage = await open_test_storage(tmp_path, disk=CountingDisk(), free_bytes_poll_ms=3_600_000)
        logs = [storage.create_log(at, TopicPartition("t", at), TopicConfig()) for at in range(25)]
        checked.clear()
        await append_durably(logs[0], b"a", b"b")
        assert checked == []
        counts = []
        for _ in range(3):
            storage.watch._timer.cancel()
            await storage.watch._check_slice()
            counts.append(sum("/kafka/t/" in path for path in checked))
        assert counts == [10, 20, 25]
        await storage.close()

    asyncio.run(main())
