"""The `Clock` interface, which lets tests and the simulator control time, and its implementations.

A host's wall clock can jump by hours: it is set manually, a virtual machine is restored, or the RTC battery
is dead at boot. A broker cannot tell whether the old or the new time is right. Age-based deletion therefore
uses the earlier of the two (`expiry_ms`), and a record timestamp is rejected only if it is invalid by both.
"""

import logging
import time
from collections.abc import Callable
from typing import Protocol

from engine.base import platform

_logger = logging.getLogger(__name__)

JUMP_MS = 60_000
"""A wall clock deviation of at least this size counts as a jump."""
JUMP_TRUSTED_AFTER_S = 24 * 3600.0
"""After a jump, the new time is trusted once it has persisted this long."""


class Clock(Protocol):
    """A source of time: `monotonic` for durations and `wall_ms` for timestamps."""

    behind_ms: int
    """How far `wall_ms` lagged `steady_ms` at the last call of `steady_ms`, or 0. Cheap to read on hot paths."""

    def monotonic(self) -> float:
        """Seconds since an arbitrary start; never goes back."""
        ...

    def wall_ms(self) -> int:
        """Milliseconds since the Unix epoch; may jump when the host's clock is set."""
        ...

    def steady_ms(self) -> int:
        """Return the wall clock time, ignoring any jump within the last day."""
        ...


def expiry_ms(clock: Clock) -> int:
    """Return the time to use for age-based deletion, so that a forward clock jump expires nothing early."""
    return min(clock.wall_ms(), clock.steady_ms())


def stamp_ms(clock: Clock) -> int:
    """Return the timestamp to store with data that expires by age, so that a backward clock jump expires
    nothing early.
    """
    return max(clock.wall_ms(), clock.steady_ms())


class SystemClock:
    """The host's clocks without jump detection, for short-lived uses."""

    monotonic = staticmethod(time.monotonic)
    behind_ms = 0

    def wall_ms(self) -> int:
        return time.time_ns() // 1_000_000

    def steady_ms(self) -> int:
        return self.wall_ms()


def since_boot_ms() -> int:
    """Return the milliseconds since the host booted, including time spent suspended."""
    return time.clock_gettime_ns(platform.BOOT_CLOCK) // 1_000_000


class SteadyClock(SystemClock):
    """The host's clocks with jump detection: `steady_ms` continues from the time before a jump."""

    def __init__(
        self,
        booted_ms: int | None = None,
        *,
        wall_ms: Callable[[], int] | None = None,
        since_boot_ms: Callable[[], int] = since_boot_ms,
    ) -> None:
        """`booted_ms` is the host's boot time as recorded by an earlier `SteadyClock`."""
        if wall_ms is not None:
            self.wall_ms = wall_ms  # type: ignore[method-assign]  # tests own time
        self._since_boot_ms = since_boot_ms
        self.booted_ms = self.wall_ms() - since_boot_ms() if booted_ms is None else booted_ms
        """The host's boot time according to the trusted clock."""
        self._jumped_boot_ms: int | None = None
        self._jump_seen_at_ms = 0
        self.on_change: Callable[[], None] | None = None
        """Called when `booted_ms` has changed permanently, by more than a small correction."""
        self._notified_ms = self.booted_ms

    @property
    def jump_ms(self) -> int:
        """How far the host's clock is ahead of the trusted one, or 0 if they agree."""
        steady_ms = self.steady_ms()
        return 0 if self._jumped_boot_ms is None else self.wall_ms() - steady_ms

    def steady_ms(self) -> int:
        since_boot_ms, wall_ms = self._since_boot_ms(), self.wall_ms()
        booted_ms = wall_ms - since_boot_ms
        if abs(booted_ms - self.booted_ms) < JUMP_MS:
            self._trust(booted_ms)  # small corrections
            return wall_ms
        if self._jumped_boot_ms is None or abs(booted_ms - self._jumped_boot_ms) >= JUMP_MS:
            self._jumped_boot_ms, self._jump_seen_at_ms = booted_ms, since_boot_ms
            _logger.warning(
                "the host's clock jumped by %+d s: for %g hours, or until it is set back, data expires only "
                "if it is old enough by both the old and the new time",
                (booted_ms - self.booted_ms) // 1000,
                JUMP_TRUSTED_AFTER_S / 3600,
            )
        elif since_boot_ms - self._jump_seen_at_ms >= JUMP_TRUSTED_AFTER_S * 1000:
            _logger.warning("the host's clock has kept its new time for a day; using it from now on")
            self._trust(booted_ms)
            return wall_ms
        steady_ms = self.booted_ms + since_boot_ms
        self.behind_ms = max(steady_ms - wall_ms, 0)
        return steady_ms

    def _trust(self, booted_ms: int) -> None:
        self.booted_ms, self._jumped_boot_ms, self.behind_ms = booted_ms, None, 0
        if abs(booted_ms - self._notified_ms) >= JUMP_MS // 4:
            self._notified_ms = booted_ms
            if self.on_change is not None:
                self.on_change()


class ManualClock:
    """A manually advanced clock for tests and the simulator."""

    def __init__(self, wall_ms: int = 1_700_000_000_000) -> None:
        self._monotonic = 0.0
        self._wall_ms = wall_ms
        self._jumped_ms = 0
        self.behind_ms = 0

    def monotonic(self) -> float:
        return self._monotonic

    def wall_ms(self) -> int:
        return self.steady_ms() + self._jumped_ms

    def steady_ms(self) -> int:
        return self._wall_ms + int(self._monotonic * 1000)

    def jump(self, seconds: float) -> None:
        """Simulate a jump of the wall clock, forward or backward."""
        self._jumped_ms += int(seconds * 1000)
        self.behind_ms = max(-self._jumped_ms, 0)

    def advance(self, seconds: float) -> None:
        """Advance the monotonic and wall clocks by `seconds` (≥ 0)."""
        self._monotonic += seconds
