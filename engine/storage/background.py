"""The storage's background threads and tasks. Closing the storage waits for them.

One thread syncs files; on an overloaded disk its queue can take minutes, so reads use `readers` instead.
Another examines files, writes the logs' tails, and creates and removes directories.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from engine.base.os_conditions import report_cause
from engine.storage.error_policy import Action, Operation, action_for
from engine.storage.errors import StorageError

logger = logging.getLogger(__name__)


class Background:
    """The sync thread, the metadata thread and the background tasks of one storage. Loop thread only."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._executor = ThreadPoolExecutor(1, "storage-background")
        self._metadata = ThreadPoolExecutor(1, "storage-metadata")
        self._tasks: set[asyncio.Task[None]] = set()
        self._retries: dict[Callable[[], Awaitable[None]], None] = {}
        self._retrying = asyncio.Lock()

    def run[T](self, work: Callable[[], T]) -> Awaitable[T]:
        """Run `work` on the sync thread, after the jobs already queued."""
        return self._loop.run_in_executor(self._executor, work)

    def run_metadata[T](self, work: Callable[[], T]) -> Awaitable[T]:
        """Run `work`, which syncs nothing, on the metadata thread, after the jobs already queued."""
        return self._loop.run_in_executor(self._metadata, work)

    def spawn(self, work: Callable[[], Awaitable[None]]) -> asyncio.Task[None]:
        """Start `work()` as a background task, logging disk errors."""
        task = asyncio.ensure_future(self._guard(work))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def attempt(self, work: Callable[[], Awaitable[None]]) -> None:
        """Run maintenance work. If it raises `OSError` or `StorageError`, each poll repeats it until it succeeds."""
        try:
            await work()
        except (OSError, StorageError) as error:
            if action_for(Operation.MAINTENANCE, error) is Action.RETRY:
                self.retry_later(work)
            raise

    def retry_later(self, work: Callable[[], Awaitable[None]]) -> None:
        """Have the next poll `attempt` the work. Equal callables are queued once."""
        self._retries[work] = None

    def poll(self) -> None:
        """Start the queued retries, unless earlier ones are in progress."""
        if self._retries and not self._retrying.locked():
            self.spawn(self.retry_now)

    async def retry_now(self) -> None:
        """Attempt each queued retry once."""
        async with self._retrying:
            retries, self._retries = self._retries, {}
            # Concurrently, because a flush that one of them awaits may need the checkpoint of another.
            await asyncio.gather(*(self._guard(partial(self.attempt, work)) for work in retries))

    @staticmethod
    async def _guard(work: Callable[[], Awaitable[None]]) -> None:
        try:
            await work()
        except (OSError, StorageError) as error:
            if not report_cause(error, "background work on the data directory"):
                logger.warning("background work failed: %s", error)

    async def finish_tasks(self, timeout_s: float) -> None:
        """Wait until the tasks started by now are done, at most `timeout_s`."""
        if self._tasks:
            await asyncio.wait(list(self._tasks), timeout=timeout_s)

    def stop(self, *, wait: bool) -> None:
        """Stop the threads once their queues are empty, blocking until then if `wait` is set."""
        self._executor.shutdown(wait=wait)
        self._metadata.shutdown(wait=wait)
