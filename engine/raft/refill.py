"""Admits replicas that are new, lost their logs or are unverified (ADR 16).

Such a replica has its leader write a mark for it (`Method.RECOVERY_END`). The core takes the next step once that mark is
committed; see `RaftCore.refilled_at`.

A leader may also find that a follower's log ends before a position that the follower acknowledged. It asks the follower
whether the entry is missing (`Method.HAS_ENTRY`) before the log is treated as lost.
"""

import asyncio
import logging
from typing import TYPE_CHECKING

from engine.model.ids import NodeId
from engine.raft import salvage
from engine.raft.entries import Position
from engine.raft.errors import RaftRefusal
from engine.raft.integrity import Integrity
from engine.raft.ready import MissingEntries
from engine.rpc.errors import RpcError
from engine.rpc.messages import EntryResponse, HasEntryRequest, LostLog, RecoveryEnd, RecoveryRequest
from engine.rpc.methods import Method
from engine.rpc.network import Network

if TYPE_CHECKING:
    from engine.raft.interfaces import RecoveringGroup, RecoveringShard

logger = logging.getLogger("engine.raft")

INTERVAL_S = 0.2
"""The delay between two rounds of requests."""
GROUPS_MAX = 1_000
"""The limit on groups per request, and on concurrent checks of followers for lost entries."""
TIMEOUT_MS = 2_000


class Refill:
    """The restoration of a shard's lost and unverified logs. Loop thread only."""

    def __init__(self, manager: RecoveringShard, network: Network) -> None:
        self._manager = manager
        self._network = network
        self._lost: dict[int, None] = {}
        self._task: asyncio.Task[None] | None = None
        self._checks: dict[tuple[int, NodeId], asyncio.Task[None]] = {}
        Method.RECOVERY_END.serve(network, self._handle_recovery_ends)
        Method.HAS_ENTRY.serve(network, self._handle_has_entry)

    def integrity_changed(self, group: RecoveringGroup) -> None:
        """Track a replica that was opened incomplete, or whose integrity has changed."""
        log, integrity = group.log, group.core.integrity
        if integrity is Integrity.COMPLETE:
            logger.info(
                "%s: the log of this replica is restored up to offset %d", log.partition, log.end_offset
            )
            return
        if integrity is Integrity.UNTRUSTED and not self._manager.storage.lost.is_copied(log.log_id):
            logger.error(
                "%s: the log of this replica is lost, up to offset %d; it votes again once the other replicas have "
                "restored it",
                log.partition,
                self._manager.storage.lost.ends.get(log.log_id, log.end_offset),
            )
        self._lost[group.group_id] = None
        if self._task is None or self._task.done():
            self._task = self._manager.loop.create_task(self._run())

    async def close(self) -> None:
        tasks = {*self._checks.values(), *([self._task] if self._task is not None else [])}
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    # --- the replica that lost its log

    def incomplete(self) -> list[RecoveringGroup]:
        """Return the groups whose replicas here are not complete."""
        groups = self._manager.groups
        return [
            groups[group_id]
            for group_id in self._lost
            if group_id in groups and groups[group_id].core.needs_refill
        ]

    async def _run(self) -> None:
        while self._lost:
            await asyncio.sleep(INTERVAL_S)
            incomplete = self.incomplete()
            self._lost = dict.fromkeys(group.group_id for group in incomplete)
            by_leader: dict[NodeId, list[RecoveringGroup]] = {}
            for group in incomplete:
                if group.error is not None:
                    continue
                salvage.follow_assignment(group, self._manager.assignment(group.log))
                if group.core.wants_refill and group.leader is not None:
                    by_leader.setdefault(group.leader, []).append(group)
            await asyncio.gather(
                *(
                    self._request_refill_ends(leader, leader_groups)
                    for leader, leader_groups in by_leader.items()
                )
            )

    async def _request_refill_ends(self, leader: NodeId, groups: list[RecoveringGroup]) -> None:
        requested = [(group, group.term) for group in groups[:GROUPS_MAX]]
        request = RecoveryRequest(
            self._manager.outbox.incarnation, [LostLog(group.group_id, term) for group, term in requested]
        )
        try:
            ends = await Method.RECOVERY_END.call(self._network, leader, request, timeout_ms=TIMEOUT_MS)
        except RpcError:
            return  # retried in the next round
        for (group, term), end in zip(requested, ends, strict=False):
            if end.known and group.error is None and self._manager.groups.get(group.group_id) is group:
                group.core.refilled_at(term, Position(end.offset, end.marks))
                group.process_ready()

    async def _handle_has_entry(self, sender: int, entry_request: HasEntryRequest) -> EntryResponse:
        group = self._manager.groups.get(entry_request.group)
        has_entry = False
        if group is not None and group.error is None and not group.store.busy and group.leader == sender:
            position = Position(entry_request.offset, entry_request.marks)
            has_entry = group.core.has_entries(entry_request.term, position, entry_request.entry_term)
            group.process_ready()
        return EntryResponse(has_entry)

    # --- the leader

    async def _handle_recovery_ends(self, sender: int, request: RecoveryRequest) -> list[RecoveryEnd]:
        ends = []
        for group_id, term in request.groups:
            group = self._manager.groups.get(group_id)
            position = None
            if group is not None and group.leads and group.term == term and not group.store.busy:
                position = _recovery_end(group, NodeId(sender), request.incarnation)
            ends.append(RecoveryEnd(position is not None, *(position or (0, 0))))
        return ends

    def check_lost(self, group: RecoveringGroup, missing: MissingEntries) -> None:
        """Ask a follower whether an acknowledged entry is missing; if so, the follower marks its log as lost."""
        key = group.group_id, missing.node
        if key not in self._checks and len(self._checks) < GROUPS_MAX:  # the core reports it again
            self._checks[key] = self._manager.loop.create_task(self._check_lost(group, missing))

    async def _check_lost(self, group: RecoveringGroup, missing: MissingEntries) -> None:
        term, position = group.term, missing.position
        request = HasEntryRequest(group.group_id, term, position.offset, position.marks, missing.term)
        try:
            response = await Method.HAS_ENTRY.call(
                self._network, missing.node, request, timeout_ms=TIMEOUT_MS
            )
        except RpcError:
            return  # the core reports it again; a release without this method is sent nothing until it is upgraded
        finally:
            self._checks.pop((group.group_id, missing.node), None)
        if response.found and group.term == term and group.error is None:
            group.core.confirm_entries(missing.node)
            group.process_ready()


def _recovery_end(group: RecoveringGroup, node: NodeId, incarnation: int) -> Position | None:
    try:
        position = group.core.refill(node, incarnation)
    except RaftRefusal:
        return None
    group.process_ready()
    return position
