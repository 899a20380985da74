"""Defers warnings under `--format json`, so that the stderr of a failed command is one JSON object."""

import signal
import threading
from collections.abc import Callable
from contextlib import suppress

HOLD_S = 15.0
"""Longer than the default `--timeout`, so that the error of an unreachable cluster still parses."""
HOLD_AFTER_OUTPUT_S = 1.0
"""A command that has produced output either fails at once or keeps running."""
LAST_WRITE_S = 2.0
COUNT_MAX = 100


class HeldWarnings:
    """The warnings of one command. They wait until `release`, a deadline or a fatal signal; then none is held.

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
            if self._is_holding:
                _replace_handlers(signal.SIG_DFL, self._release_and_terminate)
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
        _replace_handlers(self._release_and_terminate, signal.SIG_DFL)

    def take(self) -> list[str]:
        """Stop holding, and return the first `COUNT_MAX` warnings, printed or not."""
        with self._lock:
            self._is_holding = False
            if self._timer is not None:
                self._timer.cancel()
            return list(self._texts)

    def _release_and_terminate(self, number: int, _frame: object) -> None:
        signal.signal(number, signal.SIG_DFL)
        try:
            # A thread with a deadline, because a full stderr pipe must not keep the process alive.
            writer = threading.Thread(target=self.release, daemon=True)
            writer.start()
            writer.join(LAST_WRITE_S)
        finally:
            signal.raise_signal(number)

    def _start_timer(self) -> None:
        self._timer = threading.Timer(self._hold_s, self.release)
        self._timer.daemon = True
        self._timer.start()


def _replace_handlers(old: object, new: signal.Handlers | Callable[[int, object], None]) -> None:
    """Replace one handler of the termination signals, so that nohup and a command's own handlers stay in effect."""
    if threading.current_thread() is threading.main_thread():
        for number in (signal.SIGTERM, signal.SIGHUP):
            if signal.getsignal(number) == old:
                signal.signal(number, new)
