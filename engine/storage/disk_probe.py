"""An on-demand measurement of sync latency, since an idle broker has no flushes to measure.

It rewrites the lock file's first byte in place, which needs no space. The result is the fastest of several
attempts, so that one stall or a busy CPU does not mark a disk as slow. A healthy disk is written only once.
"""

import asyncio
import time

from engine.storage import layout
from engine.storage.disk import Disk

SLOW_MS = 100
"""A disk is slow if no attempt is faster than this."""
ATTEMPTS_MAX = 8
ATTEMPTS_DEADLINE_S = 2.0
"""No new attempt starts after this time."""
WAIT_S = 5.0


class DiskProbe:
    """The sync latency probe of one data directory. Loop thread only; one measurement runs at a time, on a thread."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._path = f"{directory}/{layout.LOCK}"
        self._running: asyncio.Future[None] | None = None
        self._samples_s: list[float] = []
        self._began: float | None = None

    async def sync_ms(self) -> int | None:
        """Return the fastest attempt's latency, or the time so far if none finished within `WAIT_S`. Return
        None if the write fails.
        """
        if self._running is None or self._running.done():
            self._samples_s, self._began = [], None
            self._running = asyncio.get_running_loop().run_in_executor(None, self._measure)
        done, _ = await asyncio.wait([self._running], timeout=WAIT_S)
        if self._samples_s:
            return int(min(self._samples_s) * 1000)
        return None if done or self._began is None else int((time.monotonic() - self._began) * 1000)

    def _measure(self) -> None:
        first = self._began = time.monotonic()
        try:
            while len(self._samples_s) < ATTEMPTS_MAX and time.monotonic() - first < ATTEMPTS_DEADLINE_S:
                began = time.monotonic()
                if not self.write():
                    return
                self._samples_s.append(time.monotonic() - began)
                if self._samples_s[-1] * 1000 < SLOW_MS:
                    return
        except OSError:
            self._samples_s = []  # a failing disk is reported by the logs that write to it

    def write(self) -> bool:
        """Make one durable write, on a thread. Return False if the lock file is empty. Raises `OSError`."""
        disk = self._disk
        handle = disk.open(self._path)
        try:
            if data := disk.read(handle, 1, 0):
                disk.write_durable(handle, [data], 0)
            return bool(data)
        finally:
            disk.close(handle)
