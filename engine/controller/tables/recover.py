"""Rebuilds the metadata of a broker whose controller log is lost, from `cluster_metadata` and the logs on its disk. Pure.

The copy may lack the last changes; newer logs on disk are added. A log's directory gives its topic, partition and
log id, but not the topic's configs, so such a topic keeps all its records until its configs are set again.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from uuid import UUID

from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.controller.tables.features import ClusterFounded
from engine.controller.tables.producers import PRODUCER_ID_MAX, ProducerIdsAllocated
from engine.controller.tables.records import Json
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import (
    LogIdsUsed,
    PartitionMetadata,
    PartitionsAdded,
    TopicCreated,
    TopicDeleted,
    TopicMetadata,
)
from engine.model.ids import NO_NODE, TopicPartition
from engine.model.topic_name import STATE_TOPICS, topic_name_error

UNLIMITED_RETENTION = {"retention.ms": "-1", "retention.bytes": "-1"}
"""Configs that disable retention, for a topic whose own configs are lost."""
LOG_IDS_SKIPPED = 10_000
"""Log ids are advanced by this much, because the copy may lack the latest allocations."""
PRODUCER_IDS_SKIPPED = 1_000_000


@dataclass(slots=True, kw_only=True)
class Recovery:
    """The rebuilt state, and a report for the operator. Topics are listed with their number of partitions."""

    state: ClusterState
    known: dict[str, int] = field(default_factory=dict)
    """Topics that were in the copy."""
    found: dict[str, int] = field(default_factory=dict)
    """Topics that were found only through their logs, and whose configs are lost."""
    grown: dict[str, int] = field(default_factory=dict)
    """Topics that have more partitions on disk than in the copy."""
    missing: list[str] = field(default_factory=list)
    """This broker's partitions (topic/number) whose logs are missing, and which restart empty."""


def recover(
    copy: ClusterState | None,
    logs: Mapping[int, TopicPartition],
    *,
    node_id: int,
    cluster_uuid: UUID | None,
    properties: Mapping[str, Json],
    new_uuids: Mapping[str, UUID],
    now_ms: int,
) -> Recovery:
    """Rebuild the cluster state.

    `logs` are this broker's logs by id, without the controller log. `cluster_uuid` and `properties` are used
    if the copy is missing. `new_uuids` has an id for each topic name in `logs`, used for topics that the copy
    lacks.
    """
    state = copy if copy is not None else ClusterState()
    if state.features.cluster_uuid is None and cluster_uuid is not None:
        state.replay(ClusterFounded(cluster_uuid=cluster_uuid))
    if not state.config.version and properties:
        state.replay(ClusterConfigChanged(version=1, upserts=dict(properties), removes=()))
    recovery = Recovery(state=state)
    recovery.known = {topic.name: len(topic.partitions) for topic in state.topics.by_name.values()}
    next_log_id = max([state.topics.next_log_id, *(log_id + 1 for log_id in logs)]) + LOG_IDS_SKIPPED
    state.replay(LogIdsUsed(next_log_id=next_log_id))
    for name, log_ids in sorted(_unclaimed(state, logs).items()):
        _adopt_logs(recovery, name, log_ids, set(logs), node_id=node_id, topic_id=new_uuids[name])
    _keep_other_replicas(state)
    recovery.missing = [
        f"{topic.name}/{partition.index}"
        for topic, partition in state.topics.held_by(node_id)
        if partition.log_id not in logs
    ]
    # Without a copy, the allocated producer ids are unknown; an id derived from the current time exceeds them all.
    next_producer_id = state.producers.next_producer_id + PRODUCER_IDS_SKIPPED
    if copy is None:
        next_producer_id = min(now_ms * PRODUCER_IDS_SKIPPED, PRODUCER_ID_MAX // 2)
    state.replay(ProducerIdsAllocated(node_id=NO_NODE, next_producer_id=next_producer_id))
    return recovery


def _unclaimed(state: ClusterState, logs: Mapping[int, TopicPartition]) -> dict[str, dict[int, int]]:
    """Return topic → partition → log id for the logs unknown to the state, choosing the latest of duplicates."""
    claimed = {
        partition.log_id: TopicPartition(topic.name, partition.index)
        for topic in state.topics.by_name.values()
        for partition in topic.partitions
    }
    by_topic: dict[str, dict[int, int]] = {}
    for log_id, name in sorted(logs.items()):
        is_topic = topic_name_error(name.topic) is None
        if is_topic and claimed.get(log_id) != name and not state.topics.was_deleted(name.topic, log_id):
            by_topic.setdefault(name.topic, {})[name.partition] = log_id
    return by_topic


def _adopt_logs(
    recovery: Recovery, name: str, found: dict[int, int], on_disk: set[int], *, node_id: int, topic_id: UUID
) -> None:
    """Add a topic, or further partitions of a known topic, from logs found on disk."""
    state = recovery.state
    topic = state.topics.by_name.get(name)
    if topic is not None:
        if any(partition.log_id in on_disk for partition in topic.partitions):
            first = len(topic.partitions)
            if max(found) < first:
                return  # logs of an earlier topic of that name: they are set aside at the next start
            added = _partitions(state, found, range(first, max(found) + 1), node_id)
            state.replay(PartitionsAdded(topic_id=topic.topic_id, partitions=added))
            recovery.grown[name] = max(found) + 1
            return
        # The topic was deleted and recreated after the copy was written.
        state.replay(TopicDeleted(topic_id=topic.topic_id))
        recovery.known.pop(name, None)
    configs = dict(STATE_TOPICS[name].configs) if name in STATE_TOPICS else UNLIMITED_RETENTION
    state.replay(
        TopicCreated(
            name=name,
            topic_id=topic_id,
            partitions=_partitions(state, found, range(max(found) + 1), node_id),
            configs=configs,
        )
    )
    recovery.found[name] = max(found) + 1


def _partitions(
    state: ClusterState, found: Mapping[int, int], indexes: range, node_id: int
) -> tuple[PartitionMetadata, ...]:
    free = iter(range(state.topics.next_log_id, state.topics.next_log_id + len(indexes)))
    return tuple(
        PartitionMetadata(
            index=index,
            log_id=found[index] if index in found else next(free),
            leader=node_id,
            replicas=(node_id,),
            isr=(node_id,),
        )
        for index in indexes
    )


def _keep_other_replicas(state: ClusterState) -> None:
    """Make other brokers set aside logs that the state does not assign to them, instead of deleting them as moved."""
    brokers = {int(node) for node in state.brokers.by_id}
    if len(brokers) < 2:
        return
    for topic in list(state.topics.by_name.values()):
        partitions = tuple(
            replace(
                partition, given_up=tuple(sorted({*partition.given_up, *(brokers - {*partition.holders})}))
            )
            for partition in topic.partitions
        )
        fresh = TopicMetadata(
            name=topic.name, topic_id=topic.topic_id, partitions=partitions, configs=topic.configs
        )
        state.topics.by_name[topic.name] = state.topics.by_id[topic.topic_id] = fresh
