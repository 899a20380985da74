"""Signal handling for producing and consuming. The first signal requests a stop; the second exits immediately."""

import os
import select
import signal
import threading
from collections.abc import Callable
from contextlib import suppress
from types import FrameType, TracebackType
from typing import Any

from typer import Exit


class Interrupt:
    """A context manager that catches SIGINT, SIGTERM and SIGHUP. A signal sets `signal_number` and makes
    `wake_fd` readable.
    """

    def __init__(self) -> None:
        self.signal_number = 0
        self.wake_fd, self._write_fd = os.pipe()
        os.set_blocking(self._write_fd, False)
        self.last_notice: Callable[[], str] | None = None
        """Returns the line for stderr with which a second signal exits."""
        self._before: dict[int, Any] = {}

    def __enter__(self) -> Interrupt:
        if threading.current_thread() is threading.main_thread():
            numbers = [signal.SIGINT, signal.SIGTERM]
            if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # nohup ignores it
                numbers.append(signal.SIGHUP)
            for number in numbers:
                self._before[number] = signal.signal(number, self._handle)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for number, handler in self._before.items():
            signal.signal(number, handler)
        os.close(self.wake_fd)
        os.close(self._write_fd)

    def end(self) -> None:
        """Exit with status 128 plus the signal number, if a signal arrived."""
        if self.signal_number:
            raise Exit(128 + self.signal_number)

    def _handle(self, number: int, _frame: FrameType | None) -> None:
        if self.signal_number:
            if number == signal.SIGHUP:
                return  # a terminal that closes can send it twice
            with suppress(OSError):
                if self.last_notice is not None and select.select((), (2,), (), 0)[1]:
                    os.write(2, f"{self.last_notice()}\n".encode())
            os._exit(128 + number)
        self.signal_number = number
        os.write(self._write_fd, b"x")
