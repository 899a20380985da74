"""Finds followers that are up and behind their leader, but make no progress, and reports why."""

import logging
from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from engine.base.conditions import Kind
from engine.model.ids import NodeId, TopicPartition
from engine.raft.entries import Position
from engine.raft.progress import Progress

if TYPE_CHECKING:
    from engine.raft.catch_up import Recovery
    from engine.raft.interfaces import GroupState, ShardState

logger = logging.getLogger("engine.raft")

CHECK_INTERVAL_MS = 5_000
STALLED_AFTER_MS = 15_000

APPENDS_DROPPED = Kind(
    name="appends_dropped",
    area="replication",
    summary="a broker keeps dropping the records that leaders replicate to it",
    fix="free or relieve its disk if that is the cause; otherwise restart the broker",
    logger=logger,
    after_s=STALLED_AFTER_MS / 1000,
    expires_s=10.0,
    explains=("stalled_replicas", "under_replicated_partitions"),
)
RECOVERY_THROTTLED = Kind(
    name="recovery_throttled",
    area="replication",
    summary="raft_learner_recovery_rate slows down replicas that are catching up or moving",
    fix="raise it with rpk cluster config set raft_learner_recovery_rate BYTES_PER_SECOND (default 104857600)",
    logger=logger,
    after_s=STALLED_AFTER_MS / 1000,
    expires_s=2.5 * CHECK_INTERVAL_MS / 1000,
    explains=("under_replicated_partitions", "refilling_replicas"),
)


class Stall(NamedTuple):
    """A follower that has not advanced for at least `STALLED_AFTER_MS`."""

    partition: TopicPartition
    follower: NodeId
    offset: int
    """The follower's durable log end offset."""
    cause: str
    duration_ms: int
    log_id: int


class _Lagging:
    """A follower that was behind at the last check."""

    __slots__ = ("cause", "durable", "is_reported", "since_tick")

    def __init__(self, durable: Position, since_tick: int) -> None:
        self.durable = durable
        self.since_tick = since_tick
        self.cause = ""
        self.is_reported = False


class StallDetector:
    """The detector of a shard's stalled followers, with at most one entry per follower. Loop thread only."""

    def __init__(self, manager: ShardState, recovery: Recovery) -> None:
        self._manager = manager
        self._recovery = recovery
        self._lagging: dict[tuple[GroupState, NodeId], _Lagging] = {}
        self._next_check_tick = 0
        self.current: list[Stall] = []
        """The stalled followers as of the last check."""
        self.total = 0
        """Stalls detected since the start."""
        self.dropped_requests = 0
        """Append requests that followers on this shard have dropped since the start."""

    def note(self, group: GroupState, follower: NodeId, cause: str) -> None:
        """Record why the leader could not send data. It is reported if the follower turns out to be stalled."""
        lagging = self._lagging.get((group, follower))
        if lagging is not None:
            lagging.cause = cause

    def dropped(self, group: GroupState, leader: NodeId, cause: str) -> None:
        """Count an append request that a follower here dropped, and report it."""
        self.dropped_requests += 1
        APPENDS_DROPPED.report(
            "",
            f"{group.log.partition}: dropped an append request from node {leader}: {cause} "
            f"({self.dropped_requests} dropped since the start)",
        )

    def tick(self, now: int, active: Iterable[GroupState]) -> None:
        """Check the followers of all active groups if a check is due."""
        if now < self._next_check_tick:
            return
        self._next_check_tick = now + CHECK_INTERVAL_MS // self._manager.config.tick_ms
        previous, self._lagging, self.current = self._lagging, {}, []
        reading: list[tuple[int, GroupState, NodeId]] = []
        for group in active:
            core = group.core
            if core.leading is None or core.is_quiet:
                continue
            for node, progress in core.leading.progress.items():
                if not progress.is_down and progress.durable < core.log.end:
                    self._check(group, progress, previous.get((group, node)), now)
                    if progress.read_offset is not None:
                        reading.append((core.log.end_offset - progress.durable.offset, group, node))
        recovery = self._recovery
        if reading and recovery.is_throttled:
            behind, group, node = max(reading, key=lambda follower: follower[0])
            RECOVERY_THROTTLED.report(
                "",
                f"the rate is {recovery.bytes_per_second} bytes/s; waiting replicas: {len(reading)}; "
                f"{group.log.partition} on broker {node} is {behind} offsets behind",
            )

    def _check(self, group: GroupState, progress: Progress, lagging: _Lagging | None, now: int) -> None:
        if lagging is None or lagging.durable != progress.durable:
            lagging = _Lagging(progress.durable, now)
        self._lagging[group, progress.node] = lagging
        duration_ms = (now - lagging.since_tick) * self._manager.config.tick_ms
        # A follower that waits for its turn under the recovery rate limit is slow, not stalled.
        if duration_ms < STALLED_AFTER_MS or (progress.read_offset is not None and not lagging.cause):
            return
        cause = lagging.cause or self._infer_cause(progress, lagging)
        stall = Stall(
            group.log.partition, progress.node, progress.durable.offset, cause, duration_ms, group.group_id
        )
        self.current.append(stall)
        if not lagging.is_reported:
            lagging.is_reported = True
            self.total += 1
            logger.warning("%s: the replica on node %d is stalled at offset %d: %s", *stall[:4])

    def _infer_cause(self, progress: Progress, lagging: _Lagging) -> str:
        if progress.node in self._manager.fitness.full_nodes:
            return "its disk is full"
        if progress.last_contact_tick <= lagging.since_tick:
            return "its broker is up, but the replica does not respond; its disk hangs, it is not open there, or its log has failed"
        if progress.missing_entries is not None:
            return "it has not confirmed whether it still has the records that it acknowledged"
        if progress.matched > progress.durable:
            return "it has received records that its disk has not synced"
        return "it does not accept the leader's records; its broker's log has the cause"
