"""Repairs batches that are damaged on this disk with copies from the other replicas.

A replica requests exactly the damaged offsets from any other member (`Method.READ_BATCHES`). Logs with the same term at the same
position are equal before it (see `entries`), so uncommitted batches can be used as well. Received batches are validated, and the
damaged segment is rewritten. Until then the replica counts towards no majority from the damaged offset on.
"""

import asyncio
import logging
from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.base.errors import OperatingError
from engine.base.os_conditions import report_cause
from engine.model.ids import NodeId
from engine.raft.batches import split, starting_at
from engine.raft.catch_up import Recovery
from engine.raft.entries import Position
from engine.raft.quorum import was_never_committed
from engine.rpc.errors import RpcError
from engine.rpc.messages import Batches, BatchesRequest, ReadStatus
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.storage.damage import Damage
from engine.storage.errors import CorruptFile, StorageError
from engine.storage.segment_rewrite import SegmentRewrite

if TYPE_CHECKING:
    from engine.raft.interfaces import RepairedGroup
    from engine.storage.storage import Storage

logger = logging.getLogger("engine.raft")

RESPONSE_BYTES = 1 << 20
"""The size limit for the batches in one response. A single larger batch is sent whole."""
TIMEOUT_MS = 10_000
RETRY_S_MIN = 0.2
RETRY_S_MAX = 60.0
"""The bounds of the exponential backoff between attempts for one group."""


