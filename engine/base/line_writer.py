"""Non-blocking writes to stderr.

A supervisor that stops reading its pipe would block every thread that logs, including the event loop. Lines therefore go through a
bounded queue to a writer thread. Lines that overflow are dropped, and their count is reported later.
"""

import atexit
import os
import threading
import time
from collections import deque

from engine.base.log_file import rotate_if_full

QUEUED_BYTES_MAX = 1 << 20
RECENT_BYTES_MAX = 1 << 20
"""Size of the buffer of recent lines that the Admin API returns."""
EXIT_SECONDS_MAX = 2.0
"""How long process exit waits for queued lines."""


class LineWriter:
    """Writes lines to one descriptor. Thread-safe; the writer thread starts with the first line."""

    def __init__(self, fd: int, queued_bytes_max: int = QUEUED_BYTES_MAX) -> None:
        self._fd = fd
        self._queued_bytes_max = queued_bytes_max
        # Reentrant: a signal's handler may log in the middle of `write`.
        self._changed = threading.Condition(threading.RLock())
        self._lines: deque[bytes] = deque()
        self._queued_bytes = 0
        self._recent: deque[bytes] = deque()
        self._recent_bytes = 0
        self._unreported_drops = 0
        self._thread: threading.Thread | None = None
        self.rotated_path: str | None = None
        """The path of the descriptor's file, if its size is to be limited."""
        self.dropped = 0
        """Lines dropped since startup."""

    def write(self, line: str) -> None:
        """Queue `line` and a newline, or drop it if the queue is full. Never blocks or raises."""
        data = line.encode("utf-8", "backslashreplace") + b"\n"
        with self._changed:
            self._recent.append(data)
            self._recent_bytes += len(data)
            while self._recent_bytes > RECENT_BYTES_MAX:
                self._recent_bytes -= len(self._recent.popleft())
            if self._queued_bytes + len(data) > self._queued_bytes_max:
                self.dropped += 1
                self._unreported_drops += 1
                return
            self._lines.append(data)
            self._queued_bytes += len(data)
            if self._thread is None:
                self._start()
            self._changed.notify_all()

    def latest(self) -> bytes:
        """Return the most recent lines, including dropped ones, up to `RECENT_BYTES_MAX`."""
        with self._changed:
            return b"".join(self._recent)

    def flush(self, seconds: float) -> bool:
        """Wait up to `seconds` for the queue to drain, and return whether it did."""
        deadline = time.monotonic() + seconds
        with self._changed:
            while self._queued_bytes:
                remaining_s = deadline - time.monotonic()
                if remaining_s <= 0:
                    return False
                self._changed.wait(remaining_s)
            return True

    def _start(self) -> None:
        self._thread = threading.Thread(target=self._run, name="log-writer", daemon=True)
        self._thread.start()
        atexit.register(self.flush, EXIT_SECONDS_MAX)

    def _run(self) -> None:
        while True:
            with self._changed:
                while not self._lines:
                    self._changed.wait()
                data = b"".join(self._lines)
                self._lines.clear()
                unreported, self._unreported_drops = self._unreported_drops, 0
            if unreported:
                data += b"(%d log lines were dropped here: stderr was not being read)\n" % unreported
            if self.rotated_path:
                rotate_if_full(self._fd, self.rotated_path)  # first, so that the file has the last line
            self._write_all(data)
            with self._changed:
                # Lines count toward the bound until they are written.
                self._queued_bytes = sum(map(len, self._lines))
                self._changed.notify_all()

    def _write_all(self, data: bytes) -> None:
        view = memoryview(data)
        while view:
            try:
                view = view[os.write(self._fd, view) :]
            except BlockingIOError:
                time.sleep(0.05)  # another process made the shared descriptor non-blocking
            except OSError:
                return  # there is nowhere to report this


STDERR = LineWriter(2)
"""The process's standard error."""
