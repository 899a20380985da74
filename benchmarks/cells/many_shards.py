"""Three secured hosts with many shards each: idle cost, and failover when a shard or a host fails."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import psutil
import yaml
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

from benchmarks.machine import Figures, measure, tree_cpu_seconds
from benchmarks.report import Cell
from tests.support.brokers.broker import BrokerProcess

ADDRESSES = ("127.0.0.61", "127.0.0.62", "127.0.0.63")
KAFKA_PORT, ADMIN_PORT, RPC_PORT, STRIDE = 7002, 7004, 7005, 10
TOPIC = "many-shards"
PARTITIONS_PER_SHARD = 10
STAGE_S_MAX = 600
TARGETS = {"idle cores": 0.7, "PSS MiB per shard": 60}


def _wait(condition: Callable[[], object], description: str) -> None:
    deadline = time.monotonic() + STAGE_S_MAX
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"timed out waiting for {description}")
        time.sleep(0.2)


def _host(directory: Path, address: str, shards: int) -> BrokerProcess:
    node = {
        "node_id": None,
        "developer_mode": False,
        "kafka_api": [{"address": address, "port": KAFKA_PORT}],
        "admin": [{"address": address, "port": ADMIN_PORT}],
        "rpc_server": {"address": address, "port": RPC_PORT},
        "seed_servers": [{"host": {"address": seed, "port": RPC_PORT}} for seed in ADDRESSES],
    }
    arguments = (f"--smp={shards}", "--overprovisioned", f"--shard-port-stride={STRIDE}")
    return BrokerProcess(directory / address, node=node, arguments=arguments, address=address)


def _processes(host: BrokerProcess) -> list[psutil.Process]:
    if host.process is None or host.process.poll() is not None:
        return []
    root = psutil.Process(host.pid)
    return [root, *root.children(recursive=True)]


def _kill(host: BrokerProcess) -> None:
    for process in _processes(host):
        with suppress(psutil.NoSuchProcess):
            process.kill()
    host.kill()


def _endpoints(port: int) -> str:
    return ",".join(f"{address}:{port}" for address in ADDRESSES)


def _rpk(directory: Path, line: str) -> None:
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith(("RPK_", "REDPANDA_"))
    }
    environment["XDG_CONFIG_HOME"] = str(directory)
    command = [sys.executable, "-m", "rpk.cli.main", *line.split()]
    with (directory / "rpk.log").open("a") as log:
        subprocess.run(command, env=environment, stdout=log, stderr=log, timeout=STAGE_S_MAX, check=True)


def _client_settings(directory: Path) -> dict[str, Any]:
    config = yaml.safe_load((directory / "rpk" / "rpk.yaml").read_text())
    (api,) = [each["kafka_api"] for each in config["profiles"] if each["name"] == config["current_profile"]]
    return {
        "bootstrap.servers": _endpoints(KAFKA_PORT),
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": api["tls"]["ca_file"],
        "sasl.mechanism": api["sasl"]["mechanism"],
        "sasl.username": api["sasl"]["user"],
        "sasl.password": api["sasl"]["password"],
        "reconnect.backoff.max.ms": 500,
        "log_level": 0,
    }


class _Load:
    """An acks=all producer that remembers the position of every acknowledged record."""

    def __init__(self, settings: dict[str, Any], partitions: int) -> None:
        self._settings, self._partitions = settings, partitions
        # Short timeouts, so that the client leaves a hung shard about as soon as the cluster does.
        timeouts = {"socket.timeout.ms": 1000, "topic.metadata.refresh.interval.ms": 1000}
        self.producer = Producer({**settings, **timeouts, "acks": "all"})
        self.acked: set[tuple[object, object, object]] = set()
        self._errors: list[KafkaError] = []
        self._round = 0

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self._errors.append(error)
        else:
            self.acked.add((message.partition(), message.offset(), message.value()))

    def send(self) -> None:
        self._round += 1
        for partition in range(self._partitions):
            self.producer.produce(
                TOPIC, b"%d" % self._round, partition=partition, on_delivery=self._delivered
            )

    def write_all(self) -> None:
        self.send()
        if (left := self.producer.flush(STAGE_S_MAX)) or self._errors:
            raise RuntimeError(f"{left} records are unacknowledged; errors: {self._errors[:3]}")

    def verify(self) -> None:
        missing, deadline = set(self.acked), time.monotonic() + STAGE_S_MAX
        consumer = Consumer({**self._settings, "group.id": TOPIC, "enable.auto.commit": False})
        consumer.assign([TopicPartition(TOPIC, each, OFFSET_BEGINNING) for each in range(self._partitions)])
        while missing and time.monotonic() < deadline:
            missing -= {
                (each.partition(), each.offset(), each.value()) for each in consumer.consume(10_000, 0.2)
            }
        consumer.close()
        if missing:
            raise RuntimeError(f"{len(missing)} of {len(self.acked)} acknowledged records are missing")

    def is_in_sync(self) -> bool:
        partitions = self.producer.list_topics(TOPIC, 60).topics[TOPIC].partitions
        return sum(len(each.isrs) for each in partitions.values()) == 3 * self._partitions

    def leading_shard(self, host: BrokerProcess) -> psutil.Process:
        """Return the host's last shard that leads a partition."""
        metadata = self.producer.list_topics(TOPIC, 60)
        leaders = {each.leader for each in metadata.topics[TOPIC].partitions.values()}
        port = max(
            each.port
            for each in metadata.brokers.values()
            if each.id in leaders and each.host == host.address
        )
        return next(
            process
            for process in reversed(_processes(host))
            if any(each.laddr == (host.address, port) for each in process.net_connections())
        )


