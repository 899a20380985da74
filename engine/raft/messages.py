"""Messages between the replicas of one group. The driver adds the group id, the batches and the transport.

    candidate ── VoteRequest ──► voter            VoteResponse ──►
    leader ── AppendRequest | ResetRequest ──► follower         AppendResponse ──►   (when durable, or at once: rejected)
    leader ── Heartbeat ──► follower              HeartbeatResponse ──►
    leader ── CommitNotice ──► follower           (not answered)
    leader ── TimeoutNow ──► the next leader

Any message may be lost, delayed, duplicated or reordered. `sender` and `to` are node ids, `term` is the sender's term (in a
pre-vote: the term of the election it would start). Messages are treated as immutable.
"""

from dataclasses import dataclass
from typing import NamedTuple

from engine.model.ids import NodeId
from engine.raft.entries import Mark, Position, Run
from engine.raft.integrity import Integrity
from engine.raft.membership import Configuration


@dataclass(slots=True, kw_only=True)
class VoteRequest:
    """Requests a vote (thesis 3.4) or a pre-vote (9.6)."""

    sender: NodeId
    to: NodeId
    term: int
    last_term: int
    """Term of the candidate's last entry."""
    last: Position
    """End of the candidate's log."""
    prevote: bool
    """A pre-vote: no term or vote changes."""
    transfer: bool
    """A leadership transfer (3.10): voters accept it although the leader is alive."""


@dataclass(slots=True, kw_only=True)
class VoteResponse:
    """The response to a VoteRequest. `term` is the request's for a granted pre-vote, and otherwise the voter's own."""

    sender: NodeId
    to: NodeId
    term: int
    granted: bool
    prevote: bool
    removed_by: int = 0
    """If the voter knows a committed configuration without the candidate, the number of marks up to it; otherwise 0."""
    restricted: Integrity | None = None
    """Set instead of `granted` by a voter that supports the candidate, but whose log is not complete."""


@dataclass(kw_only=True)
class AppendRequest:
    """Entries that follow `prev` in the leader's log: first `marks`, all at `prev.offset`, then `run` (thesis 3.5).

    Without either it only asks whether the logs agree at `prev`. The bytes of `run` travel with it.
    """

    sender: NodeId
    to: NodeId
    term: int
    prev_term: int
    """Term of the entry before `prev`; -1 at the origin."""
    prev: Position
    marks: tuple[Mark, ...]
    run: Run | None
    """The batches to append, which start at `prev.offset` and have the term of the preceding mark."""
    commit: Position

    @property
    def end(self) -> Position:
        """The position after the request's last entry."""
        offset = self.prev.offset if self.run is None else self.run.next_offset
        return Position(offset, self.prev.marks + len(self.marks))


@dataclass(slots=True, kw_only=True)
class ResetRequest:
    """The follower's log ends before the leader's log start: it must restart its log at `start`."""

    sender: NodeId
    to: NodeId
    term: int
    start: Position
    start_term: int
    """Term of the last entry before `start`; -1 at the origin."""
    configuration: Configuration
    """The members as of `start`."""
    commit: Position


class Rejection(NamedTuple):
    """The logs do not match at `prev`; the hint is the latest position at which they could match (KIP-101)."""

    prev: Position
    """The `prev` position of the rejected request."""
    hint_term: int
    """The newest term in the follower's log that is not newer than the request's `prev_term`; -1: none."""
    hint: Position
    """The position at which `hint_term` ends in the follower's log."""


@dataclass(kw_only=True)
class AppendResponse:
    """The follower's matched and durable positions. If `term` is newer than the leader's, the leader steps down."""

    sender: NodeId
    to: NodeId
    term: int
    matched: Position
    """The position up to which the follower's log matches the leader's, durable or not."""
    durable: Position
    """The position up to which the matching log is durable. Only this counts for commit."""
    rejection: Rejection | None = None
    wants_commits: bool = False
    """The follower requests a CommitNotice for each commit instead of waiting for the next heartbeat."""
    lost_log: bool = False
    """The follower is new, or lost its log: `durable` is accurate, but counts towards no majority."""


@dataclass(slots=True, kw_only=True)
class CommitNotice:
    """The committed position, for a follower that requested notices and gets no AppendRequest now."""

    sender: NodeId
    to: NodeId
    term: int
    commit: Position


@dataclass(slots=True, kw_only=True)
class Heartbeat:
    """The leader is alive. The heartbeats of all groups in a tick share one frame to each peer node."""

    sender: NodeId
    to: NodeId
    term: int
    commit: Position
    round: int
    """The leader's read round (thesis 6.4), which the response echoes."""
    quiet: bool
    """The group is idle: the log ends at `commit`, and no heartbeats follow until there is activity."""


@dataclass(slots=True, kw_only=True)
class HeartbeatResponse:
    """The response to a Heartbeat. The responses of all groups share one frame."""

    sender: NodeId
    to: NodeId
    term: int
    matched: Position
    durable: Position
    round: int
    quiet: bool
    """The follower is caught up, and relies on the driver to report when the leader's node is down."""
    lost_log: bool = False
    """The follower lost its log, so this response counts towards no majority and confirms no read round."""


@dataclass(slots=True, kw_only=True)
class TimeoutNow:
    """Leadership transfer: start an election at once (thesis 3.10)."""

    sender: NodeId
    to: NodeId
    term: int


Message = (
    VoteRequest
    | VoteResponse
    | AppendRequest
    | ResetRequest
    | AppendResponse
    | CommitNotice
    | Heartbeat
    | HeartbeatResponse
    | TimeoutNow
)
