"""Checks which brokers are fenced (ADR 69), from the simulated links and the true offsets instead of gossip."""

import asyncio
from itertools import product
from typing import TYPE_CHECKING

from tests.simulation.cluster.model import Violation
from tests.simulation.cluster.shard import Shard

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World

POLL_S = 0.2
FENCED_WITHIN_S = 5.0
RETURNS_WITHIN_S = 1.0
LEADERLESS_S = 7.5
"""A lost leader's gossip is relayed for up to 3.5 s, and a fence then outlasts an election."""
SLOW_LEADER_MS = 400
"""From this sync latency on, the leader extends the grace period."""


class FenceChecks:
    """Fails the run if a fence is missing, or outlasts its cause."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.ever_fenced: set[int] = set()
        self._since: dict[tuple, float] = {}
        self._awaited: dict[Shard, int] = {}
        """An offset that the leader has replayed. It is renewed when the shard reaches it."""

    def fenced(self) -> set[int]:
        return {shard.node for shard in self._world.ready() if shard.cluster.controller.freshness.is_fenced}

    async def run(self) -> None:
        world = self._world
        while True:
            await asyncio.sleep(POLL_S)
            fenced, now = self.fenced(), world.loop.time()
            world.counts["fenced"] += len(fenced - self.ever_fenced)
            self.ever_fenced |= fenced
            running = [shard for shard in world.shards if shard.cluster and not shard.process.is_paused]
            leaders = [shard for shard in running if shard.cluster.controller.leading]
            before, self._since = self._since, {}
            for shard in running:
                if not shard.is_gone and (state := self._transient_state(shard, leaders)):
                    key, (failure, limit_s, *_) = (shard.process, state), state
                    self._since[key] = before.get(key, now)
                    if now - self._since[key] >= limit_s:
                        raise Violation(f"{failure}: {shard}, for {limit_s} s")

    def _transient_state(self, shard: Shard, leaders: list[Shard]) -> tuple | None:
        """Return a state that must not last: its name, its time limit, and the values whose change restarts it."""
        controller = shard.cluster.controller
        if controller.freshness.is_fenced:
            if not leaders:
                return "fenced without a controller", LEADERLESS_S
            if all(controller.replayed >= each.cluster.controller.replayed for each in leaders):
                return "fenced with current metadata", RETURNS_WITHIN_S
        elif len(leaders) == 1:
            (leader,) = leaders
            offset = leader.cluster.controller.replayed
            if not controller.replayed < self._awaited.get(shard, 0) <= offset:
                self._awaited[shard] = offset
            is_slow = leader.cluster.fitness.sync_ms.get(leader.node, 0) >= SLOW_LEADER_MS
            if controller.replayed < offset and not is_slow and self._receives_gossip(shard, leader):
                progress = (
                    self._awaited[shard],
                    controller._applier.replicas_changed,
                    controller._applier.is_deleting,
                )
                return "behind but not fenced", FENCED_WITHIN_S, leader, progress
        return None

    def _receives_gossip(self, shard: Shard, leader: Shard) -> bool:
        """Return whether the leader's host is connected to the shard's, directly or through a third one."""
        return not self._world.hub.loss and any(
            self._are_connected(shard.host, host) and self._are_connected(host, leader.host)
            for host in range(len(self._world.settings.shards))
        )

    def _are_connected(self, *hosts: int) -> bool:
        shards = [shard for shard in self._world.shards if shard.host in hosts]
        return all(shard.cluster and not shard.is_gone for shard in shards) and not any(
            (one.node, other.node) in self._world.hub.cuts for one, other in product(shards, shards)
        )
