"""Divides the process's open-file limit between storage and the connections of all listeners.

Descriptors are counted by the operating system, so that workers' pipes and outgoing connections need no bookkeeping. The cache of
segment files gets what the rest leaves, and shrinks as connections arrive. At its minimum, listeners refuse connections in the order
of `Priority`, and the last free descriptors remain for the WAL, checkpoints and compaction.
"""

import asyncio
import resource
import sys
import time
from collections.abc import Callable
from enum import IntEnum
from typing import Protocol

from engine.base import platform
from engine.base.tasks import BackgroundTask
from engine.net.conditions import DESCRIPTORS_RESERVED

SHARES = 128
SHARE_MIN, SHARE_MAX = 3, 64
"""Reserves are multiples of a share: the limit divided by `SHARES`, within these bounds."""
CACHE_SHARES_MIN = 3
INTERVAL_S = 2.0
COUNTING_DUTY = 0.02
"""The fraction of time that counting for new connections may take. Before Linux 6.2, it lists all descriptors."""


class Priority(IntEnum):
    """A kind of listener. The value is the number of shares that its connections must leave free.

    This includes about three descriptors per listener for refused connections that are being closed.
    """

    CLIENT = 9
    ADMIN = 7
    PEER = 4


class FileCache(Protocol):
    """Open files that can be closed and reopened on demand."""

    @property
    def open_count(self) -> int:
        """The number of descriptors, including those of evicted files that are still in use."""

    def limit_to(self, descriptors: int) -> None:
        """Evict files, now and later, to stay within `descriptors`."""


def _soft_limit() -> int:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return sys.maxsize if limit == resource.RLIM_INFINITY else limit


class DescriptorBudget:
    """Admits connections and sizes the file cache. Until `start`, it admits all. Event loop thread only."""

    def __init__(
        self, limit: Callable[[], int] = _soft_limit, count: Callable[[], int] = platform.open_file_count
    ) -> None:
        self._read_limit = limit
        self._read_count = count
        self._cache: FileCache | None = None
        self._limit = self._share = 0
        self._others = 0
        """The descriptors outside the cache at the last count, plus the connections admitted since."""
        self._next_count_s = 0.0
        self._task = BackgroundTask(self._run, "descriptor budget")

    def start(self, cache: FileCache) -> None:
        self._cache = cache
        self.rebalance()
        self._task.start()

    async def stop(self) -> None:
        self._cache = None
        await self._task.stop()

    def admit(self, priority: Priority) -> bool:
        """Make room for one connection, or report its refusal and return False."""
        cache = self._cache
        if cache is None:
            return True
        if self._others + cache.open_count > self._limit // 2 and time.monotonic() >= self._next_count_s:
            self._count(cache)
        if self._free_after_resize(cache, self._others + 1) >= priority * self._share:
            self._others += 1
            return True
        DESCRIPTORS_RESERVED.report(
            "",
            f"it uses {self._others + cache.open_count} of {self._limit} file descriptors, "
            "and keeps the rest for storage and other brokers",
        )
        return False

    def rebalance(self) -> None:
        """Resize the cache after descriptors were closed, or opened by anything but a listener."""
        if (cache := self._cache) is not None:
            self._count(cache)
            self._free_after_resize(cache, self._others)
            if self._cache_allowance(self._others) > (CACHE_SHARES_MIN + 1) * self._share:
                DESCRIPTORS_RESERVED.clear()

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(INTERVAL_S)
            self.rebalance()

    def _count(self, cache: FileCache) -> None:
        began_s = time.thread_time()
        self._limit = self._read_limit()
        self._share = min(max(self._limit // SHARES, SHARE_MIN), SHARE_MAX)
        try:
            count = self._read_count()
        except FileNotFoundError:  # without /proc, only the operating system limits connections
            count = cache.open_count
        except OSError:  # listing descriptors needs one
            count = self._limit
        self._others = count - cache.open_count
        self._next_count_s = time.monotonic() + (time.thread_time() - began_s) / COUNTING_DUTY

    def _cache_allowance(self, others: int) -> int:
        return self._limit - others - Priority.CLIENT * self._share

    def _free_after_resize(self, cache: FileCache, others: int) -> int:
        """Limit the cache, given `others` descriptors in use, and return how many are neither open nor reserved for it."""
        minimum = CACHE_SHARES_MIN * self._share
        # A share less, because threads open files before they evict others.
        cache.limit_to(max(self._cache_allowance(others) - self._share, minimum))
        return self._limit - others - max(cache.open_count, minimum)


DESCRIPTORS = DescriptorBudget()
"""The budget of this process."""
