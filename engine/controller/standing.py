"""The states of a broker's metadata, and the transitions between them (ADR 69). Pure."""

from collections import deque
from collections.abc import Collection
from enum import Enum, StrEnum, auto
from typing import NamedTuple

TICK_MS = 250
GRACE_MS = 2_500
GRACE_SYNCS = 8
UNHEARD_MS = 3_000
"""A fence outlasts the leader's gossip by this time, which covers an election."""
PENDING_MAX = 256


class Standing(StrEnum):
    """How far a broker's metadata can be trusted."""

    CURRENT = "current"
    BEHIND = "behind"
    FENCED = "fenced"
    ISOLATED = "isolated"
    """In contact with a majority, but with no controller leader. Unreachable brokers may still serve clients."""
    MINORITY = "minority"
    """In contact with no majority of the brokers."""


class Event(Enum):
    """The result of one comparison with the controller leader's offset."""

    CAUGHT_UP = auto()
    LAGGING = auto()
    GRACE_EXPIRED = auto()
    LEADER_LOST = auto()


TRANSITIONS = {
    (Standing.CURRENT, Event.LAGGING): Standing.BEHIND,
    (Standing.CURRENT, Event.GRACE_EXPIRED): Standing.FENCED,
    (Standing.BEHIND, Event.GRACE_EXPIRED): Standing.FENCED,
    (Standing.BEHIND, Event.CAUGHT_UP): Standing.CURRENT,
    (Standing.BEHIND, Event.LEADER_LOST): Standing.CURRENT,
    (Standing.FENCED, Event.CAUGHT_UP): Standing.CURRENT,
    (Standing.FENCED, Event.LEADER_LOST): Standing.CURRENT,
}
"""Other pairs change nothing. `Freshness.standing` refines CURRENT by the broker's contacts."""


class LeaderReport(NamedTuple):
    """The gossip of the controller leader. `offset` follows the last record that it has replayed."""

    node_id: int
    offset: int
    sync_ms: int = 0
    maintenance: Collection[int] = ()
    access_offset: int = -1
    """The leader's `Applier.access_offset`, or -1 if unknown."""


class Lag:
    """Measures how long a broker has lacked records that the controller leader has replayed."""

    def __init__(self) -> None:
        self.standing = Standing.CURRENT
        self._pending: deque[tuple[int, int]] = deque()
        """The offsets that are not reached yet, oldest first, each with `_waited_ms` when it was received."""
        self._waited_ms = self._unheard_ms = 0

    @property
    def is_pending(self) -> bool:
        return bool(self._pending)

    def tick(self, replayed: int, leader: LeaderReport | None, *, is_busy: bool, is_hung: bool) -> None:
        """Compare the offsets; call it every `TICK_MS` while `is_pending`.

        `is_busy`: the broker made progress with an earlier record. `is_hung`: its disk does not respond.
        """
        pending = self._pending
        self._waited_ms += 0 if is_busy else TICK_MS
        self._unheard_ms = 0 if leader else self._unheard_ms + TICK_MS
        if leader and replayed >= leader.offset:
            pending.clear()
        while pending and pending[0][0] <= replayed:
            pending.popleft()
        if not pending:
            event = Event.CAUGHT_UP
        elif leader is None:
            event = Event.LEADER_LOST if self._unheard_ms >= UNHEARD_MS else Event.LAGGING
        else:
            grace_ms = max(0 if is_hung else GRACE_MS, GRACE_SYNCS * leader.sync_ms)
            event = Event.GRACE_EXPIRED if self._waited_ms - pending[0][1] > grace_ms else Event.LAGGING
        self.standing = TRANSITIONS.get((self.standing, event), self.standing)
        if (
            leader
            and leader.offset > (pending[-1][0] if pending else replayed)
            and len(pending) < PENDING_MAX
        ):
            pending.append((leader.offset, self._waited_ms))
