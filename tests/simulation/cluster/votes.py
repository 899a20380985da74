"""Checks that a term and vote survive a restart once the storage has reported them as durable."""

from typing import TYPE_CHECKING

from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.driver import GroupManager
from engine.raft.durable_records import load
from engine.storage.storage import Storage
from tests.simulation.cluster.model import Violation

if TYPE_CHECKING:
    from tests.simulation.cluster.shard import Shard


class Votes:
    """The durable term and vote of each of a shard's groups, between two of its processes."""

    def __init__(self, shard: Shard) -> None:
        self._shard = shard
        self._durable: dict[int, tuple[int, int | None]] = {}

    def record(self, groups: GroupManager) -> None:
        stores = {log_id: group.store for log_id, group in groups.groups.items()}
        self._durable = {
            log_id: (store._stored.term, store._stored.vote)
            for log_id, store in stores.items()
            if 0 < store._hard_number == store.hard_state_durable
        }

    def check(self, storage: Storage) -> None:
        durable, self._durable = self._durable, {}
        for log_id, (term, vote) in durable.items():
            if not self._is_intact(log_id):
                continue
            stored = load(storage.key_value.items(log_id))
            found = stored and (stored.term, stored.vote)
            if found != (term, vote):
                raise Violation(
                    f"vote: {self._shard} had term and vote {term, vote} in log {log_id}, and restarts with {found}"
                )

    def _is_intact(self, log_id: int) -> bool:
        world, node = self._shard.world, self._shard.node
        if node in world.faults.lost_metadata:
            return False
        history = world.histories.get(log_id)
        return log_id == CONTROLLER_LOG_ID or (history is not None and node not in history.lost_logs)
