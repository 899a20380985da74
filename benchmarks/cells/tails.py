"""Produce latency over minutes in the deployed shape, while the brokers roll, delete, compact, checkpoint and serve a backlog."""

import os
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import requests
from confluent_kafka import Producer

from benchmarks.comparison import clusters, raw_loads
from benchmarks.comparison.run import FSYNC, KAFKA, KAFKA_FSYNC, TOPIC_CONFIGS
from benchmarks.comparison.topics import Topic, temporary_topics
from benchmarks.machine import Figures, measure
from benchmarks.plot import timeline_plot
from benchmarks.report import Cell
from engine.storage.disk import HostDisk

RATE, RECORD_BYTES, WARM_UP_S, CYCLE_S = 500, 1024, 40, 15
SETTLE_S = 10
"""Unmeasured load before each side. A hypervisor that reclaims freed memory stalls the disk for seconds after the setup."""
DISK = "the disk alone"
ROLLING = {"segment.bytes": str(4 << 20), "retention.bytes": str(8 << 20)}
COMPACTED = {"cleanup.policy": "compact", "segment.bytes": str(1 << 20), "min.cleanable.dirty.ratio": "0.1"}


def steady_load(seconds: float, plot: Path) -> Iterator[Cell]:
    """Measure the disk and each side for `seconds`, alone on the machine, and plot each side's worst latency of each second."""
    cell = Cell(f"tails: {RATE} records of 1 KiB a second for {seconds:g} s; 3 replicas, TLS and SASL")
    worst: dict[str, list[float]] = {}
    cell.add(DISK, [measure(disk_floor, seconds)])
    for start, sides in ((clusters.bundled, (FSYNC,)), (clusters.apache, (KAFKA, KAFKA_FSYNC))):
        with start(3) as cluster:
            with (
                temporary_topics(cluster, 1, 1, 3, {}) as (topic,),
                raw_loads.produce(topic, tls=True, connections=4) as run,
            ):
                run(WARM_UP_S if KAFKA in sides else 1)
            for side in sides:
                cell.add(
                    side, [measure(_side, cluster, TOPIC_CONFIGS[side], seconds, worst.setdefault(side, []))]
                )
    plot.parent.mkdir(parents=True, exist_ok=True)
    plot.write_text(timeline_plot(worst))
    if cell.median(FSYNC)["p99.9 ms"] > cell.median(KAFKA_FSYNC)["p99.9 ms"] / 2:
        cell.missed_targets.append("p99.9 is above half of Kafka's with fsync")
    yield cell


def _side(
    cluster: clusters.Cluster, durability: Mapping[str, str], seconds: float, worst: list[float]
) -> Figures:
    done = threading.Event()
    with (
        temporary_topics(cluster, 1, 1, 3, {**ROLLING, **durability}) as (live,),
        temporary_topics(cluster, 1, 1, 3, {**COMPACTED, **durability}) as (keyed,),
        temporary_topics(cluster, 1, 1, 3, {}) as (backlog,),
        raw_loads.backlog_reader(backlog, rate=20) as read,
        raw_loads.produce(live, size=RECORD_BYTES, tls=True, connections=4, depth=64, rate=RATE) as run,
        ThreadPoolExecutor() as pool,
    ):
        os.sync()
        _evict(backlog.name, cluster.pids)
        run(SETTLE_S)
        others = [pool.submit(_update_keys, keyed, done), pool.submit(_read_and_scrape, backlog, read, done)]
        try:
            latencies = [each * 1000 for each in run(seconds).latencies]
        finally:
            done.set()
        for each in others:
            each.result()
    worst += [max(latencies[at : at + RATE]) for at in range(0, len(latencies), RATE)]
    return _percentiles(latencies)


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


def _update_keys(topic: Topic, done: threading.Event) -> None:
    producer = Producer({"bootstrap.servers": topic.cluster.bootstrap})
    while not done.wait(0.5):
        for key in range(100):
            producer.produce(topic.name, bytes(1024), str(key))
        if producer.flush(60):
            raise RuntimeError("the compacted topic accepts no records")


def _read_and_scrape(topic: Topic, read: raw_loads.RunWindow, done: threading.Event) -> None:
    while not done.wait(CYCLE_S):
        _evict(topic.name, topic.cluster.pids)
        read(3)
        for url in topic.cluster.admin_urls:
            requests.get(f"{url}/public_metrics", timeout=60).raise_for_status()


def _evict(topic: str, pids: Sequence[int]) -> None:
    """Drop a topic's files from the page cache, so that the reader needs the disk."""
    for path in (
        each.path for pid in pids for each in psutil.Process(pid).open_files() if topic in each.path
    ):
        with Path(path).open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
