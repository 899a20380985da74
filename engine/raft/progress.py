"""A leader's replication state for one follower.

    PROBE      one request at a time, without data, until the logs are known to match at `next`
    REPLICATE  pipelined: `next` runs ahead of the acknowledged position, within a window of messages and bytes
    RESET      the follower must restart its log at the leader's log start and has not confirmed it yet

Only `durable` counts for commit; it is kept across state changes.
"""

from enum import Enum

from engine.model.ids import NodeId
from engine.raft.entries import ORIGIN, Position, Run


class ProgressState(Enum):
    """The replication mode for a follower: probing, pipelining or resetting."""

    PROBE = "probe"
    REPLICATE = "replicate"
    RESET = "reset"


NEVER = -(1 << 62)
"""A tick before all others."""


class Progress:
    """The replication state of one follower. Invariant: durable ≤ next, both positions in the leader's log or
    before its start.
    """

    __slots__ = (
        "_sampled_at",
        "_sampled_end",
        "caught_up_at",
        "durable",
        "inflight",
        "inflight_bytes",
        "is_down",
        "is_quiet",
        "is_unproven",
        "is_waiting",
        "last_contact_tick",
        "loaded",
        "lost_log",
        "matched",
        "missing_entries",
        "next",
        "node",
        "read_offset",
        "refill",
        "round",
        "sent_at",
        "sent_commit",
        "state",
        "wants_commits",
    )

    def __init__(self, node: NodeId, next_position: Position, now: int) -> None:
        self.node = node
        self.state = ProgressState.PROBE
        self.next = next_position
        """The position at which the next request starts (Raft's nextIndex)."""
        self.durable = ORIGIN
        """The position that the follower acknowledged as durable. It decreases only if the follower lost entries."""
        self.matched = ORIGIN
        """The position that the follower had received as of its last response."""
        self.inflight: list[tuple[Position, int]] = []
        """(end, bytes) of append requests that are not acknowledged as durable."""
        self.inflight_bytes = 0
        self.is_waiting = False
        """A probe or reset is in flight; the next heartbeat response allows another."""
        self.read_offset: int | None = None
        """The offset from which the driver is reading batches for this follower."""
        self.loaded: Run | None = None
        """The run that the driver read."""
        self.last_contact_tick = now
        """The tick of the follower's last response."""
        self.is_down = False
        """Whether the follower's node was reported down."""
        self.is_unproven = False
        """The follower may have restarted: whether it still has its `durable` entries is not verified yet."""
        self.lost_log = False
        """The follower lost its log and is being restored: it counts towards no majority."""
        self.missing_entries: Position | None = None
        """A position that it acknowledged and now seems to lack. Until that is checked, it is sent nothing and counts towards
        no majority."""
        self.refill: tuple[int, int] | None = None
        """The follower's process that requested a refill mark, and the number of marks at its first request."""
        self.is_quiet = False
        self.round = 0
        """The latest read index round that the follower responded to."""
        self.wants_commits = False
        """Whether the follower requested commit notices in its last response."""
        self.sent_at = NEVER
        """The tick of the last append request."""
        self.sent_commit = ORIGIN
        """The last committed position sent to the follower."""
        self.caught_up_at = now
        """The last tick at which the follower was caught up with the leader's log end. A new leader assumes that all
        followers are caught up."""
        self._sampled_end = next_position
        self._sampled_at = now

    @property
    def counts(self) -> bool:
        """Whether this follower counts towards a majority."""
        return not self.lost_log and self.missing_entries is None

    @property
    def counted(self) -> Position:
        """The position with which this follower counts when the commit position is calculated."""
        return self.durable if self.counts else ORIGIN

    def forget_progress(self) -> None:
        self.durable = self.matched = ORIGIN
        self.caught_up_at = NEVER
        self.is_unproven = False

    def to_probe(self, next_position: Position) -> None:
        """Check whether the logs match at `next_position`."""
        self.state = ProgressState.PROBE
        self.next = max(next_position, self.durable)
        self._forget_sent()

    def to_replicate(self, next_position: Position) -> None:
        """The logs match at `next_position`: replicate from there."""
        self.state = ProgressState.REPLICATE
        self.next = max(next_position, self.durable)
        self._forget_sent()

    def to_reset(self, start: Position) -> None:
        """The follower must restart its log at `start`."""
        self.state = ProgressState.RESET
        self.next = start
        self._forget_sent()
        self.is_waiting = True

    def _forget_sent(self) -> None:
        self.is_waiting = False
        self.inflight.clear()
        self.inflight_bytes = 0
        self.read_offset = None
        self.loaded = None

    def sent(self, end: Position, size: int) -> None:
        """An append request with entries up to `end` was sent."""
        self.next = end
        self.inflight.append((end, size))
        self.inflight_bytes += size

    def note_caught_up(self, end: Position, now: int) -> None:
        """Update `caught_up_at`, as Kafka does: against the log end at an earlier tick. `end` is the current one."""
        if self.durable >= end:
            self.caught_up_at = now
        elif self.durable >= self._sampled_end:
            self.caught_up_at = self._sampled_at
            self._sampled_end, self._sampled_at = end, now

    def acknowledge(self, matched: Position, durable: Position) -> None:
        """The follower acknowledged these positions in the leader's log."""
        self.matched = matched
        if durable >= self.durable:
            self.durable = durable
            self.is_unproven = False
        while self.inflight:
            end, size = self.inflight[0]
            if end > self.durable:
                break
            self.inflight_bytes -= size
            del self.inflight[0]
