"""Decisions for changes of `replication.factor`, which is altered like a config but moves replicas.

Raising it keeps the existing replicas. Lowering it keeps as many hosts as possible, then removes replicas on offline
brokers first, and keeps as many racks as possible, and the preferred leader. The brokers then change each Raft group
one member at a time (`balancer.reconfiguration`).
"""

from engine.controller.decisions.commands import (
    ConfigChange,
    ConfigOperation,
    ReplicaMove,
    TopicConfigChanges,
)
from engine.controller.decisions.decision import TopicChangeRefused
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.move_replicas import check_move
from engine.controller.decisions.placement import Placement, check_factor, internal_factor
from engine.controller.decisions.topic_configs import REPLICATION_FACTOR
from engine.controller.tables.brokers import count_hosts
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import PartitionMetadata, ReplicasSet, TopicMetadata
from engine.model.topic_config import InvalidConfig, parse_topic_config
from engine.model.topic_name import follows_internal_factor
from engine.wire.error_codes import ErrorCode


def decide_replication_factor(
    state: ClusterState,
    topic: TopicMetadata,
    request: TopicConfigChanges,
    limits: Limits,
    placement: Placement,
) -> ReplicasSet | None:
    """Return the record with the topic's new replicas, or None if the request does not change them.

    Updates `placement`. Raises `TopicChangeRefused`.
    """
    change = next((change for change in request.changes if change.name == REPLICATION_FACTOR), None)
    if change is None:
        return None
    factor = _requested_factor(topic, change, limits, placement)
    if all(len(partition.replicas) == factor for partition in topic.partitions):
        return None  # tools send back the configs they have read
    check_factor(factor, placement, limits)
    if follows_internal_factor(topic.name) and factor < internal_factor(limits, placement):
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"topic {topic.name} is kept at {internal_factor(limits, placement)} replicas "
            "(internal_topic_replication_factor)",
        )
    added = sum(max(0, factor - len(partition.replicas)) for partition in topic.partitions)
    if added > placement.room(limits):
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {factor} needs {added} more replicas, and the brokers have capacity for "
            f"{placement.room(limits)} (topic_partitions_per_shard)",
        )
    placed = []
    for partition in topic.partitions:
        if len(partition.replicas) == factor:
            continue
        move = ReplicaMove(
            topic=topic.name, partition=partition.index, replicas=_replicas(partition, factor, placement)
        )
        try:
            checked = check_move(state, move, placement)
        except TopicChangeRefused as refusal:
            raise TopicChangeRefused(
                refusal.code, f"partition {partition.index}: {refusal.message}"
            ) from refusal
        if checked.placed is not None:
            placed.append(checked.placed)
    return ReplicasSet(topic_id=topic.topic_id, partitions=tuple(placed))


def _requested_factor(
    topic: TopicMetadata, change: ConfigChange, limits: Limits, placement: Placement
) -> int:
    match change.operation:
        case ConfigOperation.SET:
            try:
                return int(str(parse_topic_config(REPLICATION_FACTOR, change.value or "")))
            except InvalidConfig as error:
                raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, error.message) from error
        case ConfigOperation.DELETE:
            if follows_internal_factor(topic.name):
                return internal_factor(limits, placement)
            return limits.default_replication_factor
        case _:
            raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, f"{REPLICATION_FACTOR} is not a list: set it")


def _replicas(partition: PartitionMetadata, factor: int, placement: Placement) -> tuple[int, ...]:
    """Return the partition's replicas, grown or shrunk to `factor`, preferred leader first."""
    replicas = placement.grow(partition.replicas, factor)
    if len(replicas) < factor:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR, "no broker is available for another replica"
        )

    def rank(node: int) -> tuple[int, bool, int, bool, int]:
        rest = placement.brokers.of(other for other in replicas if other != node)
        return (
            count_hosts(rest),
            node not in placement.candidates or node in placement.offline,
            len({broker.rack for broker in rest if broker.node_id in placement.candidates}),
            node != replicas[0],
            placement.held[node],
        )

    while len(replicas) > factor:
        node = max(replicas, key=rank)
        placement.allocator.count((node,), -1)
        replicas = tuple(node_id for node_id in replicas if node_id != node)
    return replicas
