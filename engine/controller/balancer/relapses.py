"""The healthy period that a broker must complete after a failure, before leadership returns to it (ADR 63). Pure."""

from dataclasses import dataclass

PERIOD_MIN_S = 5.0
FAILURES_MAX = 7
"""The period stops doubling at this count, at 320 s."""
FORGET_ONE_S = 600.0
"""Each healthy stretch of this length takes one failure off the count."""
ENDED_S = 2.0
"""A failure is counted after this long without a symptom, when the report of a restarted broker has arrived."""


@dataclass(slots=True)
class _Failure:
    began_at: float
    seen_at: float
    is_excused: bool = False


class Relapses:
    """One broker's recent failures, as one observer saw them."""

    def __init__(self) -> None:
        self._count = 0
        self._healthy_since = 0.0
        self._failure: _Failure | None = None
        self._clean_start_ms = 0

    def observe(
        self, now: float, *, is_healthy: bool, is_excused: bool = False, clean_start_ms: int = 0
    ) -> None:
        """Record the broker's state. A failure does not count if it is ever excused, or ends in a clean start."""
        is_planned = clean_start_ms not in {0, self._clean_start_ms}
        self._clean_start_ms = clean_start_ms
        if not is_healthy:
            self._failure = self._failure or _Failure(now, now)
            self._failure.seen_at = now
        if (failure := self._failure) is None:
            return
        failure.is_excused |= is_excused or is_planned
        if now - failure.seen_at >= ENDED_S:
            self._failure = None
            if not failure.is_excused:
                forgotten = int((failure.began_at - self._healthy_since) / FORGET_ONE_S)
                self._count = min(max(self._count - forgotten, 0) + 1, FAILURES_MAX)
                self._healthy_since = failure.seen_at

    def is_recovering(self, now: float) -> bool:
        """Return whether the broker is failing, or has not completed its healthy period."""
        if self._failure is not None and not self._failure.is_excused:
            return True
        return self._count > 0 and now - self._healthy_since < PERIOD_MIN_S * (1 << (self._count - 1))
