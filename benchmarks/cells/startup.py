"""Start-up benchmark: the time from process start to the first acknowledged record, and an idle broker's memory."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager

from confluent_kafka import Producer

from benchmarks.engines import Engine, apache, bundled
from benchmarks.machine import measure_quiet, rss_mib
from benchmarks.report import Cell
from tests.support.external import apache_kafka


def _first_ack(bootstrap: str) -> None:
    acked: list[object] = []
    producer = Producer({"bootstrap.servers": bootstrap, "acks": "all", "linger.ms": 0})
    deadline = time.monotonic() + 30
    while not acked and time.monotonic() < deadline:
        producer.produce(
            "bench-start", b"x", on_delivery=lambda error, _: acked.append(error) if not error else None
        )
        producer.flush(5)
    if not acked:
        raise RuntimeError("no record was acked in 30 s")


def _run(start: Callable[[], AbstractContextManager[Engine]]) -> dict[str, float]:
    begin = time.perf_counter()
    with start() as engine:
        ready = time.perf_counter() - begin
        _first_ack(engine.bootstrap)
        acked = time.perf_counter() - begin
        time.sleep(1.5)  # wait for the imports that are deferred until the listener is up
        return {"ready s": ready, "first ack s": acked, "idle RSS MiB": rss_mib(engine.pid)}


def start_up(rounds: int) -> Iterator[Cell]:
    """Start each broker with an empty data directory, and produce to an auto-created topic."""
    cell = Cell("start-up: process start to ready, to the first acked record; idle memory")
    contestants: list[tuple[str, Callable[[], AbstractContextManager[Engine]]]] = [("bundled", bundled)]
    if reason := apache_kafka.missing():
        cell.notes.append(f"Apache Kafka left out: {reason}")
    else:
        contestants.append(("apache-kafka", apache))
    for _ in range(rounds):
        for name, start in contestants:
            cell.add(name, measure_quiet(_run, start))
    yield cell
