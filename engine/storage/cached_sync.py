"""Background syncs that bound the loss under write caching to `flush.ms` or `flush.bytes` per log.

Acknowledgements do not wait for them. One sync runs at a time, on a dedicated thread so that a long
checkpoint cannot delay it. If the disk cannot keep up, both bounds stretch to the duration of one sync.

All logs share the write-ahead log, so the first to reach a bound has every log's records synced.
"""

import asyncio
import math
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from engine.storage.context import StorageContext
from engine.storage.disk import error_of
from engine.storage.errors import StorageSuspended
from engine.storage.log import Log
from engine.storage.segment_sync import FailLog, fail_logs

SYNC_TIMEOUT_S = 10.0


class CachedSync:
    """The scheduler of syncs for write-caching logs. Loop thread only; deadlines use the loop's clock."""

    def __init__(self, context: StorageContext, fail: FailLog) -> None:
        self._context = context
        self._fail = fail
        self._loop = context.loop
        self._sizes: dict[Log, int] = {}
        """The bytes that each log has cached since the last sync began."""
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
            self._sync_by(0.0)
        elif not before:
            self._sync_by(self._loop.time() + log.config.flush_ms / 1000)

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
                    await self._loop.run_in_executor(self._executor, flusher.wal.sync)
        except OSError as error:
            cause = str(error) or f"no response within {SYNC_TIMEOUT_S:g} s"
            raise StorageSuspended(f"write-cached records cannot be synced: {cause}") from error

    def close(self) -> None:
        """Stop scheduling syncs. A running sync finishes on its own."""
        self._running = True
        if self._timer is not None:
            self._timer.cancel()
        self._executor.shutdown(wait=False)

    def _sync_by(self, deadline: float) -> None:
        if deadline < self._deadline:
            self._deadline = deadline
            self._set_timer()

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._sizes and not self._running:
            self._timer = self._loop.call_at(max(self._deadline, self._loop.time()), self._start)

    def _start(self) -> None:
        logs = list(self._sizes)
        self._sizes, self._deadline, self._timer = {}, math.inf, None
        if any(log.has_cached_records for log in logs):
            self._running = True
            sync = self._loop.run_in_executor(self._executor, error_of, self._context.flusher.wal.sync)
            self._context.background.spawn(partial(self._finish, sync, logs))

    async def _finish(self, sync: "asyncio.Future[OSError | None]", logs: list[Log]) -> None:
        if (error := await sync) is not None:
            # They resume after a checkpoint, which repeats the sync.
            fail_logs(self._fail, [(log, error) for log in logs if log.has_cached_records])
        self.syncs += 1
        self._running = self._context.closed
        self._set_timer()
