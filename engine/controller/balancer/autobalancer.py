"""Continuous balancing (`partition_autobalancing_mode=continuous`): moves replicas off full and unavailable
brokers.

Every broker detects these violations from gossip. The controller leader requests the next moves when no other
move is in progress. The planners are the pure functions of `continuous_plans`.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence

from engine.controller.balancer.continuous_plans import (
    DiskUse,
    over_limit,
    plan_disk_moves,
    plan_replacements,
)
from engine.controller.balancer.degraded import Refilling
from engine.controller.decisions.commands import ReplicaMove
from engine.controller.members.gossip import Gossip
from engine.controller.runtime import Controller

QUIET_S = 5.0
"""The pause between steps, in which moved replicas are deleted and the new disk usage is reported."""

Sizes = Callable[[int], Awaitable[Mapping[int, int]]]
"""Fetches a broker's replica sizes in bytes by log id; empty if the broker does not respond."""


class Autobalancer:
    """A detector of disk and availability violations, which plans moves to resolve them. Event loop thread only."""

    def __init__(
        self,
        controller: Controller,
        gossip: Gossip,
        properties: Callable[[], Mapping[str, object]],
        sizes: Sizes,
    ) -> None:
        self._controller = controller
        self._gossip = gossip
        self._properties = properties
        self._sizes = sizes
        self._moved_at = -QUIET_S
        self.stalled = False
        """Whether this broker's last plan as controller leader found a violation but no possible move."""

    # ---- violations, on every broker

    @property
    def continuous(self) -> bool:
        """Whether violations lead to moves."""
        return self._properties().get("partition_autobalancing_mode") == "continuous"

    def over_disk_limit(self) -> tuple[int, ...]:
        """Return the live brokers whose disk usage is over the limit, fullest first."""
        return over_limit(self._disks(), self._number("partition_autobalancing_max_disk_usage_percent", 80))

    def unavailable(self) -> tuple[int, ...]:
        """Return the brokers that have been down longer than
        `partition_autobalancing_node_availability_timeout_sec`.
        """
        limit_s = self._number("partition_autobalancing_node_availability_timeout_sec", 900)
        return tuple(
            int(node)
            for node in sorted(self._controller.brokers)
            if not (self._gossip.alive(node) or self._gossip.is_relayed(node))
            and self._gossip.silent_s(node) >= limit_s
        )

    def refilling(self) -> Refilling:
        """Return the replicas that live brokers report as being refilled."""
        return {
            (node, log_id)
            for node in self._alive()
            if (report := self._gossip.report_of(node)) is not None
            for log_id in report.refilling
        }

    def excluded(self) -> tuple[int, ...]:
        """Return the brokers that other plans must not assign replicas to."""
        return self.over_disk_limit() if self.continuous else ()

    def has_violations(self) -> bool:
        """Return whether a disk is over the limit or an unavailable broker has replicas."""
        topics = self._controller.state.topics
        return self.continuous and (
            bool(self.over_disk_limit()) or any(map(topics.has_replicas_on, self.unavailable()))
        )

    # ---- the next moves, on the controller leader

    def moves_started(self) -> None:
        """Note that moves are in progress, which pauses planning until they finish and their data is deleted."""
        self._moved_at = asyncio.get_running_loop().time()
        self.stalled = False

    async def next_step(self) -> Sequence[ReplicaMove]:
        """Return the moves to start now; empty if there is no violation, no possible move, or the pause has
        not elapsed.
        """
        if not self.continuous or asyncio.get_running_loop().time() - self._moved_at < QUIET_S:
            return ()
        state, alive, full = self._controller.state, self._alive(), self.over_disk_limit()
        at_most = self._number("partition_autobalancing_concurrent_moves", 50)
        plan = plan_replacements(state, alive, self.unavailable(), full=full, at_most=at_most)
        if plan.moves:
            return plan.moves
        percent = self._number("partition_autobalancing_max_disk_usage_percent", 80)
        for node in full:
            sizes = await self._sizes(node)
            moves = plan_disk_moves(
                state,
                alive,
                self._disks(),
                sizes,
                full=node,
                percent=percent,
                at_most=at_most,
                refilling=self.refilling(),
            )
            if moves:
                return moves
        self.stalled = bool(full or plan.stuck)
        return ()

    def _alive(self) -> Collection[int]:
        return {int(node) for node in self._controller.brokers if self._gossip.alive(node)}

    def _disks(self) -> dict[int, DiskUse]:
        disks = {}
        for node in self._alive():
            report = self._gossip.report_of(node)
            if report is not None and report.disk_total_bytes > 0:
                used = max(report.disk_total_bytes - report.disk_free_bytes, 0)
                disks[node] = DiskUse(used_bytes=used, total_bytes=report.disk_total_bytes)
        return disks

    def _number(self, name: str, default: int) -> int:
        value = self._properties().get(name)
        return value if isinstance(value, int) else default
