"""Placement of replicas within one command or plan. Every new replica list passes `Placement.check_assignment`."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache

from engine.controller.decisions.allocator import Allocator, odd_factor
from engine.controller.decisions.decision import TopicChangeRefused
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.racks import allowed_racks, describe
from engine.controller.tables.brokers import Broker, Brokers, count_hosts
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import PartitionMetadata
from engine.wire.error_codes import ErrorCode

ONE_REPLICA = "a read replica has one replica of each partition: the records are in the bucket"


@dataclass(slots=True)
class Placement:
    """Brokers and their replica counts, including what earlier topics of the same command have placed."""

    brokers: Brokers
    candidates: Mapping[int, Broker]
    """The brokers that may receive replicas, by node id."""
    hosts: int
    """The number of the candidates' hosts."""
    offline: Collection[int]
    allocator: Allocator
    leads: Callable[[], Counter[int]]
    """Returns the shared counts of preferred leaderships by node id. The first call visits every partition."""
    next_log_id: int
    racks: frozenset[str] = frozenset()
    """The racks to which the candidates are restricted; empty if they are not."""

    @classmethod
    def of(
        cls,
        state: ClusterState,
        offline: Collection[int] = (),
        *,
        unfit: Collection[int] = (),
        only: Collection[int] | None = None,
    ) -> Placement:
        """Create a placement from the state before the command.

        `unfit` and then `offline` brokers are used last. Draining brokers, and those not in `only`, are never used.
        """
        candidates: dict[int, Broker] = {
            node: broker
            for node, broker in state.brokers.by_id.items()
            if not broker.draining and (only is None or node in only)
        }
        topics = state.topics.by_name.values() if len(candidates) > 1 else ()
        return cls(
            brokers=state.brokers,
            candidates=candidates,
            hosts=count_hosts(candidates.values()),
            offline=offline,
            allocator=Allocator(candidates.values(), state.topics.replicas_by_node, offline, unfit),
            leads=cache(lambda: Counter([each.replicas[0] for topic in topics for each in topic.partitions])),
            next_log_id=state.topics.next_log_id,
        )

    @property
    def held(self) -> Mapping[int, int]:
        """Replica counts by node id."""
        return self.allocator.held

    def within(self, configs: Mapping[str, str]) -> Placement:
        """Return a view restricted to the topic's racks. It shares the replica counts; call `place` on the original."""
        racks = allowed_racks(configs)
        if not racks:
            return self
        candidates = {node: broker for node, broker in self.candidates.items() if broker.rack in racks}
        return replace(self, candidates=candidates, hosts=count_hosts(candidates.values()), racks=racks)

    def check_racks(self, factor: int) -> None:
        """Raise `TopicChangeRefused` (38) if the topic's racks have fewer than `factor` hosts."""
        if self.racks and factor > self.hosts:
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICATION_FACTOR,
                f"replication factor {factor} needs {factor} host(s) in {describe(self.racks)}, which has "
                f"{self.hosts}: check the rack names with rpk cluster info, or add brokers there",
            )

    def choose(self, partitions: int, replication_factor: int) -> list[tuple[int, ...]]:
        """Allocate replica lists based on the current replica counts."""
        replica_lists = self.allocator.allocate(partitions, replication_factor, self.leads(), self.racks)
        for replicas in replica_lists:
            self.check_assignment(replicas)
        return replica_lists

    def grow(self, replicas: tuple[int, ...], count: int) -> tuple[int, ...]:
        """Add and count replicas until there are `count`, or no host is left."""
        while len(replicas) < count and (node := self.destination(replicas)) is not None:
            self.check_assignment((*replicas, node), kept=replicas)
            self.allocator.count((node,), 1)
            replicas = (*replicas, node)
        return replicas

    def destination(self, replicas: Sequence[int], source: int | None = None) -> int | None:
        """Return the best broker for another replica or for the one on `source`, or None if no host is left."""
        return self.allocator.next_to(
            self.brokers.of(node for node in replicas if node != source), self.racks
        )

    def move(self, replicas: tuple[int, ...], source: int, destination: int) -> tuple[int, ...]:
        """Validate and count the move of one replica, and return the new list."""
        moved = tuple(destination if node == source else node for node in replicas)
        self.check_assignment(moved, kept=replicas)
        self.allocator.count((source,), -1)
        self.allocator.count((destination,), 1)
        return moved

    def keeps_spread(self, replicas: Sequence[int], source: int, destination: int) -> bool:
        """Return whether the moved replica has a host to itself, and the partition at least as many racks as before."""
        after = [*(node for node in replicas if node != source), destination]
        old_racks, new_racks = (
            {broker.rack for broker in self.brokers.of(each)} for each in (replicas, after)
        )
        return (
            destination not in replicas
            and destination not in self.brokers.colocated(after)
            and len(new_racks) >= len(old_racks)
        )

    def check_assignment(
        self, replicas: Sequence[int], kept: Collection[int] = (), *, explicit: bool = False
    ) -> None:
        """Raise `TopicChangeRefused` (39) for an invalid replica list. The brokers in `kept` already have replicas.

        Only an `explicit` list may add a replica to a host that has one: Kafka's tools cannot see hosts.
        """
        if not replicas:
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT, "a manual assignment has a partition with no replicas"
            )
        if len(set(replicas)) != len(replicas):
            raise TopicChangeRefused(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"a manual assignment names a broker twice: {list(replicas)[:20]}",
            )
        known = self.candidates
        for node in replicas:
            if node not in known and node not in kept:
                scope = describe(self.racks) if self.racks else "the cluster"
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                    f"a manual assignment names broker {node}, but {scope} has brokers {sorted(known)}",
                )
        if explicit:
            return
        for node in self.brokers.colocated(sorted(replicas, key=lambda node: node not in kept)):
            if node not in kept:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                    f"broker {node} shares its host with another of the replicas {list(replicas)[:20]}",
                )

    def check_capacity(
        self, partitions: int, replication_factor: int, limits: Limits, *, internal: bool = False
    ) -> None:
        """Raise `TopicChangeRefused` (37) if the brokers' shards cannot take that many more partitions."""
        # Internal topics are created on first use, and users' topics must not crowd them out.
        room = limits.partitions_per_shard * len(self.candidates) if internal else self.room(limits)
        if partitions * replication_factor > room:
            raise TopicChangeRefused(
                ErrorCode.INVALID_PARTITIONS,
                f"{partitions} partitions at replication factor {replication_factor} would exceed the limit "
                f"of {limits.partitions_per_shard} partitions per broker (topic_partitions_per_shard); the "
                f"cluster has capacity for {room} more replicas",
            )

    def room(self, limits: Limits) -> int:
        """Return how many more replicas the brokers can take."""
        held = sum(self.held[node] for node in (self.candidates if self.racks else self.held))
        return max(0, limits.partitions_per_shard * len(self.candidates) - held)

    def place(self, first_index: int, replica_lists: Sequence[tuple[int, ...]]) -> list[PartitionMetadata]:
        """Create partitions with these replicas and new log ids. Each starts at epoch 0, fully in sync, led
        by its first replica.
        """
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
            self.allocator.count(replicas, 1)
            self.leads()[replicas[0]] += 1
        return placed


