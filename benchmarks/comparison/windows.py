"""The metrics of one measurement window, and the warm-up that precedes the measured windows."""

import math
import time
from collections.abc import Callable, Mapping, Sequence

from benchmarks.comparison.generator import Sample
from benchmarks.comparison.raw_loads import RunWindow
from benchmarks.machine import Figures, Window, jit_seconds, measure, tree_cpu_seconds
from benchmarks.report import Cell

RATE, CPU, CLIENT_CPU, JIT = "operations/s", "broker CPU µs/operation", "client CPU %", "JIT compiler CPU %"
PERCENTILES = {percent: f"p{percent} ms" for percent in (50, 75, 90, 95, 99)}

STEADY_WINDOWS = 3
STEADY_GAIN = 1.1
STEADY_JIT_PERCENT = 10


def run_window(run: RunWindow, pids: Sequence[int], seconds: float) -> Figures:
    """Run the load once. The JIT compiler's CPU time is not charged: a long-running JVM no longer pays it."""
    cpu, jit, client = tree_cpu_seconds(pids), jit_seconds(pids), time.process_time()
    start = time.perf_counter()
    sample = run(seconds)
    elapsed = time.perf_counter() - start  # unlike the sample's time, this includes the client's preparation
    client = time.process_time() - client + sample.generator_cpu_seconds
    jit = max(0.0, jit_seconds(pids) - jit)
    cpu = tree_cpu_seconds(pids) - cpu
    return {
        RATE: sample.operations / sample.seconds,
        CPU: (cpu - jit) / sample.operations * 1e6,
        **{PERCENTILES[percent]: value for percent, value in _percentiles_ms(sample).items()},
        CLIENT_CPU: client / elapsed * 100,
        JIT: jit / elapsed * 100,
    }


def _percentiles_ms(sample: Sample) -> Mapping[int, float]:
    latencies = sorted(sample.latencies)
    return {each: latencies[math.ceil(len(latencies) * each / 100) - 1] * 1000 for each in PERCENTILES}


def is_jit_quiet(windows: Sequence[Figures]) -> bool:
    """Whether the JIT compiler was nearly idle in every window."""
    return all(window[JIT] <= STEADY_JIT_PERCENT for window in windows)


def is_steady(windows: Sequence[Figures]) -> bool:
    """Whether rate and CPU time have stopped improving over the last windows, with the JIT compiler nearly idle."""
    last = windows[-STEADY_WINDOWS:]
    if len(last) < STEADY_WINDOWS or not is_jit_quiet(last):
        return False
    first, latest = last[0], last[-1]
    return latest[RATE] <= STEADY_GAIN * first[RATE] and first[CPU] <= STEADY_GAIN * latest[CPU]


class WarmUp:
    """The unmeasured windows of Kafka in one cell, which take about `seconds_max` at most."""

    def __init__(self, window: Callable[[float], Figures], window_seconds: float, seconds_max: float) -> None:
        self._window = window
        self._window_seconds = window_seconds
        self._seconds_max = seconds_max
        self.seconds = 0.0
        self.is_steady = False

    def run(self) -> None:
        """Run windows until they are steady, or the time is used up."""
        start, windows = time.monotonic(), []
        while not is_steady(windows) and (left := start + self._seconds_max - time.monotonic()) > 0.1:
            windows.append(self._window(min(self._window_seconds, left)))
        self.seconds, self.is_steady = time.monotonic() - start, is_steady(windows)

    def record(self, cell: Cell) -> None:
        """Add the warm-up's length and outcome to a cell."""
        cell.facts |= {"warm_up_seconds": self.seconds, "steady": self.is_steady}
        cell.notes.append(
            f"Kafka was {'steady' if self.is_steady else 'NOT steady'} after {self.seconds:.0f} s"
        )

    def measure(self) -> Window:
        """Measure a window. A JVM can start compiling again: while time remains, such a window counts as warm-up."""
        while True:
            window = measure(self._window, self._window_seconds)
            if is_jit_quiet([window.value]):
                return window
            if self.seconds + window.seconds > self._seconds_max:
                self.is_steady = False
                return window
            self.seconds += window.seconds
