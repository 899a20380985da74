"""The time that all clients together get in one event loop iteration, and the order in which they get it (ADR 64).

Raft's messages and timers are not clients' work, so they run in every iteration. Compiled (`turns.pxd`).
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Generator
from typing import Any, Protocol

# Import the module, not its names: when compiled, its .pxd binds the same names to C.
import engine.net.traffic as net_traffic
from engine.base.clock import Clock

BUDGET_S = 0.003
"""The time per iteration for new work. Work that outlasted a turn gets as much again, so neither starves the other."""
TIME_SLICE_S = 0.001
"""The length of a turn. A step that has started is never interrupted."""
CROWD = 16
"""With more waiting jobs than this, turns are shorter, down to a tenth."""
BATCH_CONNECTIONS_MIN = 4
"""Serving fewer connections together gains less than its loop iteration costs."""
_BATCH_CONNECTIONS_MAX = 32
"""Responses are sent after at most this many connections were served."""
PROBE_INTERVAL_READS = 64
"""Under low load, one of this many reads starts a batch, to detect rising load."""
# C numbers when compiled.
_BUDGET_S, _TIME_SLICE_S, _CROWD = BUDGET_S, TIME_SLICE_S, CROWD


class Job(Protocol):
    """Work that waits for a turn. It is queued at most once, which bounds the queues."""

    def take_turn(self) -> None:
        """Work for about one time slice, and report the time with `Turns.end` or `Turns.charge`."""


class Turns:
    """The scheduler of one shard's client work. Event loop thread only."""

    __slots__ = (
        "_continuing",
        "_current",
        "_deadline",
        "_is_scheduled",
        "_loop",
        "_new",
        "_reads_until_batch",
        "_send_responses",
        "_spent_s",
        "now",
        "traffic",
    )

    def __init__(
        self, loop: asyncio.AbstractEventLoop, clock: Clock, send_responses: Callable[[], None]
    ) -> None:
        self._loop = loop
        self.now = clock.monotonic
        self._send_responses = send_responses
        self._new: deque[Job] = deque()
        self._continuing: deque[Job] = deque()
        self._current: Job | None = None
        self._is_scheduled = False
        self._spent_s = 0.0
        """The work since the queues were last served. Less than a time slice of it is from earlier iterations."""
        self._deadline = 0.0
        self._reads_until_batch = PROBE_INTERVAL_READS
        self.traffic = net_traffic.TrafficTable(clock.monotonic)

    def admits(self, job: Job) -> bool:
        """Return whether `job` may work now. Otherwise it must `enqueue` itself."""
        return job is self._current or (self._spent_s < _BUDGET_S and not self._new)

    def is_batching(self) -> bool:
        """Count a read, and return whether its requests should wait until all ready sockets are read.

        Batching avoids alternating between the kernel, TLS and the handlers for each request, which evicts
        their code from the CPU caches.
        """
        if self._reads_until_batch:
            self._reads_until_batch -= 1
            return False
        return True

    def is_crowded(self) -> bool:
        """Return whether more than `_CROWD` jobs are queued."""
        return len(self._new) + len(self._continuing) > _CROWD

    def enqueue(self, job: Job) -> None:
        """Give a turn to a job that has new work."""
        self._new.append(job)
        self._schedule()

    def enqueue_again(self, job: Job) -> None:
        """Give another turn to a job that used up its last one."""
        self._continuing.append(job)
        self._schedule()

    def begin(self) -> float:
        """Start a time slice, and return the time for `end`."""
        now = self.now()
        waiting = len(self._new) + len(self._continuing) if self._is_scheduled else 0
        self._deadline = now + _TIME_SLICE_S * _CROWD / min(max(waiting, _CROWD), 10 * _CROWD)
        return now

    def is_slice_over(self) -> bool:
        return self.now() >= self._deadline

    def end(self, began: float, usage: net_traffic.Usage | None) -> None:
        now = self.now()
        self.charge(now - began, usage)

    def charge(self, seconds: float, usage: net_traffic.Usage | None = None) -> None:
        """Count work against the budget, and in the row `usage` of the traffic table."""
        self._spent_s += seconds
        if self._spent_s >= _TIME_SLICE_S:
            # Renew the budget, or it runs out in a later iteration and splits that one's Raft batch.
            self._schedule()
        if usage is not None:
            self.traffic.charge(usage, seconds)

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._loop.call_soon(self._run)

    def _run(self) -> None:
        if 0 < len(self._new) < BATCH_CONNECTIONS_MIN:
            self._reads_until_batch = PROBE_INTERVAL_READS
        continuing = len(self._continuing)
        try:
            self._serve(self._new, len(self._new))
            spent_s = self._spent_s
            self._serve(self._continuing, continuing)
            self._spent_s = spent_s
        finally:
            self._current, self._is_scheduled = None, False
            if self._new or self._continuing:
                self._schedule()

    def _serve(self, queue: deque[Job], count: int) -> None:
        """Give turns to the first `count` jobs, until the budget is spent."""
        self._spent_s = 0.0
        served = 0
        while served < count and self._spent_s < _BUDGET_S:
            job = self._current = queue.popleft()
            job.take_turn()
            self._current = None
            served += 1
            if not served % _BATCH_CONNECTIONS_MAX:
                self._send_responses()
        if served:
            self._send_responses()


class LoopTime:
    """An awaitable that measures the event loop time of `work`, excluding the time that it is suspended."""

    __slots__ = ("_clock", "_on_step", "_steps", "seconds")

    def __init__(
        self, work: Awaitable[Any], clock: Callable[[], float], on_step: Callable[[float], None] | None = None
    ) -> None:
        self._steps = work.__await__()
        self._clock = clock
        self._on_step = on_step
        self.seconds = 0.0

    def __await__(self) -> "Generator[Any, None, Any]":
        return self  # type: ignore[return-value]  # a generator would cost a small request a fifth more

    def __next__(self) -> object:
        began = self._clock()
        try:
            return next(self._steps)
        finally:
            seconds = self._clock() - began
            self.seconds += seconds
            if self._on_step is not None:
                self._on_step(seconds)

    def throw(self, error: BaseException) -> object:
        return self._steps.throw(error)

    def close(self) -> None:
        self._steps.close()
