"""Background syncs that bound the loss under write caching to `flush.ms` or `flush.bytes` per log.

Acknowledgements do not wait for them. One sync runs at a time, on a dedicated thread so that a long
checkpoint cannot delay it. If the disk cannot keep up, both bounds stretch to the duration of one sync.

A round also syncs the logs that are nearly due. Otherwise each of many busy logs would start a round, and
pay for a handover to the thread, of its own.
"""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from engine.storage.context import StorageContext
from engine.storage.log import Log
from engine.storage.segment_sync import (
    FailedSync,
    FailLog,
    Unsynced,
    fail_logs,
    mark_synced,
    sync_files,
    unsynced_segments,
)

EARLY_SHARE = 0.25
"""The share of `flush.ms` by which a log may be synced early, in another log's round."""


class _Cached:
    """The size and sync deadline of one log's unsynced data."""

    __slots__ = ("deadline", "earliest", "size")

    def __init__(self, now: float, flush_s: float) -> None:
        self.deadline = now + flush_s
        self.earliest = self.deadline - flush_s * EARLY_SHARE
        self.size = 0


class _Target(NamedTuple):
    """The segments of one log to sync, captured when the sync starts."""

    log: Log
    generation: int
    dirty: list[Unsynced]


class CachedSync:
    """The scheduler of syncs for write-caching logs. Loop thread only; deadlines use the loop's clock."""

    def __init__(self, context: StorageContext, fail: FailLog) -> None:
        self._context = context
        self._fail = fail
        self._loop = context.loop
        self._unsynced: dict[Log, _Cached] = {}
        self._timer: asyncio.Handle | None = None
        self._timer_deadline = 0.0  # uvloop's handle does not report its deadline once it is due
        self._running = False
        self._executor = ThreadPoolExecutor(1, "storage-cached-sync")
        self.syncs = 0
        """The number of sync rounds since startup."""

    def wrote(self, log: Log, size: int) -> None:
        """Account for `size` more unsynced bytes of `log`, and schedule their sync."""
        entry = self._unsynced.get(log)
        if entry is None:
            entry = self._unsynced[log] = _Cached(self._loop.time(), log.config.flush_ms / 1000)
            self._schedule(entry.deadline)
        entry.size += size
        if entry.size >= log.config.flush_bytes:
            entry.deadline = entry.earliest = 0.0
            self._schedule(0.0)

    def close(self) -> None:
        """Stop scheduling syncs. A running sync finishes on its own."""
        self._running = True
        if self._timer is not None:
            self._timer.cancel()
        self._unsynced.clear()
        self._executor.shutdown(wait=False)

    def _schedule(self, deadline: float) -> None:
        if self._running or (self._timer is not None and self._timer_deadline <= deadline):
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer_deadline = deadline
        self._timer = self._loop.call_at(max(deadline, self._loop.time()), self._start)

    def _start(self) -> None:
        self._timer = None
        now = self._loop.time()
        due = [log for log, entry in self._unsynced.items() if entry.earliest <= now]
        for log in due:
            del self._unsynced[log]
        targets = [
            _Target(log, log.generation, unsynced_segments(log))
            for log in due
            if log.failed is None and not log.deleted
        ]
        if targets:
            self._running = True
            self._context.background.spawn(lambda: self._run(targets))
        else:
            self._schedule_next()

    def _schedule_next(self) -> None:
        if self._unsynced:
            self._schedule(min(entry.deadline for entry in self._unsynced.values()))

    async def _run(self, targets: list[_Target]) -> None:
        failed = await self._loop.run_in_executor(self._executor, lambda: self._sync(targets))
        self.syncs += 1
        broken = fail_logs(self._fail, failed)
        for log, generation, dirty in targets:
            if log in broken or log.generation != generation:
                continue
            mark_synced(dirty)
            if len(log.cached_paths) > 1:
                _forget_synced(log)
        self._running = self._context.closed
        if not self._running:
            self._schedule_next()

    def _sync(self, targets: list[_Target]) -> list[FailedSync]:
        failed = []
        for log, _, dirty in targets:
            try:
                sync_files(log, dirty)
            except OSError as error:
                failed.append((log, error))
        return failed


def _forget_synced(log: Log) -> None:
    """Drop the paths of sealed segments that are synced or deleted. The flusher only adds the active segment's path."""
    unsafe = {s.path for s in log.segments if s.synced_bytes < s.size or s is log.durable_segment}
    log.cached_paths.difference_update(log.cached_paths - unsafe)