class Repair:
    """The repair of a shard's damaged logs, one group at a time to limit disk load. Loop thread only."""

    def __init__(
        self,
        groups: Mapping[int, RepairedGroup],
        storage: Storage,
        recovery: Recovery,
        network: Network,
        loop: asyncio.AbstractEventLoop,
    ) -> None:
        self._groups = groups
        self._storage = storage
        self._recovery = recovery
        self._loop = loop
        self._network = network
        self._damaged: dict[int, float] = {}
        self._task: asyncio.Task[None] | None = None
        self._wake = asyncio.Event()
        self.repaired = 0
        """Segments repaired since the start."""
        Method.READ_BATCHES.serve(network, self._handle_read_batches)

    def add(self, group: RepairedGroup) -> None:
        """Queue the group's log for repair; retried until it is intact."""
        self._damaged.setdefault(group.group_id, 0.0)
        self._wake.set()
        if self._task is None:
            self._task = self._loop.create_task(self._run())

    async def close(self) -> None:
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait({self._task})

    # --- the damaged replica

    async def _run(self) -> None:
        loop = self._loop
        due: dict[int, float] = {}
        while True:
            for group_id, delay in tuple(self._damaged.items()):
                if due.get(group_id, 0.0) > loop.time():
                    continue
                if await self._repair(group_id):
                    del self._damaged[group_id]
                    due.pop(group_id, None)
                else:
                    delay = self._damaged[group_id] = min(max(2 * delay, RETRY_S_MIN), RETRY_S_MAX)
                    due[group_id] = loop.time() + delay
            self._wake.clear()
            try:
                soonest = min(
                    (due.get(queued_id, 0.0) for queued_id in self._damaged),
                    default=loop.time() + RETRY_S_MAX,
                )
                async with asyncio.timeout(max(soonest - loop.time(), 0.0)):
                    await self._wake.wait()
            except TimeoutError:
                pass

    async def _repair(self, group_id: int) -> bool:
        """Attempt a repair, and return whether there is nothing left to do."""
        group = self._groups.get(group_id)
        if group is None or group.error is not None or not group.log.damage:
            return True
        log = group.log
        try:
            await self._storage.scrubber.retry_unreadable(log)
            for segment in [candidate for candidate in log.segments if candidate.damage]:
                rewrite = await SegmentRewrite.begin(self._storage, log, segment)
                if rewrite is None:
                    return False
                position = 0
                for damage in segment.damage:
                    await rewrite.copy(position, damage.position)
                    if not await self._fetch(group, damage, rewrite):
                        await rewrite.drop()
                        return False
                    position = damage.stop
                await rewrite.copy(position, segment.size)
                if await rewrite.finish():
                    self.repaired += 1
                    logger.warning("%s: repaired %s from other replicas", log.partition, segment.path)
        except (StorageError, OSError) as error:
            if not report_cause(error, f"repairing {log.partition}"):
                logger.warning("%s: repair failed, trying again: %s", log.partition, error)
            return False
        return not log.damage

    async def _fetch(self, group: RepairedGroup, damage: Damage, rewrite: SegmentRewrite) -> bool:
        """Copy all of `damage` from members that have it; False if a part of it is not available now."""
        offset = damage.start
        while offset < damage.end:
            statuses: dict[NodeId, ReadStatus] = {}
            term = group.term
            for node in _other_members(group):
                response = await self._request_batches(group, node, offset, damage.end)
                statuses[node] = response.status
                if response.status is ReadStatus.DELETED and node == group.leader:
                    # Retention: this replica deletes them too when the leader's Trim arrives.
                    offset = max(min(response.next_offset, damage.end), offset + 1)
                    break
                if response.status is ReadStatus.FOUND:
                    await rewrite.add(response.data)
                    offset = response.next_offset
                    break
            else:
                if term == group.term:
                    self._handle_unrepairable(group, damage, statuses)
                return False
        return True

    def _handle_unrepairable(
        self, group: RepairedGroup, damage: Damage, statuses: dict[NodeId, ReadStatus]
    ) -> None:
        lacking = {node for node, status in statuses.items() if status is ReadStatus.NEVER_RECEIVED}
        if group.core.leading is not None and was_never_committed(group.configuration.voters, lacking):
            group.truncate_damaged_end(damage.start)
            return
        if group.unrecoverable or ReadStatus.UNAVAILABLE in statuses.values():
            return
        group.mark_unrecoverable()
        logger.error(
            "%s: offsets %d-%d are damaged on every replica and lost; all other offsets are served",
            group.log.partition,
            damage.start,
            damage.end,
        )

    async def _request_batches(self, group: RepairedGroup, node: NodeId, offset: int, end: int) -> Batches:
        position, term = group.core.log.position_at(end)
        request = BatchesRequest(group.group_id, offset, end, position.marks, term, group.term)
        unavailable = Batches(ReadStatus.UNAVAILABLE, offset, b"")
        try:
            response = await Method.READ_BATCHES.call(self._network, node, request, timeout_ms=TIMEOUT_MS)
        except RpcError:
            return unavailable
        if response.status is not ReadStatus.FOUND:
            return response
        next_offset = response.next_offset
        batches = split(memoryview(response.data), offset)
        is_valid = (
            batches is not None
            and offset < next_offset <= end
            and (not batches or batches[-1][0].next_offset <= next_offset)
            and all(header.leader_epoch == group.term_at(header.base_offset) for header, _ in batches)
        )
        return response if is_valid else unavailable

    # --- the other replicas

    async def _handle_read_batches(self, sender: int, batches_request: BatchesRequest) -> Batches:
        offset, end = batches_request.offset, batches_request.end
        unavailable = Batches(ReadStatus.UNAVAILABLE, offset, b"")
        group = self._groups.get(batches_request.group)
        if group is None or group.error is not None or group.store.busy:
            return unavailable
        log = group.log
        if offset < log.local_start_offset:
            return Batches(ReadStatus.DELETED, log.local_start_offset, b"")
        if not group.core.log.contains(Position(end, batches_request.end_marks), batches_request.end_term):
            # Either replica may still be receiving the leader's log.
            follows = (group.leader, group.term) == (sender, batches_request.term)
            return Batches(ReadStatus.NEVER_RECEIVED, offset, b"") if follows else unavailable
        bytes_max = await self._recovery.wait_for_quota(RESPONSE_BYTES)
        try:
            read = await log.load(self, offset, bytes_max, end)
            data = await self._storage.read_in_background(read.checked) if read.bytes else b""
        except CorruptFile:
            log.check_soon(offset)
            return Batches(ReadStatus.MISSING, offset, b"")
        except OperatingError, OSError:
            return unavailable
        if read.next_offset == offset or group.find_mismatch(memoryview(data), offset, read.next_offset):
            return unavailable
        self._recovery.spend(len(data))
        if data and read.first_base_offset < offset:
            data = b"".join(
                batch for _, batch in starting_at(split(memoryview(data), 0, checked=True) or [], offset)
            )
        return Batches(ReadStatus.FOUND, min(read.next_offset, end), data)


def _other_members(group: RepairedGroup) -> list[NodeId]:
    """Return the other members, with the leader first because its log is the most complete."""
    others = [node for node in group.configuration.members if node != group.node]
    return sorted(others, key=lambda node: node != group.leader)
