"""Decides how a replica continues whose log is a copy, such as a restored backup (ADR 73).

The log is untrusted, and withholds even its restricted vote until the other replicas have reported their state:

| the other replicas | result |
|---|---|
| one has a leader or an original, complete log | it stays untrusted, and is replaced like any lost log |
| one has a longer log that this replica's election would ignore | the same: the operator decides |
| all have responded, and none has such a log | it becomes unverified, so all replicas together elect the longest log |
"""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Mapping
from enum import IntEnum
from itertools import chain, repeat
from typing import TYPE_CHECKING

from engine.base.tasks import BackgroundTask
from engine.model.ids import NodeId
from engine.raft.integrity import Event
from engine.raft.refill import GROUPS_MAX, INTERVAL_S, TIMEOUT_MS
from engine.rpc.errors import RpcError
from engine.rpc.messages import LogSummary
from engine.rpc.methods import Method
from engine.rpc.network import Network

if TYPE_CHECKING:
    from engine.raft.interfaces import GroupState, RecoveringGroup, RecoveringShard

logger = logging.getLogger("engine.raft")


class LogOrigin(IntEnum):
    """A replica's response to `Method.LOG_ORIGINS`."""

    UNKNOWN = 0
    """The replica is not open."""
    ORIGINAL = 1
    """It is complete and no copy, or it has a leader."""
    DOUBTFUL = 2
    """It is a copy or unverified, and votes only for a log that is at least as long."""
    LOST = 3
    """It votes without comparing the logs."""


_UNKNOWN = LogSummary(LogOrigin.UNKNOWN)


def _end(group: GroupState) -> tuple[int, int, int]:
    log = group.core.log
    return log.last_term, log.end.offset, log.end.marks


def _outranks(other: LogSummary, node: NodeId, group: GroupState) -> bool:
    """Return whether electing the copy in `group` could lose entries that `node` has."""
    would_refuse = other.origin == LogOrigin.DOUBTFUL and node in group.configuration.voters
    return other.origin == LogOrigin.ORIGINAL or (not would_refuse and other[1:] > _end(group))


class CopiedLogs:
    """A shard's copied logs that are not decided yet. Loop thread only."""

    def __init__(self, manager: RecoveringShard, network: Network) -> None:
        self._manager = manager
        self._network = network
        self._undecided: dict[int, None] = {}
        self._never_led = set(manager.storage.logs) if manager.storage.lost.is_copy else set()
        """The groups of a copied directory that have had no leader since. After a clean shutdown, their logs are complete."""
        self._task = BackgroundTask(self._run, "decisions about copied logs")
        Method.LOG_ORIGINS.serve(network, self._handle)

    def opened(self, group: RecoveringGroup) -> None:
        if self._manager.storage.lost.is_copied(group.group_id):
            group.core.recovery.is_undecided_copy = True
            self._undecided[group.group_id] = None
            self._task.start()

    def leader_changed(self, group: GroupState) -> None:
        if group.leader is not None:
            self._never_led.discard(group.group_id)

    async def close(self) -> None:
        await self._task.stop()

    async def _handle(self, _sender: int, group_ids: tuple[int, ...]) -> list[LogSummary]:
        groups = map(self._manager.groups.get, group_ids)
        return [_UNKNOWN if each is None else LogSummary(self._origin(each), *_end(each)) for each in groups]

    def _origin(self, group: GroupState) -> LogOrigin:
        core = group.core
        if group.leader is not None or not (core.needs_refill or group.group_id in self._never_led):
            return LogOrigin.ORIGINAL
        return LogOrigin.LOST if core.lost_log and not core.recovery.is_undecided_copy else LogOrigin.DOUBTFUL

    async def _run(self) -> None:
        while self._undecided:
            await asyncio.sleep(INTERVAL_S)
            group_ids = list(self._undecided)
            for first in range(0, len(group_ids), GROUPS_MAX):
                await self._decide(group_ids[first : first + GROUPS_MAX])

    async def _decide(self, group_ids: list[int]) -> None:
        groups = {each: self._manager.groups.get(each) for each in group_ids}
        by_node: dict[NodeId, list[int]] = defaultdict(list)
        for group_id, group in groups.items():
            for node in () if group is None else self._other_replicas(group):
                by_node[node].append(group_id)
        responses = await asyncio.gather(*(self._query(*each) for each in by_node.items()))
        summaries: dict[int, dict[NodeId, LogSummary]] = defaultdict(dict)
        for (node, queried), response in zip(by_node.items(), responses, strict=True):
            for group_id, summary in zip(queried, chain(response, repeat(_UNKNOWN)), strict=False):
                summaries[group_id][node] = summary
        for group_id, group in groups.items():
            if group is not self._manager.groups.get(group_id):
                continue  # reopened meanwhile
            if group is None or self._apply(group, summaries[group_id]):
                del self._undecided[group_id]

    def _other_replicas(self, group: RecoveringGroup) -> set[NodeId]:
        """Prefer the controller's record, because the members in a copy may be outdated."""
        assignment = self._manager.assignment(group.log)
        nodes = (
            group.configuration.members if assignment is None else assignment.replicas + assignment.previous
        )
        return set(map(NodeId, nodes)) - {group.node}

    async def _query(self, node: NodeId, group_ids: list[int]) -> list[LogSummary]:
        try:
            return await Method.LOG_ORIGINS.call(self._network, node, tuple(group_ids), timeout_ms=TIMEOUT_MS)
        except RpcError:
            return []  # retried in the next round

    def _apply(self, group: RecoveringGroup, others: Mapping[NodeId, LogSummary]) -> bool:
        """Act on the other replicas' responses, and return whether they were enough to decide."""
        lost = self._manager.storage.lost
        is_outranked = any(_outranks(summary, node, group) for node, summary in others.items())
        if is_outranked or group.leader is not None or group.error is not None:
            lost.distrust_copy(group.group_id)
        elif _UNKNOWN in others.values():
            return False
        elif lost.is_copied(group.group_id):
            logger.warning(
                "%s: no replica has an original log, so the partition continues from the longest copy",
                group.log.partition,
            )
            group.core.transition(Event.NO_ORIGINAL_LEFT)
            group.process_ready()
        group.core.recovery.is_undecided_copy = False
        return True
