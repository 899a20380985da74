"""Decisions for MoveReplicas and FinishMove: start, cancel and finish replica moves.

A move may change the number of replicas, as with Kafka's reassignment tool.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from uuid import UUID

from engine.controller.decisions.commands import FinishMove, MoveOutcome, MoveReplicas, ReplicaMove
from engine.controller.decisions.decision import Decision, TopicChangeRefused
from engine.controller.decisions.placement import ONE_REPLICA, Placement
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import (
    READ_REPLICA,
    ForcedPartition,
    PartitionMetadata,
    ReplicasForced,
    ReplicasSet,
    TopicMetadata,
)
from engine.model.ids import TopicId
from engine.wire.error_codes import ErrorCode

Reassignment = tuple[int, tuple[int, ...], tuple[int, ...]]


@dataclass(frozen=True, slots=True)
class CheckedMove:
    """A validated move."""

    topic: TopicMetadata
    placed: Reassignment | None
    """(partition, target replicas, previous replicas), or None if nothing changes."""


def decide_moves(state: ClusterState, command: MoveReplicas) -> Decision:
    """Start or cancel moves, with one outcome per partition in request order."""
    outcomes: list[MoveOutcome] = []
    placed: dict[UUID, list[Reassignment]] = {}
    forced: list[ReplicasForced] = []
    placement = Placement.of(state)
    seen: set[tuple[str, int]] = set()
    for move in command.moves:
        try:
            if (move.topic, move.partition) in seen:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REQUEST,
                    f"{move.topic[:300]}/{move.partition} is named twice",
                )
            seen.add((move.topic, move.partition))
            topic = state.topics.by_name.get(move.topic)
            checked = check_move(state, move, placement.within(topic.configs if topic else {}))
        except TopicChangeRefused as refusal:
            outcomes.append(
                MoveOutcome(
                    topic=move.topic, partition=move.partition, error=refusal.code, message=refusal.message
                )
            )
            continue
        outcomes.append(MoveOutcome(topic=move.topic, partition=move.partition))
        if checked.placed is not None and READ_REPLICA in checked.topic.configs:
            forced.append(
                _reassign_read_replica(checked.topic, checked.placed, placement.next_log_id + len(forced))
            )
        elif checked.placed is not None:
            placed.setdefault(checked.topic.topic_id, []).append(checked.placed)
    records: list[Record] = [
        ReplicasSet(topic_id=topic_id, partitions=tuple(assignments))
        for topic_id, assignments in placed.items()
    ]
    return Decision(records=[*records, *forced], moves=outcomes)


def _reassign_read_replica(topic: TopicMetadata, placed: Reassignment, log_id: int) -> ReplicasForced:
    """Reassign a read replica's partition to another broker immediately, because it has no local data to copy."""
    index, replicas, _ = placed
    before = topic.partitions[index]
    after = ForcedPartition(
        index=index,
        replicas=replicas,
        survivors=(),
        log_id=log_id,
        given_up_log_id=before.log_id,
        leader_epoch=before.leader_epoch + 1,
    )
    return ReplicasForced(topic_id=topic.topic_id, partitions=(after,))


def check_move(state: ClusterState, move: ReplicaMove, placement: Placement) -> CheckedMove:
    """Validate a move and return its change. Raises `TopicChangeRefused`.

    Replicas can be added to a move in progress, and moving back to the previous replicas cancels it.
    `placement` holds the brokers that the topic may use.
    """
    topic = state.topics.by_name.get(move.topic)
    if topic is None or not 0 <= move.partition < len(topic.partitions):
        raise TopicChangeRefused(
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            f"there is no partition {move.topic[:300]}/{move.partition}",
        )
    current = topic.partitions[move.partition]
    if current.disabled:
        raise TopicChangeRefused(ErrorCode.INVALID_REQUEST, "the partition is disabled: enable it first")
    if current.forced:
        raise TopicChangeRefused(
            ErrorCode.REASSIGNMENT_IN_PROGRESS,
            "unsafe recovery of the partition is in progress: wait until it has finished",
        )
    if current.previous and move.replicas in {None, current.previous}:
        return CheckedMove(topic, (current.index, current.previous, current.replicas))
    if move.replicas is None:
        raise TopicChangeRefused(
            ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "no move of the partition is in progress"
        )
    # Replicas move one by one: one that is to be removed may stay for now.
    placement.check_assignment(move.replicas, kept=current.replicas, explicit=True)
    if READ_REPLICA in topic.configs and len(move.replicas) != 1:
        raise TopicChangeRefused(ErrorCode.INVALID_REPLICATION_FACTOR, ONE_REPLICA)
    if current.previous:
        if set(move.replicas) == set(current.replicas):
            return CheckedMove(topic, _reordered(current, move.replicas, current.previous))
        if set(move.replicas) > set(current.replicas):
            return CheckedMove(topic, (current.index, move.replicas, current.previous))
        raise TopicChangeRefused(
            ErrorCode.REASSIGNMENT_IN_PROGRESS,
            "the partition is being moved already: wait for that, or cancel it (rpk cluster partitions move-status, move-cancel)",
        )
    if set(move.replicas) == set(current.replicas):
        return CheckedMove(topic, _reordered(current, move.replicas, ()))
    return CheckedMove(topic, (current.index, move.replicas, current.replicas))


def _reordered(
    current: PartitionMetadata, replicas: tuple[int, ...], previous: tuple[int, ...]
) -> Reassignment | None:
    return None if replicas == current.replicas else (current.index, replicas, previous)


def decide_finish_move(state: ClusterState, command: FinishMove) -> Decision:
    """Complete a move. Writes nothing if the partition was deleted, is not moving, or was reassigned since."""
    topic = state.topics.by_id.get(TopicId(command.topic_id))
    if topic is None or not 0 <= command.partition < len(topic.partitions):
        return Decision(records=[], refusal="there is no such partition", unknown=True)
    current = topic.partitions[command.partition]
    is_current = command.revision in (None, current.revision) and set(current.replicas) == set(
        command.replicas
    )
    if not current.previous or not is_current:
        return Decision(records=[])
    return Decision(
        records=[ReplicasSet(topic_id=topic.topic_id, partitions=((current.index, current.replicas, ()),))]
    )


def moving(topics: Iterable[TopicMetadata]) -> list[tuple[TopicMetadata, PartitionMetadata]]:
    """Return every partition that is being moved."""
    return [(topic, partition) for topic in topics for partition in topic.partitions if partition.previous]
