"""Produce latency over minutes in the deployed shape, while the brokers roll, delete, compact, checkpoint and serve a backlog."""

import os
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import requests
from confluent_kafka import Producer

from benchmarks.comparison import clusters, raw_loads
from benchmarks.comparison.generator import Sample
from benchmarks.comparison.run import FSYNC, KAFKA, KAFKA_FSYNC, TOPIC_CONFIGS, recording_failure
from benchmarks.comparison.topics import Topic, evict, temporary_topics
from benchmarks.comparison.windows import STEADY_JIT_PERCENT, WarmUp, run_window
from benchmarks.machine import Figures, jit_seconds, measure
from benchmarks.plot import timeline_plot
from benchmarks.report import Cell
from engine.storage.disk import HostDisk

RATE, RECORD_BYTES, WARM_UP_WINDOW_S, CYCLE_S = 500, 1024, 3, 15
SETTLE_S = 5
"""Unmeasured load before each side. A hypervisor that reclaims freed memory stalls the disk for seconds after the setup."""
DISK = "the disk alone"
ROLLING = {"segment.bytes": str(4 << 20), "retention.bytes": str(8 << 20)}
COMPACTED = {"cleanup.policy": "compact", "segment.bytes": str(1 << 20), "min.cleanable.dirty.ratio": "0.1"}


def steady_load(seconds: float, warm_up_seconds: float, plot: Path) -> Iterator[Cell]:
    """Measure the disk and each side for `seconds`, alone on the machine, and plot each side's worst latency of each second."""
    cell = Cell(f"tails: {RATE} records of 1 KiB a second for {seconds:g} s; 3 replicas, TLS and SASL")
    worst: dict[str, list[float]] = {}
    cell.facts["steady_sides"] = []
    cell.add(DISK, [measure(disk_floor, seconds)])
    for start, sides in ((clusters.bundled, (FSYNC,)), (clusters.apache, (KAFKA, KAFKA_FSYNC))):
        with start(3) as cluster:
            for side in sides:
                with recording_failure(cell, side):
                    worst[side] = _measure_side(cell, cluster, side, seconds, warm_up_seconds)
    plot.parent.mkdir(parents=True, exist_ok=True)
    plot.write_text(timeline_plot(worst))
    is_comparable = not cell.failures and KAFKA_FSYNC in cell.facts["steady_sides"]
    if is_comparable and cell.median(FSYNC)["p99.9 ms"] > cell.median(KAFKA_FSYNC)["p99.9 ms"] / 2:
        cell.missed_targets.append("p99.9 is above half of Kafka's with fsync")
    yield cell


def _measure_side(
    cell: Cell, cluster: clusters.Cluster, side: str, seconds: float, warm_up_seconds: float
) -> list[float]:
    """Add a side's window to the cell, and return its worst latency of each second."""
    produce = partial(raw_loads.produce, size=RECORD_BYTES, tls=True, connections=4)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    latencies: list[float] = []
    with (
        temporary_topics(cluster, 1, 1, 3, {**ROLLING, **TOPIC_CONFIGS[side]}) as (live,),
        temporary_topics(cluster, 1, 1, 3, {**COMPACTED, **TOPIC_CONFIGS[side]}) as (keyed,),
        temporary_topics(cluster, 1, 1, 3, {}) as (backlog,),
        raw_loads.backlog_reader(backlog, rate=20) as read,
        produce(live, depth=64, rate=RATE) as paced,
        ThreadPoolExecutor() as pool,
    ):

        def whole_load(run: raw_loads.RunWindow, length: float) -> Sample:
            done = threading.Event()
            others = [
                pool.submit(_update_keys, producer, keyed, done),
                pool.submit(_read_and_scrape, backlog, read, min(CYCLE_S, length / 2), done),
            ]
            try:
                sample = run(length)
            finally:
                done.set()
            for each in others:
                each.result()
            return sample

        def warm(run: raw_loads.RunWindow, seconds_max: float) -> bool:
            warm_up = WarmUp(
                partial(run_window, partial(whole_load, run), cluster.pids), WARM_UP_WINDOW_S, seconds_max
            )
            warm_up.run()
            cell.notes.append(f"{side} warmed up for {warm_up.seconds:.0f} s")
            return warm_up.is_steady

        def window() -> Figures:
            latencies.extend(each * 1000 for each in whole_load(paced, seconds).latencies)
            return _percentiles(latencies)

        if side == KAFKA:
            with produce(live) as unpaced:  # a fixed rate warms a cold JVM slowly
                warm(unpaced, warm_up_seconds)
        is_warm = side == FSYNC or warm(paced, warm_up_seconds)
        os.sync()
        evict(backlog)
        paced(min(SETTLE_S, seconds))
        jit = jit_seconds(cluster.pids)
        cell.add(side, [measure(window)])
        if is_warm and (jit_seconds(cluster.pids) - jit) / seconds * 100 <= STEADY_JIT_PERCENT:
            cell.facts["steady_sides"].append(side)
        else:
            cell.notes.append(f"{side} was NOT steady")
    return [max(latencies[at : at + RATE]) for at in range(0, len(latencies), RATE)]


def disk_floor(seconds: float) -> Figures:
    """Measure a plain write-and-sync loop at the cell's rate, on the brokers' file system.

    As on a broker, one write covers all records that are due, and a record's latency counts from its due time.
    """
    disk, count = HostDisk(), max(int(seconds * RATE), 1)
    latencies: list[float] = []
    with tempfile.TemporaryDirectory(prefix="bench-disk-") as directory:
        handle = disk.open(f"{directory}/log", create=True)
        try:
            disk.write(handle, [bytes(count * RECORD_BYTES)], 0)  # like a write-ahead file, it never grows
            os.sync()
            time.sleep(min(SETTLE_S, seconds))
            record, start = os.urandom(RECORD_BYTES), time.perf_counter()
            while (written := len(latencies)) < count:
                time.sleep(max(start + written / RATE - time.perf_counter(), 0))
                due = min(max(int((time.perf_counter() - start) * RATE), written) + 1, count)
                disk.write_durable(handle, [record] * (due - written), written * RECORD_BYTES)
                elapsed = time.perf_counter() - start
                latencies += [(elapsed - each / RATE) * 1000 for each in range(written, due)]
        finally:
            disk.close(handle)
    return _percentiles(latencies)


def _percentiles(latencies: Sequence[float]) -> Figures:
    latencies = sorted(latencies)
    return {f"p{each} ms": latencies[int(len(latencies) * each / 100)] for each in (50, 99, 99.9)} | {
        "max ms": latencies[-1]
    }


def _update_keys(producer: Producer, topic: Topic, done: threading.Event) -> None:
    while not done.wait(0.5):
        for key in range(100):
            producer.produce(topic.name, bytes(1024), str(key))
        if producer.flush(60):
            raise RuntimeError("the compacted topic accepts no records")


def _read_and_scrape(topic: Topic, read: raw_loads.RunWindow, pause: float, done: threading.Event) -> None:
    while not done.wait(pause):
        evict(topic)
        read(max(pause / 5, 0.1))
        for url in topic.cluster.admin_urls:
            requests.get(f"{url}/public_metrics", timeout=60).raise_for_status()
