"""The Raft group of the controller log. A single broker has none until another one joins."""

import asyncio
import logging

from engine.base.errors import OperatingError
from engine.base.tasks import BackgroundTask
from engine.controller.errors import ControllerUnavailable
from engine.controller.local_partitions import ControllerLog, create_controller_log, join_group
from engine.controller.members.membership import Membership
from engine.model.ids import NodeId
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.driver import GroupManager
from engine.raft.interfaces import RecoveringGroup

logger = logging.getLogger(__name__)

INITIAL_VOTERS_MAX = 5
FIRST_LEADER_TRIES = 30
FIRST_LEADER_PAUSE_S = 0.1
GROUP_OF_ONE_SECONDS_MAX = 5.0
GROUP_OF_ONE_POLL_S = 0.01
REPLACE_RETRY_S = 1.0


class ControllerGroup:
    """Manages this broker's membership of the controller's Raft group. Loop thread only."""

    def __init__(self, log: ControllerLog, groups: GroupManager, node_id: NodeId) -> None:
        self._log = log
        self._groups = groups
        self._node_id = node_id
        self._changing = asyncio.Lock()
        self.stopping = False
        """Whether this broker is transferring its leaderships away and must not campaign."""
        self._replacement = BackgroundTask(self._replace_log, "controller log replacement")
        groups.replacements.on_request.append(self._replacement_requested)

    async def close(self) -> None:
        await self._replacement.stop()

    def _replacement_requested(self, group: RecoveringGroup) -> None:
        if group is self._log.partition.group:
            self._replacement.start()

    async def _replace_log(self) -> None:
        """Replace the untrusted log by an empty one. The applied metadata stays, because it was committed."""
        partition, groups = self._log.partition, self._groups
        assert partition.group is not None
        reasons: dict[RecoveringGroup, str | None] = {
            partition.group: groups.replacements.requested[partition.group]
        }
        await groups.close_group(partition.group.group_id)
        partition.close()
        while True:
            try:
                await groups.replacements.discard(reasons)
                await create_controller_log(groups.storage)
                self._log.reopen(groups.storage)
                await join_group(self._log, groups, voters=())
            except (OperatingError, OSError) as error:
                logger.warning("cannot replace the controller log, trying again: %s", error)
                await asyncio.sleep(REPLACE_RETRY_S)
            else:
                return

    async def join(self, known: Membership) -> None:
        """Join the group, with the bootstrap brokers as members if this broker is one of them."""
        await join_group(
            self._log,
            self._groups,
            voters=known.founders[:INITIAL_VOTERS_MAX],
            learners=known.founders[INITIAL_VOTERS_MAX:],
            is_only_replica=not known.peers and CONTROLLER_LOG_ID in self._groups.storage.lost,
        )

    async def campaign_first(self) -> None:
        """Campaign immediately, as the first bootstrap broker; an election timeout would delay startup by a second."""
        for _ in range(FIRST_LEADER_TRIES):
            group = self._log.partition.group
            if group is None or group.leader is not None or self.stopping:
                return
            group.campaign()
            await asyncio.sleep(FIRST_LEADER_PAUSE_S)

    async def become_replicated(self) -> None:
        """Turn the unreplicated log of a single broker into a group of one, which others can join. Raises `ControllerUnavailable`."""
        async with self._changing:
            partition = self._log.partition
            if partition.group is not None:
                return
            logger.info("another broker is joining: the controller log becomes a Raft group")
            await join_group(self._log, self._groups, voters=(self._node_id,), is_only_replica=True)
            group = partition.group
            if group is not None:
                group.campaign()
            deadline = asyncio.get_running_loop().time() + GROUP_OF_ONE_SECONDS_MAX
            while not partition.leads:
                if asyncio.get_running_loop().time() > deadline:
                    raise ControllerUnavailable("the controller log could not become a Raft group")
                await asyncio.sleep(GROUP_OF_ONE_POLL_S)
