"""Measurement of CPU time, memory and CPU steal during a benchmark."""

import os
import platform
import re
import subprocess
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import psutil

from engine.wire import batch_header
from tests.support.external import apache_kafka

Figures = dict[str, float]

STEAL_MAX_PERCENT = 2.0
TRIES_MAX = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class Window:
    """One measurement window: its results, its duration and the share of CPU time stolen by the hypervisor."""

    value: dict[str, float]
    seconds: float
    steal_percent: float

    @property
    def accepted(self) -> bool:
        """Whether CPU steal was low enough for the results to count."""
        return self.steal_percent <= STEAL_MAX_PERCENT


def _cpu_ticks() -> tuple[int, int]:
    fields = [int(field) for field in Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:9]]
    return sum(fields), fields[7]


def measure[**Arguments](
    run: Callable[Arguments, Figures], *arguments: Arguments.args, **options: Arguments.kwargs
) -> Window:
    """Call `run` once, and record its duration and CPU steal with the result."""
    total_before, steal_before = _cpu_ticks()
    start = time.perf_counter()
    value = run(*arguments, **options)
    seconds = time.perf_counter() - start
    total_after, steal_after = _cpu_ticks()
    steal = 100.0 * (steal_after - steal_before) / max(1, total_after - total_before)
    return Window(value=value, seconds=seconds, steal_percent=steal)


def measure_quiet[**Arguments](
    run: Callable[Arguments, Figures], *arguments: Arguments.args, **options: Arguments.kwargs
) -> list[Window]:
    """Repeat a measurement until CPU steal is low, at most three times. Return all windows, including rejected ones."""
    windows: list[Window] = []
    for _ in range(TRIES_MAX):
        windows.append(measure(run, *arguments, **options))
        if windows[-1].accepted:
            break
    return windows


def broker_core() -> int:
    """Return the core to which brokers are pinned (the first)."""
    return min(os.sched_getaffinity(0))


def client_core() -> int:
    """Return the core to which clients are pinned (the last)."""
    return max(os.sched_getaffinity(0))


def cpu_seconds(pid: int) -> float:
    """User and system time of all threads of a process, in nanosecond resolution."""
    return time.clock_gettime(~pid << 3 | 2)  # the clock id that clock_getcpuclockid(3) returns on Linux


def tree_cpu_seconds(pids: Iterable[int]) -> float:
    """CPU time of these processes and their descendants, including those that have exited."""
    total = 0.0
    for root in map(psutil.Process, pids):
        for process in (root, *root.children(recursive=True)):
            with suppress(psutil.NoSuchProcess, OSError):  # it has just exited
                times = process.cpu_times()
                total += cpu_seconds(process.pid) + times.children_user + times.children_system
    return total


def thread_cpu_seconds(pid: int, thread_id: int) -> float:
    return int(Path(f"/proc/{pid}/task/{thread_id}/schedstat").read_text().split()[0]) / 1e9


def jit_seconds(pids: Iterable[int]) -> float:
    """CPU time of the JVM's compiler threads in these processes."""
    total = 0.0
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):  # it has just exited
                if (thread / "comm").read_text().startswith(("C1 Compiler", "C2 Compiler")):
                    total += thread_cpu_seconds(pid, int(thread.name))
    return total


class Usage:
    """Elapsed time, and the CPU time of a process tree, since this object was created."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._cpu_seconds = tree_cpu_seconds([pid])
        self._start = time.perf_counter()

    def figures(self) -> Figures:
        """Return the elapsed seconds and CPU seconds so far."""
        elapsed = time.perf_counter() - self._start
        return {"seconds": elapsed, "CPU s": tree_cpu_seconds([self._pid]) - self._cpu_seconds}


def describe() -> dict[str, object]:
    """Describe the hardware and software of this run, and the commit that it measures."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return {
        "commit": _commit(),
        "date": datetime.now(UTC).date().isoformat(),
        "cores": len(os.sched_getaffinity(0)),
        "processor": model[1] if model else platform.machine(),
        "python": f"{platform.python_implementation()} {platform.python_version()}",
        "is_compiled": not batch_header.__file__.endswith(".py"),
        "kafka": apache_kafka.VERSION,
    }


def _commit() -> str:
    """Return the abbreviated hash of HEAD, with the suffix `-dirty` if a tracked file is modified."""
    command = ["git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*"]
    try:
        return subprocess.check_output(command, cwd=Path(__file__).parent, text=True, timeout=60).strip()
    except OSError, subprocess.CalledProcessError:
        return "unknown"


def rss_mib(pid: int) -> float:
    """Return the resident memory of a process in MiB."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) / 1024
    return float("nan")
