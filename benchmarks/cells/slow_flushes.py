"""Durable writes beside busy write-cached partitions, on a disk whose cache flushes are slow."""

import random
import statistics
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

from confluent_kafka import Producer

from benchmarks import faults
from benchmarks.comparison import clusters
from benchmarks.comparison.run import CACHED, FSYNC, KAFKA, KAFKA_FSYNC, TOPIC_CONFIGS
from benchmarks.comparison.topics import TIMEOUT_SECONDS, Topic, create_topics
from benchmarks.machine import Figures, measure
from benchmarks.report import Cell

FLUSH_MS = (4, 20)
BUSY_PARTITIONS, BUSY_RECORD_BYTES, BUSY_INTERVAL_S = 8, 16_000, 0.008
WRITES, PAUSE_S = 20, (0.2, 0.6)
"""The durable writes of a window, and the range of the pauses between them. The default `flush.ms` is shorter."""


def beside_cached_writes(rounds: int) -> Iterator[Cell]:
    """Measure a lone durable write on an idle broker, and beside 16 MB/s of cached writes."""
    for flush_ms in FLUSH_MS:
        yield faults.isolated(partial(_compare, flush_ms, rounds))


def _compare(flush_ms: int, rounds: int) -> Cell:
    cell = Cell(f"a durable write beside {BUSY_PARTITIONS} write-cached partitions, {flush_ms} ms per flush")
    disk = partial(faults.slow_flushes, seconds=flush_ms / 1000)
    with ExitStack() as stack:
        sides = {}
        for start, durable, cached in (
            (clusters.bundled, FSYNC, CACHED),
            (clusters.apache, KAFKA_FSYNC, KAFKA),
        ):
            cluster = stack.enter_context(start(1, is_secured=False, disk=disk))
            sides[durable] = (
                *create_topics(cluster, 1, 1, 1, TOPIC_CONFIGS[durable]),
                *create_topics(cluster, 1, BUSY_PARTITIONS, 1, TOPIC_CONFIGS[cached]),
            )
        for topics in sides.values():
            _window(*topics)  # creates files, and warms Kafka
        for side in list(sides) * rounds:
            cell.add(side, [measure(_window, *sides[side])])
    return cell


def _window(durable: Topic, cached: Topic) -> Figures:
    done = threading.Event()
    alone = _latencies_ms(durable)
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(_keep_busy, cached, done)
        try:
            beside = _latencies_ms(durable)
        finally:
            done.set()
        load.result()
    return {
        "alone, p50 ms": statistics.median(alone),
        "beside, p50 ms": statistics.median(beside),
        "beside, max ms": max(beside),
    }


def _latencies_ms(topic: Topic) -> list[float]:
    producer = Producer({"bootstrap.servers": topic.cluster.bootstrap, "linger.ms": 0, "log_level": 0})
    latencies, errors, pauses = [], [], random.Random(0)  # not for security
    for _ in range(1 + WRITES):
        time.sleep(pauses.uniform(*PAUSE_S))
        began = time.perf_counter()
        producer.produce(topic.name, b"x", on_delivery=lambda error, _: errors.append(error))
        if producer.flush(TIMEOUT_SECONDS) or any(errors):
            raise RuntimeError(f"a durable write failed: {errors[-1:]}")
        latencies.append((time.perf_counter() - began) * 1000)
    return latencies[1:]  # the first includes the connection


def _keep_busy(topic: Topic, done: threading.Event) -> None:
    producer = Producer({"bootstrap.servers": topic.cluster.bootstrap, "batch.size": 16384, "log_level": 0})
    due = time.monotonic()
    while not done.wait(due - time.monotonic()):
        due += BUSY_INTERVAL_S
        for partition in range(BUSY_PARTITIONS):
            producer.produce(topic.name, bytes(BUSY_RECORD_BYTES), partition=partition)
        producer.poll(0)
    if producer.flush(TIMEOUT_SECONDS):
        raise RuntimeError("the write-cached partitions did not keep up")
