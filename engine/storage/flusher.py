"""Group commit: each flush takes what was appended during the previous one. The loop starts one at a time (ADR 70).

- Usually a flush is one write to the active write-ahead file. The loop builds the frames, and `WalWriter` writes them.
  The flusher thread does for a `Disk` that must see the call, or to sync write-cached frames too.
- Any other `Flush`, including the retry of a failed write, runs on the flusher thread. While large chunks keep
  arriving, that thread starts the next flush itself, because the disk would be idle until the loop does.

Either kind leaves the sync of its frames to `cached_sync` if it has only records of logs with write caching.
"""

import asyncio
import threading
import time
from collections.abc import Callable
from functools import partial
from queue import SimpleQueue
from typing import Any, TypeVar

# Modules, not names: their .pxd files bind the same names to C when compiled.
import engine.storage.log_tail as log_tail
import engine.storage.write_path as write_path
from engine.storage.chunk import Chunk, FlushedLog
from engine.storage.config import MIB, StorageConfig
from engine.storage.disk import PlainWrite, error_of
from engine.storage.errors import StorageError
from engine.storage.flush import Flush, FlushResult
from engine.storage.held_chunks import LOGS_MAX, HeldChunks
from engine.storage.key_value import Put
from engine.storage.wal import Wal, WalWrite
from engine.storage.wal_writer import WalWriter
from engine.storage.write_path import DIRECT, HELD, TAIL, TAIL_CHUNK_BYTES

T = TypeVar("T")
_Job = tuple[Callable[[], Any], "asyncio.Future[Any]"]

LOOP_FRAME_BYTES_MAX = 2 * MIB
"""The most record bytes that the loop copies into the frames of one flush."""
_SYNCED = PlainWrite.SYNCED


