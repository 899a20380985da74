"""Shows an indicator when a network wait lasts long enough, so that a quick command never imports rich for
it.

A timer thread starts the indicator, because the waiting thread may block in C. Waits in quick succession
count as one.
"""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from rpk.out.escape import one_line

if TYPE_CHECKING:
    from rpk.out.live import LiveLine
    from rpk.out.output import Output

SHOWN_AFTER_S = 0.08
GAP_S = 0.25


class Waits:
    """Tracks a command's pending network waits for the indicator. Waits may be nested and come from several threads."""

    def __init__(self, out: Output) -> None:
        self._out = out
        self._descriptions: list[str] = []
        self._since_s = 0.0
        self._ended_s = float("-inf")
        self._timer: threading.Timer | None = None
        self._line: LiveLine | None = None

    @contextmanager
    def during(self, description: str) -> Iterator[None]:
        """Show `description` once the block has taken long enough."""
        text = one_line(description)
        try:
            self._begin(text)
            yield
        finally:
            self._end(text)

    def _begin(self, text: str) -> None:
        with self._out.terminal_lock:
            self._descriptions.append(text)
            if self._line is not None:
                self._line.description = text
            if len(self._descriptions) > 1:
                return
            now_s = time.monotonic()
            if now_s - self._ended_s >= GAP_S:
                self._since_s = now_s
            # Drawing costs more than a quick request, so always allow a short delay.
            self._timer = threading.Timer(max(self._since_s + SHOWN_AFTER_S - now_s, 0.002), self._show)
            self._timer.daemon = True
            with suppress(RuntimeError):  # without a thread, continue without the indicator
                self._timer.start()

    def _show(self) -> None:
        with self._out.terminal_lock, suppress(OSError, ValueError, RuntimeError):
            if self._timer is threading.current_thread():
                self._line = self._out.start_live(self._descriptions[-1])

    def _end(self, text: str) -> None:
        with self._out.terminal_lock:
            if text in self._descriptions:
                self._descriptions.remove(text)
            if self._descriptions:
                if self._line is not None:
                    self._line.description = self._descriptions[-1]
                return
            if self._timer is not None:
                self._timer.cancel()
            if self._line is not None:
                self._out.stop_live()
            self._timer = self._line = None
            self._ended_s = time.monotonic()