def _idle(hosts: list[BrokerProcess], shards: int) -> Figures:
    time.sleep(shards)  # larger clusters take longer to settle
    pids = [host.pid for host in hosts]
    before, start = tree_cpu_seconds(pids), time.monotonic()
    time.sleep(shards)
    cores = (tree_cpu_seconds(pids) - before) / (time.monotonic() - start)
    memory = [process.memory_full_info() for host in hosts for process in _processes(host)]
    return {
        "idle cores": cores,
        "PSS MiB per shard": sum(each.pss for each in memory) / 2**20 / (len(hosts) * shards),
        "RSS MiB per shard": sum(each.rss for each in memory) / 2**20 / (len(hosts) * shards),
    }


def _run(directory: Path, hosts: list[BrokerProcess], shards: int) -> Figures:
    figures: Figures = {}
    partitions = len(hosts) * shards * PARTITIONS_PER_SHARD

    def record(measured: Figures) -> None:
        figures.update(measured)
        sys.stderr.writelines(f"many_shards: {name}: {value:.2f}\n" for name, value in measured.items())

    @contextmanager
    def stage(name: str) -> Iterator[None]:
        start = time.monotonic()
        yield
        record({f"{name} s": time.monotonic() - start})

    with stage("start"):
        for host in hosts:
            host.spawn()
        for host in hosts:
            host.wait_ready(STAGE_S_MAX)
    _rpk(
        directory,
        f"profile create bench --set brokers={_endpoints(KAFKA_PORT)} --set admin.hosts={_endpoints(ADMIN_PORT)}",
    )
    with stage("secure"):
        _rpk(directory, "security enable --yes")
    with stage("create and write"):
        _rpk(directory, f"topic create {TOPIC} -p {partitions} -r 3 -c write.caching=false --timeout 2m")
        load = _Load(_client_settings(directory), partitions)
        load.write_all()
        _wait(load.is_in_sync, "in-sync replicas")
    record(_idle(hosts, shards))
    for host, number in ((hosts[0], signal.SIGKILL), (hosts[1], signal.SIGSTOP)):
        shard = load.leading_shard(host)
        with stage(f"writable after shard {number.name}"):
            shard.send_signal(number)
            load.write_all()
        with stage(f"in sync after shard {number.name}"):
            with suppress(psutil.NoSuchProcess):
                shard.resume()
            _rpk(directory, "cluster health --exit-when-healthy")
            _wait(load.is_in_sync, "in-sync replicas")
    for _ in range(20):
        load.send()
        load.producer.poll(0.05)
    with stage("writable after host SIGKILL"):
        _kill(hosts[2])
        load.write_all()
    with stage("verify"):
        load.verify()
    record({"verified records": len(load.acked)})
    return figures


def three_hosts(shards: int) -> Iterator[Cell]:
    """Run the cluster once. Its directory, with the logs, is kept if a stage fails."""
    cell = Cell(f"many shards: 3 hosts of {shards} shards, with TLS, SASL and fsync")
    directory = Path(tempfile.mkdtemp(prefix="bench-many-shards-"))
    sys.stderr.write(f"many_shards: logs are in {directory}, and are kept on failure\n")
    hosts = [_host(directory, address, shards) for address in ADDRESSES]
    with ExitStack() as stack:
        for host in hosts:
            stack.callback(_kill, host)
        cell.add("bundled", [measure(_run, directory, hosts, shards)])
    shutil.rmtree(directory)
    for name, target in TARGETS.items():
        if (value := cell.median("bundled")[name]) > target:
            cell.missed_targets.append(f"{name} is {value:.2f}, above {target}")
    yield cell
