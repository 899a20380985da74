"""Bookkeeping that lets a periodic job visit only the objects that changed or are due, instead of all of them."""

import heapq
from collections.abc import Callable, Iterable

STALE_ENTRIES_MIN = 64
"""An agenda drops its superseded entries once they outnumber the current ones by this many."""


class ChangeFeed[T]:
    """The objects that changed, for any number of readers. Each reader gets an object once, however often it changed."""

    def __init__(self) -> None:
        self.recent: dict[T, None] = {}
        """The changes that no reader has taken yet. A hot path may update it directly."""
        self._unread: list[dict[T, None]] = []

    def add(self, changed: T) -> None:
        self.recent[changed] = None

    def subscribe(self) -> Callable[[], Iterable[T]]:
        """Return a function that returns the objects that changed since its last call."""
        reader = len(self._unread)
        self._unread.append({})

        def take() -> Iterable[T]:
            for unread in self._unread:
                unread.update(self.recent)
            self.recent.clear()
            changed, self._unread[reader] = self._unread[reader], {}
            return changed

        return take


class Agenda:
    """Integer keys, each with the earliest time at which it needs a visit."""

    def __init__(self) -> None:
        self._times: dict[int, int] = {}
        self._heap: list[tuple[int, int]] = []

    def schedule(self, key: int, time: int) -> None:
        """Make `key` due at `time`, unless it is due earlier already."""
        if key in self._times and self._times[key] <= time:
            return
        self._times[key] = time
        heapq.heappush(self._heap, (time, key))
        if len(self._heap) > 2 * len(self._times) + STALE_ENTRIES_MIN:
            self._heap = sorted((time, key) for key, time in self._times.items())

    def cancel(self, key: int) -> None:
        self._times.pop(key, None)

    def take_due(self, now: int) -> list[int]:
        """Remove and return the keys that are due at or before `now`, earliest first."""
        due = []
        while self._heap and self._heap[0][0] <= now:
            time, key = heapq.heappop(self._heap)
            if self._times.get(key) == time:
                del self._times[key]
                due.append(key)
        return due
