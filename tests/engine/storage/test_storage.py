"""The public interface of `Storage` and `Log`, on the host file system."""

import asyncio

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.errors import DirectoryLocked, OffsetOutOfRange, StorageFailed, StorageFull
from engine.storage.lookup import find_max_timestamp, find_timestamp
from tests.engine.storage.helpers import PARTITION, append, open_storage, wait_durable
from tests.support.waiting import until


async def test_appended_batches_are_readable_and_survive_a_restart(tmp_path):
    storage = await open_storage(tmp_path)
    log = storage.create_log(7, PARTITION, TopicConfig())
    calls = []
    log.on_durable = lambda which: calls.append(which.durable_offset)
    sent = [append(log, b"a", b"b"), append(log, b"c")]
    assert log.end_offset == 3
    await wait_durable(log)
    assert calls[-1] == 3
    assert log.read(0, 1 << 20, 3).read() == b"".join(sent)
    assert log.read(2, 1 << 20, 3).read() == sent[1]
    assert log.read(0, 1, 3).read() == sent[0]
    assert log.read(3, 1, 3).bytes == 0
    with pytest.raises(OffsetOutOfRange):
        log.read(4, 1, 3)
    await storage.close()

    storage = await open_storage(tmp_path)
    assert storage.report.clean
    log = storage.logs[7]
    assert (log.partition, log.start_offset, log.end_offset) == (PARTITION, 0, 3)
    assert log.read(0, 1 << 20, 3).read() == b"".join(sent)
    assert [header.base_offset for header, _ in log.batches(0, 3)] == [0, 2]
    await storage.close()


async def test_opening_a_locked_directory_reports_the_owner_pid(tmp_path):
    storage = await open_storage(tmp_path)
    with pytest.raises(DirectoryLocked, match=r"pid \d+"):
        await open_storage(tmp_path)
    await storage.close()
    await (await open_storage(tmp_path)).close()


async def test_trim_and_truncate_are_durable(tmp_path):
    storage = await open_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig())
    for number in range(10):
        append(log, b"%d" % number, epoch=number // 5)
    await log.trim_prefix(3)
    await log.truncate(8)
    append(log, b"other", epoch=4)
    await wait_durable(log)
    with pytest.raises(OffsetOutOfRange):
        log.read(2, 100, 9)
    assert log.epoch_end_offset(0) == (0, 5)
    assert log.epoch_end_offset(1) == (1, 8)
    await log.trim_prefix(9)
    assert log.read(9, 100, 9).bytes == 0
    await storage.close()
    storage = await open_storage(tmp_path)
    log = storage.logs[1]
    assert (log.start_offset, log.end_offset) == (9, 9)
    append(log, b"on")
    await wait_durable(log)
    await storage.close()


async def test_segments_roll_and_reads_span_them(tmp_path):
    storage = await open_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig(segment_bytes=500))
    sent = b"".join(append(log, b"x" * 100) for _ in range(20))
    await wait_durable(log)
    assert len(log.segments) > 3
    result = log.read(0, 1 << 20, 20)
    assert len(result.slices) == len(log.segments)
    assert result.read() == sent
    # A deleted log's slices can still be sent.
    await storage.delete_log(log)
    assert result.read() == sent
    await storage.close()
    storage = await open_storage(tmp_path)
    assert not storage.logs
    await storage.close()


async def test_logs_are_deleted_together(tmp_path):
    storage = await open_storage(tmp_path)
    logs = [storage.create_log(at, TopicPartition("t", at), TopicConfig()) for at in range(1, 5)]
    (tmp_path / "kafka" / "t" / "1_1").rename(tmp_path / "taken")
    (tmp_path / "trash" / "2_2").touch()
    with pytest.raises(NotADirectoryError):
        await storage.delete_logs([*logs[:3], logs[0]])
    assert list(storage.logs) == [4]
    assert sorted(entry.name for entry in (tmp_path / "kafka" / "t").iterdir()) == ["2_2", "4_4"]
    (tmp_path / "trash" / "2_2").unlink()
    await storage.release_log_id(2)
    assert [entry.name for entry in (tmp_path / "kafka" / "t").iterdir()] == ["4_4"]
    await storage.close()


