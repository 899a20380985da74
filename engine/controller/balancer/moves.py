"""Execution of replica moves by the leaders of the moving partitions.

Brokers delete their logs when the controller records the end of a move, so the group must then have the target
members and keep them. Three rules ensure that, even if the move is cancelled or leadership changes meanwhile:

1. A new leader catches up with the controller before it changes members, so it never acts on an older assignment
   than its predecessor did.
2. A leader confirms its leadership before it reports the end of a move.
3. The controller ignores a report for an earlier revision of the assignment.
"""

import asyncio
import logging
from contextlib import suppress

from engine.base.tasks import BackgroundTask, TaskSet
from engine.controller.balancer import reconfiguration
from engine.controller.errors import ControllerError
from engine.controller.runtime import Controller
from engine.controller.tables.topics import PartitionMetadata, TopicMetadata
from engine.model.ids import NodeId
from engine.partition.leadership import is_confirmed_leader
from engine.partition.manager import PartitionManager
from engine.raft.driver import GroupManager
from engine.raft.errors import RaftRefusal
from engine.raft.group import Group

logger = logging.getLogger(__name__)

REPORTS_MAX = 100
"""Finished moves that are reported concurrently."""
TIMEOUT_MS = 5_000


class Moves:
    """The moving partitions that have a replica on this broker. Event loop thread only."""

    def __init__(
        self,
        controller: Controller,
        partitions: PartitionManager,
        groups: GroupManager,
    ) -> None:
        self._fitness = groups.fitness
        self._controller = controller
        self._partitions = partitions
        self._groups = groups
        self._moving: list[tuple[str, int]] = []
        self._committed: dict[Group, int] = {}
        """The moving groups that this broker led at the last pass, with their high watermarks."""
        self._current_terms: dict[Group, int] = {}
        """The terms in which this broker led those groups when it last caught up with the controller."""
        self._purged: dict[tuple[int, int], dict[int, int]] = {}
        """By group id and term, this leader's purged offset when each node was last seen as a member."""
        self._handed_over: dict[int, int] = {}
        """By group id, the revision of the assignment for which this broker has tried an `_early_successor`."""
        self._catch_up = BackgroundTask(self._catch_up_with_controller, "metadata for moves")
        self._reporting: set[Group] = set()
        self._reports = TaskSet()

    async def close(self) -> None:
        await self._catch_up.stop()
        await self._reports.stop()

    def refresh(self) -> None:
        """Find the moving partitions."""
        self._moving = [
            (topic.name, partition.index)
            for topic, partition in self._controller.state.topics.moving_partitions()
            if self._controller.node_id in partition.holders
        ]
        if not self._moving:
            self._current_terms, self._handed_over = {}, {}
            self._purged = {
                (group_id, term): offsets
                for (group_id, term), offsets in self._purged.items()
                if (group := self._groups.groups.get(group_id)) is not None and group.term == term
            }

    def advance(self) -> None:
        """Take the next step of each move."""
        before, self._committed = self._committed, {}
        for name, index in self._moving:
            topic = self._controller.topics.get(name)
            if topic is None or index >= len(topic.partitions):
                continue
            assignment = topic.partitions[index]
            group = self._groups.groups.get(assignment.log_id)
            if group is None:
                continue
            group.given_up = frozenset(map(NodeId, assignment.given_up))
            if not group.leads:
                _force(group, assignment)
            elif assignment.previous:
                self._committed[group] = group.high_watermark
                self._step(topic, assignment, group, before.get(group))

    def _step(
        self, topic: TopicMetadata, assignment: PartitionMetadata, group: Group, committed: int | None
    ) -> None:
        if self._current_terms.get(group) != group.term:
            self._catch_up.start()
        elif self._adds_outdated_replica(assignment, group):
            group.campaign_after(group.term)
        elif (successor := self._early_successor(assignment, group)) is not None:
            self._handed_over[group.group_id] = assignment.revision
            with suppress(RaftRefusal):
                group.transfer_leadership(successor)
        elif (
            reconfiguration.step(group, assignment.replicas, committed=committed, fitness=self._fitness)
            and group not in self._reporting
            and len(self._reporting) < REPORTS_MAX
        ):
            self._reporting.add(group)
            self._reports.spawn(self._report_finished(topic, assignment, group))

    def _early_successor(self, assignment: PartitionMetadata, group: Group) -> NodeId | None:
        """Return a voter to take over now, if this leader's replica is moving to another shard of its host.

        The host has two votes from the promotion of the new replica until the removal of the old one, and a transfer
        in between would prolong that. There is one attempt, so that a failing transfer cannot block the move.
        """
        brokers = self._controller.state.brokers
        if (
            group.node in assignment.replicas
            or self._handed_over.get(group.group_id) == assignment.revision
            or group.node not in brokers.colocated((*assignment.replicas, group.node))
        ):
            return None
        in_sync = set(group.followers.in_sync()).intersection(group.configuration.voters)
        eligible = (
            each for each in brokers.of(assignment.replicas) if not (each.maintenance or each.draining)
        )
        fittest = self._fitness.fittest([each.node_id for each in eligible if each.node_id in in_sync])
        return fittest[0] if fittest else None

    def _adds_outdated_replica(self, assignment: PartitionMetadata, group: Group) -> bool:
        """Return whether the move adds a replica that was removed in this term, before tombstones were purged.

        It may still have its log, and checks for missed tombstones only once per term (`raft.tombstone_guard`).
        """
        purged = group.store.purged_offset
        offsets = self._purged.setdefault((group.group_id, group.term), {})
        offsets.update(dict.fromkeys(group.configuration.members, purged))
        return any(offsets.get(node, purged) < purged for node in assignment.replicas)

    async def _catch_up_with_controller(self) -> None:
        terms = {group: group.term for group in self._committed if group.leads}
        try:
            await self._controller.catch_up(timeout_ms=TIMEOUT_MS)
        except ControllerError as error:
            logger.info("replica moves are waiting for the controller: %s", error)
            await asyncio.sleep(1)
        else:
            self._current_terms = terms

    async def _report_finished(
        self, topic: TopicMetadata, assignment: PartitionMetadata, group: Group
    ) -> None:
        name = f"{topic.name}/{assignment.index}"
        try:
            partition = self._partitions.replica(topic.name, assignment.index)
            async with asyncio.timeout(TIMEOUT_MS / 1000):
                is_leader = partition is not None and await is_confirmed_leader(partition)
            if is_leader:
                await self._controller.finish_move(
                    topic.topic_id,
                    assignment.index,
                    assignment.replicas,
                    revision=assignment.revision,
                    timeout_ms=TIMEOUT_MS,
                )
                logger.info("moved %s to brokers %s", name, assignment.replicas)
        except (ControllerError, TimeoutError) as error:
            logger.info("moved %s, but the controller has not recorded it yet: %s", name, error)
        finally:
            self._reporting.remove(group)


def _force(group: Group, assignment: PartitionMetadata) -> None:
    """Unsafe recovery: if this replica survived, force its group's membership to the surviving replicas."""
    if group.node in assignment.forced and not set(group.configuration.members) <= set(assignment.holders):
        with suppress(RaftRefusal):
            group.force_members(map(NodeId, assignment.forced))
