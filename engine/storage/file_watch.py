"""Detects files that were removed or replaced while the broker runs.

Writes and syncs of an open file succeed after it was unlinked, so the write path cannot tell. A timer compares the paths with the
open files instead: the write-ahead log in every round, the logs in slices. A round covers its share of the changed
logs (`backlog`), and the next `IDLE_LOGS_PER_ROUND` of all logs. It takes one poll interval, and up to `INTERVALS_MAX` with
many changed logs. The loop notes what it expects, a thread examines the files, and a finding counts only if the
expectation still holds afterwards.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from typing import NamedTuple

from engine.storage import layout
from engine.storage.backlog import Backlog
from engine.storage.context import StorageContext
from engine.storage.disk import Disk, FileStatus
from engine.storage.error_policy import Cause, cause_of
from engine.storage.log import Log
from engine.storage.open_files import OpenFile
from engine.storage.scrubber import Scrubber
from engine.storage.segment import Segment
from engine.storage.wal import Wal

LOGS_AT_ONCE = 100
"""Logs checked per handover to the thread."""
LOGS_PER_INTERVAL = 2_000
INTERVALS_MAX = 5
IDLE_LOGS_PER_ROUND = 100
SEALED_PER_ROUND = 2
"""Sealed segments of each log checked in one round; the next round continues after them."""

logger = logging.getLogger(__name__)


def status_of(disk: Disk, path: str) -> FileStatus | None:
    """Return the status of `path`, or None if it does not exist. Raises `OSError` for other errors."""
    try:
        return disk.status(path)
    except OSError as error:
        if cause_of(error) is Cause.MISSING:
            return None
        raise


class _Expected(NamedTuple):
    """The files that a log had when its check began."""

    log: Log
    generation: int
    active: Segment
    on_disk: bool
    size: int
    opened: OpenFile | None
    """Only an open file has a stable inode number on every file system. A closed one is opened by its path again."""
    sealed: dict[str, Segment]


def _find_problem(disk: Disk, expected: _Expected) -> str | None:
    path, directory = expected.active.path, expected.log.directory
    status = status_of(disk, path) if expected.on_disk else None
    if status is None:
        if status_of(disk, directory) is None:
            return f"its directory {directory} is missing"
        return f"its active segment {path} is missing" if expected.on_disk else None
    if expected.opened is not None and disk.status(expected.opened.fd).identity != status.identity:
        return f"its active segment {path} was replaced"
    if status.size < expected.size:
        return f"its active segment {path} was truncated or replaced"
    return None


def _examine(disk: Disk, expected: _Expected) -> tuple[str | None, list[str]]:
    """Return what is wrong with the directory or the active segment, and the missing sealed segments. Blocks."""
    try:
        reason = _find_problem(disk, expected)
        return reason, [] if reason else [path for path in expected.sealed if status_of(disk, path) is None]
    except OSError as error:
        logger.debug("cannot check the files of %s: %s", expected.log.partition, error)
        return None, []


def _examine_wal(disk: Disk, directory: str, opened: Mapping[str, FileStatus]) -> dict[str, str]:
    """Return a reason for each write-ahead log file that is no longer at its path. Blocks."""
    reasons = {}
    for path, expected in opened.items():
        status = status_of(disk, path)
        if status is not None and status.identity == expected.identity:
            continue
        if status_of(disk, directory) is None:
            reasons[path] = f"the data directory {directory} is missing"
        elif status_of(disk, f"{directory}/{layout.WAL_DIRECTORY}") is None:
            reasons[path] = f"the write-ahead log directory {directory}/{layout.WAL_DIRECTORY} is missing"
        else:
            reasons[path] = f"the write-ahead log file {path} was removed or replaced"
    return reasons


class FileWatch:
    """A periodic check that the open files are still at their paths. Loop thread only."""

    def __init__(
        self,
        context: StorageContext,
        logs: Mapping[int, Log],
        backlog: Backlog[Log],
        wal: Wal,
        scrubber: Scrubber,
        *,
        on_log: Callable[[Log, str], None],
        on_wal: Callable[[str], None],
    ) -> None:
        """`on_log` and `on_wal` are called once, with what is wrong with a log's files or with the write-ahead log."""
        self._context = context
        self._logs = logs
        self._wal = wal
        self._scrubber = scrubber
        self._on_log = on_log
        self._on_wal = on_wal
        self.missing: dict[Log, str] = {}
        """Logs whose directory or active segment is gone or was replaced, with the reason; until they are deleted or reopened."""
        self._wal_missing = False
        self._backlog = backlog
        self._unchecked: list[tuple[Log, int]] = []
        """The rest of this round: each log with the number of its visit, which selects the sealed segments."""
        self._round = 0
        self._round_size = 0
        self._sweep = 0
        self._unswept: list[Log] = []
        """The logs that the current sweep over all logs, which takes many rounds, has not reached."""
        self._timer: asyncio.TimerHandle | None = None

    def start(self) -> None:
        """Schedule the next check."""
        count = self._round_size
        intervals = min(max(count / LOGS_PER_INTERVAL, 1), INTERVALS_MAX)
        slices = max(-(-count // LOGS_AT_ONCE), 1)
        pause_s = self._context.config.free_bytes_poll_ms / 1000 * intervals / slices
        self._timer = self._context.loop.call_later(
            pause_s, self._context.background.spawn, self._check_slice
        )

    async def stop(self) -> None:
        """Check everything one last time: a shutdown with missing files is not clean."""
        if self._timer is not None:
            self._timer.cancel()
        await self.check_wal()
        await self._check_logs([(log, self._round) for log in self._logs.values()])

    async def _check_slice(self) -> None:
        if self._context.closed:
            return
        if not self._unchecked:
            self._begin_round()
        visits = self._unchecked[-LOGS_AT_ONCE:]
        del self._unchecked[-LOGS_AT_ONCE:]
        try:
            await self.check_wal()
            await self._check_logs(visits)
        finally:
            if not self._context.closed:
                self.start()

    def _begin_round(self) -> None:
        self._round += 1
        if not self._unswept:
            self._sweep += 1
            self._unswept = list(self._logs.values())
        visits = dict.fromkeys(self._backlog.take_round(), self._round)
        visits |= dict.fromkeys(self._unswept[-IDLE_LOGS_PER_ROUND:], self._sweep)
        del self._unswept[-IDLE_LOGS_PER_ROUND:]
        self._unchecked = list(visits.items())
        self._round_size = len(visits)

    async def check_wal(self) -> None:
        """Check the write-ahead log, and with it the data directory, now."""
        context = self._context
        opened: dict[str, FileStatus] = {}

        def note(path: str, handle: int) -> bool:
            opened[path] = context.disk.status(handle)
            return False

        try:
            self._wal.find_file(note)
            reasons = await context.background.run_metadata(
                lambda: _examine_wal(context.disk, context.directory, opened)
            )
        except OSError as error:
            logger.debug("cannot check the write-ahead log: %s", error)  # writes report a failing disk
            return
        # A checkpoint may have deleted a file meanwhile. Its name is never used again.
        detached = self._wal.find_file(lambda path, _handle: path in reasons)
        if detached is not None and not self._wal_missing:
            self._wal_missing = True
            self._on_wal(reasons[detached])

    def _is_watched(self, log: Log) -> bool:
        # A suspended log has its files changed on another thread.
        return not log.state.is_changing and log not in self.missing

    async def _check_logs(self, visits: list[tuple[Log, int]]) -> None:
        disk = self._context.disk
        checks = [self._expect(log, visit) for log, visit in visits if self._is_watched(log)]
        findings = await self._context.background.run_metadata(
            lambda: [_examine(disk, each) for each in checks]
        )
        for expected, (reason, gone) in zip(checks, findings, strict=True):
            log = expected.log
            if not self._is_watched(log) or log.generation != expected.generation:
                continue
            if reason is not None and log.active is expected.active:
                self.missing[log] = reason
                self._on_log(log, reason)
            for path in gone:
                segment = expected.sealed[path]
                if segment.path == path and segment in log.segments and not self._context.closed:
                    # It counts as damaged, and other replicas repair it.
                    self._context.files.forget(path)
                    self._scrubber.check_soon(log, segment)

    def _expect(self, log: Log, visit: int) -> _Expected:
        active = log.active
        count = 0 if log.state.has_stopped or self._context.closed else len(log.segments) - 1
        sealed = (
            log.segments[(visit * SEALED_PER_ROUND + step) % count]
            for step in range(min(count, SEALED_PER_ROUND))
        )
        return _Expected(
            log,
            log.generation,
            active,
            active.on_disk,
            log.tail.file_bytes(active, log.written_bytes(active)),
            self._context.files.peek(active.path),
            {segment.path: segment for segment in sealed if segment.on_disk and not segment.damage},
        )
