"""Placement of new replicas within one command, and checks of assignments and replication factors of clients."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from engine.controller.decisions.allocator import Candidate, allocate, odd_factor
from engine.controller.decisions.decision import TopicChangeRefused
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.racks import allowed_racks, describe
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import PartitionMetadata
from engine.wire.error_codes import ErrorCode

ONE_REPLICA = "a read replica has one replica of each partition: the records are in the bucket"


@dataclass(slots=True)
class Placement:
    """Brokers and their replica counts, including what earlier topics of the same command have placed."""

    candidates: tuple[Candidate, ...]
    held: Counter[int]
    next_log_id: int
    hosts: int
    """Number of failure domains: a host's shards count once."""
    racks: frozenset[str] = frozenset()
    """The racks that the candidates were limited to; empty: they were not."""

    @classmethod
    def of(cls, state: ClusterState, offline: Collection[int] = ()) -> "Placement":
        """The state before the command; brokers that are `offline` are used last."""
        held = Counter(state.topics.replicas_by_node)
        staying = [broker for broker in state.brokers.by_id.values() if not broker.draining]
        return cls(
            candidates=tuple(
                Candidate(
                    node_id=broker.node_id,
                    host=broker.failure_domain,
                    rack=broker.rack,
                    offline=broker.node_id in offline,
                )
                for broker in staying
            ),
            held=held,
            next_log_id=state.topics.next_log_id,
            hosts=len({broker.host_key for broker in staying}),
        )

    def within(self, state: ClusterState, configs: Mapping[str, str]) -> "Placement":
        """The brokers that a topic with these configs may use. It shares the replica counts; `place` on the original."""
        racks = allowed_racks(configs)
        if not racks:
            return self
        return replace(
            self,
            candidates=tuple(item for item in self.candidates if item.rack in racks),
            hosts=len(
                {
                    one.host_key
                    for one in state.brokers.by_id.values()
                    if one.rack in racks and not one.draining
                }
            ),
            racks=racks,
        )

    def check_racks(self, factor: int) -> None:
        """Raise `TopicChangeRefused` (38) if the topic's racks have too few hosts for so many replicas."""
        if self.racks and factor > self.hosts:
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICATION_FACTOR,
                f"replication factor {factor} needs {factor} host(s) in {describe(self.racks)}, which has "
                f"{self.hosts}: check the rack names with rpk cluster info, or add brokers there",
            )

    def choose(self, partitions: int, replication_factor: int) -> list[tuple[int, ...]]:
        """Replicas chosen by the allocator from the present replica counts."""
        candidates = [replace(item, held=self.held[item.node_id]) for item in self.candidates]
        return allocate(candidates, partitions, replication_factor)

    def check_assignment(self, replicas: Sequence[int], kept: Collection[int] = ()) -> None:
        """Raise `TopicChangeRefused` (39) unless a client may assign these replicas; `kept`: brokers that have replicas already."""
        if not replicas:
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT, "a manual assignment has a partition with no replicas"
            )
        if len(set(replicas)) != len(replicas):
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"a manual assignment names a broker twice: {list(replicas)[:20]}",
            )
        known = {item.node_id for item in self.candidates}
        for node in replicas:
            if node not in known and node not in kept:
                scope = describe(self.racks) if self.racks else "the cluster"
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                    f"a manual assignment names broker {node}, but {scope} has brokers {sorted(known)}",
                )

    def check_room(self, partitions: int, replication_factor: int, limits: Limits) -> None:
        """Raise `TopicChangeRefused` (37) if the brokers' shards cannot take that many more partitions."""
        room = self.room(limits)
        if partitions * replication_factor > room:
            raise TopicChangeRefused(
                ErrorCode.INVALID_PARTITIONS,
                f"{partitions} partitions at replication factor {replication_factor} would exceed the limit "
                f"of {limits.partitions_per_shard} partitions per broker (topic_partitions_per_shard); the "
                f"cluster has capacity for {room} more replicas",
            )

    def room(self, limits: Limits) -> int:
        """How many more replicas the brokers' shards can take."""
        held = sum(self.held[item.node_id] for item in self.candidates) if self.racks else self.held.total()
        return max(0, limits.partitions_per_shard * len(self.candidates) - held)

    def place(self, first_index: int, replica_lists: Sequence[tuple[int, ...]]) -> list[PartitionMetadata]:
        """New partitions with these replicas and new log ids; leaders are the first replicas, epoch 0, all in sync."""
        placed = []
        for index, replicas in enumerate(replica_lists, first_index):
            placed.append(
                PartitionMetadata(
                    index=index,
                    log_id=self.next_log_id,
                    leader=replicas[0],
                    replicas=tuple(replicas),
                    isr=tuple(replicas),
                )
            )
            self.next_log_id += 1
            self.held.update(replicas)
        return placed


def internal_factor(limits: Limits, placement: Placement) -> int:
    """The replication factor of internal topics: `internal_topic_replication_factor`, or an odd number of hosts."""
    return odd_factor(limits.internal_replication_factor, placement.hosts)


def check_factor(factor: int, placement: Placement, limits: Limits) -> None:
    """Raise `TopicChangeRefused` (38) unless a topic may have so many replicas."""
    brokers, hosts = len(placement.candidates), placement.hosts
    if factor < 1:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"the replication factor must be at least 1, or -1 for the default; it is {factor}",
        )
    placement.check_racks(factor)
    if factor > brokers and brokers == hosts:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {factor} needs {factor} brokers; the cluster has {brokers}",
        )
    if factor > hosts:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {factor} needs {factor} hosts; the cluster has {hosts}: the shards of a host "
            f"fail together, so a second replica there protects nothing; use at most {hosts}, or add hosts",
        )
    if factor < limits.minimum_replication_factor:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {factor} is below the minimum, {limits.minimum_replication_factor} "
            "(minimum_topic_replications)",
        )
