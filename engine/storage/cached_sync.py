"""Background syncs that bound the loss under write caching to `flush.ms` or `flush.bytes` per log.

Acknowledgements do not wait for them. One sync runs at a time, on a dedicated thread so that a long
checkpoint cannot delay it. If the disk cannot keep up, both bounds stretch to the duration of one round.

All logs share the write-ahead log, so the first to reach a bound has every log's frames synced. A log with held
chunks needs a sync of its own, and gets it only when it is nearly due.
"""

import asyncio
import math
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from engine.storage.context import StorageContext
from engine.storage.disk import error_of
from engine.storage.errors import StorageSuspended
from engine.storage.log import Log
from engine.storage.segment_sync import FailedSync, FailLog, fail_logs

SYNC_TIMEOUT_S = 10.0
EARLY_SHARE = 0.25
"""The share of `flush.ms` by which held chunks may be synced early, so that logs share a round."""


class CachedSync:
    """The scheduler of syncs for write-caching logs. Loop thread only; deadlines use the loop's clock."""

    def __init__(self, context: StorageContext, fail: FailLog) -> None:
        self._context = context
        self._fail = fail
        self._loop = context.loop
        self._sizes: dict[Log, int] = {}
        """The bytes that each log has cached since its last sync began."""
        self._deadlines: dict[Log, float] = {}
        self._held = context.flusher.held
        self._deadline = math.inf
        self._timer: asyncio.Handle | None = None
        self._running = False
        self._executor = ThreadPoolExecutor(1, "storage-cached-sync")
        self._requested = asyncio.Lock()
        self.syncs = 0
        """The number of sync rounds since startup."""

    def wrote(self, log: Log, size: int) -> None:
        """Account for `size` bytes of `log` that the last flush may have left unsynced, and schedule their sync."""
        log.cached_lsn = self._context.flushed_lsn
        before = self._sizes.get(log, 0)
        self._sizes[log] = before + size
        if before + size >= log.config.flush_bytes:
            self._sync_by(log, 0.0)
        elif not before:
            self._sync_by(log, self._loop.time() + log.config.flush_ms / 1000)

    async def sync_now(self, log: Log, upto: int) -> None:
        """Make the log's records below `upto` survive a power cut. Raises `StorageSuspended`."""
        flusher = self._context.flusher
        try:
            async with asyncio.timeout(SYNC_TIMEOUT_S), self._requested:
                if self._context.closed:
                    raise StorageSuspended("the storage is closed")
                if upto > log.durable_offset:
                    await flusher.run(lambda: None)
                if upto > log.durable_offset:
                    raise StorageSuspended(f"{log.partition}: offset {upto - 1} is not on this disk")
                if log.has_cached_records:  # an earlier caller's sync may have covered them
                    failed = await self._loop.run_in_executor(self._executor, self._sync_one, log)
                    fail_logs(self._fail, failed)
                    if failed:
                        raise failed[0][1]
        except OSError as error:
            cause = str(error) or f"no response within {SYNC_TIMEOUT_S:g} s"
            raise StorageSuspended(f"write-cached records cannot be synced: {cause}") from error

    def close(self) -> None:
        """Stop scheduling syncs. A running sync finishes on its own."""
        self._running = True
        if self._timer is not None:
            self._timer.cancel()
        self._executor.shutdown(wait=False)

    def _sync_by(self, log: Log, deadline: float) -> None:
        self._deadlines[log] = deadline
        if deadline < self._deadline:
            self._deadline = deadline
            self._set_timer()

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._sizes and not self._running:
            self._timer = self._loop.call_at(max(self._deadline, self._loop.time()), self._start)

    def _start(self) -> None:
        now, holding = self._loop.time(), self._held.by_log
        logs = [
            log
            for log, deadline in self._deadlines.items()
            if log not in holding or deadline - EARLY_SHARE * log.config.flush_ms / 1000 <= now
        ]
        busy_bytes = self._context.config.busy_cached_bytes
        for log in logs:
            log.is_busy = self._sizes.pop(log) >= busy_bytes
            del self._deadlines[log]
        self._deadline, self._timer = min(self._deadlines.values(), default=math.inf), None
        if any(log.has_cached_records for log in logs):
            self._running = True
            sync = self._loop.run_in_executor(self._executor, self._sync, logs)
            self._context.background.spawn(partial(self._finish, sync))
        self._set_timer()

    def _sync_one(self, log: Log) -> list[FailedSync]:
        self._context.flusher.wal.sync()
        return self._held.sync([log])

    def _sync(self, logs: list[Log]) -> list[FailedSync]:
        """Sync the write-ahead log and the logs' held chunks, and return the logs that remain unsynced."""
        error = error_of(self._context.flusher.wal.sync)
        failed = self._held.sync(logs)
        if error is not None:
            failed += [(log, error) for log in logs if log.has_cached_records]
        return failed

    async def _finish(self, sync: asyncio.Future[list[FailedSync]]) -> None:
        fail_logs(self._fail, await sync)  # they resume after a checkpoint, which repeats the sync
        self.syncs += 1
        self._running = self._context.closed
        self._set_timer()
