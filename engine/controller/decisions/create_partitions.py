"""Decisions for CreatePartitions. A topic's partition count can only increase."""

from collections import Counter
from dataclasses import replace

from engine.controller.decisions.commands import CreatePartitions, NewPartitions, TopicOutcome
from engine.controller.decisions.decision import TopicChangeRefused
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.placement import Placement, check_hosts
from engine.controller.decisions.state_topics import check_state_partitions
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import (
    READ_REPLICA,
    READ_REPLICA_EPOCH,
    PartitionMetadata,
    PartitionsAdded,
    TopicMetadata,
)
from engine.controller.tables.transforms import TransformSet
from engine.wire.error_codes import ErrorCode


def decide_create_partitions(
    state: ClusterState, command: CreatePartitions, limits: Limits
) -> tuple[list[TopicOutcome], list[Record]]:
    """Return one outcome per distinct topic name, in request order, and the records to write."""
    outcomes: list[TopicOutcome] = []
    records: list[Record] = []
    placement = Placement.of(state, limits.offline, unfit=limits.unfit)
    name_counts = Counter(topic.name for topic in command.topics)
    for topic in {item.name: item for item in command.topics}.values():
        try:
            if name_counts[topic.name] > 1:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REQUEST, f"the request names topic {topic.name[:300]!r} twice"
                )
            added = _grow(state, topic, limits, placement)
        except TopicChangeRefused as refusal:
            outcomes.append(TopicOutcome(name=topic.name, error=refusal.code, message=refusal.message))
            continue
        current = state.topics.by_name[topic.name]
        outcomes.append(TopicOutcome(name=topic.name, topic_id=current.topic_id, topic=current))
        if not command.validate_only:
            records += _limit_transform_starts(state, current)
            records.append(PartitionsAdded(topic_id=current.topic_id, partitions=tuple(added)))
    return outcomes, records


def _limit_transform_starts(state: ClusterState, topic: TopicMetadata) -> list[TransformSet]:
    """Return the records that limit the start position of the topic's transforms to its current partitions."""
    return [
        TransformSet(transform=replace(each, first_added_partition=len(topic.partitions)))
        for each in state.transforms.by_name.values()
        if each.input_topic == topic.name and not each.on_write and each.first_added_partition is None
    ]


def _grow(
    state: ClusterState, topic: NewPartitions, limits: Limits, placement: Placement
) -> list[PartitionMetadata]:
    current = state.topics.by_name.get(topic.name)
    if current is None:
        raise TopicChangeRefused(
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"there is no topic {topic.name[:300]!r}"
        )
    if current.internal:
        raise TopicChangeRefused(
            ErrorCode.POLICY_VIOLATION,
            f"{current.name} is an internal topic: the number of its partitions decides which broker coordinates a group "
            "and cannot change",
        )
    if READ_REPLICA in current.configs and not topic.follows:
        raise TopicChangeRefused(
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            f"{current.name} is a read replica: it has the partitions that the other cluster's topic has",
        )
    current_count = len(current.partitions)
    added_count = topic.count - current_count
    if added_count == 0:
        raise TopicChangeRefused(
            ErrorCode.INVALID_PARTITIONS, f"topic {topic.name!r} already has {current_count} partitions"
        )
    if added_count < 0:
        raise TopicChangeRefused(
            ErrorCode.INVALID_PARTITIONS,
            f"{topic.count} would not be an increase: topic {topic.name!r} has {current_count}",
        )
    if not topic.follows:
        check_state_partitions(current.name, topic.count)
    factor = current.replication_factor
    allowed = placement.within(current.configs)
    check_hosts(factor, allowed, explicit=topic.assignments is not None)
    allowed.check_capacity(added_count, factor, limits)
    if topic.assignments is None:
        replica_lists = allowed.choose(added_count, factor)
    else:
        if len(topic.assignments) != added_count:
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"new partitions: {added_count}; assignments given: {len(topic.assignments)}",
            )
        replica_lists = list(topic.assignments)
        for replicas in replica_lists:
            allowed.check_assignment(replicas, explicit=True)
            if len(replicas) != factor:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                    f"an assignment names {len(replicas)} of the {factor} replicas each partition of the topic has",
                )
    placed = placement.place(current_count, replica_lists)
    if READ_REPLICA in current.configs:
        return [replace(partition, leader_epoch=READ_REPLICA_EPOCH) for partition in placed]
    return placed
