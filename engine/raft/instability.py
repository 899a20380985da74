"""Reports groups that keep electing leaders, and peers whose heartbeats keep timing out."""

import logging
from collections import deque
from typing import TYPE_CHECKING

from engine.base.conditions import Kind
from engine.model.ids import NodeId

if TYPE_CHECKING:
    from engine.raft.interfaces import GroupState, ShardState

logger = logging.getLogger("engine.raft")

WINDOW_S = 60
ELECTIONS_MIN = 10
"""More than a rolling restart causes in one group within `WINDOW_S`, including its leadership transfers."""
OUTAGES_MIN = 4
"""The number of times that one process of a peer must go down and return within `WINDOW_S`."""

FREQUENT_ELECTIONS = Kind(
    name="frequent_elections",
    area="replication",
    summary="partitions keep changing their leader",
    fix="look for brokers that restart or are overloaded, and for scripts that transfer leadership; on slow "
    "hosts or networks, raise the timeout with rpk cluster config set election_timeout_ms N",
    logger=logger,
    expires_s=WINDOW_S,
)
UNSTABLE_PEER = Kind(
    name="unstable_peer",
    area="replication",
    summary="broker {subject} keeps dropping out of contact without restarting, which forces leader elections",
    fix="check both hosts for pauses (CPU throttling, swapping) and the network between them for packet loss; "
    "to tolerate longer pauses, run rpk cluster config set election_timeout_ms N (default 1500)",
    logger=logger,
    expires_s=WINDOW_S,
    explains=(FREQUENT_ELECTIONS.name,),
    is_about_broker=True,
)


class InstabilityDetector:
    """The recent elections of a shard's groups and the recent outages of its peers. Loop thread only."""

    def __init__(self, manager: ShardState) -> None:
        self._manager = manager
        self._elections: dict[int, tuple[int, tuple[int, ...]]] = {}
        """The last term with a leader and the ticks of the latest elections, by group id."""
        self._returns: dict[NodeId, tuple[int | None, deque[int]]] = {}
        """The incarnation of each peer and the ticks at which it returned."""

    def leader_changed(self, group: GroupState) -> None:
        """Count an election if the group has a leader in a new term."""
        term, ticks = self._elections.get(group.group_id, (-1, ()))
        if group.leader is None or group.term == term:
            return
        ticks = (*ticks[1 - ELECTIONS_MIN :], self._manager.clock.now)
        self._elections[group.group_id] = group.term, ticks
        if len(ticks) == ELECTIONS_MIN and self._is_recent(ticks[0]):
            FREQUENT_ELECTIONS.report(
                "", f"{group.log.partition} had {ELECTIONS_MIN} elections within {WINDOW_S} s"
            )

    def forget(self, group_id: int) -> None:
        """Drop the history of a closed group."""
        self._elections.pop(group_id, None)

    def node_returned(self, node: NodeId, incarnation: int | None) -> None:
        """Count the end of a peer's outage. A restart of the peer starts a new count."""
        if node not in self._returns or self._returns[node][0] != incarnation:
            self._returns[node] = incarnation, deque(maxlen=OUTAGES_MIN)
        manager, ticks = self._manager, self._returns[node][1]
        ticks.append(manager.clock.now)
        if len(ticks) == OUTAGES_MIN and self._is_recent(ticks[0]):
            silence_ms = manager.config.raft.election_ticks * manager.config.tick_ms
            UNSTABLE_PEER.report(
                str(node),
                f"broker {manager.node} lost contact with it {OUTAGES_MIN} times within {WINDOW_S} s: the "
                f"connection broke, or no heartbeat arrived for {silence_ms} ms (half of election_timeout_ms)",
            )

    def _is_recent(self, tick: int) -> bool:
        return (self._manager.clock.now - tick) * self._manager.config.tick_ms <= WINDOW_S * 1000
