"""Logs whose files are missing at startup are reported as lost; intact and deleted logs are not."""

import shutil
from pathlib import Path

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from tests.engine.storage.helpers import append_durably, open_storage, read_values
from tests.support.data.snapshots import snapshot

PARTITION = TopicPartition("orders", 3)


async def crashed(storage, target):
    """Copy the data directory to `target` as SIGKILL would leave it, then close the storage."""
    snapshot(storage.directory, target)
    await storage.close()
    return target


def remove(path, log):
    shutil.rmtree(path.joinpath(*Path(log.directory).parts[-3:]))


@pytest.mark.parametrize("clean", [True, False], ids=["after a stop", "after a crash"])
async def test_log_with_a_missing_directory_is_lost_until_marked_complete(tmp_path, clean):
    storage = await open_storage(tmp_path / "a")
    log = storage.create_log(7, PARTITION, TopicConfig())
    empty = storage.create_log(8, TopicPartition("orders", 4), TopicConfig())
    await append_durably(log, b"a", b"b")
    path = tmp_path / "a"
    if clean:
        await storage.close()
    else:
        path = await crashed(storage, tmp_path / "b")
    remove(path, log)
    remove(path, empty)
    for _ in range(2):  # the loss persists across restarts
        storage = await open_storage(path)
        assert storage.lost.ends == {7: 2}
        await storage.close()
    storage = await open_storage(path)
    storage.create_log(7, PARTITION, TopicConfig())
    storage.lost.mark_complete(7)
    await storage.close()
    storage = await open_storage(path)
    assert not storage.lost.ends
    await storage.close()


async def test_loss_is_detected_for_a_batch_that_bypassed_the_wal(tmp_path):
    storage = await open_storage(tmp_path / "a", direct_write_bytes=100)
    log = storage.create_log(7, PARTITION, TopicConfig())
    await append_durably(log, b"a" * 200)
    path = await crashed(storage, tmp_path / "b")
    remove(path, log)
    storage = await open_storage(path)
    assert 7 in storage.lost
    await storage.close()


async def test_deleted_log_is_not_reported_as_lost(tmp_path):
    storage = await open_storage(tmp_path / "a")
    for log_id in (7, 8):
        await append_durably(storage.create_log(log_id, TopicPartition("t", log_id), TopicConfig()), b"a")
        await storage.checkpointer.run()
    await storage.delete_log(storage.logs[7])
    path = await crashed(storage, tmp_path / "b")
    storage = await open_storage(path)
    assert not storage.lost.ends
    assert list(storage.logs) == [8]
    await storage.close()


async def test_unreplicated_lost_log_recovers_records_from_the_wal(tmp_path):
    storage = await open_storage(tmp_path / "a")
    log = storage.create_log(7, PARTITION, TopicConfig())
    await append_durably(log, b"a", b"b", b"c")
    path = await crashed(storage, tmp_path / "b")
    remove(path, log)
    storage = await open_storage(path)
    log = storage.create_log(7, PARTITION, TopicConfig())
    await storage.lost.continue_unreplicated(log)
    assert (log.start_offset, read_values(log)) == (0, [b"a", b"b", b"c"])
    assert not storage.lost.records_gone
    await storage.checkpointer.run()
    await append_durably(log, b"d")
    path = await crashed(storage, tmp_path / "c")
    remove(path, log)

    storage = await open_storage(path)
    log = storage.create_log(7, PARTITION, TopicConfig())
    await storage.lost.continue_unreplicated(log)
    assert (log.start_offset, read_values(log)) == (3, [b"d"])
    assert "below offset 3 are lost" in storage.lost.records_gone["orders/3"]
    await storage.close()


@pytest.mark.parametrize("clean", [True, False])
@pytest.mark.parametrize("removed", [("wal",), ("checkpoint*",), ("wal", "checkpoint*")])
async def test_only_a_wal_that_is_missing_after_a_crash_is_reported(tmp_path, removed, clean):
    storage = await open_storage(tmp_path / "a")
    await append_durably(storage.create_log(7, PARTITION, TopicConfig()), b"a")
    await crashed(storage, tmp_path / "b")
    path = tmp_path / "c"
    snapshot(tmp_path / ("a" if clean else "b"), path, ignore=shutil.ignore_patterns(*removed))
    await (await open_storage(path)).close()  # the finding outlasts a start that serves nothing
    for expected in ("wal" in removed and not clean, False):
        storage = await open_storage(path)
        assert storage.lost.lacks_wal(7) is expected
        storage.lost.mark_complete(7)
        await storage.close()


@pytest.mark.parametrize("removed", ["wal", "checkpoint"])
async def test_missing_wal_or_checkpoint_marks_logs_as_lost(tmp_path, removed):
    storage = await open_storage(tmp_path / "a")
    log = storage.create_log(7, PARTITION, TopicConfig())
    await append_durably(log, b"a")
    await storage.checkpointer.run()
    await append_durably(log, b"b")
    path = await crashed(storage, tmp_path / "b")
    for match in path.glob(f"{removed}*"):
        shutil.rmtree(match) if match.is_dir() else match.unlink()
    storage = await open_storage(path)
    assert 7 in storage.lost
    await storage.close()


async def test_crash_alone_never_marks_a_log_as_lost(tmp_path):
    """Write-ahead log files are created and deleted during the run."""

    storage = await open_storage(tmp_path / "a", wal_first_file_bytes=4096, wal_file_bytes=8192)
    log = storage.create_log(7, PARTITION, TopicConfig())
    for number in range(30):
        await append_durably(log, b"%d" % number * 300)
        if number % 7 == 0:
            await storage.checkpointer.run()
        copy = tmp_path / f"c{number}"
        snapshot(storage.directory, copy)
        again = await open_storage(copy)
        assert not again.lost.ends, number
        assert again.logs[7].end_offset == log.end_offset
        await again.close()
    await storage.close()


async def test_restored_directory_clears_the_lost_state(tmp_path):
    storage = await open_storage(tmp_path / "a")
    log = storage.create_log(7, PARTITION, TopicConfig())
    await append_durably(log, b"a", b"b")
    await storage.close()
    shutil.move(log.directory, tmp_path / "elsewhere")
    storage = await open_storage(tmp_path / "a")
    assert 7 in storage.lost
    await storage.close()
    shutil.move(tmp_path / "elsewhere", log.directory)
    storage = await open_storage(tmp_path / "a")
    assert not storage.lost.ends
    assert read_values(storage.logs[7]) == [b"a", b"b"]
    await storage.close()


@pytest.mark.parametrize("wal_lost", [False, True])
async def test_restored_directory_stays_lost_only_if_the_wal_is_missing(tmp_path, wal_lost):
    storage = await open_storage(tmp_path / "a")
    log = storage.create_log(7, PARTITION, TopicConfig())
    await append_durably(log, b"a", b"b")
    await storage.close()
    shutil.move(log.directory, tmp_path / "moved")
    storage = await open_storage(tmp_path / "a")
    assert 7 in storage.lost
    path = await crashed(storage, tmp_path / "b")
    shutil.copytree(tmp_path / "moved", path.joinpath(*Path(log.directory).parts[-3:]))
    if wal_lost:
        shutil.rmtree(path / "wal")
    storage = await open_storage(path)
    assert (read_values(storage.logs[7]), 7 in storage.lost) == ([b"a", b"b"], wal_lost)
    await storage.close()