class Flusher:
    """The write queue of one shard.

    The flush in progress owns `_blocked` and the active file. The loop owns the rest, but changes `puts`, `queue`
    and its chunks under `lock` while they are `shared`.
    """

    __slots__ = (
        "_blocked",
        "_config",
        "_deferred_bytes_max",
        "_due_jobs",
        "_holding",
        "_in_flight",
        "_is_stopped",
        "_jobs",
        "_loop",
        "_on_crash",
        "_on_flushed",
        "_tails",
        "_thread",
        "_waits_since",
        "_work",
        "_writer",
        "held",
        "idle",
        "lock",
        "puts",
        "queue",
        "shared",
        "wake_scheduled",
        "wal",
    )

    def __init__(
        self,
        wal: Wal,
        tails: log_tail.Tails,
        config: StorageConfig,
        loop: asyncio.AbstractEventLoop,
        on_flushed: Callable[[FlushResult], None],
        on_crash: Callable[[Exception], None],
    ) -> None:
        self.queue: list[Chunk] = []
        self.puts: list[Put] = []
        self.lock = threading.Lock()
        self.shared = False
        """Whether the flusher thread may take from the queue."""
        self.idle = True
        """Whether no flush or job is in progress."""
        self.wake_scheduled = False
        self.wal = wal
        self.held = HeldChunks(tails.disk, tails.files)
        self._holding = self.held.by_log
        self._tails = tails
        self._config = config
        self._deferred_bytes_max = min(TAIL_CHUNK_BYTES, config.direct_write_bytes)
        self._loop = loop
        self._on_flushed = on_flushed
        self._on_crash = on_crash
        self._jobs: list[_Job] = []
        self._due_jobs: list[_Job] = []
        """The jobs that wait only for the flush in progress."""
        self._blocked: set[FlushedLog] = set()
        self._in_flight: tuple[WalWrite, FlushResult] | None = None
        """The frames that the loop has submitted, and the result if their write succeeds."""
        self._waits_since = 0.0
        """The earliest time (`time.perf_counter`) at which data for the next flush can have been queued."""
        self._is_stopped = False
        self._writer: WalWriter | None = None
        self._work: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        """At most one call for the flusher thread, or None to end it."""
        self._thread = threading.Thread(target=self._serve, name="storage-flusher", daemon=True)

    def start(self) -> None:
        """Start the threads. Raises `OSError`."""
        if self._tails.disk.plain_write() is not None:
            self._writer = WalWriter(self._loop, self._written)
        self._thread.start()

    async def stop(self, timeout_seconds: float) -> bool:
        """Flush the queue and end the threads. Return False if they may still use the files."""
        await asyncio.wait((self.run(lambda: None),), timeout=timeout_seconds)
        self._is_stopped = True
        self._work.put(None)
        if self._writer is not None and self._in_flight is None:
            self._writer.close()
        return self.idle

    def wake_soon(self) -> None:
        """Schedule a flush for the end of this event loop iteration, so that it covers all of the iteration's
        appends.
        """
        if self.idle and not self.wake_scheduled:
            self.wake_scheduled = True
            self._loop.call_soon(self._end_turn)

    def run(self, job: Callable[[], T]) -> "asyncio.Future[T]":
        """Run `job` on the thread after everything enqueued before, and return its result or exception."""
        future: asyncio.Future[T] = self._loop.create_future()
        self._jobs.append((job, future))
        self.wake_soon()
        return future

    def unblock(self, log: FlushedLog) -> None:
        """Accept the log's chunks again after a failure. To be called through `run`."""
        self._blocked.discard(log)

    # --- starting a flush ---

    def _end_turn(self) -> None:
        self.wake_scheduled = False
        self._waits_since = time.perf_counter()
        self._start_next()

    def _start_next(self) -> None:
        self.idle = self._is_stopped or not (self.queue or self.puts or self._jobs or self._due_jobs)
        if self.idle:
            return
        if not self._due_jobs:
            self._due_jobs, self._jobs = self._jobs, []
            if self.queue or self.puts:
                try:
                    self._start_flush()
                except Exception as error:  # noqa: BLE001  # as in `_serve`
                    self._on_crash(error)
                return
        jobs, self._due_jobs = self._due_jobs, []
        self.hand_over(partial(self._run_jobs, jobs))

    def _start_flush(self) -> None:
        result = self._take()
        write = self._plan_write(result)
        if write is None:
            self.shared = True
            self.hand_over(partial(self._flush_on_thread, result))
            return
        self._in_flight = write, result
        plain_write = self._tails.disk.plain_write()
        if self._writer is None or plain_write is None or self.wal.needs_full_sync(write):
            self.hand_over(partial(self._write_on_thread, write))
        else:
            syncs = plain_write is _SYNCED and not write.is_cached
            self._writer.submit(write.handle, b"".join(write.buffers), write.position, syncs)

    def _take(self) -> FlushResult:
        """Dequeue the puts, and chunks up to `flush_bytes_max` unless a job waits. Return the result if all succeed."""
        began = time.perf_counter()
        result = FlushResult(self.puts, began - self._waits_since)
        self.puts, self._waits_since = [], began
        bytes_max = self._config.flush_bytes_max
        for chunk in self.queue:
            chunk.is_open = False
            # A new segment's first frame is durable, so that recovery notices if its file disappears.
            chunk.cached = chunk.log.config.write_caching and chunk.segment.on_disk
            result.may_cache = result.may_cache and chunk.cached
            result.done.append(chunk)
            result.size += chunk.size
            if result.size >= bytes_max and not self._due_jobs:
                break
        del self.queue[: len(result.done)]
        self._choose_paths(result)
        return result

    def _choose_paths(self, result: FlushResult) -> None:
        available = self._tails.available_bytes()
        holding_count, direct_count = len(self._holding), 0
        for chunk in result.done:
            needed = log_tail.block_bytes(chunk.position, chunk.size)
            is_holding = result.may_cache and chunk.log in self._holding
            chunk.path = write_path.choose_path(
                self._config,
                chunk.size,
                chunk.cached,
                chunk.cached and chunk.log.is_busy,
                is_holding or (result.may_cache and holding_count < LOGS_MAX),
                needed < available and self._can_defer(chunk),
                self.wal.is_bypassed,
                direct_count,
            )
            if chunk.path is TAIL:
                chunk.deferred = b"".join(chunk.buffers)
                available -= needed
            elif chunk.path is DIRECT:
                direct_count += 1
            elif chunk.path is HELD and not is_holding:
                holding_count += 1

    def _can_defer(self, chunk: Chunk) -> bool:
        """Return whether the chunk's segment write can be deferred.

        The segment must be active, or a later chunk of the same log could be written first.
        """
        segment = chunk.segment
        return segment.is_active and segment.on_disk and not (self._blocked and chunk.log in self._blocked)

    def _plan_write(self, result: FlushResult) -> WalWrite | None:
        """Return the one write that the flush consists of, or None if it needs other calls too."""
        if result.size > LOOP_FRAME_BYTES_MAX or (self._holding and not result.may_cache):
            return None
        entries = []
        for chunk in result.done:
            if chunk.path is not TAIL:
                return None
            entries.append(chunk.entry())
        if result.puts:
            entries += [put.entry for put in result.puts]
        return self.wal.plan(entries, result.may_cache)

    def _flush(self, result: FlushResult) -> FlushResult:
        Flush(self._tails.disk, self.wal, self._tails.files, self.held, self._config, self._blocked).run(
            result
        )
        return result

    # --- completing it ---

    def _written(self, error: OSError | None, took_s: float) -> None:
        assert self._in_flight is not None
        write, result = self._in_flight
        self._in_flight = None
        result.took_s = took_s
        if error is None:
            result.lsn = self.wal.complete(write)
            self._finish(result)
        else:
            self.hand_over(partial(self._retry_on_thread, result))

    def _deliver(self, flushed: FlushResult) -> None:
        self._on_flushed(flushed)

    def _finish(self, flushed: FlushResult) -> None:
        self.shared = False
        try:
            self._deliver(flushed)
        finally:
            self._start_next()  # only now do the tails have the chunks that precede the next ones

    def _settle(self, outcomes: list[tuple["asyncio.Future[Any]", object, Exception | None]]) -> None:
        for future, value, error in outcomes:
            if future.cancelled():
                continue
            if error is None:
                future.set_result(value)
            else:
                future.set_exception(error)
        self._start_next()

    # --- the flusher thread ---

    def hand_over(self, work: Callable[[], None]) -> None:
        """Have the thread call `work`. The simulator, which has no threads, overrides this."""
        self._work.put(work)

    def _serve(self) -> None:
        try:
            while (work := self._work.get()) is not None:
                work()
                del work  # or its records would stay in memory while the thread waits
        except Exception as error:  # noqa: BLE001  # whatever it is, the loop must hear of it: nothing is flushed any more
            self._loop.call_soon_threadsafe(self._on_crash, error)

    def _write_on_thread(self, write: WalWrite) -> None:
        began = time.perf_counter()
        error = error_of(partial(self.wal.perform, write))
        self._loop.call_soon_threadsafe(self._written, error, time.perf_counter() - began)

    def _retry_on_thread(self, result: FlushResult) -> None:
        self.wal.abandon()
        self._loop.call_soon_threadsafe(self._finish, self._flush(result))

    def _flush_on_thread(self, result: FlushResult) -> None:
        self._flush(result)
        with self.lock:
            following = self._take() if self._can_continue(result) else None
        if following is None:
            self._loop.call_soon_threadsafe(self._finish, result)
        else:
            self._loop.call_soon_threadsafe(self._deliver, result)
            self.hand_over(partial(self._flush_on_thread, following))

    def _can_continue(self, flushed: FlushResult) -> bool:
        """Return whether the next flush needs this thread, and nothing that the loop must do first."""
        if self._jobs or self._due_jobs or self._is_stopped or flushed.failures or flushed.puts:
            return False
        if flushed.framed:
            return False
        for chunk in flushed.done:
            if chunk.path is TAIL:
                return False
        return bool(self.queue) and self.queue[0].size >= self._deferred_bytes_max

    def _run_jobs(self, jobs: list[_Job]) -> None:
        outcomes: list[tuple[asyncio.Future[Any], object, Exception | None]] = []
        for job, future in jobs:
            try:
                outcomes.append((future, job(), None))
            except (OSError, StorageError) as error:
                outcomes.append((future, None, error))
        self._loop.call_soon_threadsafe(self._settle, outcomes)
