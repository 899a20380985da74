"""The output of the core: work for the driver. README.md describes how to process it."""

from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from engine.model.ids import NodeId
from engine.raft.entries import Mark, Position, Run
from engine.raft.integrity import Integrity, Replacement
from engine.raft.membership import Configuration
from engine.raft.messages import Heartbeat, Message


class Role(Enum):
    """The role of a replica (thesis 3.3, and 9.6 for the pre-candidate)."""

    FOLLOWER = "follower"
    PRECANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


class HardState(NamedTuple):
    """The persistent state besides the log: term, vote and integrity."""

    term: int
    vote: NodeId | None
    number: int = 0
    """Counts changes within a process; `advance(hard_state=number)` says that this one is durable. Not stored."""
    integrity: Integrity = Integrity.COMPLETE


class Truncation(NamedTuple):
    """Truncate the log to `end`: data first and durably, then marks."""

    end: Position
    generation: int
    """The generation to pass to `advance` once the truncation is complete."""


class Reset(NamedTuple):
    """Remove the whole log and restart it at `start`, durably, before the new generation is reported."""

    start: Position
    start_term: int
    configuration: Configuration
    """The members as of `start`."""
    generation: int


class Leadership(NamedTuple):
    """The leader known to this replica, and its own role."""

    role: Role
    term: int
    leader: NodeId | None


class ReadRequest(NamedTuple):
    """A request to read whole batches for a follower that is far behind. Complete it with `read_done`."""

    peer: NodeId
    offset: int
    upto: int
    """Read no batch at or after this offset."""
    bytes_max: int
    """The first batch is returned whole even if it is larger."""


class ReadIndex(NamedTuple):
    """The result of `read_index(token)`: everything committed at the time of the request is below `offset`."""

    token: object
    offset: int | None
    """Serve the read once this offset is committed here; None: leadership could not be confirmed."""


class MissingEntries(NamedTuple):
    """A follower, and a position with its term that it had acknowledged."""

    node: NodeId
    position: Position
    term: int


@dataclass(kw_only=True)
class Ready:
    """Work for the driver, to be processed in the order of the fields. Treated as immutable."""

    hard_state: HardState | None = None
    reset: Reset | None = None
    truncation: Truncation | None = None
    marks: tuple[Mark, ...] = ()
    """Marks to write in order, before `run` and before any later proposal."""
    run: Run | None = None
    """Data to append: the batches at or above `run.base_offset` of the last AppendRequest."""
    messages: tuple[Message, ...] = ()
    """Messages to send at once, without waiting for the writes above."""
    heartbeats: tuple[Heartbeat, ...] = ()
    """Heartbeats to send at once. Those of all groups share one frame to each peer node."""
    reads: tuple[ReadRequest, ...] = ()
    commit: Position | None = None
    """The new committed position; may be ahead of the durable position of this replica."""
    configuration: Configuration | None = None
    """The new members, possibly not committed yet."""
    leadership: Leadership | None = None
    read_indexes: tuple[ReadIndex, ...] = ()
    replacement: Replacement | None = None
    """Replace the untrusted log by an empty one, and start a new core on that."""
    missing_entries: tuple[MissingEntries, ...] = ()
    """Followers that seem to have lost entries that they acknowledged as durable. Query each
    (`RaftCore.has_entries`), and call `confirm_entries` if it has them.
    """
