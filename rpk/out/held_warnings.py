"""Defers warnings under `--format json`, so that the stderr of a failed command is one JSON object."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress

HOLD_S = 15.0
"""Longer than the default `--timeout`, so that the error of an unreachable cluster still parses."""
HOLD_AFTER_OUTPUT_S = 1.0
"""A command that has produced output either fails at once or keeps running."""
COUNT_MAX = 100


class HeldWarnings:
    """The warnings of one command. They wait until `release` or a deadline; from then on, none is held.

    lock: the reentrant lock that guards stderr. write: prints one warning, possibly from a timer thread.
    """

    def __init__(self, lock: threading.RLock, write: Callable[[str], None]) -> None:
        self._lock = lock
        self._write = write
        self._texts: list[str] = []
        self._is_holding = True
        self._hold_s = HOLD_S
        self._timer: threading.Timer | None = None

    def hold(self, text: str) -> bool:
        """Record a warning, and return whether it is held. If not, the caller prints it."""
        with self._lock:
            if len(self._texts) == COUNT_MAX:
                self.release()
                return False
            self._texts.append(text)
            if self._is_holding and self._timer is None:
                self._start_timer()
            return self._is_holding

    def shorten(self) -> None:
        """Switch to the deadline for a command that has produced output."""
        with self._lock:
            if self._hold_s > HOLD_AFTER_OUTPUT_S:
                self._hold_s = HOLD_AFTER_OUTPUT_S
                if self._is_holding and self._timer is not None:
                    self._timer.cancel()
                    self._start_timer()

    def release(self) -> None:
        """Print the held warnings."""
        # An unwritable stderr must not fail a command that has already made its change.
        with self._lock, suppress(OSError):
            for text in self.take() if self._is_holding else ():
                self._write(text)

    def take(self) -> list[str]:
        """Stop holding, and return the first `COUNT_MAX` warnings, printed or not."""
        with self._lock:
            self._is_holding = False
            if self._timer is not None:
                self._timer.cancel()
            return list(self._texts)

    def _start_timer(self) -> None:
        self._timer = threading.Timer(self._hold_s, self.release)
        self._timer.daemon = True
        self._timer.start()
