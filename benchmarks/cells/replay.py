"""The load of `catch_up` on one broker, with a backlog that must be read from a disk of limited speed."""

import os
import time
from collections.abc import Iterator
from functools import partial

from benchmarks import faults
from benchmarks.comparison import clusters, raw_loads
from benchmarks.comparison.run import FSYNC, KAFKA, recording_failure
from benchmarks.comparison.topics import evict, temporary_topics
from benchmarks.comparison.windows import WarmUp, run_window
from benchmarks.comparison.workloads import LIVE
from benchmarks.machine import Figures, measure
from benchmarks.report import Cell

WINDOW_S, BACKLOG_MIB = 2, 384
"""The backlog is more than the disk can read in a window."""
SETTLE_S = 3
"""The pause after an eviction. A hypervisor that reclaims the freed memory stalls the disk."""


def from_disk(rounds: int, warm_up_seconds: float) -> Iterator[Cell]:
    """Measure a live producer's latency and the replay's MiB/s, with each side alone on the machine."""
    cell = Cell("replay: 1 MiB reads from the disk with a concurrent producer", facts={"bad_day": "replay"})
    for side in (FSYNC, KAFKA):
        with recording_failure(cell, side):
            faults.isolated(partial(_measure_side, cell, side, rounds, warm_up_seconds))
    yield cell


def _measure_side(cell: Cell, side: str, rounds: int, warm_up_seconds: float) -> None:
    start = clusters.apache if side == KAFKA else clusters.bundled
    with (
        start(1, is_secured=False, disk=faults.loop_disk) as cluster,
        temporary_topics(cluster, 2, 1, 1, {}) as (backlog, live),
        raw_loads.catch_up(backlog, live, backlog_mib=BACKLOG_MIB, **LIVE) as run,
        faults.limited_reads(cluster.directories[0], cluster.pids),
    ):
        cached = partial(run_window, run, cluster.pids)

        def cold(seconds: float) -> Figures:
            os.sync()
            evict(backlog)
            time.sleep(SETTLE_S)
            return cached(seconds)

        if side != KAFKA:
            cold(WINDOW_S)
            cell.add(side, [measure(cold, WINDOW_S) for _ in range(rounds)])
            return
        cached(WINDOW_S)
        with raw_loads.produce(live, connections=4) as unpaced:  # a fixed rate warms a JVM slowly
            WarmUp(partial(run_window, unpaced, cluster.pids), WINDOW_S, warm_up_seconds / 2).run()
        WarmUp(cached, WINDOW_S, warm_up_seconds / 2).run()
        warm_up = WarmUp(cold, WINDOW_S, warm_up_seconds)
        warm_up.run()
        cell.add(side, [warm_up.measure() for _ in range(rounds)])
        warm_up.record(cell)
