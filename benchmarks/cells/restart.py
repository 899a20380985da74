"""The restart of one broker with many partitions: how long writes wait, from SIGTERM until it leads again."""

import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

from confluent_kafka.admin import AdminClient

from benchmarks.cells.failover import BROKERS, FAULT_INTERVAL_SECONDS, LEAD_IN_SECONDS, longest_wait
from benchmarks.cells.partitions import PARTITIONS_PER_TOPIC, TIMEOUT_SECONDS, Trial
from benchmarks.cells.writers import SILENT, Librdkafka, Raw, Writer
from benchmarks.comparison.run import FSYNC
from benchmarks.machine import Figures, measure
from benchmarks.report import Cell
from tests.support.brokers.cluster import ClusterProcesses

BOUND_SECONDS = 1.0
POLL_SECONDS = 0.5
RESTARTED = BROKERS - 1
WRITTEN_PARTITIONS = range(6)


def under_load(partitions: int) -> Iterator[Cell]:
    """Restart a broker of a new cluster. `partitions` is rounded up to whole topics."""
    partitions += -partitions % PARTITIONS_PER_TOPIC
    cell = Cell(
        f"restart with {partitions} partitions: the longest wait for a write",
        facts={"bad_day": "restart", "partitions": partitions},
    )
    with tempfile.TemporaryDirectory(prefix="bench-restart-") as directory:
        cluster = ClusterProcesses(Path(directory), BROKERS)
        try:
            cluster.start().wait_healthy(brokers=BROKERS)
            trial = Trial(cluster, partitions)
            trial.create()
            trial.produce()
            trial.settle()
            # Replicas are opened and handed over in the order of their creation.
            window = measure(_longest_waits, cluster, (trial.topics[0], trial.topics[-1]))
        finally:
            cluster.stop()
    cell.add(FSYNC, [window])
    for client in (Raw.name, Librdkafka.name):
        if (wait := window.value[f"{client} s"]) > BOUND_SECONDS:
            cell.missed_targets.append(
                f"restart: a {client} write waited {wait:.2f} s, above {BOUND_SECONDS:g} s"
            )
    yield cell


def _longest_waits(cluster: ClusterProcesses, topics: Sequence[str]) -> Figures:
    broker = cluster.brokers[RESTARTED]
    others = ",".join(each.bootstrap for each in cluster.brokers if each is not broker)
    admin = AdminClient({"bootstrap.servers": others}, logger=SILENT)

    def led() -> set[tuple[str, int]]:
        return {
            (topic, index)
            for topic in topics
            for index, partition in admin.list_topics(topic, timeout=20).topics[topic].partitions.items()
            if index in WRITTEN_PARTITIONS and partition.leader == RESTARTED
        }

    if not (led_before := led()):
        raise RuntimeError(f"broker {RESTARTED} leads none of the written partitions")
    clients: list[Writer] = [
        *(Raw(others, topic, [index], FAULT_INTERVAL_SECONDS) for topic, index in led_before),
        *(
            Librdkafka(cluster.bootstrap, topic, WRITTEN_PARTITIONS, FAULT_INTERVAL_SECONDS)
            for topic in topics
        ),
    ]
    with ExitStack() as stack:
        for client in clients:
            stack.callback(client.stop, 0)
        time.sleep(LEAD_IN_SECONDS)
        began = time.monotonic()
        if code := broker.stop(TIMEOUT_SECONDS):
            raise RuntimeError(f"broker {RESTARTED} exited with {code}")
        broker.start(TIMEOUT_SECONDS)
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while missing := led_before - led():
            if time.monotonic() > deadline:
                raise RuntimeError(f"broker {RESTARTED} did not regain the leadership of {sorted(missing)}")
            time.sleep(POLL_SECONDS)
        time.sleep(LEAD_IN_SECONDS)
        ended = time.monotonic()
        figures: Figures = {}
        for client in clients:
            if client.error is not None:
                raise client.error
            wait, is_cut_off = longest_wait(client.ack_times.copy(), began, ended)
            if wait >= figures.get(f"{client.name} s", 0):
                figures |= {f"{client.name} s": wait, f"{client.name} cut off": float(is_cut_off)}
        return figures
