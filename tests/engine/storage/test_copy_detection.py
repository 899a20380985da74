"""A data directory is taken for a copy after real tools have copied it, and after nothing else."""

import os
import shutil
import subprocess
import time

import pytest

from engine.base import platform
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.copy_detection import ORIGIN_KEY, is_copy
from engine.storage.disk import FileOrigin
from tests.engine.storage.helpers import append_durably, open_storage, read_values

pytestmark = pytest.mark.integration

CLOCK_TICK_S = 0.02
"""File times have the resolution of the kernel's tick."""


def shell(line, directory):
    time.sleep(CLOCK_TICK_S)
    subprocess.run(line, shell=True, cwd=directory, check=True)


async def back_up(tmp_path):
    """Create a stopped broker's `data`, and the copies `running` and `stopped`."""
    storage = await open_storage(tmp_path / "data")
    await append_durably(storage.create_log(1, TopicPartition("t", 0), TopicConfig()), b"kept")
    await storage.checkpointer.run()
    shell("cp -a data running", tmp_path)
    await storage.close()
    shell("cp -a data stopped", tmp_path)


async def observe(directory):
    """Return whether the directory and its log count as copies."""
    storage = await open_storage(directory)
    try:
        assert read_values(storage.logs[1]) == [b"kept"]
        return storage.lost.is_copy, storage.lost.is_copied(1)
    finally:
        await storage.close()


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("rm -r data && cp -a running data", (True, True)),
        ("rm -r data && mkdir data && tar -C running -c . | tar -C data -x", (True, True)),
        ("cp -a running/. data", (True, True)),
        ("rm -r data && cp -a stopped data", (True, False)),
        ("mv data elsewhere && ln -s elsewhere data", (False, False)),
        (f"chown -R {os.getuid()} data && chmod -R g+w data && touch data/*", (False, False)),
        ("cp -al data linked", (False, False)),
        ("rm data/checkpoint && cp data/checkpoint.copy data/checkpoint", (False, False)),
    ],
)
async def test_only_copied_files_are_a_copy_until_it_is_confirmed(tmp_path, command, expected):
    await back_up(tmp_path)
    shell(command, tmp_path)
    assert [await observe(tmp_path / "data") for _ in range(2)] == [expected] * 2


@pytest.mark.parametrize(
    "restore",
    [
        "cp -a --remove-destination backup/wal backup/kafka crashed",  # like rsync, only the files that differ
        "cp -a backup/. crashed",
        "cp -r backup/. crashed",
    ],
)
async def test_a_restore_without_a_checkpoint_since_the_backup_is_a_copy(tmp_path, restore):
    storage = await open_storage(tmp_path / "data")
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig())
    await append_durably(log, b"kept")
    await storage.checkpointer.run()
    shell("cp -a data backup", tmp_path)
    await append_durably(log, b"forgotten")
    shell("cp -al data crashed && cmp backup/checkpoint crashed/checkpoint", tmp_path)
    await storage.close()
    shell(f"rm -r data && {restore}", tmp_path)
    assert await observe(tmp_path / "crashed") == (True, True)


async def test_confirming_a_copy_leaves_its_logs_marked(tmp_path):
    await back_up(tmp_path)
    storage = await open_storage(tmp_path / "running")
    storage.lost.mark_copied([2])
    await storage.lost.confirm_copy()
    await storage.close()
    storage = await open_storage(tmp_path / "running")
    lost = storage.lost
    assert (lost.is_copy, lost.is_copied(1), lost.is_copied(2)) == (False, True, True)
    await storage.close()


async def test_a_copy_without_its_write_ahead_log_is_lost_for_that_reason(tmp_path):
    await back_up(tmp_path)
    shutil.rmtree(tmp_path / "running" / "wal")
    assert await observe(tmp_path / "running") == (True, False)


def test_the_creation_time_is_the_one_that_stat_prints(tmp_path):
    printed = subprocess.run(["stat", "-c", "%.9W", tmp_path], capture_output=True, text=True, check=True)
    assert platform.creation_time_ns(str(tmp_path)) == (int(printed.stdout.replace(".", "")) or None)


@pytest.mark.parametrize(
    ("recorded", "found", "expected"),
    [
        ([7, [1, 100]], (2, 100), False),  # a file system that numbers its inodes at each mount
        ([7, [1, 100]], (1, 200), True),
        ([7, [1, None]], (1, 200), False),  # a kernel that has begun to report creation times
        ([7, [1, 100]], (2, None), True),
        ([6, [1, 100]], (2, 200), False),  # preserved by an earlier release
        (None, (2, 200), False),
    ],
)
def test_inode_numbers_count_only_without_creation_times(recorded, found, expected):
    assert is_copy({ORIGIN_KEY: recorded}, 7, [FileOrigin(*found)], {}) == expected
