"""Memory and CPU usage of this process."""

import os
import time

from engine.base import platform


def resident_bytes() -> int:
    """Return the resident set size, or 0 if /proc is unavailable."""
    try:
        return platform.process_usage(os.getpid())[1]
    except OSError, ValueError, IndexError:
        return 0


def peak_resident_bytes() -> int:
    """Return the peak resident set size, or 0 if /proc is unavailable."""
    try:
        return platform.peak_resident_bytes()
    except OSError, ValueError, IndexError:
        return 0


def cpu_seconds() -> float:
    """Return the CPU time of all threads since the process started."""
    return time.process_time()
