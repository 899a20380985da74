"""A virtual-time event loop, clock and threadless flusher for deterministic tests.

When no callback is ready, time jumps to the next timer. Executor jobs run on the loop after a random delay
from `io_delay_s`. The loop does not support sockets.
"""

import asyncio
import random
import selectors

from engine.base.clock import ManualClock
from engine.storage.flusher import Flusher


class _JumpingSelector(selectors.SelectSelector):
    def __init__(self):
        super().__init__()
        self.loop = None

    def select(self, timeout=None):
        assert timeout is not None, "nothing is ready, nothing is scheduled: everybody waits for ever"
        self.loop.now += timeout
        return []


class VirtualLoop(asyncio.SelectorEventLoop):
    """An event loop that runs in virtual time. `seed` determines the simulated I/O delays."""

    def __init__(self, seed=0):
        self.now = 0.0
        self.random = random.Random(seed)
        selector = _JumpingSelector()
        super().__init__(selector)
        selector.loop = self

    def time(self):
        return self.now

    def io_delay_s(self):
        return self.random.uniform(0.0001, 0.005)

    def call_soon_threadsafe(self, callback, *args, context=None):
        return self.call_soon(callback, *args, context=context)

    def run_in_executor(self, executor, func, *args):
        future = self.create_future()

        def work():
            try:
                result = func(*args)
            except Exception as error:
                if not future.done():
                    future.set_exception(error)
            else:
                if not future.done():
                    future.set_result(result)

        self.call_later(self.io_delay_s(), work)
        return future


class LoopFlusher(Flusher):
    """A `Flusher` that runs on the timers of a `VirtualLoop` instead of a thread."""

    def start(self):
        return

    def hand_over(self, work):
        self._loop.call_later(self._loop.io_delay_s(), work)


class VirtualClock(ManualClock):
    """An engine `Clock` that follows an event loop's time."""

    def __init__(self, loop, wall_ms=1_700_000_000_000):
        super().__init__(wall_ms)
        self.monotonic = loop.time

    def steady_ms(self):
        return self._wall_ms + int(self.monotonic() * 1000)


def run_virtually(main, seed=0):
    """Run the coroutine function `main(loop)` on a new `VirtualLoop` and return its result."""
    loop = VirtualLoop(seed)
    try:
        asyncio.set_event_loop(loop)
        return loop.run_until_complete(main(loop))
    finally:
        asyncio.set_event_loop(None)
        loop.close()
