"""Access to the data directory of a stopped broker, for `--recover`."""

import asyncio
import os
import stat
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace
from pathlib import Path

from engine.base.clock import SystemClock
from engine.config.cluster_config import ClusterConfig
from engine.controller.local_partitions import CONTROLLER_PARTITION
from engine.controller.members import membership
from engine.controller.tables import state_copy
from engine.node import pid_file
from engine.node.memory import plan_memory
from engine.node.settings import storage_config
from engine.node.shards.directories import required_count, shard_directory
from engine.storage import layout
from engine.storage.disk import Disk
from engine.storage.storage import Storage

_BROKER_ENTRIES = (layout.RESERVED - {layout.LOST_AND_FOUND, layout.SHARDS_DIRECTORY}) | {
    layout.DEFAULT_NAMESPACE,
    CONTROLLER_PARTITION.topic.partition("/")[0],
    membership.FILE_NAME,
    state_copy.FILE_NAME,
    pid_file.NAME,
}
"""The entries that a recovery may write in a shard's directory. Anything else there may be private to root."""


def shard_directories(directory: Path) -> list[Path]:
    """Return the existing directories of a host's shards, given its data directory. See `listing_errors`."""
    paths = (shard_directory(directory, index) for index in range(required_count(directory)))
    return [path for path in paths if os.path.isdir(path)]


@contextmanager
def exclusive(directory: Path) -> Iterator[None]:
    """Keep the shard from starting, and leave its files to their owner. Raises `StartFailed` if it runs."""
    lock = pid_file.PidFile(directory)
    try:
        yield
    finally:
        try:
            _restore_owner(directory)
        finally:
            lock.release()


def _is_broker_entry(name: str) -> bool:
    return name.removesuffix(".new").removesuffix(".copy") in _BROKER_ENTRIES


def _restore_owner(directory: Path) -> None:
    """Give the broker's files from root to the owner of the directory, who could not write them otherwise."""
    owner = directory.stat()
    if os.geteuid() != 0 or owner.st_uid == 0:
        return
    root = str(directory.resolve())
    for path, directories, files, parent in os.fwalk(root):
        if path == root:
            directories[:] = filter(_is_broker_entry, directories)
            files[:] = filter(_is_broker_entry, files)
        for name in (*directories, *files):
            status = os.stat(name, dir_fd=parent, follow_symlinks=False)
            # A file with another hard link may belong to something outside the directory.
            if status.st_uid == 0 and (stat.S_ISDIR(status.st_mode) or status.st_nlink == 1):
                os.chown(name, owner.st_uid, owner.st_gid, dir_fd=parent, follow_symlinks=False)


@asynccontextmanager
async def open_storage(disk: Disk, directory: Path) -> AsyncIterator[Storage]:
    """Open a shard's logs, which durably replays its write-ahead log into their segments."""
    config = replace(storage_config(ClusterConfig(), plan_memory(None)), min_free_bytes=0)
    storage = await Storage.open(
        directory, config=config, clock=SystemClock(), loop=asyncio.get_running_loop(), disk=disk
    )
    try:
        yield storage
    finally:
        await storage.close()
