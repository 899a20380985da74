"""Decisions for ForceRecovery: unsafe recovery of partitions that permanently lost a majority of their
replicas.

The surviving replicas become the group's only members (`Group.force_members`), and the partition then moves
back to its original replica count. If no replica survived, the partition restarts empty with a new log id, so
that an old log is never mistaken for it.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from uuid import UUID

from engine.controller.decisions.commands import ForceRecovery, MoveOutcome
from engine.controller.decisions.decision import Decision, TopicChangeRefused
from engine.controller.decisions.placement import Placement
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import ForcedPartition, PartitionMetadata, ReplicasForced, TopicMetadata
from engine.wire.error_codes import ErrorCode

NO_LOST_LOGS: Mapping[int, Collection[int]] = {}


@dataclass(frozen=True, slots=True, kw_only=True)
class Lost:
    """A partition that lost its majority."""

    topic: TopicMetadata
    partition: PartitionMetadata
    members: tuple[int, ...]
    """The replicas that may be voters: during a move, those of both sides."""
    dead: tuple[int, ...]
    survivors: tuple[int, ...]
    """The surviving replicas; empty: its data is lost."""


def recovery_command(nodes: Collection[int]) -> str:
    """Return the command that gives up these brokers, for messages."""
    return f"rpk cluster partitions unsafe-recover --from-nodes {','.join(map(str, sorted(nodes)))}"


def with_down_shards(state: ClusterState, nodes: Collection[int], alive: Collection[int]) -> set[int]:
    """Return `nodes` and the other shards of their hosts that are down."""
    hosts = {broker.host_key for broker in state.brokers.of(nodes)}
    shards = (node for node, broker in state.brokers.by_id.items() if broker.host_key in hosts)
    return {*nodes, *(node for node in shards if node not in alive)}


def lost_majority(
    state: ClusterState, dead: Collection[int], lost_logs: Mapping[int, Collection[int]] = NO_LOST_LOGS
) -> Iterator[Lost]:
    """Yield every partition that may be unable to elect a leader without one of the `dead` brokers.

    `lost_logs` maps brokers that are up to the ids of the logs that they lost; they count as dead only for
    those partitions.
    """
    for topic in state.topics.by_name.values():
        for partition in topic.partitions:
            unavailable = [
                node for node in dead if node not in lost_logs or partition.log_id in lost_logs[node]
            ]
            lost = _lost(topic, partition, unavailable)
            if lost is not None:
                yield lost


def _lost(topic: TopicMetadata, partition: PartitionMetadata, dead: Collection[int]) -> Lost | None:
    members = partition.holders
    dead_members = tuple(node for node in members if node in dead)
    # Only the group knows how far a move has come, so any of its replicas may be needed.
    if not dead_members or (2 * len(dead_members) < len(members) and not partition.previous):
        return None
    survivors = tuple(node for node in members if node not in dead)
    return Lost(topic=topic, partition=partition, members=members, dead=dead_members, survivors=survivors)


def decide_force(state: ClusterState, command: ForceRecovery) -> Decision:
    """Plan the recovery of each partition, with one outcome per partition in request order."""
    outcomes: list[MoveOutcome] = []
    forced: dict[UUID, dict[int, ForcedPartition]] = {}
    planner = _Planner(state, command)
    for (name, index), term in zip(command.partitions, command.terms, strict=True):
        try:
            topic, recovery = planner.plan(name, index, term)
        except TopicChangeRefused as refusal:
            outcomes.append(
                MoveOutcome(topic=name, partition=index, error=refusal.code, message=refusal.message)
            )
            continue
        forced.setdefault(topic.topic_id, {})[index] = recovery
        outcomes.append(MoveOutcome(topic=name, partition=index))
    records: list[Record] = [
        ReplicasForced(topic_id=topic_id, partitions=tuple(by_index.values()), keeps_archives=True)
        for topic_id, by_index in forced.items()
    ]
    return Decision(records=records, moves=outcomes)


class _Planner:
    """Chooses brokers for the replicas of recovered partitions."""

    def __init__(self, state: ClusterState, command: ForceRecovery) -> None:
        self._state = state
        self._dead = set(command.dead)
        self._alive = set(command.alive)
        self._next_log_id = state.topics.next_log_id
        self._placement = Placement.of(state, only=self._alive - self._dead)

    def plan(self, name: str, index: int, term: int) -> tuple[TopicMetadata, ForcedPartition]:
        """Plan the recovery of one partition. Raises `TopicChangeRefused`."""
        topic = self._state.topics.by_name.get(name)
        if topic is None or not 0 <= index < len(topic.partitions):
            raise TopicChangeRefused(
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"there is no partition {name[:300]}/{index}"
            )
        partition = topic.partitions[index]
        if partition.disabled:
            raise TopicChangeRefused(ErrorCode.INVALID_REQUEST, "the partition is disabled: enable it first")
        lost = _lost(topic, partition, self._dead)
        if lost is None:
            raise TopicChangeRefused(
                ErrorCode.INVALID_REQUEST,
                "the partition has not lost the majority of its replicas: it recovers without this",
            )
        if partition.previous and (down := sorted(set(lost.survivors) - self._alive)):
            command = recovery_command(self._dead | with_down_shards(self._state, down, self._alive))
            raise TopicChangeRefused(
                ErrorCode.INVALID_REQUEST,
                f"the partition is being moved, and broker {down[0]} may have its only complete replica: start that "
                f"broker or, if it is permanently lost, run {command}",
            )
        target = self._target(topic, lost.survivors, len(partition.replicas))
        if not target:
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT, "no broker is available for its replicas"
            )
        log_id, leader_epoch = partition.log_id, partition.leader_epoch
        if not lost.survivors:
            leader_epoch = max(term, leader_epoch) + 1
            log_id, self._next_log_id = self._next_log_id, self._next_log_id + 1
        return topic, ForcedPartition(
            index=index,
            replicas=target,
            survivors=lost.survivors,
            log_id=log_id,
            given_up_log_id=partition.log_id,
            leader_epoch=leader_epoch,
        )

    def _target(self, topic: TopicMetadata, survivors: tuple[int, ...], count: int) -> tuple[int, ...]:
        # Both ends of a move between the shards of a host may have survived.
        surplus = self._state.brokers.colocated(sorted(survivors, key=lambda node: node not in self._alive))
        kept = tuple(node for node in survivors if node not in surplus)
        return self._placement.within(topic.configs).grow(kept[:count], count)
