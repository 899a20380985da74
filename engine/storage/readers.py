"""The threads that read from the disk for the event loop (ADR 61).

A read on the loop either completes from memory or raises `NotCached`. `Readers.when_cached` then loads the missing
part on a thread and repeats the read, so the state of a log is only ever used on the loop.
"""

import asyncio
from collections import Counter, deque
from collections.abc import Callable, Hashable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from engine.base.errors import EngineError
from engine.storage.errors import StorageError

THREADS = 4
CLIENT_THREADS_MAX = 2
"""A client never takes every thread, because some reads are long, such as rebuilding an index."""
SCANS_MAX = 2
"""Replays of a log that run at a time. Each holds a buffer, and takes a part of every loop iteration."""
RELOADS_MAX = 32
"""How often one read loads the same data before it fails."""


class NotCached(EngineError):
    """A read would wait for the disk. It is no `StorageError`, because nothing has failed."""

    def __init__(
        self, key: Hashable, load: Callable[[], Any], install: Callable[[Any], object] = lambda _result: None
    ) -> None:
        """`key` identifies the missing data. `load` runs on a thread, and `install` gets its result on the loop."""
        self.key = key
        self.load = load
        self.install = install


class Readers:
    """Runs blocking reads on `THREADS` threads, taking one from each client in turn. Loop thread only.

    A client is any key, such as a connection or a log. Each client bounds the reads that it has pending.
    """

    def __init__(self) -> None:
        self.running = 0
        self.scans = asyncio.Semaphore(SCANS_MAX)
        self.on_unreadable: Callable[[str], object] = lambda _path: None
        """Called on any thread with the path of a file that the disk failed to read."""
        self._executor = ThreadPoolExecutor(THREADS, "storage-reader")
        self._queues: dict[Hashable, deque[tuple[Callable[[], Any], asyncio.Future[Any]]]] = {}
        self._loading: dict[Hashable, asyncio.Future[Any]] = {}
        self._is_stopped = False
        self._running: Counter[Hashable] = Counter()
        self._waiters: Counter[Hashable] = Counter()

    def run[T](self, client: Hashable, work: Callable[[], T]) -> asyncio.Future[T]:
        """Run `work` on a thread in the client's turn. Cancelling the future drops work that has not started."""
        done: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._queues.setdefault(client, deque()).append((work, done))
        self._start_next()
        return done

    async def when_cached[T](self, client: Hashable, read: Callable[[], T]) -> T:
        """Return `read()`, loading whatever it misses. It must be safe to repeat after `NotCached`.

        Raises the errors of `read`, and `OSError` or `StorageError` if loading fails.
        """
        loads: Counter[Hashable] = Counter()
        errors: dict[Hashable, Exception] = {}
        while True:
            try:
                return read()
            except NotCached as raised:
                miss = raised.with_traceback(None)
            if miss.key in errors:
                raise errors.pop(miss.key)
            loads[miss.key] += 1
            if loads[miss.key] > RELOADS_MAX:
                raise StorageError("records are evicted before they can be read: give the broker more memory")
            try:
                await self.load(client, miss)
            except (OSError, StorageError) as error:
                errors[miss.key] = error  # irrelevant if retention or compaction has replaced the file

    async def load(self, client: Hashable, miss: NotCached) -> None:
        """Load the missing data. Concurrent reads of the same data share one load, which the last one cancels."""
        key = miss.key
        loading = self._loading.get(key)
        if loading is None or loading.done():
            loading = self._loading[key] = self.run(client, miss.load)
        self._waiters[key] += 1
        try:
            await asyncio.wait((loading,))
        finally:
            self._waiters[key] -= 1
            if not self._waiters[key]:
                del self._waiters[key]
                self._loading.pop(key).cancel()
        miss.install(loading.result())

    def stop(self, *, wait: bool) -> None:
        """Fail the reads that have not started, and stop the threads."""
        self._is_stopped = True
        self._executor.shutdown(wait=wait)

    def _start_next(self) -> None:
        while self.running < THREADS:
            client = next((each for each in self._queues if self._running[each] < CLIENT_THREADS_MAX), None)
            if client is None:
                return
            queue = self._queues.pop(client)
            work, done = queue.popleft()
            if queue:
                self._queues[client] = queue
            if done.cancelled():
                continue
            if self._is_stopped:
                done.set_exception(StorageError("the storage is closed"))
                continue
            self.running += 1
            self._running[client] += 1
            done.get_loop().run_in_executor(self._executor, work).add_done_callback(
                partial(self._finished, client, done)
            )

    def _finished(self, client: Hashable, done: asyncio.Future[Any], outcome: asyncio.Future[Any]) -> None:
        self.running -= 1
        self._running -= Counter((client,))
        error = outcome.exception()
        if not done.cancelled():
            if error is None:
                done.set_result(outcome.result())
            else:
                done.set_exception(error)
        self._start_next()