def internal_factor(limits: Limits, placement: Placement) -> int:
    """Return `internal_topic_replication_factor`, reduced to an odd number if there are too few hosts."""
    return odd_factor(limits.internal_replication_factor, placement.hosts)


def check_factor(factor: int, placement: Placement, limits: Limits) -> None:
    """Raise `TopicChangeRefused` (38) if the replication factor is not allowed."""
    if factor < 1:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"the replication factor must be at least 1, or -1 for the default; it is {factor}",
        )
    check_hosts(factor, placement)
    if factor < limits.minimum_replication_factor:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {factor} is below the minimum, {limits.minimum_replication_factor} "
            "(minimum_topic_replications)",
        )


def check_hosts(factor: int, placement: Placement, *, explicit: bool = False) -> None:
    """Raise `TopicChangeRefused` (38) unless each replica can have a host or, if assigned explicitly, a broker."""
    brokers, hosts = len(placement.candidates), placement.hosts
    placement.check_racks(factor)
    if factor > brokers and (explicit or brokers == hosts):
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {factor} needs {factor} brokers; the cluster has {brokers}",
        )
    if factor > hosts and not explicit:
        raise TopicChangeRefused(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {factor} needs {factor} hosts; the cluster has {hosts}: the shards of a host "
            f"fail together, so a second replica there protects nothing; use at most {hosts}, or add hosts",
        )
