"""Runs the comparison. Each cluster starts once, and in each cell the sides (broker and durability setting)
alternate.
"""

import os
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial

from benchmarks.comparison import clusters
from benchmarks.comparison.clusters import Cluster
from benchmarks.comparison.schedule import Plan, Stage
from benchmarks.comparison.topics import set_overrides, temporary_topics
from benchmarks.comparison.windows import WarmUp, run_window
from benchmarks.comparison.workloads import WORKLOADS, Workload
from benchmarks.machine import Figures, measure
from benchmarks.report import Cell
from tests.support.external import apache_kafka

FSYNC, CACHED, KAFKA, KAFKA_FSYNC = "fsync", "write.caching", "Kafka", "Kafka with fsync"
TOPIC_CONFIGS = {
    FSYNC: {},
    CACHED: {"write.caching": "true"},
    KAFKA: {},
    KAFKA_FSYNC: {"flush.messages": "1"},
}
FIRST_WINDOW_SECONDS = 0.2
"""Length of the unmeasured first window, which opens connections and files or follows a config change."""


def compare(plan: Plan) -> Iterator[Cell]:
    """Yield each cell as it completes. A cluster or side that fails is recorded in `failures`."""
    run_began = time.monotonic()
    for stage in plan.stages():
        yield from _compare_clusters(plan, stage, run_began)


def _compare_clusters(plan: Plan, stage: Stage, run_began: float) -> Iterator[Cell]:
    brokers, is_secured = stage.brokers, stage.is_secured
    with ExitStack() as stack:
        sides: dict[str, Cluster] = {}
        start = Cell(f"start of {brokers} {'secured' if is_secured else 'plain'} broker(s)")
        with _recording_failure(start, "bundled"):
            sides[FSYNC] = sides[CACHED] = stack.enter_context(
                clusters.bundled(brokers, is_secured=is_secured)
            )
        if reason := apache_kafka.missing():
            start.notes.append(f"Apache Kafka left out: {reason}")
        else:
            with _recording_failure(start, KAFKA):
                sides[KAFKA] = stack.enter_context(clusters.apache(brokers, is_secured=is_secured))
                if plan.has_kafka_fsync:
                    sides[KAFKA_FSYNC] = sides[KAFKA]
        if start.failures or start.notes:
            yield start
        for name in stage.cells:
            cell = Cell(f"{WORKLOADS[name].title}; {brokers} broker(s)")
            cell.facts = {"workload": name, "brokers": brokers}
            began = time.monotonic()
            warm_up_seconds = plan.warm_up_bound(stage, name, began - run_began)
            with _recording_failure(cell, "setup or cleanup"):
                _measure_cell(cell, plan, sides, warm_up_seconds)
            cell.notes.append(f"the cell took {time.monotonic() - began:.0f} s")
            yield cell


def _measure_cell(cell: Cell, plan: Plan, sides: Mapping[str, Cluster], warm_up_seconds: float) -> None:
    workload = WORKLOADS[cell.facts["workload"]]
    with ExitStack() as stack:
        if workload.shards > 1:
            sharded = stack.enter_context(clusters.sharded(workload.shards))
            sides = {**sides, FSYNC: sharded, CACHED: sharded}
        if workload.is_read_only:
            sides = {side: cluster for side, cluster in sides.items() if side in (FSYNC, KAFKA)}
        windows: dict[str, Callable[[float], Figures]] = {}
        for side, cluster in sides.items():
            with _recording_failure(cell, side):
                windows[side] = stack.enter_context(_load(workload, side, cluster, cell.facts["brokers"]))
        measurements = {
            side: partial(measure, window, plan.window_seconds) for side, window in windows.items()
        }
        if KAFKA in windows:
            warm_up = WarmUp(windows[KAFKA], plan.window_seconds, warm_up_seconds)
            measurements[KAFKA] = warm_up.measure
            with _recording_failure(cell, KAFKA):
                warm_up.run()
        for _ in range(plan.rounds):
            for side in [side for side in windows if side not in cell.failures]:
                os.sync()  # or this side's fsync would wait for the dirty pages of the previous one
                with _recording_failure(cell, side):
                    cell.add(side, [measurements[side]()])
        if KAFKA in cell.windows:
            cell.facts |= {"warm_up_seconds": warm_up.seconds, "steady": warm_up.is_steady}
            state = "steady" if warm_up.is_steady else "NOT steady"
            cell.notes.append(f"Kafka was {state} after {warm_up.seconds:.0f} s")


@contextmanager
def _load(
    workload: Workload, side: str, cluster: Cluster, replicas: int
) -> Iterator[Callable[[float], Figures]]:
    with temporary_topics(
        cluster, workload.topics, workload.partitions, replicas, TOPIC_CONFIGS[side]
    ) as topics:
        topic = topics[0]
        if side in (FSYNC, CACHED) and len(set(topic.leader_ports)) < workload.shards:
            raise RuntimeError(f"a shard leads no partition of {topic.name}")
        with workload.load(topic) as run:
            run(FIRST_WINDOW_SECONDS)

            def window(seconds: float) -> Figures:
                internal = workload.internal_topic
                if internal is not None and set_overrides(cluster, internal, _durability(side)):
                    run(FIRST_WINDOW_SECONDS)
                return run_window(run, cluster.pids, seconds)

            yield window


def _durability(side: str) -> dict[str, str | None]:
    """Return a side's topic config overrides. None removes an override of the other side that uses the same cluster."""
    changed = TOPIC_CONFIGS[CACHED if side in (FSYNC, CACHED) else KAFKA_FSYNC]
    return {name: TOPIC_CONFIGS[side].get(name) for name in changed}


@contextmanager
def _recording_failure(cell: Cell, side: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:  # noqa: BLE001  # reported with the cell; the rest of the run is still valid
        cell.failures[side] = f"{type(error).__name__}: {error}"
        cell.windows.pop(side, None)
