"""The plan of a comparison run, and the division of its time limit among the warm-ups."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from benchmarks.comparison.workloads import WORKLOADS, Workload

COLD_SHARES = 3
"""The first cell of a cluster runs on a cold JVM, so it may warm up this many times as long as the others."""
BROKER_START_SECONDS = 10
"""An estimate. An error in it changes only how evenly the warm-up time is divided."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The workloads, cluster sizes and durations of a comparison run."""

    cells: Sequence[str]
    brokers: Sequence[int]
    rounds: int
    window_seconds: float
    warm_up_seconds: float
    has_kafka_fsync: bool
    limit_seconds: float | None = None

    def cells_for(self, brokers: int) -> list[str]:
        """Return the cells that run with this many brokers."""
        return [name for name in self.cells if brokers == 1 or WORKLOADS[name].shards == 1]

    def warm_up_bound(self, brokers: int, name: str, elapsed_seconds: float) -> float:
        """Return a cell's maximum warm-up in seconds: at most its share of the time not needed for the
        remaining windows.
        """
        steps = [(size, cell) for size in self.brokers for cell in self.cells_for(size)]
        left = steps[steps.index((brokers, name)) :]
        shares = [
            COLD_SHARES if cell == self.cells_for(size)[0] else WORKLOADS[cell].warm_up_shares
            for size, cell in left
        ]
        needed = sum(self._seconds_without_warm_up(WORKLOADS[cell]) for _, cell in left)
        needed += BROKER_START_SECONDS * sum({size for size, _ in left} - {brokers})
        spare = max(0, (self.limit_seconds or math.inf) - elapsed_seconds - needed)
        bound = shares[0] * min(self.warm_up_seconds, spare / sum(shares))
        return min(bound, WORKLOADS[name].warm_up_seconds_max)

    def _seconds_without_warm_up(self, workload: Workload) -> float:
        sides = 2 if workload.is_read_only else 4 if self.has_kafka_fsync else 3
        window_seconds = self.window_seconds + workload.window_overhead_seconds
        return workload.setup_seconds + self.rounds * sides * window_seconds
