"""Failover benchmarks: how long writes wait after `kill -9` of a leader, a power cut, or a fault of its disk."""

import json
import statistics
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import requests
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

from benchmarks import faults
from benchmarks.cells.writers import SILENT, Librdkafka, Raw, Writer
from benchmarks.comparison import clusters
from benchmarks.comparison.run import FSYNC, KAFKA, recording_failure
from benchmarks.comparison.topics import create_topics
from benchmarks.machine import Figures, Window, measure
from benchmarks.report import Cell
from tests.support.brokers.cluster import ClusterProcesses

BROKERS = 3
TOPIC = "failover"
KILLS_PER_ROUND = 25
BOUND_SECONDS = 2.0
FAULT_SECONDS = {"power_cut": 75, "slow_disk": 30, "hung_disk": 75}
"""A fault that stops all responses outlasts librdkafka's request timeout of 60 s."""
FAULT_PARTITIONS, FAULT_INTERVAL_SECONDS, LEAD_IN_SECONDS = 12, 0.05, 5


def lasting_fault(fault: str, seconds: float | None) -> Iterator[Cell]:
    """Inject a fault into a new cluster of each system. The load is light, so both are measured at once."""
    length = seconds or FAULT_SECONDS[fault]
    cell = Cell(
        f"{fault} for {length:g} s: the longest wait for a write", facts={"bad_day": fault, "seconds": length}
    )

    def run() -> None:
        with (
            clusters.apache(BROKERS, is_secured=False, disk=faults.stallable_disk) as kafka,
            clusters.bundled(BROKERS, is_secured=False, disk=faults.stallable_disk, properties={}) as ours,
            ThreadPoolExecutor() as pool,
        ):
            windows = {
                side: pool.submit(measure, _longest_waits, cluster, fault, length)
                for side, cluster in ((FSYNC, ours), (KAFKA, kafka))
            }
            for side, window in windows.items():
                with recording_failure(cell, side):
                    cell.add(side, [window.result()])

    with recording_failure(cell, "setup or cleanup"):
        faults.isolated(run)
    yield cell


def _longest_waits(cluster: clusters.Cluster, fault: str, seconds: float) -> Figures:
    (topic,) = create_topics(cluster, 1, FAULT_PARTITIONS, BROKERS, {"min.insync.replicas": "2"})
    victim, others = _controller(cluster), cluster.bootstrap.split(",")
    led = topic.leader_ports.index(int(others.pop(victim).rpartition(":")[2]))
    clients = [
        Raw(",".join(others), topic.name, [led], FAULT_INTERVAL_SECONDS),
        Librdkafka(cluster.bootstrap, topic.name, range(FAULT_PARTITIONS), FAULT_INTERVAL_SECONDS),
    ]
    with ExitStack() as stack:
        for client in clients:
            stack.callback(client.stop, 0)
        for client in clients:
            client.killed(time.monotonic())
            client.next_ack()
        stack.enter_context(_consuming(cluster.bootstrap, topic.name))
        time.sleep(LEAD_IN_SECONDS)
        began = time.monotonic()
        if fault == "power_cut":
            faults.cut_power(cluster.pids[victim])
            time.sleep(seconds)
        else:
            inject = faults.slow_disk if fault == "slow_disk" else faults.hang_disk
            inject(cluster.directories[victim], seconds)
        figures = {}
        for client in clients:
            if client.error is not None:
                raise client.error
            wait, is_cut_off = longest_wait(client.ack_times.copy(), began, began + seconds)
            figures |= {f"{client.name} s": wait, f"{client.name} cut off": float(is_cut_off)}
        return figures


@contextmanager
def _consuming(bootstrap: str, topic: str) -> Iterator[None]:
    """Tail every partition, because reads of a faulty disk can delay the writes."""
    stopping = threading.Event()

    def consume() -> int:
        settings = {"bootstrap.servers": bootstrap, "group.id": "tail", "enable.auto.commit": "false"}
        with closing(Consumer({**settings}, logger=SILENT)) as consumer:
            consumer.assign([TopicPartition(topic, index, 0) for index in range(FAULT_PARTITIONS)])
            records = 0
            while not stopping.is_set():
                records += sum(each.error() is None for each in consumer.consume(1000, timeout=0.1))
            return records

    with ThreadPoolExecutor(1) as pool:
        consumed = pool.submit(consume)
        try:
            yield
        finally:
            stopping.set()
        if not consumed.result():
            raise RuntimeError(f"the consumer received no record of {topic}")


def longest_wait(ack_times: Mapping[float, float], began: float, ended: float) -> tuple[float, bool]:
    """Return the longest wait of a write during a fault, and whether that write still waited at the fault's end."""
    return max((min(acked, ended) - max(sent, began), acked > ended) for sent, acked in ack_times.items())


