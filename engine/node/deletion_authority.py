"""Tells a shard's storage what the cluster allows it to delete (ADR 66)."""

from engine.controller.freshness import Freshness
from engine.raft.driver import GroupManager
from engine.raft.ready import Role
from engine.storage.housekeeping import DeletionAuthority
from engine.storage.log import Log


class ClusterAuthority(DeletionAuthority):
    """The `DeletionAuthority` of a broker, based on its Raft groups and its metadata. Loop thread only."""

    def __init__(self, groups: GroupManager, freshness: Freshness) -> None:
        self._groups = groups
        self._freshness = freshness

    def leads(self, log: Log) -> bool:
        group = self._groups.groups.get(log.log_id)
        if group is None:
            return log.copies is None
        # Not `group.leads`: that needs a commit in this term, which followers with full disks can prevent.
        return group.core.role is Role.LEADER and group.error is None

    def has_full_replica(self, log: Log) -> bool:
        group = self._groups.groups.get(log.log_id)
        return group is not None and not self._groups.fitness.full_nodes.isdisjoint(
            group.configuration.members
        )

    async def confirm(self) -> bool:
        return await self._freshness.confirm()
