"""The deadline that all requests of a command share."""

import time

from rpk.out.errors import TransientError

FIRST_RESPONSE_SHARE = 0.3


class Deadline:
    """The time after which a command stops waiting."""

    def __init__(self, seconds: float, retry_s: float | None = None) -> None:
        """retry_s: how long a single request is retried; None retries until the deadline."""
        self.seconds = seconds
        self.retry_s = retry_s
        self._end_s = time.monotonic() + seconds
        self.follows_progress = False
        """Whether `progress` restarts it, so that a bulk command continues against a slow, healthy peer."""
        self._completed: set[int] = set()

    def progress(self, work: object) -> None:
        """Record finished work. Repeating the same `work`, as polling does, is no progress."""
        if self.follows_progress and (key := hash(repr(work))) not in self._completed:
            self._completed.add(key)
            self._end_s = time.monotonic() + self.seconds

    def remaining_s(self, at_most_s: float | None = None) -> float:
        """Return the seconds left, up to `at_most_s`. The result is at least 1 ms, so that a socket timeout
        is never zero.
        """
        left = max(self._end_s - time.monotonic(), 0.001)
        return left if at_most_s is None else min(left, at_most_s)

    def request_timeout_s(self, least_s: float) -> float:
        """Return the timeout for one request: half of the time left, so that another broker can still be tried."""
        return self.remaining_s(max(self.remaining_s() / 2, least_s))

    def first_response_s(self, least_s: float) -> float:
        """Return the timeout for one of several brokers that has not responded yet. It is short, but grows with
        `--timeout`.
        """
        return self.remaining_s(max(self.seconds * FIRST_RESPONSE_SHARE, least_s))

    @property
    def is_expired(self) -> bool:
        """Whether the deadline has passed."""
        return time.monotonic() >= self._end_s

    def check(self, action: str) -> None:
        """Raise TransientError if the deadline has passed."""
        if self.is_expired:
            raise timed_out(action, self.seconds)


def timed_out(action: str, seconds: float) -> TransientError:
    """Return the error for a command that timed out."""
    return TransientError(
        f"timed out after {seconds:g}s: {action}",
        hint="increase --timeout if the cluster is slow; check its state with rpk cluster health",
        name="TIMED_OUT",
    )