async def test_topic_directory_is_removed_with_its_last_partition(tmp_path):
    storage = await open_storage(tmp_path)
    first = storage.create_log(1, TopicPartition("t", 0), TopicConfig())
    second = storage.create_log(2, TopicPartition("t", 1), TopicConfig())
    topic = tmp_path / "kafka" / "t"
    await storage.delete_log(first)
    assert [entry.name for entry in topic.iterdir()] == ["1_2"]
    deleting = asyncio.ensure_future(storage.delete_log(second))
    again = storage.create_log(3, TopicPartition("t", 0), TopicConfig())
    await deleting
    append(again, b"x")
    await wait_durable(again)
    assert [entry.name for entry in topic.iterdir()] == ["0_3"]
    await storage.delete_log(again)
    assert not topic.exists()
    topic.mkdir()
    (tmp_path / "kafka" / "mine").mkdir()
    (tmp_path / "kafka" / "mine" / "notes").touch()
    await storage.close()
    storage = await open_storage(tmp_path)
    assert [entry.name for entry in (tmp_path / "kafka").iterdir()] == ["mine"], "what is not empty stays"
    await storage.close()


async def test_full_disk_rejects_appends_but_serves_reads(tmp_path):
    storage = await open_storage(tmp_path, free_bytes_poll_ms=5)
    log = storage.create_log(1, PARTITION, TopicConfig())
    sent = append(log, b"a")
    await wait_durable(log)
    real = storage.disk.free_bytes
    storage.disk.free_bytes = lambda path: -1
    await until(lambda: storage.full)
    with pytest.raises(StorageFull):
        append(log, b"b")
    assert log.read(0, 100, 1).read() == sent
    storage.disk.free_bytes = real
    await until(lambda: not storage.space.refusing)
    append(log, b"b")
    await wait_durable(log)
    await storage.close()
    with pytest.raises(StorageFailed, match="closed"):
        append(log, b"c")


async def test_times_are_looked_up_across_segments(tmp_path):
    storage = await open_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig(segment_bytes=300))
    assert (await find_timestamp(log, 0, 0)) is None
    assert (await find_max_timestamp(log, log.end_offset)) is None
    for number in range(20):
        append(log, b"v", timestamp=1000 + number * 10)
    await wait_durable(log)
    assert (await find_timestamp(log, 0, 20)) == (0, 1000, 0)
    assert (await find_timestamp(log, 1055, 20)) == (6, 1060, 0)
    assert (await find_timestamp(log, 1190, 20)) == (19, 1190, 0)
    assert (await find_timestamp(log, 1191, 20)) is None
    assert (await find_timestamp(log, 1190, 19)) is None
    assert (await find_max_timestamp(log, log.end_offset)) == (19, 1190, 0)
    assert (await find_max_timestamp(log, 5)) == (4, 1040, 0)
    await storage.close()


async def test_producer_snapshots_are_offered_at_open(tmp_path):
    storage = await open_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig(segment_bytes=200))
    log.take_snapshot = lambda: b"state at %d" % log.end_offset
    for _ in range(9):
        append(log, b"x" * 50)
    await wait_durable(log)
    await storage.close()
    storage = await open_storage(tmp_path)
    assert storage.logs[1].snapshot == (9, b"state at 9")
    await storage.close()


async def test_empty_log_can_restart_at_a_later_offset(tmp_path):
    storage = await open_storage(tmp_path)
    log = storage.create_log(1, PARTITION, TopicConfig())
    moved = []
    log.on_start_moved = lambda moving: moved.append(moving.start_offset)
    for _ in range(3):
        append(log, b"v", b"w", epoch=4)
    await log.trim_prefix(3)  # within a batch
    assert moved == [3]
    await log.truncate(3)
    assert (log.start_offset, log.end_offset, log.durable_offset) == (3, 3, 3)
    await log.restart_at(100)
    assert (log.start_offset, log.end_offset, log.epochs.latest) == (100, 100, -1)
    append(log, b"x", epoch=9)
    await wait_durable(log)
    await storage.close()
    storage = await open_storage(tmp_path)
    log = storage.logs[1]
    assert (log.start_offset, log.end_offset, log.epochs.entries()) == (100, 101, [(9, 100)])
    assert [header.base_offset for header, _ in log.batches(100, 101)] == [100]
    await storage.close()
