"""An event loop on virtual time that runs several simulated processes, any of which can be killed between two callbacks."""

import asyncio
import heapq
import itertools
import random
from collections import deque
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from typing import Any

from engine.controller.errors import ControllerError
from engine.controller.runtime import Controller

ITERATIONS_MAX = 10_000
"""The most loop iterations at one instant."""


class Process:
    """The owner of the callbacks and tasks that are started through `run`, and of all that those start."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.alive = True
        self.is_paused = False
        self.deferred: list[_Handle] = []
        """The callbacks that became due during a pause."""
        self.after_step: Callable[[], None] | None = None
        """Called after each loop iteration in which this process ran and survived."""
        self.run_job: Callable[[Callable[[], None]], None] = lambda job: job()
        """Runs the work of a thread when it is due; a stalled disk holds it back."""
        self.context = Context()
        self.context.run(CURRENT.set, self)

    def run(self, function: Callable[..., Any], *args: object) -> Any:
        return self.context.copy().run(function, *args)


CURRENT: ContextVar[Process] = ContextVar("process")


class _Handle:
    __slots__ = ("args", "callback", "context")

    def __init__(self, callback: Callable[..., object], args: tuple, context: Context | None) -> None:
        self.callback: Callable[..., object] | None = callback
        self.args = args
        self.context = copy_context() if context is None else context

    def cancel(self) -> None:
        self.callback = None


class _Task(asyncio.Task):
    """Hashed by its number instead of its address, so that a set of tasks is cancelled in a reproducible order."""

    def __init__(self, number: int, coroutine: Coroutine, **options: Any) -> None:
        self._number = number
        super().__init__(coroutine, **options)

    def __hash__(self) -> int:
        return self._number


class ProcessLoop(asyncio.AbstractEventLoop):
    """Skips the callbacks of dead processes. An unhandled exception in a live one ends the run.

    Work for a thread runs on the loop after a random delay, in order for each executor.
    """

    def __init__(self, seed: int) -> None:
        self.now = 0.0
        self.io_delay_max_s = 0.005
        self._random = random.Random(seed)
        self._ready: deque[_Handle] = deque()
        self._timers: list[tuple[float, int, _Handle]] = []
        self._iterations = 0
        self._order = itertools.count()
        self._busy_until: dict[object, float] = {}
        self._tasks: dict[asyncio.Task, None] = {}
        self._error: BaseException | None = None

    def simulate(self, main: Coroutine) -> None:
        """Run `main` to its end, and raise what it or any live process raised."""
        asyncio._set_running_loop(self)
        try:
            task = Process("world").run(self.create_task, main)
            while not task.done() and self._error is None:
                self._iterate()
            if self._error is not None:
                raise self._error
            task.result()
        finally:
            self._unwind()
            asyncio._set_running_loop(None)

    def _iterate(self) -> None:
        ready, timers = self._ready, self._timers
        self._iterations += 1
        if not ready and timers[0][0] > self.now:
            self.now, self._iterations = timers[0][0], 0
        assert self._iterations < ITERATIONS_MAX, "livelock: callbacks keep running while no time passes"
        while timers and timers[0][0] <= self.now:
            ready.append(heapq.heappop(timers)[2])
        ran: dict[Process, None] = {}
        for _ in range(len(ready)):
            handle = ready.popleft()
            if handle.callback is not None and (process := handle.context[CURRENT]).alive:
                if process.is_paused:
                    process.deferred.append(handle)
                    continue
                ran[process] = None
                try:
                    handle.context.run(handle.callback, *handle.args)
                except Exception:
                    if process.alive:
                        raise
        for process in ran:
            if process.alive and process.after_step is not None:
                process.after_step()

    def _unwind(self) -> None:
        """End the remaining coroutines now; the garbage collector would run their cleanup during another simulation."""
        while self._tasks:
            coroutine = self._tasks.popitem()[0].get_coro()
            with suppress(Exception, asyncio.CancelledError):
                while True:
                    coroutine.throw(asyncio.CancelledError())

    def _task_ended(self, task: asyncio.Task) -> None:
        self._tasks.pop(task, None)
        error = None if task.cancelled() else task.exception()
        if error is None or isinstance(error, ControllerError):
            return
        if task.get_coro().__qualname__ != Controller.start.__qualname__:  # `Cluster.start` awaits that task
            self.fail(error)

    def fail(self, error: BaseException) -> None:
        """End the run with `error`, unless the calling process is dead. The engine cannot catch it."""
        process = CURRENT.get(None)
        if process is not None and process.alive:
            self._error = self._error or error

    async def pause(self, process: Process, seconds: float) -> None:
        """Run none of the process's callbacks for this long, as between SIGSTOP and SIGCONT."""
        process.is_paused = True
        await asyncio.sleep(seconds)
        process.is_paused = False
        self._ready.extendleft(reversed(process.deferred))
        process.deferred.clear()

    def io_delay_s(self) -> float:
        return self._random.uniform(0.0001, self.io_delay_max_s)

    # The methods of an event loop.

    def time(self) -> float:
        return self.now

    def get_debug(self) -> bool:
        return False

    def is_closed(self) -> bool:
        return False

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if "exception" in context and "future" not in context:
            self.fail(context["exception"])

    def call_soon(self, callback, *args, context=None):
        handle = _Handle(callback, args, context)
        self._ready.append(handle)
        return handle

    call_soon_threadsafe = call_soon

    def call_at(self, when, callback, *args, context=None):
        handle = _Handle(callback, args, context)
        heapq.heappush(self._timers, (when, next(self._order), handle))
        return handle

    def call_later(self, delay, callback, *args, context=None):
        handle = _Handle(callback, args, context)
        heapq.heappush(self._timers, (self.now + delay, next(self._order), handle))
        return handle

    def create_future(self):
        return asyncio.Future(loop=self)

    def create_task(self, coro, *, name=None, context=None):
        task = _Task(next(self._order), coro, loop=self, name=name, context=context)
        self._tasks[task] = None
        task.add_done_callback(self._task_ended)
        return task

    def run_in_executor(self, executor, func, *args):
        future = self.create_future()

        def work() -> None:
            try:
                result = func(*args)
            except Exception as error:
                if not future.done():
                    future.set_exception(error)
            else:
                if not future.done():
                    future.set_result(result)

        when = self.now + self.io_delay_s()
        if executor is not None:
            when = self._busy_until[executor] = max(when, self._busy_until.get(executor, 0.0))
        self.call_at(when, CURRENT.get().run_job, work)
        return future
