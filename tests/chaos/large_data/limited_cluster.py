"""Three brokers with little memory and slow disks, TLS and SASL for clients, and mutual TLS between them."""

import asyncio
import os
import shutil
import ssl
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, closing, contextmanager, suppress
from pathlib import Path

import yaml

from engine.wire.api_keys import ApiKey
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.clients.raw_client import Connection
from tests.support.data.authority import write_server_files
from tests.support.machines.cgroups import limited

MEMORY_BYTES = 512 << 20
READ_BYTES_PER_S = 125_000_000
WAIT_SECONDS_MAX = 1200
USER, PASSWORD = "admin", "large-data-password"
CONTROLLER = "__cluster_metadata"
PROPERTIES = {
    "enable_sasl": True,
    "sasl_mechanisms": ["SCRAM", "PLAIN"],
    "superusers": [USER],
    # A balancer's transfers would look like elections.
    "enable_leader_balancer": False,
    "partition_autobalancing_mode": "off",
}


class LimitedCluster:
    """The brokers. Closing `stack` kills them, and removes their data and control groups."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self._directory = directory
        self._stack = stack
        self.processes = ClusterProcesses(
            directory, cluster=PROPERTIES, environment={"RP_BOOTSTRAP_USER": f"{USER}:{PASSWORD}"}
        )
        self.brokers = dict(enumerate(self.processes.brokers))
        """The current members, by node ID."""
        write_server_files(directory)
        for broker in self.brokers.values():
            self._prepare(broker)
        self.client: dict[str, object] = {
            "bootstrap.servers": self.brokers[0].bootstrap,
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": str(directory / "ca.crt"),
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": USER,
            "sasl.password": PASSWORD,
            "socket.nagle.disable": True,
            "log_level": 0,
        }
        self.processes.start()
        self.wait_healthy()

    def _prepare(self, broker: BrokerProcess) -> None:
        files = self._directory
        tls = {"enabled": True, "cert_file": str(files / "node.crt"), "key_file": str(files / "node.key")}
        document = yaml.safe_load(broker.config_path.read_text())
        node = document["redpanda"]
        node["kafka_api"][0]["name"] = "tls"
        node["kafka_api_tls"] = [{"name": "tls", **tls}]
        node["rpc_server_tls"] = {
            "require_client_auth": True,
            "truststore_file": str(files / "ca.crt"),
            **tls,
        }
        broker.config_path.write_text(yaml.safe_dump(document))
        broker.prefix = self._stack.enter_context(
            limited(files, memory_bytes=MEMORY_BYTES, read_bytes_per_s=READ_BYTES_PER_S)
        )
        self._stack.callback(shutil.rmtree, broker.data_directory, ignore_errors=True)
        self._stack.callback(broker.kill)

    def wait(self, condition: Callable[[], object], description: str) -> None:
        """Poll until `condition()` is true. Fails at once if a broker exits, as it does when out of memory."""
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while True:
            for node, broker in self.brokers.items():
                assert broker.process is not None
                assert broker.process.poll() is None, f"broker {node} exited\n{broker.log_tail()}"
            if condition():
                return
            assert time.monotonic() < deadline, f"timed out waiting for {description}"
            time.sleep(0.25)

    def wait_healthy(self) -> None:
        def is_healthy() -> bool:
            health = self.processes.admin("/v1/cluster/health_overview")
            assert isinstance(health, dict)
            return health["is_healthy"] and set(health["all_nodes"]) == set(self.brokers)

        self.wait(is_healthy, "a healthy cluster")

    def replace(self, node: int) -> int:
        """Destroy a broker's disk, refill an empty one, and return the new node ID."""
        lost = self.brokers.pop(node)
        lost.kill()
        shutil.rmtree(lost.data_directory)
        joiner = self.processes.make_joiner()
        self._prepare(joiner)
        joiner.start()
        config = self.processes.admin("/v1/node_config", at=-1)
        assert isinstance(config, dict)
        self.brokers[config["node_id"]] = joiner
        self.processes.admin(f"/v1/brokers/{node}/decommission", method="PUT")
        self.wait_healthy()
        return int(config["node_id"])

    def lead_from(self, node: int) -> None:
        """Make `node` the leader of all partitions, so that consumers read its copies."""

        def leads_all() -> bool:
            led_elsewhere = [
                (topic, index, leader)
                for (topic, index), (leader, _) in self.leaders().items()
                if leader != node and not topic.startswith("_")
            ]
            for topic, index, leader in led_elsewhere:
                if leader in self.brokers:
                    path = f"/v1/partitions/kafka/{topic}/{index}/transfer_leadership?target={node}"
                    self.processes.admin(path, method="POST", at=leader)
            return not led_elsewhere

        self.wait(leads_all, "the leadership transfers")

    def leaders(self) -> dict[tuple[str, int], tuple[int, int]]:
        """Return the leader and term of each partition and of the controller."""
        return asyncio.run(self._leaders())

    @asynccontextmanager
    async def connect(self, client_id: str) -> AsyncIterator[Connection]:
        """Yield an authenticated connection to broker 0."""
        connection = await Connection(self.brokers[0].bootstrap, client_id).open()
        with closing(connection.writer):
            context = ssl.create_default_context(cafile=self._directory / "ca.crt")
            await connection.writer.start_tls(context, server_hostname=connection.host)
            await connection.ask(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
            await connection.ask(
                ApiKey.SASL_AUTHENTICATE, 1, {"auth_bytes": f"\0{USER}\0{PASSWORD}".encode()}
            )
            yield connection
        await connection.writer.wait_closed()

    async def _leaders(self) -> dict[tuple[str, int], tuple[int, int]]:
        async with self.connect("terms") as connection:
            metadata = await connection.ask(ApiKey.METADATA, 9, {"topics": None})
            controller = {"topic_name": CONTROLLER, "partitions": [{"partition_index": 0}]}
            quorum = await connection.ask(ApiKey.DESCRIBE_QUORUM, 0, {"topics": [controller]})
        topics = {topic.name: topic for topic in metadata.topics} | {CONTROLLER: quorum.topics[0]}
        return {
            (name, each.partition_index): (each.leader_id, each.leader_epoch)
            for name, topic in topics.items()
            for each in topic.partitions
        }

    @contextmanager
    def elections(self, found: list[str], phase: str, faulty: int | None) -> Iterator[None]:
        """Add the elections during the block to `found`, except in groups that `faulty` led."""
        self.wait(lambda: all(leader >= 0 for leader, _ in self.leaders().values()), "leaders")
        before = self.leaders()
        yield
        after = self.leaders()
        found.extend(
            f"{phase}: (leader, term) of {group} changed from {old} to {after[group]}"
            for group, old in before.items()
            if old[0] != faulty and after[group] != old
        )

    def stored_bytes(self, topic: str) -> list[int]:
        """Return the size of a topic's segments on each broker."""
        sizes = dict.fromkeys(self.brokers, 0)
        for node, broker in self.brokers.items():
            for path in (broker.data_directory / "kafka" / topic).rglob("*.log"):
                with suppress(FileNotFoundError):
                    sizes[node] += path.stat().st_size
        return list(sizes.values())


def evict(broker: BrokerProcess) -> None:
    """Drop a stopped broker's files from the page cache."""
    for path in broker.data_directory.rglob("*"):
        if path.is_file():
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def wal_mib(broker: BrokerProcess) -> float:
    """Return the size of a stopped broker's write-ahead files, except those that were never written."""
    size = 0
    for path in broker.data_directory.rglob("*.wal"):
        with path.open("rb") as file:
            if any(file.read(512)):
                size += path.stat().st_size
    return size / 2**20


def memory_mib(broker: BrokerProcess) -> float:
    """Return the broker's anonymous memory, which the kernel cannot reclaim."""
    return _counter(broker, "status", "RssAnon:") / 1024


def peak_mib(broker: BrokerProcess) -> float:
    """Return the broker's highest resident memory since its start."""
    return _counter(broker, "status", "VmHWM:") / 1024


def read_mib(broker: BrokerProcess) -> float:
    """Return how much the broker has read from the disk, including the kernel's read-ahead."""
    return _counter(broker, "io", "read_bytes:") / 2**20


def _counter(broker: BrokerProcess, file: str, name: str) -> int:
    fields = Path(f"/proc/{broker.pid}/{file}").read_text().split()
    return int(fields[fields.index(name) + 1])
