"""Pure planners of replica moves and leadership transfers, based on the cluster state and the live brokers.

The reasons to move a replica are, in order of priority: it is missing and will not return (`degraded`); its broker is
being decommissioned; its broker is outside the topic's `placement.racks`; it shares a host with another replica; an
internal topic can have more replicas now that there are more hosts; an operator requested a rebalance; a broker joined
(`partition_autobalancing_mode` node_add) and has fewer replicas than the others. Plans are small and recomputed as
moves finish, so they need no forecast.
"""

from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from engine.controller.balancer.degraded import Refilling, missing_replicas, replaced_brokers
from engine.controller.decisions.allocator import odd_factor
from engine.controller.decisions.commands import ReplicaMove
from engine.controller.decisions.placement import Placement
from engine.controller.decisions.racks import misplaced_nodes
from engine.controller.tables.brokers import HostKey, count_hosts
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import READ_REPLICA, PartitionMetadata, TopicMetadata
from engine.model.ids import NodeId
from engine.model.topic_name import follows_internal_factor

MOVES_MAX = 50
"""Maximum number of concurrent partition moves (partition_autobalancing_concurrent_moves)."""


HOSTS_FOR_REPLICATION = 3
"""The number of hosts needed for a topic to stay available after the loss of one."""


def single_replica_topics(state: ClusterState) -> list[str]:
    """Return the single-replica topics that the cluster has enough hosts to replicate.

    Internal topics are excluded, because their replication factor is raised automatically.
    """
    if (
        count_hosts(broker for broker in state.brokers.by_id.values() if not broker.draining)
        < HOSTS_FOR_REPLICATION
    ):
        return []
    return sorted(
        topic.name
        for topic in state.topics.by_name.values()
        if not follows_internal_factor(topic.name)
        and READ_REPLICA not in topic.configs
        and any(len(partition.replicas) == 1 for partition in topic.partitions)
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class MovePlan:
    """The moves to start now, and the partitions that cannot be moved."""

    moves: tuple[ReplicaMove, ...] = ()
    stuck: tuple[tuple[str, int], ...] = ()
    """(topic, partition) of replicas that must leave their broker but have no destination, or wait for a dead broker."""
    postponed: bool = False
    """Whether replicas would be spread further if their partitions were not degraded."""


def plan_moves(
    state: ClusterState,
    alive: Collection[int],
    *,
    even: bool,
    internal_factor: int = 1,
    avoid: Collection[int] = (),
    repair: bool = True,
    unavailable: Collection[int] = (),
    refilling: Refilling = frozenset(),
) -> MovePlan:
    """Plan moves off decommissioning brokers and, with `even`, towards brokers that have fewer replicas.

    `internal_factor` is the minimum replica count of internal topics (`internal_topic_replication_factor`).
    Brokers in `avoid` receive no replicas. With `repair`, replicas that share a host are separated, and those of replaced
    brokers are restored. Brokers that have been `unavailable` for long lose their replicas to a rebalance, and
    wherever those hold up a decommission.
    """
    planner = _Planner(state, alive, avoid, refilling)
    replaced = replaced_brokers(state.brokers, alive)
    lost = replaced.union(unavailable).difference(alive)
    planner.replace_lost(lost if even else replaced if repair else ())
    planner.drain_decommissioned(lost)
    planner.move_into_racks()
    if repair:
        planner.separate_colocated()
    planner.replicate_internal(internal_factor)
    if even and not planner.moves:
        planner.spread()
    return MovePlan(
        moves=tuple(planner.moves.values()), stuck=tuple(planner.stuck), postponed=planner.postponed
    )


def is_movable(partition: PartitionMetadata) -> bool:
    """Return whether a move of the partition may start."""
    return not (partition.previous or partition.forced or partition.disabled)


def has_majority(replicas: Sequence[int], alive: Collection[int]) -> bool:
    """Return whether enough replicas are alive to carry out a move."""
    return 2 * sum(node in alive for node in replicas) > len(replicas)


def find_replacement(
    replicas: Sequence[int], lost: Collection[int], alive: Collection[int], allowed: Placement
) -> tuple[int, int] | None:
    """Return the source and destination of a move that replaces one replica on the `lost` brokers, if one is possible."""
    for source in sorted(node for node in replicas if node in lost) if has_majority(replicas, alive) else ():
        destination = allowed.destination(replicas, source)
        if destination is not None and allowed.keeps_spread(replicas, source, destination):
            return source, destination
    return None


class _Planner:
    """A plan under construction, with at most one move per partition."""

    def __init__(
        self, state: ClusterState, alive: Collection[int], avoid: Collection[int], refilling: Refilling
    ) -> None:
        self.moves: dict[int, ReplicaMove] = {}
        """By log id."""
        self.stuck: list[tuple[str, int]] = []
        self.postponed = False
        self._state = state
        self._refilling = refilling
        self._alive = alive
        self._topics = state.topics.by_name.values()
        self._move_budget = MOVES_MAX - len(state.topics.moving)
        self._placement = Placement.of(state, only=set(alive).difference(avoid))

    def replace_lost(self, lost: Collection[int]) -> None:
        """Move replicas off dead brokers that are not expected to return."""
        for topic in self._topics if lost else ():
            for partition, allowed in self._movable(topic):
                if found := find_replacement(partition.replicas, lost, self._alive, allowed):
                    self._add(topic, partition, allowed.move(partition.replicas, *found))

    def drain_decommissioned(self, lost: Collection[int]) -> None:
        """Move replicas off brokers that are being decommissioned. Degraded partitions are repaired first."""
        draining: set[int] = {node for node, broker in self._state.brokers.by_id.items() if broker.draining}
        held = []
        for topic in self._topics if draining else ():
            allowed = self._placement.within(topic.configs)
            held += [
                (topic, each, allowed, self._missing(each))
                for each in topic.partitions
                if not (draining.isdisjoint(each.replicas) or each.previous or each.log_id in self.moves)
            ]
        leaving = draining.union(lost)
        for topic, partition, allowed, missing in sorted(held, key=lambda entry: not entry[3]):
            sources = leaving.intersection(missing) if missing else draining
            is_refilling = not sources and all(node in self._alive for node in missing)
            if partition.disabled or not (is_refilling or self._move_off(sources, topic, partition, allowed)):
                self.stuck.append((topic.name, partition.index))

    def move_into_racks(self) -> None:
        """Move replicas that were placed before their topic got its `placement.racks`."""
        for topic in self._topics:
            if outside := misplaced_nodes(self._state, topic.configs):
                for partition, allowed in self._movable(topic):
                    if not self._missing(partition):
                        self._move_off(outside, topic, partition, allowed)

    def separate_colocated(self) -> None:
        """Move replicas that share a host. The preferred leader stays."""
        brokers = self._state.brokers
        for topic in self._topics if brokers.sharded else ():
            for partition, allowed in self._movable(topic):
                if (surplus := brokers.colocated(partition.replicas)) and not self._missing(partition):
                    self._move_off(surplus, topic, partition, allowed)

    def replicate_internal(self, factor: int) -> None:
        """Add replicas to internal topics, as far as there are hosts for them."""
        reachable = odd_factor(factor, self._placement.hosts)
        for topic in self._topics:
            for partition, allowed in self._movable(topic) if follows_internal_factor(topic.name) else ():
                replicas = allowed.grow(partition.replicas, reachable)
                if len(partition.replicas) < len(replicas) == reachable:
                    self._add(topic, partition, replicas)

    def spread(self) -> None:
        """Move replicas from the brokers with most to those with fewest, while they differ by two or more."""
        held, candidates = self._placement.held, self._placement.candidates
        if len(candidates) < 2:
            return
        fewest = min(held[node] for node in candidates)
        for topic in self._topics:
            for partition, allowed in self._movable(topic):
                replicas = partition.replicas
                # The fullest broker may be the only shard of its host, while another replica can still move.
                for source in sorted(replicas, key=held.__getitem__, reverse=True):
                    if held[source] - fewest < 2:
                        break
                    destination = allowed.destination(replicas, source)
                    if (
                        destination is not None
                        and held[source] - held[destination] >= 2
                        and allowed.keeps_spread(replicas, source, destination)
                    ):
                        if self._missing(partition):
                            self.postponed = True
                        else:
                            self._add(topic, partition, allowed.move(replicas, source, destination))
                        break

    def _missing(self, partition: PartitionMetadata) -> list[int]:
        return missing_replicas(partition, self._alive, self._refilling)

    def _movable(self, topic: TopicMetadata) -> Iterator[tuple[PartitionMetadata, Placement]]:
        """Yield the partitions that may get a move, with the topic's placement, until the plan is full."""
        allowed = self._placement.within(topic.configs)
        for partition in topic.partitions:
            if len(self.moves) >= self._move_budget:
                return
            if is_movable(partition) and partition.log_id not in self.moves:
                yield partition, allowed

    def _move_off(
        self, sources: Collection[int], topic: TopicMetadata, partition: PartitionMetadata, allowed: Placement
    ) -> bool:
        """Move one replica off `sources` unless the plan is full. Return False if none has a destination."""
        replicas = partition.replicas
        for source in replicas:
            if source in sources and (destination := allowed.destination(replicas, source)) is not None:
                if len(self.moves) < self._move_budget:
                    self._add(topic, partition, allowed.move(replicas, source, destination))
                return True
        return False

    def _add(self, topic: TopicMetadata, partition: PartitionMetadata, replicas: tuple[int, ...]) -> None:
        if partition.replicas[0] not in replicas:
            # Otherwise the destination would inherit every leadership of the source.
            leads = self._placement.leads()
            replicas = _led_by(min(replicas, key=leads.__getitem__), replicas)
            leads[partition.replicas[0]] -= 1
            leads[replicas[0]] += 1
        self.moves[partition.log_id] = ReplicaMove(
            topic=topic.name, partition=partition.index, replicas=replicas
        )


def _led_by(leader: int, replicas: Sequence[int]) -> tuple[int, ...]:
    return (leader, *(node for node in replicas if node != leader))


def plan_preferred_leaders(state: ClusterState, alive: Collection[int], *, at_most: int) -> list[ReplicaMove]:
    """Reorder replica lists to spread the preferred leaders of all topics over shards, then hosts. No data moves.

    Each step lowers the sum of the squared counts of the shards, or keeps it and lowers that of the hosts, so repeated
    plans end. Leaders stay within a topic's preferred racks.
    """
    brokers = state.brokers
    host: dict[int, HostKey] = {
        each.node_id: each.host_key for each in brokers.of(alive) if not each.draining
    }
    shards = Counter(host.values())
    choices = []
    for topic in state.topics.by_name.values():
        racks = _preferred_racks(topic, state)
        for partition in topic.partitions:
            preferred = racks and [
                each.node_id for each in brokers.of(partition.replicas) if each.rack in racks
            ]
            nodes: Sequence[int] = preferred or partition.replicas
            if nodes[0] in host:
                choices.append((topic.name, partition, nodes))
    leads = Counter(nodes[0] for _, _, nodes in choices)
    host_leads = Counter(host[node] for node in leads.elements())

    def cost_of_one_more(node: int) -> tuple[int, float]:
        return leads[node], (2 * host_leads[host[node]] + 1) / shards[host[node]]

    moves: list[ReplicaMove] = []
    # By index, so that every topic gives up some leaderships, rather than the first topics all of theirs.
    for name, partition, nodes in sorted(choices, key=lambda choice: choice[1].index):
        if len(moves) >= at_most:
            break
        if not is_movable(partition):
            continue
        leads[nodes[0]] -= 1
        host_leads[host[nodes[0]]] -= 1
        best = min((node for node in nodes if node in host), key=cost_of_one_more)
        leads[best] += 1
        host_leads[host[best]] += 1
        if best != nodes[0]:
            moves.append(
                ReplicaMove(topic=name, partition=partition.index, replicas=_led_by(best, partition.replicas))
            )
    return moves


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderMove:
    """One leadership transfer."""

    topic: str
    partition: int
    log_id: int
    leader: int
    target: int


def plan_leaders(
    state: ClusterState,
    leaders: Mapping[int, int],
    alive: Collection[int],
    in_sync: Mapping[int, Collection[int]],
    *,
    at_most: int,
    avoid: Collection[int] = (),
) -> list[LeaderMove]:
    """Plan transfers of leadership to each partition's preferred replica, if that is in sync.

    The preferred replica is the first one, or the first in a rack of the topic's
    `redpanda.leaders.preference`. The allocator and `plan_preferred_leaders` spread the preferred replicas.
    `leaders` and `in_sync` are keyed by log id. Brokers in `avoid` receive no leadership.
    """
    excluded = {
        broker.node_id for broker in state.brokers.by_id.values() if broker.maintenance or broker.draining
    }
    excluded.update(map(NodeId, avoid))
    plan: list[LeaderMove] = []
    racks: dict[int, str | None] = {broker.node_id: broker.rack for broker in state.brokers.by_id.values()}
    for topic in state.topics.by_name.values():
        preferred_racks = _preferred_racks(topic, state)
        for partition in topic.partitions:
            if len(plan) >= at_most:
                return plan
            leader = leaders.get(partition.log_id, -1)
            is_preferred = leader == partition.replicas[0] and not preferred_racks
            if is_preferred or leader < 0 or partition.previous:
                continue
            eligible = [
                node
                for node in partition.replicas
                if node not in excluded and node in alive and node in in_sync.get(partition.log_id, ())
            ]
            preferred = next(
                (node for node in eligible if racks.get(node) in preferred_racks), partition.replicas[0]
            )
            if leader != preferred and preferred in eligible:
                plan.append(
                    LeaderMove(
                        topic=topic.name,
                        partition=partition.index,
                        log_id=partition.log_id,
                        leader=leader,
                        target=preferred,
                    )
                )
    return plan


def _preferred_racks(topic: TopicMetadata, state: ClusterState) -> frozenset[str]:
    """Return the preferred racks for the topic's leaders; empty if there is no preference."""
    default = state.config.values.get("default_leaders_preference")
    text = topic.configs.get("redpanda.leaders.preference", default if isinstance(default, str) else "none")
    kind, _, racks = text.partition(":")
    return frozenset(rack.strip() for rack in racks.split(",")) if kind.strip() == "racks" else frozenset()


def choose_voters(
    voting: Sequence[int],
    staying: Collection[int],
    host_of: Callable[[int], Hashable],
    *,
    at_most: int,
) -> list[int]:
    """Return up to `at_most` voters of the controller group: one per host, so that a host failure costs one vote.

    `staying` lists every eligible member, oldest first. The current voters, `voting`, are kept while they are
    eligible.
    """
    chosen: dict[Hashable, int] = {}
    for node in (*(node for node in voting if node in staying), *staying):
        chosen.setdefault(host_of(node), node)
    return list(chosen.values())[:at_most]
