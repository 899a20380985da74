"""The clusters under comparison, either plain or secured.

A secured cluster replicates over TLS, and each broker has a listener with TLS and SASL/SCRAM for the load. Its plaintext
listener serves the setup and the plaintext loads.
"""

import tempfile
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from rpk.redpanda.shard_count import automatic_count, host_resources
from rpk.tune.parameters import Parameters
from tests.support.brokers.cluster import SHARD_PORT_STRIDE, ClusterProcesses
from tests.support.data.authority import write_server_files
from tests.support.external.apache_kafka import (
    ADD_SCRAM_USER,
    PASSWORD,
    SCRAM,
    STOCK_JAVA,
    USER,
    ApacheKafka,
    cluster_id,
    secured_listener,
)
from tests.support.ports import free_ports

Disk = Callable[[Path], AbstractContextManager[object]]
"""Mounts a disk at a broker's data directory."""
COORDINATOR_PARTITIONS = 3
"""Partition count of the offsets and transaction topics in both systems."""
PROPERTIES = {
    "sasl_mechanisms": ["SCRAM"],
    "kafka_enable_authorization": False,  # as on Kafka's side
    "log_compaction_interval_ms": 10_000,
    "auto_create_topics_enabled": False,
    "enable_leader_balancer": False,  # the load generator does not follow leader changes
    "group_initial_rebalance_delay": 0,  # as on Kafka's side
    "group_topic_partitions": COORDINATOR_PARTITIONS,
    "transaction_coordinator_partitions": COORDINATOR_PARTITIONS,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """The addresses and process IDs of a running cluster."""

    bootstrap: str
    pids: tuple[int, ...]
    tls_ports: Mapping[int, int] = field(default_factory=dict)
    """Each broker's TLS port, keyed by its plaintext port."""
    admin_urls: tuple[str, ...] = ()
    directories: tuple[Path, ...] = ()
    """The data directories, in the order of `bootstrap` and `pids`."""


def bootstrap_shards() -> int:
    """Return the number of shards that bootstrap would start on this host."""
    return automatic_count(host_resources(), Parameters())


@contextmanager
def bundled(
    brokers: int,
    *,
    shards: int = 1,
    is_secured: bool = True,
    disk: Disk = nullcontext,
    properties: Mapping[str, object] = PROPERTIES,
) -> Iterator[Cluster]:
    """Run a cluster of bundled brokers, with developer mode off."""
    stride = min(SHARD_PORT_STRIDE, 4 * SHARD_PORT_STRIDE // shards)
    # The SASL listener exists only to measure its cost: the other listeners stay open, and there are no ACLs.
    properties = {**properties, "admin_api_require_auth": False}
    with _directory() as directory, ExitStack() as stack:
        cluster = ClusterProcesses(
            directory, brokers, cluster=properties, environment={"RP_BOOTSTRAP_USER": f"{USER}:{PASSWORD}"}
        )
        for broker in cluster.brokers:
            stack.enter_context(disk(broker.data_directory))
        stack.callback(cluster.stop)
        tls_ports = {}
        for broker, port in zip(cluster.brokers, free_ports(brokers), strict=True):
            if shards > 1:
                broker.arguments = (f"--smp={shards}", f"--shard-port-stride={stride}")
            if is_secured:
                tls_ports |= {broker.kafka_port + at * stride: port + at * stride for at in range(shards)}
                broker.add_listener("tls", port, "sasl")
            document = yaml.safe_load(broker.config_path.read_text())
            document["redpanda"] |= {
                "developer_mode": False,
                **(_tls_settings(directory) if is_secured else {}),
            }
            broker.config_path.write_text(yaml.safe_dump(document))
        cluster.start().wait_healthy(brokers=brokers * shards)
        pids = tuple(broker.pid for broker in cluster.brokers)
        yield Cluster(
            bootstrap=cluster.bootstrap,
            pids=pids,
            tls_ports=tls_ports,
            directories=tuple(each.data_directory for each in cluster.brokers),
            admin_urls=tuple(each.admin_url for each in cluster.brokers),
        )


def _tls_settings(directory: Path) -> dict[str, object]:
    """Return a bundled broker's settings for TLS to clients, and mutual TLS to other brokers."""
    tls = {"enabled": True, "cert_file": str(directory / "node.crt"), "key_file": str(directory / "node.key")}
    return {
        "kafka_api_tls": [{"name": "tls", **tls}],
        "rpc_server_tls": {"require_client_auth": True, "truststore_file": str(directory / "ca.crt"), **tls},
    }


@contextmanager
def apache(brokers: int, *, is_secured: bool = True, disk: Disk = nullcontext) -> Iterator[Cluster]:
    """Run Apache Kafka with its default durability and thread counts. Every broker is also a controller."""
    with _directory() as directory, ExitStack() as stack:
        settings: dict[str, object] = {
            "offsets.topic.replication.factor": brokers,
            "offsets.topic.num.partitions": COORDINATOR_PARTITIONS,
            "transaction.state.log.replication.factor": brokers,
            "transaction.state.log.num.partitions": COORDINATOR_PARTITIONS,
            "log.segment.delete.delay.ms": 0,  # free the disk before the next cell
            "log.retention.check.interval.ms": 10_000,
        }
        if is_secured:
            settings |= {
                "inter.broker.listener.name": "TLS",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
                **secured_listener(directory, SCRAM),
            }
        controllers, cluster = dict(enumerate(free_ports(brokers), 1)), cluster_id()
        nodes = [
            ApacheKafka(
                directory / str(node),
                settings,
                node_id=node,
                controllers=controllers,
                cluster=cluster,
                java=STOCK_JAVA,
                format_arguments=ADD_SCRAM_USER if is_secured else (),
            )
            for node in controllers
        ]
        tls_ports = {}
        for node, port in zip(nodes, free_ports(brokers), strict=True):
            if is_secured:
                tls_ports[node.kafka_port] = port
                node.add_listener("TLS", port, "SASL_SSL")
            stack.enter_context(disk(node.directory / "data"))
            stack.callback(node.kill)
        with ThreadPoolExecutor(brokers) as pool:
            list(pool.map(lambda node: node.start(240), nodes))
        bootstrap = ",".join(node.bootstrap for node in nodes)
        yield Cluster(
            bootstrap=bootstrap,
            pids=tuple(node.process.pid for node in nodes),
            tls_ports=tls_ports,
            directories=tuple(node.directory / "data" for node in nodes),
        )


@contextmanager
def _directory() -> Iterator[Path]:
    """Create a temporary directory with a broker's key and certificate, as separate files and as one PEM file."""
    with tempfile.TemporaryDirectory(prefix="bench-comparison-") as name:
        write_server_files(Path(name))
        yield Path(name)
