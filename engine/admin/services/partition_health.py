"""Determines which partitions clients cannot use, and why, without I/O."""

from collections.abc import Callable, Collection, Sequence
from enum import StrEnum
from functools import cache, partial

from engine.admin.services.state import BrokerView, PartitionView
from engine.model.health_entries import DAMAGED, DISK_FAILURE, REFILLING, UNVERIFIED
from engine.model.ids import NodeId
from engine.model.topic_name import INTERNAL_TOPICS
from engine.raft.integrity import Integrity
from engine.raft.quorum import elects, majority


class Reason(StrEnum):
    """The reason why a partition is unusable. The first one that applies is reported."""

    DISABLED = "disabled"
    STORAGE_FAILED = "storage_failed"
    """Files are missing or the disk failed, on the leader or on so many replicas that no majority is left."""
    LOST_MAJORITY = "lost_majority"
    UNVERIFIED = "unverified"
    """A majority is up, but may have lost unflushed writes in a crash, so an election needs every replica."""
    NO_LEADER = "no_leader"
    DAMAGED = "damaged"
    """The leader cannot read some records."""
    DISK_FULL = "disk_full"
    MIN_INSYNC_REPLICAS = "min_insync_replicas"


def can_elect(
    voters: Collection[int],
    *,
    up: Collection[int],
    lost: Collection[int],
    unverified: Collection[int] = (),
    is_settled: bool = False,
) -> bool:
    """Return whether the voters that are `up` can elect a leader, given those with lost and unverified logs.

    is_settled: no move is in progress, so the lost replica of a pair may vote for the other.
    """
    trust = dict.fromkeys(unverified, Integrity.UNVERIFIED)
    is_waived = is_settled and len(voters) == 2 and len(lost) == 1
    trust |= dict.fromkeys(lost, Integrity.COMPLETE if is_waived else Integrity.UNTRUSTED)
    support = {NodeId(node): trust.get(node, Integrity.COMPLETE) for node in up}
    return elects([NodeId(node) for node in voters], support)


class PartitionHealth:
    """Collects the names (namespace/topic/partition) of the unhealthy partitions among those added."""

    def __init__(
        self, brokers: Sequence[BrokerView], *, full: Collection[int], min_insync: Callable[[str], int]
    ) -> None:
        """`full` lists the brokers with full disks. `min_insync` returns a topic's min.insync.replicas, and
        is called only if a replica is missing.
        """
        self._replicas = _Replicas(brokers, full, cache(min_insync))
        self._user_partitions: dict[Reason, list[str]] = {reason: [] for reason in Reason}
        self._internal: dict[Reason, list[str]] = {reason: [] for reason in Reason}
        self.leaderless: list[str] = []
        self.under_replicated: list[str] = []

    def add(self, item: PartitionView) -> None:
        """Check one partition."""
        name = f"{item.namespace}/{item.topic}/{item.partition}"
        if item.leader < 0 and not item.disabled:
            self.leaderless.append(name)
        if item.lagging:
            self.under_replicated.append(name)
        if (reason := self._replicas.reason(item)) is not None:
            (self._internal if item.internal else self._user_partitions)[reason].append(name)

    def unusable(self) -> dict[Reason, list[str]]:
        """Return the unusable partitions' names by reason, user topics first."""
        return {
            reason: names
            for reason in Reason
            if (names := self._user_partitions[reason] + self._internal[reason])
        }


class _Replicas:
    """The state of replicas as their brokers report it."""

    def __init__(
        self, brokers: Sequence[BrokerView], full: Collection[int], min_insync: Callable[[str], int]
    ) -> None:
        alive = [broker for broker in brokers if broker.alive or broker.relayed]
        self._down = {broker.node_id for broker in brokers} - {broker.node_id for broker in alive}
        self._full = set(full)
        self._min_insync = min_insync
        self._failed, self._damaged, self._refilling, self._unverified = (
            {
                (each.partition, broker.node_id)
                for broker in alive
                for each in broker.entries
                if each.kind == kind
            }
            for kind in (DISK_FAILURE, DAMAGED, REFILLING, UNVERIFIED)
        )
        self._all_healthy = not (self._down or self._full or self._failed or self._damaged or self._refilling)

    def reason(self, item: PartitionView) -> Reason | None:
        if item.disabled:
            return Reason.DISABLED
        if item.failed:
            return Reason.STORAGE_FAILED
        if self._all_healthy and item.leader >= 0 and not item.lagging:
            return None
        reason = self._reason_among(item, set(item.previous or item.replicas))
        if reason is Reason.NO_LEADER and item.previous:  # either side of a move may be the voters
            return self._reason_among(item, set(item.replicas))
        return reason

    def _reason_among(self, item: PartitionView, voters: set[int]) -> Reason | None:
        name = f"{item.namespace}/{item.topic}/{item.partition}"
        quorum = majority(len(voters))
        failed = {node for node in voters if (name, node) in self._failed}
        up = voters - self._down - failed
        lost = {node for node in up if (name, node) in self._refilling}
        electable = up - lost
        # While a partition moves, only its leader knows the voters: that it has one is all that can be told.
        is_moving = bool(item.previous) and item.leader >= 0
        elects_with = partial(can_elect, voters, up=up, lost=lost, is_settled=not item.previous)
        lacks_majority = not is_moving and not elects_with()
        # Unverified replicas count towards commits, so they only matter while there is no leader.
        unverified = {node for node in up if (name, node) in self._unverified}
        needs_all = item.leader < 0 and not elects_with(unverified=unverified)
        if (name, item.leader) in self._failed or (failed and (lacks_majority or needs_all)):
            return Reason.STORAGE_FAILED
        if lacks_majority:
            return Reason.LOST_MAJORITY
        if item.leader < 0:
            return Reason.UNVERIFIED if needs_all else Reason.NO_LEADER
        if (name, item.leader) in self._damaged:
            return Reason.DAMAGED
        full = set() if item.topic in INTERNAL_TOPICS else self._full  # these may use the reserve
        if item.leader in full:
            return Reason.DISK_FULL
        in_sync = electable.difference(item.lagging)
        if is_moving or in_sync - full == voters:
            return None
        required = min(self._min_insync(item.topic), len(voters))
        if electable & full and len(electable - full) < max(required, quorum):
            return Reason.DISK_FULL
        return Reason.MIN_INSYNC_REPLICAS if quorum < required > len(in_sync) else None
