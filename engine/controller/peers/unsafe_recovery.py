"""Unsafe recovery requests to the brokers that hold the replicas: continue without a lost majority, or a lost
log.

`engine/controller/decisions/force_recovery.py` determines what a partition loses.
"""

import asyncio
from collections.abc import Collection, Sequence

from engine.controller.local_partitions import ControllerLog
from engine.controller.members.gossip import Gossip
from engine.controller.runtime import Controller
from engine.model.ids import NodeId
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.driver import GroupManager
from engine.raft.errors import RaftRefusal
from engine.raft.ports import Assignment
from engine.rpc.errors import PeerUnreachable, RpcError
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork

REQUEST_TIMEOUT_MS = 2_000
FORCED_LEADER_SECONDS_MAX = 8.0
FORCED_LEADER_PAUSE_S = 0.1


class UnsafeRecovery:
    """Client and server of the unsafe recovery requests. Event loop thread only."""

    def __init__(
        self,
        network: RpcNetwork,
        controller: Controller,
        log: ControllerLog,
        groups: GroupManager,
        gossip: Gossip,
    ) -> None:
        self._network = network
        self._controller = controller
        self._log = log
        self._groups = groups
        self._gossip = gossip

    def serve(self) -> None:
        """Register the RPC handlers."""
        Method.FORCE_CONTROLLER.serve(self._network, self._handle_force)
        Method.ACCEPT_DATA_LOSS.serve(self._network, self._handle_accept_loss)

    def lost_members(self, lost: Collection[int]) -> tuple[tuple[int, ...], tuple[int, ...]] | None:
        """Return the controller's members and those of them in `lost`, if it cannot elect a leader without these."""
        group = self._log.partition.group
        if group is None:
            return None
        members = {*group.configuration.members}
        remaining = [
            node
            for node in group.configuration.voters
            if not self._is_gone(node, lost) and self._can_vote(node)
        ]
        if self._controller.controller_id < 0 and not group.given_up.isdisjoint(lost):
            members |= group.given_up  # an earlier request did not reach every survivor
        elif 2 * len(remaining) > len(group.configuration.voters) or members.isdisjoint(lost):
            return None
        return tuple(sorted(members)), tuple(sorted(members.intersection(lost)))

    def _can_vote(self, node: int) -> bool:
        """Return whether a member has its controller log, or a leader to copy it from."""
        report = self._gossip.report_of(node)
        return (
            self._controller.controller_id >= 0 or report is None or CONTROLLER_LOG_ID not in report.refilling
        )

    def _is_gone(self, node: int, lost: Collection[int]) -> bool:
        """Return whether a member was declared lost, or cannot be because it is down and not registered."""
        return node in lost or not (node in self._controller.brokers or self._controller.is_running(node))

    async def force_controller(self, dead: Collection[int]) -> str | None:
        """Force the controller group to continue without `dead`. Return the reason for a failure, or None.

        A learner may have committed entries that the surviving voters lack, so it votes in this election.
        The new leader then returns to one voter per host.
        """
        group = self._log.partition.group
        if group is None or self.lost_members(dead) is None:
            return "the controller's Raft group still has its majority"
        survivors = [
            int(node)
            for node in sorted({*group.configuration.members, *self._controller.brokers})
            if not self._is_gone(node, dead)
        ]
        reasons = await asyncio.gather(*(self._force_at(node, survivors) for node in survivors))
        failures = [
            f"broker {node}: {reason}" for node, reason in zip(survivors, reasons, strict=True) if reason
        ]
        if len(failures) == len(survivors):
            return failures[0]
        deadline = asyncio.get_running_loop().time() + FORCED_LEADER_SECONDS_MAX
        while self._controller.controller_id not in survivors:
            if asyncio.get_running_loop().time() > deadline:
                return (
                    f"the remaining brokers have not elected a leader{''.join(f' ({each})' for each in failures[:1])}: "
                    "check that all of them are running and connected, and repeat the command"
                )
            await asyncio.sleep(FORCED_LEADER_PAUSE_S)
        return None

    async def _force_at(self, node: int, survivors: Sequence[int]) -> str | None:
        if node == self._controller.node_id:
            return self._force_here(survivors)
        try:
            reason = await Method.FORCE_CONTROLLER.call(
                self._network, node, tuple(survivors), timeout_ms=REQUEST_TIMEOUT_MS
            )
        except RpcError as error:
            return str(error)
        return reason or None

    def _force_here(self, survivors: Sequence[int]) -> str | None:
        group = self._log.partition.group
        if group is None:
            return "the controller log has no other replicas"
        try:
            group.force_members(NodeId(node) for node in survivors)
        except RaftRefusal as refusal:
            return str(refusal)
        if group.core.lost_log:
            group.accept_loss()  # the election needs every survivor's vote
        return None

    async def accept_loss(self, node: int, log_ids: Collection[int]) -> str | None:
        """Let these replicas of broker `node` vote although they lost their logs. Return the reason for a
        failure, or None.
        """
        try:
            if node == self._controller.node_id:
                await self._accept_here(log_ids)
            else:
                await Method.ACCEPT_DATA_LOSS.call(
                    self._network, node, tuple(log_ids), timeout_ms=REQUEST_TIMEOUT_MS
                )
        except RpcError as error:
            return f"broker {node}: {error}"
        return None

    async def _accept_here(self, log_ids: Collection[int]) -> None:
        """Raises `PeerUnreachable` if a running replica, which may be complete, could not take part in the election."""
        groups = [group for log_id in log_ids if (group := self._groups.groups.get(log_id)) is not None]
        holders: set[int] = set()
        for group in groups:
            assignment = self._groups.assignment(group.log) or Assignment(group.configuration.voters)
            holders.update(assignment.replicas, assignment.previous)
        peers = sorted(filter(self._controller.is_running, holders - {self._controller.node_id}))
        reached = await asyncio.gather(*map(self._network.reach, peers))
        if not all(reached):
            raise PeerUnreachable(
                f"it cannot reach broker {peers[reached.index(False)]}, which may have the only complete replica: "
                "repair the network between them, and repeat the command"
            )
        for group in groups:
            group.accept_loss()

    async def _handle_accept_loss(self, _sender: int, log_ids: tuple[int, ...]) -> None:
        await self._accept_here(log_ids)

    async def _handle_force(self, _sender: int, survivors: tuple[int, ...]) -> str:
        return self._force_here(survivors) or ""
