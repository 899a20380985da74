"""Pure, deterministic choice of brokers for replicas and preferred leaders.

A replica never goes to a host that has another replica of its partition. Among the other hosts, offline brokers are
used last, so that a new partition gets a leader immediately. Then unused racks are preferred, then brokers that can
serve, then the broker with the fewest replicas, then the host with the fewest per shard.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from engine.base.errors import InvariantError
from engine.controller.tables.brokers import Broker, HostKey


@dataclass(slots=True, eq=False)
class _Pool:
    """The shards of a host that differ only in load. A choice compares pools, so its cost follows the hosts."""

    host: HostKey
    rack: str | None
    offline: bool
    unfit: bool
    nodes: list[int] = field(default_factory=list)
    replicas: int = 0
    emptiest: int | None = None
    """The shard with the fewest replicas; None after a count changed."""


class Allocator:
    """Chooses among the `eligible` brokers. In every method, empty `racks` allow any rack."""

    def __init__(
        self,
        eligible: Iterable[Broker],
        held: Mapping[int, int],
        offline: Collection[int] = (),
        unfit: Collection[int] = (),
    ) -> None:
        self.held = Counter(held)
        """Replica counts by node id. Modified only by `count`."""
        pools: dict[object, _Pool] = {}
        self._pool_of: dict[int, _Pool] = {}
        for broker in sorted(eligible, key=lambda broker: broker.node_id):
            key = (broker.host_key, broker.rack, broker.node_id in offline, broker.node_id in unfit)
            pool = self._pool_of[broker.node_id] = pools.get(key) or pools.setdefault(key, _Pool(*key))
            pool.nodes.append(broker.node_id)
            pool.replicas += self.held.setdefault(broker.node_id, 0)
        self._pools = list(pools.values())

    def count(self, nodes: Iterable[int], step: int) -> None:
        """Add `step` to the replica count of each of `nodes`."""
        for node in nodes:
            self.held[node] += step
            if pool := self._pool_of.get(node):
                pool.replicas += step
                pool.emptiest = None

    def next_to(self, others: Collection[Broker], racks: Collection[str]) -> int | None:
        """Choose a broker for a replica besides those on `others`. Return None if no other host has one."""
        hosts = {broker.host_key for broker in others}
        pools = [pool for pool in self._within(racks) if pool.host not in hosts]
        return self._best(pools, {broker.rack for broker in others}) if pools else None

    def allocate(
        self, partitions: int, factor: int, leads: Counter[int], racks: Collection[str]
    ) -> list[tuple[int, ...]]:
        """Return the replica lists of new partitions, preferred leader first, without counting them.

        `leads` has the cluster's preferred leaderships by node id. `factor` must not exceed the number of hosts.
        """
        pools = self._within(racks)
        running = [pool for pool in pools if not pool.offline] or pools
        leading = [pool for pool in running if not pool.unfit] or running
        pool_leads = {pool: sum(leads[node] for node in pool.nodes) for pool in leading}
        waiting: dict[_Pool, list[int]] = {}
        placed = []
        for turn in range(partitions):
            # Every broker leads once per round, so that the topic is spread even if the cluster is unbalanced.
            waiting = waiting or {pool: pool.nodes.copy() for pool in leading}
            leader = self._take_leader(waiting, leads, pool_leads)
            # Rotation varies the followers, which take over when the leader fails.
            start = turn % len(pools)
            placed.append(self._with_followers(leader, factor, pools[start:] + pools[:start]))
            self.count(placed[-1], 1)
        for replicas in placed:
            self.count(replicas, -1)
        return placed

    def _take_leader(
        self, waiting: dict[_Pool, list[int]], leads: Counter[int], pool_leads: dict[_Pool, int]
    ) -> int:
        *_, leader = min(
            (leads.get(node, 0), pool_leads[pool] / len(pool.nodes), self.held[node], node)
            for pool, nodes in waiting.items()
            for node in nodes
        )
        pool = self._pool_of[leader]
        pool_leads[pool] += 1
        waiting[pool].remove(leader)
        if not waiting[pool]:
            del waiting[pool]
        return leader

    def _with_followers(self, leader: int, factor: int, pools: Sequence[_Pool]) -> tuple[int, ...]:
        chosen = [leader]
        while len(chosen) < factor:
            taken = self._pool_of[chosen[-1]].host
            pools = [pool for pool in pools if pool.host != taken]
            if not pools:
                raise InvariantError(f"cannot put {factor} replicas on {len(chosen)} hosts")
            chosen.append(self._best(pools, {self._pool_of[node].rack for node in chosen}))
        return tuple(chosen)

    def _within(self, racks: Collection[str]) -> list[_Pool]:
        return [pool for pool in self._pools if not racks or pool.rack in racks]

    def _best(self, pools: Iterable[_Pool], used_racks: Collection[str | None]) -> int:
        def cost(pool: _Pool) -> tuple[bool, bool, bool, int, float]:
            shares_rack = pool.rack is not None and pool.rack in used_racks
            held = self.held[self._emptiest(pool)]
            return pool.offline, shares_rack, pool.unfit, held, pool.replicas / len(pool.nodes)

        return self._emptiest(min(pools, key=cost))

    def _emptiest(self, pool: _Pool) -> int:
        if pool.emptiest is None:
            pool.emptiest = min(pool.nodes, key=self.held.__getitem__)
        return pool.emptiest


def odd_factor(requested: int, hosts: int) -> int:
    """Return an internal topic's replica count: the requested one or, with fewer hosts, the largest odd count
    that fits.

    An even count tolerates no more failures than the odd count below it, and needs one more vote for a
    majority.
    """
    return requested if requested <= hosts else max(1, hosts - 1 + hosts % 2)
