"""A thread that decompresses and compresses clients' batches, to keep that work off the event loop.

Only small requests are decompressed on the loop (`LoopBuffer`). Jobs of one owner (a connection) run in
submission order. Owners are served round-robin, so a client that sends expensive batches delays only itself.
The thread is started by the first job, and has one buffer for decompressed records.
"""

import asyncio
import errno
import logging
import mmap
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from engine.wire.compression import (
    DECOMPRESSED_BYTES_MAX,
    TooLarge,
    decompress_into,
    decompression_limit,
    describe_limit,
)
from engine.wire.varint import Buffer

KEPT_BYTES = 1024 * 1024
"""Bytes of the buffer that stay allocated between jobs; the rest is returned to the system."""
LOOP_REQUEST_BYTES_MAX = 32 * 1024
"""Requests up to this size are decompressed on the event loop, which is cheaper than a round trip to the thread."""
LOOP_DECOMPRESSED_BYTES_MAX = 256 * 1024
"""The most that the event loop decompresses per request; the remaining batches go to the thread."""

_logger = logging.getLogger("engine.partition")


Work = Callable[["DecompressionBuffer"], object]
Done = Callable[[object], None]


class DecompressionBuffer:
    """Memory for one job's decompressed records: what `decompress` returns is valid until the next call."""

    def __init__(self) -> None:
        # Pages are allocated on first write, which happens with the GIL released.
        self._memory = mmap.mmap(-1, DECOMPRESSED_BYTES_MAX)
        self._view = memoryview(self._memory)
        self._used_bytes = 0

    def decompress(self, codec: int, packed: Buffer) -> memoryview:
        """Decompress `packed` into the buffer, with the errors of `compression.decompress`."""
        size_max = decompression_limit(len(packed))
        try:
            size = decompress_into(codec, packed, self._view[:size_max])
        except TooLarge:
            self._used_bytes = size_max
            raise TooLarge(describe_limit(len(packed))) from None
        self._used_bytes = max(self._used_bytes, size)
        return self._view[:size]

    def clear(self) -> None:
        """Release the extra memory that an unusually large job used."""
        if self._used_bytes > KEPT_BYTES:
            try:
                self._memory.madvise(mmap.MADV_DONTNEED, KEPT_BYTES, DECOMPRESSED_BYTES_MAX - KEPT_BYTES)
            except OSError as error:
                if error.errno != errno.EINVAL:  # locked pages (--lock-memory) cannot be released
                    raise
        self._used_bytes = 0


class TooLargeForLoop(Exception):
    """The batch must be checked by the worker; nothing is known about its validity."""


class LoopBuffer:
    """Memory for the records that the loop decompresses for one request."""

    __slots__ = ("_budget_bytes", "_view")

    def __init__(self) -> None:
        self._view = memoryview(mmap.mmap(-1, LOOP_DECOMPRESSED_BYTES_MAX, flags=mmap.MAP_PRIVATE))
        self._budget_bytes = 0

    def begin_request(self, request_bytes: int) -> None:
        """Reset the decompression budget for the next request. Large requests get none."""
        self._budget_bytes = LOOP_DECOMPRESSED_BYTES_MAX if request_bytes <= LOOP_REQUEST_BYTES_MAX else 0

    @property
    def has_room(self) -> bool:
        return self._budget_bytes > 0

    def decompress(self, codec: int, packed: Buffer) -> memoryview:
        """Decompress `packed` into the buffer. Raises `TooLargeForLoop` if it exceeds the request's budget."""
        budget, self._budget_bytes = self._budget_bytes, 0  # damaged data may have taken all of it
        try:
            size = decompress_into(codec, packed, self._view[:budget])
        except TooLarge:
            raise TooLargeForLoop from None
        self._budget_bytes = budget - size
        return self._view[:size]


class BatchWorker:
    """The event loop's handle on the compression thread. Not thread-safe."""

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None
        self._lock = threading.Lock()
        self._queues: dict[object, deque[tuple[Work, Done]]] = {}
        self._finished_jobs: list[tuple[object, Done, object]] = []
        self._wake = threading.Lock()
        """Held while the thread is idle; releasing it wakes the thread."""
        self._wake.acquire()
        self._idle = True
        self._stopped = False
        self.owners: dict[object, int] = {}
        """The number of unfinished jobs of each owner."""
        self.loop_buffer = LoopBuffer()

    def submit(self, owner: object, work: Work, done: Done) -> None:
        """Run `work` on the thread after the owner's earlier jobs, then call `done` with its result on the
        loop.

        An exception from `work` is a bug: it is logged and passed to `done` as the result.
        """
        if self._loop is None:
            self._loop = asyncio.get_running_loop()
            threading.Thread(target=self._run, name="batch-worker", daemon=True).start()
        self.owners[owner] = self.owners.get(owner, 0) + 1
        with self._lock:
            self._queues.setdefault(owner, deque()).append((work, done))
            idle, self._idle = self._idle, False
        if idle:
            self._wake.release()

    async def run[T](self, owner: object, work: Callable[[DecompressionBuffer], T]) -> T:
        future: asyncio.Future[T] = asyncio.get_running_loop().create_future()

        def guarded(buffer: DecompressionBuffer) -> Callable[[], None]:
            try:
                result = work(buffer)
            except Exception as error:  # noqa: BLE001  # it is the caller's
                return partial(future.set_exception, error)
            return partial(future.set_result, result)

        def done(settle: object) -> None:
            if not future.done() and callable(settle):
                settle()

        self.submit(owner, guarded, done)
        return await future

    def stop(self) -> None:
        """Stop the thread after the current job, dropping queued jobs."""
        self._stopped = True
        with self._lock:
            self._queues.clear()
            idle, self._idle = self._idle, False
        if idle:
            self._wake.release()

    def _deliver(self) -> None:
        with self._lock:
            ended, self._finished_jobs = self._finished_jobs, []
        for owner, done, result in ended:
            left = self.owners[owner] - 1
            if left:
                self.owners[owner] = left
            else:
                del self.owners[owner]
            try:
                done(result)
            except Exception as error:  # noqa: BLE001  # the others that wait are none the worse for it
                assert self._loop is not None
                self._loop.call_exception_handler(
                    {"message": "a batch worker's callback failed", "exception": error}
                )

    # --- the thread ---

    def _run(self) -> None:
        buffer = DecompressionBuffer()
        while True:
            self._wake.acquire()
            while not self._stopped and self._run_next_job(buffer):
                pass
            if self._stopped:
                return

    def _run_next_job(self, buffer: DecompressionBuffer) -> bool:
        with self._lock:
            if not self._queues:
                self._idle = True
                return False
            owner = next(iter(self._queues))
            queue = self._queues.pop(owner)
            work, done = queue.popleft()
            if queue:
                self._queues[owner] = queue
        try:
            result = work(buffer)
        except Exception as error:
            _logger.exception("checking a batch failed; this is a bug in the broker")
            result = error
        buffer.clear()
        with self._lock:
            first = not self._finished_jobs
            self._finished_jobs.append((owner, done, result))
        if first:
            assert self._loop is not None
            with suppress(RuntimeError):  # the loop is already closed
                self._loop.call_soon_threadsafe(self._deliver)
        return True
