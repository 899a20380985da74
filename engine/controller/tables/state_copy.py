"""`cluster_metadata` in the data directory: a second copy of the cluster's metadata, outside the controller's directory.

The controller log is authoritative. `recover` uses the copy if that log is lost. It is written a moment
after each change, at most a few times a second, so it may lack the last one.
"""

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Protocol

from engine.base.os_conditions import os_condition, report_os_error
from engine.base.tasks import shielded
from engine.controller.errors import UnknownRecord
from engine.controller.tables.records import Record, integer, items, string
from engine.controller.tables.state import CODEC, ClusterState
from engine.storage.checked_file import FileFormat, read_whole, replace_file, seal, unseal
from engine.storage.disk import Disk
from engine.storage.errors import StorageError

logger = logging.getLogger(__name__)

FILE_NAME = "cluster_metadata"
_MAGIC = b"CMET"
_VERSION = 1
FORMAT = FileFormat(FILE_NAME, _MAGIC, _VERSION)
INTERVAL_S = 0.2
"""Minimum time between two writes."""
BYTES_PER_SECOND_MAX = 2 * 1024 * 1024
"""Limits the write rate, so that a large cluster's copy is written less often."""


class BackgroundExecutor(Protocol):
    """An executor that runs blocking disk work off the event loop."""

    def __call__(self, work: Callable[[], int]) -> Awaitable[int]: ...


class StateCopy:
    """The background task that keeps `cluster_metadata` up to date. Event loop thread only."""

    def __init__(
        self, disk: Disk, directory: Path, state: Callable[[], ClusterState], background: BackgroundExecutor
    ) -> None:
        self._disk = disk
        self._path = str(directory / FILE_NAME)
        self._state = state
        self._background = background
        self._changed = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Write the copy now, and after every later change."""
        self._changed.set()
        self._task = asyncio.get_running_loop().create_task(self._run(), name="metadata copy")

    def changed(self, _records: Sequence[Record] = ()) -> None:
        """Schedule a write, because the state has changed."""
        self._changed.set()

    async def close(self) -> None:
        """Stop the task and write any pending change."""
        task, self._task = self._task, None
        if task is None:
            return
        task.cancel()
        await asyncio.wait({task})
        if self._changed.is_set():
            await self._write()

    async def _run(self) -> None:
        while True:
            await self._changed.wait()
            size = await shielded(self._write())
            await asyncio.sleep(max(INTERVAL_S, size / BYTES_PER_SECOND_MAX))

    async def _write(self) -> int:
        self._changed.clear()
        records = list(self._state().snapshot())
        try:
            return await self._background(lambda: write_copy(self._disk, self._path, records))
        except OSError as error:
            if os_condition(error) is None:
                logger.warning("cannot write %s: %s", self._path, error)
            report_os_error(error, f"writing {self._path}")
            self._changed.set()
            return BYTES_PER_SECOND_MAX  # retry in one second


def write_copy(disk: Disk, path: str, records: Sequence[Record]) -> int:
    """Durably replace the file with these snapshot records, and return its size in bytes. Raises `OSError`."""
    entries = []
    for record in records:
        key, value = CODEC.encode(record)
        entries.append([key.decode(), value[0], value[1:].decode()])
    data = seal(_MAGIC, _VERSION, json.dumps(entries).encode())
    replace_file(disk, path, data, private=True)
    return len(data)


def read_copy(disk: Disk, directory: Path) -> ClusterState | None:
    """Read the cluster state from the copy, or return None if there is none.

    Raises `StorageError` if the copy is corrupt or from a newer release, `UnknownRecord`, or `OSError`.
    """
    path = str(directory / FILE_NAME)
    data = read_whole(disk, path)
    if data is None:
        return None
    state = ClusterState()
    try:
        for entry in items(json.loads(bytes(unseal(_MAGIC, _VERSION, data, path)))):
            kind, version, body = items(entry)
            value = bytes((integer(version) & 0xFF,)) + string(body).encode()
            state.replay(CODEC.decode(string(kind).encode(), value))
    except (ValueError, TypeError) as error:
        raise StorageError(f"{path} cannot be read by this release: {error!r}") from error
    except UnknownRecord as error:
        raise UnknownRecord(f"{path}: {error}") from error
    return state
