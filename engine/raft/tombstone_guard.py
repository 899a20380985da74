"""Keeps compaction from removing a tombstone or transaction marker that a replica still needs (ADR 36).

A replica without the tombstone would serve the deleted key again, and one without the marker would serve aborted records.

- Before a replica removes any, every member confirms that it has the log up to there. The replica records that offset as
  its *purged offset*.
- A follower can still end below its leader's purged offset: its disk is an older copy, it was not a member at the time, or
  it began to copy the log from another leader. It finds that out before it appends compacted data, and discards its log.
"""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.model.ids import NodeId
from engine.raft.entries import Position, Run
from engine.raft.integrity import Integrity, Replacement
from engine.raft.replacement import Replacements
from engine.rpc.errors import RpcError
from engine.rpc.messages import ContainsRequest, EntryResponse, PurgedOffset, PurgedOffsetRequest
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.storage.errors import StorageSuspended

if TYPE_CHECKING:
    from engine.raft.interfaces import CompactedGroup

TIMEOUT_MS = 2_000


class PurgeGuard:
    """The exchange of purged offsets between replicas, for one shard. Loop thread only."""

    def __init__(
        self,
        groups: Mapping[int, CompactedGroup],
        replacements: Replacements,
        network: Network,
        loop: asyncio.AbstractEventLoop,
    ) -> None:
        self._groups = groups
        self._replacements = replacements
        self._network = network
        self._loop = loop
        self._requests: dict[CompactedGroup, asyncio.Task[None]] = {}
        Method.CONTAINS.serve(network, self._handle_contains)
        Method.PURGED_OFFSET.serve(network, self._handle_purged_offset)

    async def close(self) -> None:
        tasks = list(self._requests.values())
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    # --- before compaction removes tombstones

    async def all_have_log_below(self, group: CompactedGroup, offset: int) -> bool:
        """Return whether every other member has the log below `offset`, and if so, record it as the purged offset."""
        position, term = group.core.log.position_at(offset)
        contains_request = ContainsRequest(group.group_id, position.offset, position.marks, term)
        members = group.configuration.members
        responses = await asyncio.gather(
            *(self._peer_has_log(node, contains_request) for node in members if node != group.node)
        )
        is_current = self._groups.get(group.group_id) is group and group.configuration.members == members
        return all(responses) and is_current and await group.store.raise_purged_offset(offset)

    async def _peer_has_log(self, node: NodeId, contains_request: ContainsRequest) -> bool:
        try:
            response = await Method.CONTAINS.call(
                self._network, node, contains_request, timeout_ms=TIMEOUT_MS
            )
        except RpcError:
            return False
        return response.found

    async def _handle_contains(self, _sender: int, request: ContainsRequest) -> EntryResponse:
        group = self._groups.get(request.group)
        if group is None or group.error is not None or group.store.busy:
            return EntryResponse(found=False)
        log, position = group.core.log, Position(request.offset, request.marks)
        has_log = position <= log.start or log.contains(position, request.entry_term)
        if not has_log or request.offset > group.log.durable_offset:
            return EntryResponse(found=False)
        # A replica that lost confirmed records in a power cut would have to discard its log, and a majority could.
        try:
            await group.log.make_durable(request.offset)
        except StorageSuspended:
            return EntryResponse(found=False)
        return EntryResponse(found=group.error is None)

    # --- before a follower appends compacted data

    def accepts_compacted(self, group: CompactedGroup, leader: NodeId, run: Run, marks: int) -> bool:
        """Return whether a follower may append `run`, which follows `marks` marks and lacks some of its records.

        If not, the leader sends it again, once its purged offset is known or this log has been replaced.
        """
        core = group.core
        matches = core.log.contains(Position(run.base_offset, marks), run.term)
        end = core.log.data_limit(marks) if matches else run.base_offset
        if (
            end >= run.next_offset
            or run.base_offset > core.log.end_offset
            or core.integrity is Integrity.UNTRUSTED
        ):
            return True  # the core ignores or rejects it
        if group.leader_purged_offset is None or group.leader_purged_offset[0] != core.term:
            if group not in self._requests:
                self._requests[group] = self._loop.create_task(self._fetch_purged_offset(group, leader))
            return False
        if end < group.leader_purged_offset[1] and group.filled_term != core.term:
            self._replacements.request(group, Replacement.OUTDATED)
            return False
        return True

    async def _fetch_purged_offset(self, group: CompactedGroup, leader: NodeId) -> None:
        term = group.term
        try:
            request = PurgedOffsetRequest(group.group_id, term)
            (offset,) = await Method.PURGED_OFFSET.call(self._network, leader, request, timeout_ms=TIMEOUT_MS)
            if offset < 0 or self._groups.get(group.group_id) is not group:
                return
            # This log inherits the leader's gaps, which its own followers must know about later.
            if offset <= group.log.end_offset or await group.store.raise_purged_offset(offset):
                group.leader_purged_offset = term, offset
        except RpcError as error:
            group.note_dropped(leader, f"the leader did not report which tombstones it has removed: {error}")
        finally:
            del self._requests[group]

    async def _handle_purged_offset(self, _sender: int, request: PurgedOffsetRequest) -> PurgedOffset:
        group = self._groups.get(request.group)
        if group is None or group.core.leading is None or group.term != request.term:
            return PurgedOffset(-1)
        return PurgedOffset(group.store.purged_offset)
