"""Decides how a replica continues whose log is a copy, such as a restored backup (ADR 73).

The log is untrusted, and withholds even its restricted vote until the other replicas have reported their state:

| the other replicas | result |
|---|---|
| one has a leader or an original, complete log | it stays untrusted, and is replaced like any lost log |
| all have responded, and none has such a log | it becomes unverified, so all replicas together elect the longest log |
"""

import asyncio
import logging
from collections import defaultdict
from enum import IntEnum
from typing import TYPE_CHECKING

from engine.base.tasks import BackgroundTask
from engine.model.ids import NodeId
from engine.raft.integrity import Event
from engine.raft.refill import GROUPS_MAX, INTERVAL_S, TIMEOUT_MS
from engine.rpc.errors import RpcError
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


class CopiedLogs:
    """A shard's copied logs that are not decided yet. Loop thread only."""

    def __init__(self, manager: "RecoveringShard", network: Network) -> None:
        self._manager = manager
        self._network = network
        self._undecided: dict[int, None] = {}
        self._never_led = set(manager.storage.logs) if manager.storage.lost.is_copy else set()
        """The groups of a copied directory that have had no leader since. After a clean shutdown, their logs are complete."""
        self._task = BackgroundTask(self._run, "decisions about copied logs")
        Method.LOG_ORIGINS.serve(network, self._handle)

    def opened(self, group: "RecoveringGroup") -> None:
        if self._manager.storage.lost.is_copied(group.group_id):
            group.core.recovery.is_undecided_copy = True
            self._undecided[group.group_id] = None
            self._task.start()

    def leader_changed(self, group: "GroupState") -> None:
        if group.leader is not None:
            self._never_led.discard(group.group_id)

    async def close(self) -> None:
        await self._task.stop()

    async def _handle(self, _sender: int, group_ids: tuple[int, ...]) -> tuple[int, ...]:
        return tuple(self._origin(group_id).value for group_id in group_ids)

    def _origin(self, group_id: int) -> LogOrigin:
        group = self._manager.groups.get(group_id)
        if group is None:
            return LogOrigin.UNKNOWN
        is_doubtful = group.core.needs_refill or group_id in self._never_led
        return LogOrigin.DOUBTFUL if is_doubtful and group.leader is None else LogOrigin.ORIGINAL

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
        origins: dict[int, set[int]] = defaultdict(set)
        for response in await asyncio.gather(*(self._query(*each) for each in by_node.items())):
            for group_id, origin in response.items():
                origins[group_id].add(origin)
        for group_id, group in groups.items():
            if group is not self._manager.groups.get(group_id):
                continue  # reopened meanwhile
            if group is None or self._apply(group, origins[group_id]):
                del self._undecided[group_id]

    def _other_replicas(self, group: "RecoveringGroup") -> set[NodeId]:
        """Prefer the controller's record, because the members in a copy may be outdated."""
        assignment = self._manager.assignment(group.log)
        nodes = (
            group.configuration.members if assignment is None else assignment.replicas + assignment.previous
        )
        return set(map(NodeId, nodes)) - {group.node}

    async def _query(self, node: NodeId, group_ids: list[int]) -> dict[int, int]:
        origins: dict[int, int] = dict.fromkeys(group_ids, LogOrigin.UNKNOWN)
        try:
            response = await Method.LOG_ORIGINS.call(
                self._network, node, tuple(group_ids), timeout_ms=TIMEOUT_MS
            )
        except RpcError:
            return origins  # retried in the next round
        return origins | dict(zip(group_ids, response, strict=False))

    def _apply(self, group: "RecoveringGroup", origins: set[int]) -> bool:
        """Act on the other replicas' responses, and return whether they were enough to decide."""
        lost = self._manager.storage.lost
        if LogOrigin.ORIGINAL in origins or group.leader is not None or group.error is not None:
            lost.distrust_copy(group.group_id)
        elif origins - {LogOrigin.DOUBTFUL}:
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
