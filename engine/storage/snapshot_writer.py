"""Background writing of producer snapshots, which are taken when a segment is sealed and at some checkpoints.

Only each log's newest snapshot is queued, so older ones are skipped with tiny segments or an overloaded disk.
"""

import logging
from functools import partial

from engine.base.os_conditions import report_cause
from engine.storage.background import Background
from engine.storage.disk import Disk
from engine.storage.snapshots import Snapshot, read_newest, write_snapshot

logger = logging.getLogger(__name__)


class SnapshotWriter:
    """The queue of snapshots to write. Loop thread only."""

    def __init__(self, disk: Disk, background: Background) -> None:
        self._disk = disk
        self._background = background
        self._waiting: dict[str, tuple[Snapshot, int | None]] = {}
        """Directory of a log → its newest state that is not saved, and the settled offset."""
        self._attempted: dict[str, tuple[Snapshot, int | None]] = {}
        """The snapshot being written and those that failed, by directory."""
        self._is_writing = False

    def save(self, directory: str, snapshot: Snapshot, settled_offset: int | None = None) -> None:
        """Save the state of the log in `directory`, soon; see `write_snapshot`."""
        self._waiting[directory] = snapshot, settled_offset
        if not self._is_writing:
            self._is_writing = True
            self._background.spawn(self._write_all)

    def retry(self) -> None:
        """Queue the snapshots again that could not be written, because retention may delete their records."""
        if not self._is_writing:
            for directory, waiting in self._attempted.items():
                self.save(directory, *waiting)

    async def _write_all(self) -> None:
        try:
            while self._waiting:
                directory = next(iter(self._waiting))
                waiting = self._attempted[directory] = self._waiting.pop(directory)
                try:
                    await self._background.run(partial(write_snapshot, self._disk, directory, *waiting))
                except OSError as error:
                    if not report_cause(error, f"saving the producers' state in {directory}"):
                        logger.warning("cannot save the producers' state in %s: %s", directory, error)
                else:
                    self._attempted.pop(directory, None)
        finally:
            self._is_writing = False

    def forget(self, directory: str) -> None:
        """Drop the queued snapshot of a log."""
        self._waiting.pop(directory, None)
        self._attempted.pop(directory, None)

    def forget_above(self, directory: str, end_offset: int) -> None:
        """Drop the queued snapshot of a log that now ends before it."""
        for queue in (self._waiting, self._attempted):
            if directory in queue and queue[directory][0].offset > end_offset:
                del queue[directory]

    async def newest(self, directory: str, end_offset: int) -> Snapshot | None:
        """Return the newest saved snapshot; see `read_newest`."""
        return await self._background.run(partial(read_newest, self._disk, directory, end_offset))
