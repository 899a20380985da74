"""The cluster's brokers, partitions and properties as this broker knows them, for the Admin API and the metrics."""

from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple
from uuid import UUID

from engine.config.cluster_config import ClusterConfig
from engine.config.list_edits import ListEdit
from engine.config.node_config import NodeConfig
from engine.config.property import PropertyValue
from engine.controller.balancer.plans import single_replica_topics
from engine.controller.members.gossip import DrainReport, Gossip, Report
from engine.controller.runtime import Controller
from engine.controller.tables.brokers import Broker
from engine.controller.tables.records import as_json
from engine.controller.tables.topics import PartitionMetadata, TopicMetadata
from engine.controller.tables.versions import VersionRange
from engine.model.health_entries import (
    CERTIFICATE,
    DAMAGED,
    DISK_FAILURE,
    REFILLING,
    REFUSED,
    UNVERIFIED,
    Entry,
)
from engine.model.topic_config import TopicConfig
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.fitness import Unfit
from engine.rpc.network import RpcNetwork

KAFKA_NAMESPACE = "kafka"
CONTROLLER_PARTITION = ("redpanda", "controller", 0)
TIMEOUT_MS = 5_000
"""Timeout of controller commands. It is shorter than those of tools, so that they receive the failure's reason."""


class DiskView(NamedTuple):
    """The data directory's file system."""

    path: str
    free_bytes: int
    total_bytes: int


class ShardView(NamedTuple):
    """A broker's position among the shards of its host."""

    host: str
    """The host's name."""
    host_id: UUID
    number: int


class BrokerView(NamedTuple):
    """One broker of the cluster."""

    node_id: int
    uuid: UUID
    rack: str | None
    rpc_host: str
    rpc_port: int
    cores: int
    alive: bool
    recovery_mode: bool
    kafka_hosts: tuple[str, ...] = ()
    """The hosts of its advertised Kafka listeners."""
    leaving: bool = False
    """Whether the broker is being decommissioned."""
    drain: DrainReport = DrainReport()
    version: str | None = None
    """The engine's version; None: the same as this broker's."""
    disk: DiskView | None = None
    """The disk usage that the broker last reported."""
    high_disk_usage: bool = False
    starting: bool = False
    entries: tuple[Entry, ...] = ()
    """The broker's problems: damaged or incomplete replicas, and disk, certificate or handshake failures."""
    records_gone: tuple[str, ...] = ()
    """Partitions that permanently lost records at this broker's start, with the offsets."""
    set_aside: tuple[str, ...] = ()
    """Orphaned logs that belong to no partition, and the directories they were moved to."""
    clock_jump_s: int = 0
    """The size of a wall clock jump within the last day."""
    unreached_by: tuple[int, ...] = ()
    """Peers that receive this broker's messages but cannot connect to its advertised RPC address."""
    config_version: int | None = None
    """The broker's version of the cluster properties; None if it equals the local broker's."""
    needs_restart: bool | None = None
    shard: ShardView | None = None
    """Set if the broker shares its host with other shards."""
    stalled: tuple[str, ...] = ()
    """Some of the followers that make no progress in partitions led by this broker, with the cause."""
    stalled_count: int = 0
    relayed: bool = False
    """Whether its reports arrive through another broker. It is then running, even if it is not `alive` from here."""


class PartitionView(NamedTuple):
    """One partition of the cluster."""

    namespace: str
    topic: str
    partition: int
    leader: int
    """Node id; -1 while there is none."""
    replicas: tuple[int, ...]
    group: int
    """Raft group id."""
    internal: bool
    previous: tuple[int, ...] = ()
    """The source replicas during a move; otherwise empty."""
    lagging: tuple[int, ...] = ()
    """Replicas that are down or out of sync."""
    disabled: bool = False
    """Whether an operator has disabled the partition; its data is kept."""
    failed: bool = False
    """Whether the leader's replica has failed."""


def leader_of(controller: Controller, partition: PartitionMetadata) -> int:
    """Return the partition's leader if it is running, otherwise -1."""
    node_id = controller.leader_of(partition).node_id
    return node_id if node_id >= 0 and controller.is_running(node_id) else -1


