"""Helpers to run and cancel background tasks, and to resolve futures that may have been cancelled."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from types import coroutine
from typing import Any, TypeAlias

_Job: TypeAlias = tuple[Callable[..., Awaitable[object]], tuple[object, ...]]

IDLE_TASKS_MAX = 256
"""The most idle tasks that a `TaskPool` keeps. Each takes about 1 KiB."""


async def end_tasks(*tasks: asyncio.Future[Any] | None) -> None:
    """Cancel each task in turn and wait for it to end, skipping None. Raises the error of a task that had failed."""
    for task in tasks:
        if task is not None:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task


def settle[T](future: asyncio.Future[T], result: T) -> None:
    """Set the future's result, unless it is already done or cancelled."""
    if not future.done():
        future.set_result(result)


async def shielded[T](work: Awaitable[T]) -> T:
    """Await `work`, which continues if the caller is cancelled.

    Use this instead of `asyncio.shield`, which since Python 3.14 logs a later error of `work` even if
    another waiter or its owner handles it.
    """
    future = asyncio.ensure_future(work)
    if not future.done():
        await asyncio.wait([future])
    return future.result()


async def enter_task() -> None:
    """Move a job that `TaskPool.start_inline` started into its task. Returns at once if it already runs in one."""
    if asyncio.current_task() is None:
        await asyncio.sleep(0)


class BackgroundTask:
    """Runs one coroutine function in the background, at most once at a time."""

    def __init__(self, run: Callable[[], Coroutine[Any, Any, object]], name: str | None = None) -> None:
        self._run = run
        self._name = name
        self._task: asyncio.Task[object] | None = None

    def start(self) -> None:
        """Start the coroutine, unless it is running."""
        if self._task is None or self._task.done():
            self._task = asyncio.get_running_loop().create_task(self._run(), name=self._name)

    async def stop(self) -> None:
        """Cancel the coroutine and wait until it has ended. Raises the error that it failed with, if any."""
        task, self._task = self._task, None
        await end_tasks(task)


class TaskSet:
    """Keeps references to running tasks, which the event loop does not, so that they can be cancelled together."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[Any]] = set()

    def __len__(self) -> int:
        return len(self._tasks)

    def spawn[T](self, coroutine: Coroutine[Any, Any, T], name: str | None = None) -> asyncio.Task[T]:
        """Run a coroutine as a task of this set. The event loop logs an error that nothing retrieves."""
        task = asyncio.get_running_loop().create_task(coroutine, name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def cancel(self) -> None:
        """Cancel all tasks without waiting for them."""
        for task in self._tasks:
            task.cancel()

    async def wait(self) -> None:
        """Wait until the tasks that are running now have ended."""
        if self._tasks:
            await asyncio.wait(self._tasks)

    async def stop(self) -> None:
        """Cancel all tasks and wait until they have ended."""
        self.cancel()
        await self.wait()


class OwnedFuture[T](asyncio.Future[T]):
    """A future that its owner always completes, even at shutdown. Its waiter therefore need not be cancellable, and an
    inline job of a `TaskPool` waits for it without a task.
    """

    __slots__ = ()


class TaskPool:
    """Runs short jobs in reused tasks, because creating and ending a task costs more than such a job.

    A job has its task to itself, so timeouts and cancellation work as usual. Jobs start in order, in the next
    loop iteration. They see the context variables of the pool's creator, and a task is not reused after a job
    that failed, was cancelled or left a variable set. A job must not keep a reference to its task.
    """

    __slots__ = ("_context", "_idle", "_loop", "_tasks")

    def __init__(self, loop: asyncio.AbstractEventLoop, tasks: set[asyncio.Task[None]]) -> None:
        """The pool keeps its tasks, idle ones included, in `tasks`. The caller cancels them at shutdown."""
        self._loop = loop
        self._tasks = tasks
        self._context = copy_context()
        self._idle: list[asyncio.Future[_Job]] = []

    def start(self, function: Callable[..., Awaitable[object]], *args: object) -> None:
        """Run ``await function(*args)`` in an idle task, or in a new one if none is idle."""
        while self._idle:
            next_job = self._idle.pop()
            if not next_job.cancelled():
                next_job.set_result((function, args))
                return
        task = self._loop.create_task(self._run_jobs(function, args), context=self._context.copy())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def start_inline(self, function: Callable[..., Coroutine[Any, Any, None]], *args: object) -> None:
        """Like `start`, but if called from a loop callback, run the job right there until it first suspends
        on anything but an `OwnedFuture`.

        Before that point the job has no task. It must not use a timeout, set a context variable, or await a
        future that others await; `enter_task` lifts these restrictions.
        """
        if (
            asyncio.current_task(self._loop) is not None
        ):  # the job would mistake the caller's task for its own
            self.start(function, *args)
            return
        self._run_inline(function(*args))

    def _run_inline(self, job: Coroutine[Any, Any, None], _completed: object = None) -> None:
        for awaited in job.__await__():
            if isinstance(awaited, OwnedFuture):
                awaited.add_done_callback(partial(self._run_inline, job))
            else:
                self.start(_resume, job, awaited)
            return

    async def _run_jobs(self, function: Callable[..., Awaitable[object]], args: tuple[object, ...]) -> None:
        task = asyncio.current_task()
        assert task is not None
        while True:
            await function(*args)
            if task.cancelling() or copy_context() != self._context or len(self._idle) >= IDLE_TASKS_MAX:
                return
            del function, args  # an idle task must not keep its last job's memory
            next_job = self._loop.create_future()
            self._idle.append(next_job)
            function, args = await next_job


@coroutine
def _resume(job: Coroutine[Any, Any, None], awaited: object) -> Generator[object]:
    """Continue, in the current task, a job that suspended on `awaited` outside any task."""
    with suppress(StopIteration):
        if isinstance(awaited, asyncio.Future) and awaited.done():  # saves a loop iteration
            awaited = job.send(None)
        while True:
            try:
                yield awaited
            except BaseException as error:  # noqa: BLE001  # the job handles it, even a cancellation
                awaited = job.throw(error)
            else:
                awaited = job.send(None)
