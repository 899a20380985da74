"""Samples of this broker's state for the metrics."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

from engine.admin.services.state import KAFKA_NAMESPACE, lagging, leader_of
from engine.base.clock import expiry_ms
from engine.base.pace import paced
from engine.controller.standing import Standing
from engine.metrics.sources import (
    ClusterSample,
    DiskSample,
    FlushSample,
    PartitionSample,
    ReplicationSample,
    TopicSample,
)
from engine.model.topic_name import CONSUMER_OFFSETS

if TYPE_CHECKING:
    from engine.admin.services.faults import FaultInjector
    from engine.controller.tables.topics import PartitionMetadata
    from engine.kafka.context import Services
    from engine.partition.partition import Partition
    from engine.raft.driver import GroupManager
    from engine.storage.storage import Storage

HANGING_AFTER_MS = 300_000
"""A transaction counts as hanging once it exceeds the maximum transaction timeout by this much."""
PARTITIONS_PER_YIELD = 1_000
ALERT_OK, ALERT_LOW, ALERT_REJECTING = 0, 1, 2


class Sampler:
    """Provides the samples that `MetricsSources` reads at each scrape."""

    def __init__(
        self, kafka: Services, storage: Storage, groups: GroupManager, faults: FaultInjector
    ) -> None:
        self._kafka = kafka
        self._controller = kafka.controller
        self._storage = storage
        self._groups = groups
        self._faults = faults
        self._elections_won: Counter[str] = Counter()
        for partition in kafka.partitions:
            self._count_election(partition)
        kafka.partitions.on_leadership.append(self._count_election)

    def _count_election(self, partition: Partition) -> None:
        if not partition.leads or partition.group is None:
            return
        won, topics = self._elections_won, self._controller.topics
        won[partition.topic_partition.topic] += 1
        if len(won) > 2 * len(topics):
            self._elections_won = Counter({name: count for name, count in won.items() if name in topics})

    def partitions(self) -> Iterator[PartitionSample]:
        """Sample each local replica."""
        controller = self._controller
        longest_ms = self._kafka.transaction_coordinator.config.timeout_max_ms + HANGING_AFTER_MS
        for partition in list(self._kafka.partitions):
            name = partition.topic_partition
            topic = controller.topics.get(name.topic)
            metadata = topic.partitions[name.partition : name.partition + 1] if topic is not None else ()
            yield PartitionSample(
                namespace=KAFKA_NAMESPACE,
                topic=name.topic,
                partition=name.partition,
                high_watermark=partition.high_watermark,
                log_start_offset=partition.log_start_offset,
                size_bytes=partition.log.size_bytes,
                segments=len(partition.log.segments),
                counters=partition.counters,
                behind=sum(
                    len(lagging(controller, each))
                    for each in metadata
                    if self._reporter(each) == controller.node_id
                ),
                hanging=self._hanging(partition, longest_ms),
            )

    def _reporter(self, partition: PartitionMetadata) -> int:
        """Return the broker that counts a partition's missing replicas, which stay missing without a leader."""
        leader = leader_of(self._controller, partition)
        return leader if leader >= 0 else next(filter(self._controller.is_running, partition.replicas), -1)

    def _hanging(self, partition: Partition, longest_ms: int) -> int:
        """Count the transactions open longer than `longest_ms`, including those with consumer offsets."""
        count = partition.hanging_transactions(longest_ms)
        topic, index = partition.topic_partition
        if topic == CONSUMER_OFFSETS:
            before_ms = expiry_ms(self._kafka.clock) - longest_ms
            producers = self._kafka.coordinator.open_transactions(index).values()
            count += sum(producer.last_timestamp_ms < before_ms for producer in producers)
        return count

    def topics(self) -> Iterator[TopicSample]:
        """Sample each topic."""
        for topic in list(self._controller.topics.values()):
            yield TopicSample(
                namespace=KAFKA_NAMESPACE,
                topic=topic.name,
                partitions=len(topic.partitions),
                replication_factor=topic.replication_factor,
                leadership_changes=self._elections_won[topic.name],
            )

    async def cluster(self) -> ClusterSample:
        """Count brokers, topics, partitions and moves."""
        controller = self._controller
        here = controller.node_id
        topics = list(controller.topics.values())
        partitions = unavailable = moving_to_node = moving_from_node = 0
        async for each in paced(
            (each for topic in topics for each in topic.partitions), PARTITIONS_PER_YIELD
        ):
            partitions += 1
            unavailable += leader_of(controller, each) < 0 and not each.disabled
            if each.previous:
                moving_to_node += here in each.replicas and here not in each.previous
                moving_from_node += here in each.previous and here not in each.replicas
        return ClusterSample(
            brokers=len(controller.brokers),
            topics=len(topics),
            partitions=partitions,
            unavailable_partitions=unavailable,
            moving_to_node=moving_to_node,
            moving_from_node=moving_from_node,
            leads_controller=controller.leading,
            # BEHIND ends within the grace period, and would only make the gauge flap.
            is_current=controller.standing in (Standing.CURRENT, Standing.BEHIND),
        )

    def events(self) -> Mapping[str, int]:
        """Count rare events by name."""
        groups = self._groups
        return {
            "damaged_replica_read": groups.damaged_reads,
            "segment_repaired": groups.repair.repaired,
            "append_refused_disk_behind": groups.refused_runs,
            "transaction_timed_out": self._kafka.transaction_coordinator.timeouts,
        }

    def replication(self) -> ReplicationSample:
        """Sample stalled followers and dropped append requests."""
        stalls = self._groups.stalls
        return ReplicationSample(len(stalls.current), stalls.total, stalls.dropped_requests)

    def faults(self) -> Mapping[str, float]:
        """Sample the injected faults."""
        active = self._faults.active
        return {
            "partition": len(active.peers),
            "clients": int(active.clients),
            "slow_disk": active.disk_delay_ms / 1000,
        }

    def flush(self) -> FlushSample:
        """Sample the flush counters."""
        storage = self._storage
        return FlushSample(storage.flushes, storage.flushed_bytes, storage.flush_waits, storage.flush_times)

    def disk(self) -> DiskSample | None:
        """Sample the data directory's free space."""
        disk = self._storage.space.usage
        if disk is None:
            return None
        percent = self._kafka.cluster_config.integer("storage_space_alert_free_threshold_percent")
        alert = ALERT_OK
        if self._storage.full:
            alert = ALERT_REJECTING
        elif disk.free_bytes * 100 < disk.total_bytes * percent:
            alert = ALERT_LOW
        return DiskSample(disk.total_bytes, disk.free_bytes, alert)