def _controller(cluster: clusters.Cluster) -> int:
    """Return the index of the broker that leads the controller quorum."""
    if cluster.admin_urls:
        return int(
            requests.get(f"{cluster.admin_urls[0]}/v1/cluster/health_overview", timeout=20).json()[
                "controller_id"
            ]
        )
    # Kafka's Metadata response names a random broker as the controller.
    state = cluster.directories[0] / "__cluster_metadata-0" / "quorum-state"
    return int(json.loads(state.read_text())["leaderId"]) - 1


def _kill(cluster: ClusterProcesses, admin: AdminClient, clients: list[Writer]) -> dict[str, float]:
    """Kill the leader, wait for both clients to recover, and restart it. Return each client's recovery time
    in seconds.
    """
    leader = admin.list_topics(TOPIC, timeout=20).topics[TOPIC].partitions[0].leader
    broker = cluster.brokers[leader]
    at = time.monotonic()
    for client in clients:
        client.killed(at)
    broker.kill()
    took = {client.name: client.next_ack() for client in clients}
    broker.start()
    cluster.wait_healthy(at=(leader + 1) % BROKERS, brokers=BROKERS, seconds=60)
    return took


def _check(bootstrap: str, clients: list[Writer]) -> list[str]:
    """Read the whole log, and return a description of any lost or duplicated records."""
    consumer = Consumer(
        {"bootstrap.servers": bootstrap, "group.id": "check", "check.crcs": True}, logger=SILENT
    )
    _, end = consumer.get_watermark_offsets(TopicPartition(TOPIC, 0), timeout=30)
    consumer.assign([TopicPartition(TOPIC, 0, 0)])
    log: dict[int, bytes] = {}
    deadline = time.monotonic() + 120
    while len(log) < end and time.monotonic() < deadline:
        for message in consumer.consume(10_000, timeout=1):
            value, offset = message.value(), message.offset()
            if message.error() is None and isinstance(value, bytes) and offset is not None:
                log[offset] = value
    consumer.close()
    problems = []
    for client in clients:
        lost = sum(log.get(offset) != value for offset, value in client.acked.items())
        lost += len(client.acked_without_offset.difference(log.values()))
        if lost:
            problems.append(f"{client.name}: {lost} acked records are not where they were acked")
    idempotent = [value for value in log.values() if value.startswith(b"confluent")]
    if len(set(idempotent)) != len(idempotent):
        problems.append(
            f"{len(idempotent) - len(set(idempotent))} records of the idempotent producer are there twice"
        )
    return problems


def leader_kills(rounds: int) -> Iterator[Cell]:
    """Kill the leader repeatedly in each round. The cell fails if a record is lost or duplicated."""
    kills = KILLS_PER_ROUND * rounds
    cell = Cell(f"failover: seconds from kill -9 of the leader to the next ack, {kills} kills")
    times: dict[str, list[float]] = {"confluent": [], "raw": []}
    with tempfile.TemporaryDirectory(prefix="bench-failover-") as directory:
        cluster = ClusterProcesses(Path(directory), BROKERS)
        try:
            cluster.start().wait_healthy(brokers=BROKERS)
            admin = AdminClient({"bootstrap.servers": cluster.bootstrap}, logger=SILENT)
            admin.create_topics([NewTopic(TOPIC, 1, BROKERS)])[TOPIC].result(30)
            clients: list[Writer] = [
                Librdkafka(cluster.bootstrap, TOPIC, settings={"enable.idempotence": True}),
                Raw(cluster.bootstrap, TOPIC, interval=0.002),
            ]
            for client in clients:
                client.killed(time.monotonic())
                client.next_ack()

            def all_kills() -> dict[str, float]:
                for _ in range(kills):
                    for name, seconds in _kill(cluster, admin, clients).items():
                        times[name].append(seconds)
                return {}

            window = measure(all_kills)
            for client in clients:
                client.stop()
            problems = _check(cluster.bootstrap, clients)
            acked = sum(len(client.acked) for client in clients)
        finally:
            cluster.stop()
    for name, seconds in times.items():
        figures = _distribution(seconds)
        cell.add(name, [Window(value=figures, seconds=window.seconds, steal_percent=window.steal_percent)])
    if problems:
        cell.failures["records"] = f"{acked} records acked; {'; '.join(problems)}"
    else:
        cell.notes.append(f"{acked} records acked; none lost, none of the idempotent twice")
    if late := sum(seconds > BOUND_SECONDS for name in times for seconds in times[name]):
        cell.missed_targets.append(f"{late} of {2 * kills} times above {BOUND_SECONDS:g} s")
    yield cell


def _distribution(seconds: list[float]) -> dict[str, float]:
    ordered = sorted(seconds)
    return {
        "min s": ordered[0],
        "p50 s": statistics.median(ordered),
        "p90 s": ordered[int(0.9 * (len(ordered) - 1) + 0.5)],
        "max s": ordered[-1],
    }
