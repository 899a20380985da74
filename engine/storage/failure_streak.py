"""The backoff after failed disk calls, and the decision that a disk keeps failing. Pure."""

from math import inf

QUIET_S = 10.0
"""A streak ends after this long without a failure. A success does not end it, since the next write may fail again."""
PERSISTENT_S = 1.5
PERSISTENT_FAILURES = 3
BACKOFF_SHARE = 0.25
BACKOFF_MAX_S = 5.0


class FailureStreak:
    """The latest failures that were less than `QUIET_S` apart. Times are monotonic seconds."""

    def __init__(self) -> None:
        self._last = -inf
        self._duration_s = 0.0
        self._count = 0

    def add(self, now: float) -> None:
        """Count a failure."""
        if now - self._last < QUIET_S:
            self._duration_s += now - self._last
            self._count += 1
        else:
            self._duration_s, self._count = 0.0, 1
        self._last = now

    @property
    def backoff_s(self) -> float:
        """The time between two attempts. As a share of the streak's duration, it grows exponentially."""
        return min(self._duration_s * BACKOFF_SHARE, BACKOFF_MAX_S)

    def is_persistent(self, now: float) -> bool:
        """Return whether the streak continues, and is more than a brief error."""
        is_long = self._duration_s >= PERSISTENT_S and self._count >= PERSISTENT_FAILURES
        return is_long and now - self._last < QUIET_S
