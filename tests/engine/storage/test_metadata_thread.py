"""Logs keep changing while the metadata thread examines or renames their files."""

import asyncio
from pathlib import Path

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.disk import HostDisk
from engine.storage.open_files import OpenFiles
from tests.engine.storage.helpers import append_durably, open_storage


async def trim(_storage, log):
    log.roll()
    await append_durably(log, b"c")
    await log.trim_prefix(2)


@pytest.mark.parametrize(
    "change",
    [trim, lambda _, log: log.truncate(1), lambda storage, log: storage.delete_log(log)],
    ids=["trim", "truncate", "delete"],
)
async def test_a_change_during_a_check_is_no_failure(tmp_path, monkeypatch, change):
    async def change_first(work):
        monkeypatch.undo()
        await change(storage, log)
        findings = await asyncio.to_thread(work)
        assert findings[0][0] is not None
        return findings

    storage = await open_storage(tmp_path, free_bytes_poll_ms=3_600_000)
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig())
    await append_durably(log, b"a")
    await append_durably(log, b"b")
    log.tail.write()
    monkeypatch.setattr(storage.context.background, "run_metadata", change_first)
    await storage.watch._check_logs([(log, 0)])
    assert (storage.watch.missing, storage.failures()) == ({}, [])
    await storage.close()


def test_an_evicted_file_stays_readable_during_its_rename(tmp_path):
    files, swap, final = OpenFiles(HostDisk(), 1), f"{tmp_path}/swap", f"{tmp_path}/final"
    Path(swap).write_bytes(b"new")
    Path(final).write_bytes(b"old")
    with files.renaming(files.get(swap), final):
        files.get(final)
        Path(swap).rename(final)
        assert files.get(swap).read(3, 0) == b"new"
    assert files.get(final).read(3, 0) == b"new"
    with pytest.raises(FileNotFoundError):
        files.get(swap)
