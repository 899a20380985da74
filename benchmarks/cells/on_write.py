"""The cost of an on-write transform that masks a JSON field, compared with a plain topic on the same shard."""

import json
import statistics
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from confluent_kafka import Producer

from benchmarks.machine import Figures, measure, tree_cpu_seconds
from benchmarks.report import Cell
from rpk.wasm.templates import JAVASCRIPT, PYTHON
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.transforms import Transforms

RECORDS = 100_000
VALUE = json.dumps({"name": "ann", "ssn": "078-05-1120", "city": "Oslo", "note": "x" * 30}).encode()


def masked(rounds: int) -> Iterator[Cell]:
    """Measure bulk throughput, and the latency of single records."""
    cell = Cell("on_write: 100 B of JSON (targets: 30,000 records/s, and 1 ms added at p50)")
    with tempfile.TemporaryDirectory() as directory, BrokerProcess(Path(directory)) as broker:
        transforms = Transforms(broker)
        transforms.create("plain", "js", "py")
        for name, code in (("js", JAVASCRIPT), ("py", PYTHON)):
            status, body = transforms.deploy(
                name, code, name, topic=name, on_write=True, offset=None, file_name=f"mask.{name}"
            )
            if status != 200:
                raise RuntimeError(body)
        for topic in ("plain", "js", "py") * rounds:
            cell.add(topic, [measure(_window, broker, topic)])
    yield cell


def _window(broker: BrokerProcess, topic: str) -> Figures:
    errors = []
    producer = Producer(
        {
            "bootstrap.servers": broker.bootstrap,
            "delivery.report.only.error": True,
            "on_delivery": lambda error, _: errors.append(error),
        }
    )

    def send(count: int) -> float:
        began = time.perf_counter()
        for _ in range(count):
            producer.produce(topic, VALUE)
        if producer.flush(60) or errors:
            raise RuntimeError(f"records were not acknowledged: {errors[:1]}")
        return time.perf_counter() - began

    latency = statistics.median(send(1) for _ in range(300))
    cpu = tree_cpu_seconds([broker.pid])
    rate = RECORDS / send(RECORDS)
    return {
        "records/s": rate,
        "CPU µs/record": (tree_cpu_seconds([broker.pid]) - cpu) / RECORDS * 1e6,
        "p50 ms": latency * 1000,
    }
