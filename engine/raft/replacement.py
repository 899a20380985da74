"""The one way back for a replica that cannot be trusted: its log is set aside, and it starts empty as a learner."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from engine.base.tasks import settle
from engine.model.ids import NodeId
from engine.raft.durable_records import REPLACED, StoredGroup
from engine.raft.integrity import Integrity, Replacement
from engine.raft.membership import Configuration
from engine.raft.ports import CONTROLLER_GROUP
from engine.storage.errors import StorageError, StorageFailed

if TYPE_CHECKING:
    from engine.raft.interfaces import RecoveringGroup, RecoveringShard

logger = logging.getLogger("engine.raft")


class Replacements:
    """The replacement of a shard's untrusted logs. Loop thread only.

    The owner of a `requested` group closes it, calls `discard`, and opens it again on a new log.
    """

    def __init__(self, manager: RecoveringShard) -> None:
        self._manager = manager
        self.requested: dict[RecoveringGroup, str | None] = {}
        """The open groups whose logs must be replaced, each with the reason to set it aside, or None to delete it."""
        self.on_request: list[Callable[[RecoveringGroup], None]] = []
        self._waivers: dict[int, frozenset[NodeId]] = {}
        self._kept_bytes = 0
        """The size of the logs that this process has set aside; their copies need as much space again."""

    def request(self, group: RecoveringGroup, reason: Replacement) -> None:
        """Have a follower's log replaced."""
        if group.group_id == CONTROLLER_GROUP and reason is Replacement.DIVERGED:
            # This broker has applied the conflicting records.
            hint = "restart this broker with an empty data directory, and decommission its node id"
            group.failed(
                StorageFailed(f"the controller log cannot follow its leader: {reason.value}; {hint}")
            )
        elif group not in self.requested:
            keep = reason.may_be_last_copy or self._has_room_for(group)
            logger.error(
                "%s: this replica must copy the log from its leader again: %s; its old log is %s",
                group.log.partition,
                reason.value,
                "set aside" if keep else "deleted to make room",
            )
            self._kept_bytes += group.log.size_bytes if keep else 0
            self.requested[group] = reason.value if keep else None
            waiver = group.core.recovery.waived_for
            if reason is Replacement.DIVERGED and group.leader is not None:
                # This leader's election already broke the replica's promises, and it may have no majority without it.
                waiver = frozenset({group.leader})
            group.core.lose_log()
            group.core.waive(waiver)
            for listener in self.on_request:
                listener(group)

    def _has_room_for(self, group: RecoveringGroup) -> bool:
        """Return whether a redundant log is worth its disk space. A learner's partial copy never is."""
        storage = self._manager.storage
        room = max(storage.space.free_bytes - storage.config.min_free_bytes, 0) // 2
        return (
            group.core.integrity is not Integrity.LEARNING and self._kept_bytes + group.log.size_bytes <= room
        )

    async def discard(self, groups: Mapping[RecoveringGroup, str | None]) -> None:
        """Remove the logs of closed groups, and record that their successors are learning.

        Safe to repeat after a `StorageError` or `OSError`. A crash before the end leaves the logs untrusted.
        """
        storage = self._manager.storage
        storage.lost.mark_suspect(group.group_id for group in groups)
        await storage.discard_logs({group.log: reason for group, reason in groups.items()})
        writes: list[asyncio.Future[StorageError | None]] = []
        for group in groups:
            empty = StoredGroup(
                configuration=Configuration(voters=()),
                term=group.term,
                vote=group.core.vote,
                verified_at=REPLACED,
            )
            writes.append(self._manager.loop.create_future())
            storage.key_value.replace(group.group_id, empty.records(), partial(settle, writes[-1]))
        for error in filter(None, await asyncio.gather(*writes)):
            raise error
        for group in groups:
            storage.lost.mark_complete(group.group_id)
        await storage.checkpointer.run()
        self._waivers |= {group.group_id: group.core.recovery.waived_for for group in groups}
        self._manager.new_incarnation()

    def take_waiver(self, group_id: int) -> frozenset[NodeId]:
        """Return the waiver that the group's replaced log had, which passes to its successor."""
        return self._waivers.pop(group_id, frozenset())
