"""Pure planners that move replicas off full and unavailable brokers
(`partition_autobalancing_mode=continuous`).

A plan is one step, computed from the reported disk usage while no other move is in progress, so it needs no
forecast. It moves the largest replicas off the fullest broker until that broker would be below the limit.
Each goes to the broker with the lowest resulting usage, provided that this stays below the limit. The number
of replicas never changes, and a partition never ends up on fewer racks or hosts.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from engine.controller.balancer.degraded import Refilling, missing_replicas
from engine.controller.balancer.plans import MovePlan, find_replacement, is_movable
from engine.controller.decisions.commands import ReplicaMove
from engine.controller.decisions.placement import Placement
from engine.controller.tables.brokers import HostKey
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import PartitionMetadata
from engine.model.ids import NodeId


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskUse:
    """A broker's reported disk usage in bytes. A total of 0 means unknown."""

    used_bytes: int
    total_bytes: int

    def above(self, percent: int) -> bool:
        """Return whether more than `percent` of the disk is used."""
        return self.used_bytes * 100 > self.total_bytes * percent


def over_limit(disks: Mapping[int, DiskUse], percent: int) -> tuple[int, ...]:
    """Return the brokers whose disk usage exceeds `percent`, fullest first."""
    full = [node for node, disk in disks.items() if disk.total_bytes and disk.above(percent)]
    return tuple(sorted(full, key=lambda node: (-disks[node].used_bytes / disks[node].total_bytes, node)))


def plan_disk_moves(
    state: ClusterState,
    alive: Collection[int],
    disks: Mapping[int, DiskUse],
    sizes: Mapping[int, int],
    *,
    full: int,
    percent: int,
    at_most: int,
    refilling: Refilling = frozenset(),
) -> list[ReplicaMove]:
    """Plan up to `at_most` moves off the broker `full`; none if no broker can take a replica.

    `sizes` gives its replicas' bytes by log id. Replicas of unknown size and of degraded partitions are not moved.
    """
    source = state.brokers.by_id.get(NodeId(full))
    if source is None or full not in disks:
        return []
    placement = Placement.of(state, only={node for node in alive if disks.get(node, _UNKNOWN).total_bytes})
    added: Counter[HostKey] = Counter()  # the shards of a host share its disk

    def disk_after(node: int, size: int) -> DiskUse:
        planned = added[state.brokers.by_id[NodeId(node)].host_key] + size
        return DiskUse(used_bytes=disks[node].used_bytes + planned, total_bytes=disks[node].total_bytes)

    moves: list[ReplicaMove] = []
    for topic, partition in sorted(
        _movable_replicas(state, {full}), key=lambda entry: -sizes.get(entry[1].log_id, 0)
    ):
        size = sizes.get(partition.log_id, 0)
        if len(moves) == at_most or not size or not disk_after(full, 0).above(percent):
            break
        if missing_replicas(partition, alive, refilling):
            continue
        allowed = placement.within(state.topics.by_name[topic].configs)
        taken = {broker.host_key for broker in state.brokers.of(partition.replicas)}
        fitting = [
            (disk.used_bytes / disk.total_bytes, placement.held[node], node)
            for node, broker in allowed.candidates.items()
            if broker.host_key not in taken
            and not (disk := disk_after(node, size)).above(percent)
            and allowed.keeps_spread(partition.replicas, full, node)
        ]
        if not fitting:
            continue
        *_, destination = min(fitting)
        added[source.host_key] -= size
        added[allowed.candidates[destination].host_key] += size
        replicas = allowed.move(partition.replicas, full, destination)
        moves.append(ReplicaMove(topic=topic, partition=partition.index, replicas=replicas))
    return moves


_UNKNOWN = DiskUse(used_bytes=0, total_bytes=0)


def plan_replacements(
    state: ClusterState,
    alive: Collection[int],
    lost: Collection[int],
    *,
    full: Collection[int] = (),
    at_most: int,
) -> MovePlan:
    """Plan up to `at_most` moves off the unavailable brokers `lost`, avoiding the `full` brokers.

    Partitions that no broker can take, or that have lost their majority, are reported as `stuck`.
    """
    sources = set(lost)
    placement = Placement.of(state, only=set(alive).difference(lost, full))
    moves: list[ReplicaMove] = []
    stuck: list[tuple[str, int]] = []
    for topic, partition in _movable_replicas(state, sources):
        replicas = partition.replicas
        allowed = placement.within(state.topics.by_name[topic].configs)
        found = find_replacement(replicas, sources, alive, allowed)
        if found is None:
            stuck.append((topic, partition.index))
        elif len(moves) < at_most:
            moved = allowed.move(replicas, *found)
            moves.append(ReplicaMove(topic=topic, partition=partition.index, replicas=moved))
    return MovePlan(moves=tuple(moves), stuck=tuple(stuck))


def _movable_replicas(state: ClusterState, nodes: set[int]) -> Iterator[tuple[str, PartitionMetadata]]:
    """Yield (topic, partition) for the partitions on these brokers that can be moved now."""
    for topic in state.topics.by_name.values() if nodes else ():
        for partition in topic.partitions:
            if not nodes.isdisjoint(partition.replicas) and is_movable(partition):
                yield topic.name, partition