def lagging(controller: Controller, partition: PartitionMetadata) -> tuple[int, ...]:
    """Return the replicas that are out of sync or whose broker is down."""
    if partition.disabled:
        return ()
    # Replicas added by raising the replication factor do not count while they catch up.
    added = set(partition.previous) < set(partition.replicas)
    expected = (partition.previous if added else ()) or partition.replicas
    leads, in_sync = leader_of(controller, partition) >= 0, controller.leader_of(partition).in_sync
    return tuple(
        node for node in expected if not controller.is_running(node) or (leads and node not in in_sync)
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterView:
    """Combines the controller's metadata with the health that brokers report."""

    controller: Controller
    gossip: Gossip
    network: RpcNetwork
    node_config: NodeConfig
    cluster_config: ClusterConfig
    versions: VersionRange
    """The cluster versions that this broker can run."""
    ready: Callable[[], bool]
    disk_usage: Callable[[], tuple[int, int] | None]
    """Returns the free and total bytes of the data directory's file system, if known."""
    refresh_disk_usage: Callable[[], Awaitable[None]]

    @property
    def node_id(self) -> int:
        """The local broker's id."""
        return self.controller.node_id

    @property
    def controller_id(self) -> int:
        """The id of the controller leader, or -1."""
        return self.controller.controller_id

    def cluster_uuid(self) -> UUID | None:
        """Return the cluster's UUID, or None unless the broker is ready."""
        return self.controller.cluster_uuid if self.ready() else None

    def cluster_versions(self) -> tuple[int, int]:
        """Return the active cluster version and the one that the cluster was created with."""
        features = self.controller.state.features
        return features.version, features.original_version

    def disk(self) -> DiskView | None:
        """Return the usage of this broker's data directory."""
        usage = self.disk_usage()
        return None if usage is None else DiskView(str(self.node_config.data_directory), *usage)

    def brokers(self) -> list[BrokerView]:
        """List the brokers by id."""
        return [self._broker(node_id, broker) for node_id, broker in sorted(self.controller.brokers.items())]

    def _broker(self, node_id: int, broker: Broker) -> BrokerView:
        report, alive = self.gossip.report_of(node_id) or Report(), self.gossip.alive(node_id)
        rpc = self.node_config.advertised_rpc_api if broker.rpc is None else broker.rpc
        disk = DiskView(report.disk_path, report.disk_free_bytes, report.disk_total_bytes)
        shard = broker.place
        return BrokerView(
            node_id=node_id,
            uuid=broker.host_uuid,
            rack=broker.rack,
            rpc_host=rpc.host,
            rpc_port=rpc.port,
            kafka_hosts=tuple(each.host for each in broker.endpoints),
            cores=report.cores,
            alive=alive,
            relayed=self.controller.is_relayed(node_id),
            recovery_mode=report.recovery_mode,
            leaving=broker.draining,
            drain=replace(report.drain, draining=self.controller.freshness.in_maintenance(broker)),
            version=report.version or None,
            disk=disk if report.disk_path else None,
            high_disk_usage=report.under_pressure,
            starting=report.unfit == Unfit.STARTING,
            entries=tuple(self._entries(node_id, report)),
            stalled=tuple(report.stalled),
            stalled_count=report.stalled_count,
            records_gone=tuple(report.records_gone),
            set_aside=tuple(report.set_aside),
            clock_jump_s=report.clock_jump_s,
            unreached_by=tuple(report.unreached_by),
            config_version=report.config_version,
            needs_restart=report.needs_restart,
            shard=None if shard is None else ShardView(broker.host, shard.host_id, shard.index),
        )

    def _entries(self, node: int, report: Report) -> Iterator[Entry]:
        yield from (Entry(CERTIFICATE, node, detail=each) for each in report.certificates)
        if (tls_fault := self.network.tls_fault_of(node)) is not None:
            yield Entry(CERTIFICATE, node, detail=f"rpc: {tls_fault}")
        if not self.gossip.alive(node) and (refusal := self.network.handshake_error_of(node)):
            yield Entry(REFUSED, node, detail=refusal)
        yield from (Entry(DAMAGED, node, f"{KAFKA_NAMESPACE}/{name}") for name in report.damaged)
        lost = set(report.refilling).difference(report.unverified)
        yield from (Entry(REFILLING, node, name) for name in self._partition_names(lost))
        yield from (Entry(UNVERIFIED, node, name) for name in self._partition_names(report.unverified))
        for text, (name, errno) in zip(report.failed, report.failed_fields, strict=False):
            yield Entry(DISK_FAILURE, node, name and f"{KAFKA_NAMESPACE}/{name}", errno, text)

    def _partition_names(self, log_ids: Collection[int]) -> tuple[str, ...]:
        if not log_ids:
            return ()
        selected = set(log_ids)
        names = ["/".join(map(str, CONTROLLER_PARTITION))] if CONTROLLER_LOG_ID in selected else []
        for topic in self.controller.topics.values():
            names += [
                f"{KAFKA_NAMESPACE}/{topic.name}/{partition.index}"
                for partition in topic.partitions
                if partition.log_id in selected
            ]
        return tuple(names)

    def partitions(self) -> Iterator[PartitionView]:
        """Yield the partitions of all topics. The caller may await between them."""
        for topic in list(self.controller.topics.values()):
            for item in topic.partitions:
                yield self._partition(topic, item)

    def partitions_of(self, name: str) -> Iterator[PartitionView]:
        """Yield the partitions of one topic; none if it does not exist."""
        topic = self.controller.topics.get(name)
        if topic is not None:
            for item in topic.partitions:
                yield self._partition(topic, item)

    def partition(self, name: str, index: int) -> PartitionView | None:
        """Return one partition, or None if it does not exist."""
        topic = self.controller.topics.get(name)
        if topic is None or not 0 <= index < len(topic.partitions):
            return None
        return self._partition(topic, topic.partitions[index])

    def _partition(self, topic: TopicMetadata, item: PartitionMetadata) -> PartitionView:
        leader = leader_of(self.controller, item)
        return PartitionView(
            namespace=KAFKA_NAMESPACE,
            topic=topic.name,
            partition=item.index,
            leader=leader,
            replicas=item.replicas,
            group=item.log_id,
            internal=topic.internal,
            previous=item.previous,
            disabled=item.disabled,
            failed=leader >= 0 and self.controller.leader_of(item).has_failed,
            lagging=lagging(self.controller, item),
        )

    def single_replica_topics(self) -> Sequence[str]:
        """List the topics with one replica, if the cluster has hosts for more."""
        return single_replica_topics(self.controller.state)

    def min_insync_replicas(self, topic: str) -> int:
        """Return a topic's effective min.insync.replicas; the default if it was just deleted."""
        metadata = self.controller.topics.get(topic)
        configs = {} if metadata is None else metadata.configs
        return TopicConfig.resolve(configs, self.cluster_config.values).min_insync_replicas

    async def set_cluster_config(
        self, upserts: Mapping[str, PropertyValue], removes: Sequence[str], edits: Sequence[ListEdit] = ()
    ) -> int:
        """Change cluster properties and return the new configuration version. Raises `ControllerError`."""
        return await self.controller.set_cluster_config(
            as_json(upserts), removes, edits=edits, timeout_ms=TIMEOUT_MS
        )
