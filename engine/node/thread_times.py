"""Measures where the event loop's thread spends its time, so that a stall can be attributed to its cause."""

import resource
import sys
import time
from pathlib import Path
from typing import NamedTuple


class ThreadTimes(NamedTuple):
    """Counters of one thread, or their growth over a period. None: the kernel did not report the counter."""

    elapsed_s: float
    working_s: float = 0.0
    runnable_s: float | None = None
    """The time spent waiting for a CPU."""
    host_io_s: float | None = None
    """The time in which any thread of the host waited for a disk. Linux keeps no figure per thread by default."""
    disk_accesses: int = 0

    def since(self, before: ThreadTimes) -> ThreadTimes:
        """Return the growth of each counter."""
        return ThreadTimes(
            self.elapsed_s - before.elapsed_s,
            self.working_s - before.working_s,
            _growth(before.runnable_s, self.runnable_s),
            _growth(before.host_io_s, self.host_io_s),
            self.disk_accesses - before.disk_accesses,
        )

    @property
    def disk_s(self) -> float:
        """An upper bound on the time that the thread waited for a disk, including swap."""
        asleep_s = max(self.elapsed_s - self.working_s - (self.runnable_s or 0.0), 0.0)
        return min(self.host_io_s or 0.0, asleep_s) if self.disk_accesses else 0.0


def thread_times(proc: Path = Path("/proc")) -> ThreadTimes:
    """Read the counters of the calling thread."""
    accesses = 0
    if sys.platform == "linux":
        usage = resource.getrusage(resource.RUSAGE_THREAD)
        accesses = usage.ru_majflt + usage.ru_inblock + usage.ru_oublock
    return ThreadTimes(
        time.monotonic(),
        time.thread_time(),
        _seconds(f"{proc}/thread-self/schedstat", field=1, unit_s=1e-9),
        _seconds(f"{proc}/pressure/io", field=4, unit_s=1e-6),
        accesses,
    )


def _seconds(path: str, *, field: int, unit_s: float) -> float | None:
    try:
        with open(path, "rb", buffering=0) as file:
            return int(file.read(256).split()[field].removeprefix(b"total=")) * unit_s
    except OSError, IndexError, ValueError:
        return None


def _growth(before: float | None, after: float | None) -> float | None:
    return None if before is None or after is None else after - before
