"""A timer queue without a clock: the caller sets deadlines, and polls for those that have passed."""

import heapq
from collections.abc import Hashable

REQUEUE_AHEAD_SECONDS = 1.0
"""Postponed entries are requeued this much early, so that the caller is not woken for each of them."""


class Timers[KeyT: Hashable]:
    """A set of deadlines, in seconds of the caller's monotonic clock, with sortable keys.

    Heartbeats postpone a deadline far more often than one expires, so postponing only updates a dict. The
    heap keeps the earlier entry, which is requeued when it is popped.
    """

    def __init__(self) -> None:
        self._deadlines: dict[KeyT, float] = {}
        self._queued: dict[KeyT, float] = {}
        self._heap: list[tuple[float, KeyT]] = []

    def __len__(self) -> int:
        return len(self._deadlines)

    def __contains__(self, key: KeyT) -> bool:
        return key in self._deadlines

    def set(self, key: KeyT, deadline: float) -> None:
        """Set the deadline of `key`, replacing any previous one."""
        self._deadlines[key] = deadline
        queued = self._queued.get(key)
        if queued is None or deadline < queued:
            self._queued[key] = deadline
            heapq.heappush(self._heap, (deadline, key))

    def postpone(self, key: KeyT, deadline: float) -> bool:
        """Move the deadline of `key` to a later time, which leaves `next_deadline` as it is. Return False, and
        change nothing, if the timer is not set or `deadline` is earlier.
        """
        current = self._deadlines.get(key)
        if current is None or deadline < current:
            return False
        self._deadlines[key] = deadline
        return True

    def cancel(self, key: KeyT) -> None:
        """Cancel the timer `key`, if it is set."""
        self._deadlines.pop(key, None)

    def next_deadline(self) -> float | None:
        """Return a lower bound of the next deadline, or None if there is none."""
        return self._heap[0][0] if self._heap else None

    def pop_due(self, now: float) -> KeyT | None:
        """Remove and return the earliest timer that is due at `now`, or None if there is none."""
        while self._heap and self._heap[0][0] <= now + REQUEUE_AHEAD_SECONDS:
            queued, key = self._heap[0]
            if queued > now and self._deadlines.get(key) == queued:
                return None
            heapq.heappop(self._heap)
            if self._queued.get(key) != queued:
                continue  # superseded by an earlier entry of the same key
            del self._queued[key]
            deadline = self._deadlines.get(key)
            if deadline is None:
                continue
            if deadline > now:
                self._queued[key] = deadline
                heapq.heappush(self._heap, (deadline, key))
                continue
            del self._deadlines[key]
            return key
        return None
