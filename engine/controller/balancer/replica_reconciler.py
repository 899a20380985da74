"""Reconciliation of this broker's Raft groups with the controller's replica assignments.

Several times a second, it changes the membership of moving partitions that this broker leads, transfers
leaderships away during maintenance or decommissioning and while the broker is unfit, and gossips the
in-sync replicas of its groups.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace

from engine.base.tasks import end_tasks
from engine.controller.balancer.announcer import Announcer
from engine.controller.balancer.moves import Moves
from engine.controller.members.gossip import DrainReport, Gossip
from engine.controller.runtime import Controller
from engine.controller.tables.brokers import Broker
from engine.model.ids import NodeId
from engine.partition.manager import PartitionManager
from engine.partition.partition import Partition
from engine.raft.driver import GroupManager
from engine.raft.errors import RaftRefusal
from engine.raft.group import Group
from engine.raft.quorum import is_quorum
from engine.raft.ready import Role

logger = logging.getLogger(__name__)

PASS_S = 0.1
"""The interval between two reconciliation passes."""
IN_SYNC_EVERY_S = 1.0
SUCCESSOR_LAG_MAX = 5_000
"""A follower at most this far behind the high watermark may get a leadership: it catches up during the transfer."""
TRANSFERS_MAX = 100
"""Leadership transfers started in one pass."""
CAMPAIGNS_MAX = 50
"""First elections repeated in one pass."""
FIRST_ELECTION_S = 3.0
"""How long the preferred leader of a new group campaigns to be its first leader."""
START_SKEW_S = 1.0
"""A starting broker keeps its leaderships for this long after another began to serve: they may be starting together."""


class ReplicaReconciler:
    """The background task that reconciles local Raft groups with their assignments. Event loop thread only."""

    def __init__(
        self,
        controller: Controller,
        partitions: PartitionManager,
        groups: GroupManager,
        gossip: Gossip,
        controller_partition: Callable[[], Partition],
    ) -> None:
        self._fitness = groups.fitness
        self._controller = controller
        self._partitions = partitions
        self._groups = groups
        self._gossip = gossip
        self._announcer = Announcer(controller, partitions, gossip)
        self._controller_partition = controller_partition
        self._task: asyncio.Task[None] | None = None
        self._moves = Moves(controller, partitions, groups)
        self._campaign_deadlines: dict[int, float] = {}
        self._has_relief_since: float | None = None
        self.drain = DrainReport()
        """Progress of the leadership transfers while this broker is in maintenance."""

    def start(self) -> None:
        self._partitions.on_leadership.append(self.leadership_changed)
        self._task = asyncio.get_running_loop().create_task(self._run(), name="replica reconciler")

    async def close(self) -> None:
        await end_tasks(self._task)
        await self._moves.close()

    # ---- leadership

    def opened(self, partition: Partition, *, preferred: int, is_new: bool) -> None:
        """Announce a newly opened replica if it leads.

        Otherwise, campaign immediately if it is the only voter or the preferred leader of a new group.
        """
        log_id, group = partition.log.log_id, partition.group
        self._ignore_dead_brokers(partition)
        if partition.leads:
            self._announcer.announce(partition)
        elif group is not None and (
            group.configuration.voters == (group.node,) or (is_new and preferred == group.node)
        ):
            self._campaign_deadlines[log_id] = asyncio.get_running_loop().time() + FIRST_ELECTION_S
            group.campaign()

    def leadership_changed(self, partition: Partition) -> None:
        """Gossip that a local replica gained or lost leadership."""
        if partition.leads:
            self._campaign_deadlines.pop(partition.log.log_id, None)
        self._announcer.announce(partition)

    def closed(self, log_id: int) -> None:
        """Forget a deleted replica."""
        self._campaign_deadlines.pop(log_id, None)
        self._gossip.forget(log_id)

    # ---- periodic reconciliation

    async def _run(self) -> None:
        loop = asyncio.get_running_loop()
        refreshed_at = 0.0
        while True:
            await asyncio.sleep(PASS_S)
            try:
                self._campaign(loop.time())
                if loop.time() - refreshed_at > IN_SYNC_EVERY_S:
                    refreshed_at = loop.time()
                    self._refresh()
                    self._announcer.scan(refreshed_at)
                self._moves.advance()
                self._drain()
            except Exception:
                logger.exception("reconciling this broker's replicas failed")
                await asyncio.sleep(1)

    def _campaign(self, now: float) -> None:
        """Repeat the oldest first elections. Other brokers open their replicas in the same order."""
        repeated = 0
        for log_id, until in list(self._campaign_deadlines.items()):
            group = self._groups.groups.get(log_id)
            if group is None or group.leader is not None or now > until:
                del self._campaign_deadlines[log_id]
            elif repeated < CAMPAIGNS_MAX and group.core.role is not Role.CANDIDATE:
                repeated += 1
                group.campaign()

    def _refresh(self) -> None:
        """Announce changes of in-sync replicas, and find moving partitions."""
        for group in self._groups.take_changed():
            partition = self._partitions.replica(*group.log.partition)
            if partition is not None and partition.group is group and partition.leads:
                self._announcer.announce(partition)
        self._moves.refresh()

    def _ignore_dead_brokers(self, partition: Partition) -> None:
        """Make the replica's group ignore the brokers that an operator declared dead in a forced recovery."""
        name, index = partition.topic_partition
        topic = self._controller.topics.get(name)
        if partition.group is not None and topic is not None and index < len(topic.partitions):
            partition.group.given_up = frozenset(NodeId(node) for node in topic.partitions[index].given_up)

    # ---- handing over

    def _drain(self) -> None:
        broker = self._controller.brokers.get(self._controller.node_id)
        in_maintenance = broker is not None and self._controller.freshness.in_maintenance(broker)
        relief = self._fitness.fitter_nodes = set() if broker is None else self._relief(broker)
        if broker is None or not (in_maintenance or broker.draining):
            if self.drain.draining:
                self.drain = DrainReport()
                self._gossip.send_soon()
            if relief:
                self._transfer_away(self._partitions.led(), relief)
            return
        led = self._partitions.led()
        report = replace(self._transfer_away(led), partitions=len(led))
        if in_maintenance and report != self.drain:
            self.drain = report
            self._gossip.send_soon()

    def _relief(self, own: Broker) -> set[int]:
        """Return the brokers on other hosts that should take over from this one; none if it is fit."""
        if own.node_id not in self._fitness.unfit:
            return set()
        relief: set[int] = {
            node
            for node, broker in self._controller.brokers.items()
            if broker.host_key != own.host_key and self._fitness.can_relieve(own.node_id, node)
        }
        if relief and self._fitness.is_starting(own.node_id):
            now = asyncio.get_running_loop().time()
            if self._has_relief_since is None:
                self._has_relief_since = now
            if now - self._has_relief_since < START_SKEW_S:
                return set()
        return relief

    def _successors(self, group: Group, among: Collection[int] | None = None) -> list[NodeId]:
        """Return the fittest of the other voters that are in sync, or nearly so, and eligible to lead the group."""
        voters: Collection[int] = group.configuration.voters
        if not is_quorum(
            group.configuration.voters, set(filter(self._fitness.can_vote, group.followers.holding(0)))
        ):
            return []  # no successor could be elected, and this leader still serves reads
        assignment = self._groups.assignment(group.log)
        if assignment is not None and set(assignment.replicas) < set(voters):
            voters = assignment.replicas  # the others are being removed, and would hand the leadership back
        if among is not None:
            # A full or fenced follower may never catch up, and each attempt to transfer pauses the writes.
            complete = group.followers.holding(group.log.end_offset)
            among = [
                node for node in voters if node in among and (self._fitness.serves(node) or node in complete)
            ]
        eligible = [
            node
            for node in group.followers.holding(group.high_watermark - SUCCESSOR_LAG_MAX)
            if node != group.node
            and node in voters
            and self._may_lead(node)
            and (among is None or node in among)
        ]
        return self._fitness.fittest(eligible)

    def _may_lead(self, node_id: int) -> bool:
        broker = self._controller.brokers.get(NodeId(node_id))
        return (
            broker is not None
            and not self._controller.freshness.in_maintenance(broker)
            and not broker.draining
            and self._gossip.alive(node_id)
        )

    def _transfer_away(self, led: Iterable[Partition], among: Collection[int] | None = None) -> DrainReport:
        """Start up to `TRANSFERS_MAX` leadership transfers, each to the successor that leads the fewest groups."""
        eligible = [
            (partition.group, successors)
            for partition in (self._controller_partition(), *led)
            if partition.leads
            and partition.group
            and (successors := self._successors(partition.group, among))
        ]
        counts = self._controller.leaders.counts() if eligible else Counter()
        transferring = failed = 0
        for group, successors in eligible:
            if transferring == TRANSFERS_MAX:
                break
            leading = group.core.leading
            target = None if leading is None else leading.transfer_target
            if target is None:
                target = min(successors, key=counts.__getitem__)
            try:
                group.transfer_leadership(target)
            except RaftRefusal:
                failed += 1
            else:
                transferring += 1
                counts[target] += 1
        return DrainReport(
            draining=True,
            finished=not eligible,
            eligible=len(eligible),
            transferring=transferring,
            failed=failed,
        )

    async def resign(self, seconds: float) -> None:
        """Before shutdown, transfer every leadership that has a successor, waiting at most `seconds`."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + seconds
        while loop.time() < deadline and not self._transfer_away(self._partitions.led()).finished:  # noqa: ASYNC110
            await asyncio.sleep(PASS_S / 2)

    # ---- transfers on request

    def transfer(self, log_id: int, target: int | None) -> str | None:
        """Transfer the leadership of a group that this broker leads. Return the reason for a failure, or None."""
        group = self._groups.groups.get(log_id)
        if group is None or not group.leads:
            return "this broker is not its leader"
        if target is None:
            successors = self._successors(group)
            if not successors:
                return "no other replica is in sync"
            target = min(successors, key=self._controller.leaders.counts().__getitem__)
        if target == group.node:
            return None
        if target not in group.configuration.voters:
            return f"broker {target} has no voting replica of it"
        if self._fitness.is_starting(target):
            return f"broker {target} is starting and serves no clients yet; try again when it is ready"
        try:
            group.transfer_leadership(NodeId(target))
        except RaftRefusal as refusal:
            return str(refusal)
        return None
