"""The context (`Write.purpose`) that a group shard attaches to each log write, to act on once the write is
committed or has failed.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Protocol

from msgspec import Struct

from engine.coordinator.groups.classic.member import MemberProtocol
from engine.coordinator.groups.messages import JoinResponse, PartitionErrors
from engine.coordinator.groups.records import StagedKey
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode


class OffsetsChange(Struct, frozen=True, kw_only=True):
    """The write of an OffsetCommit or OffsetDelete. `response` is sent once it is committed."""

    token: int
    group_id: str
    partitions: tuple[TopicPartition, ...]
    response: PartitionErrors


class StagedOffsets(Struct, frozen=True, kw_only=True):
    """The write of a TxnOffsetCommit. `response` is sent once it is committed."""

    token: int
    group_id: str
    keys: tuple[StagedKey, ...]
    response: PartitionErrors


class TransactionEnd(Struct, frozen=True, kw_only=True):
    """The write that commits or aborts a transaction's offsets in one group."""

    token: int
    group_id: str
    partitions: tuple[TopicPartition, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Assignment:
    """The write of the leader's assignment. It makes the group Stable if the group is still completing `generation`."""

    group_id: str
    generation: int
    assignments: Mapping[str, bytes]


@dataclass(frozen=True, slots=True, kw_only=True)
class StaticMemberReplacement:
    """The write of a static member's new id. The id is already in use, and is reverted if the write fails."""

    token: int
    group_id: str
    generation: int
    group_instance_id: str
    old_member_id: str
    new_member_id: str
    old_protocols: tuple[MemberProtocol, ...]
    old_rebalance_timeout_ms: int
    old_session_timeout_ms: int
    response: JoinResponse


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupSnapshot:
    """A write of the group's current state, after it became empty or a late write stored an older state. No
    request waits for it.
    """

    group_id: str


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupDeletion:
    """Tombstones for a group and its offsets. `token` is None if the group expired."""

    token: int | None
    group_id: str
    partitions: tuple[TopicPartition, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class OffsetCleanup:
    """Tombstones for expired offsets, and for those of deleted topics. No request waits for them."""

    group_id: str
    partitions: tuple[TopicPartition, ...]


class StepCallbacks(Struct, frozen=True):
    """The completion callbacks of one request or timeout in a `Round`."""

    on_committed: Callable[[], None]
    """Called when the round is committed."""
    on_error: Callable[[ErrorCode], None]
    """Called when the write fails, or times out with an unknown outcome."""


class RoundCallback(Protocol):
    """The signature of `Rounds.written`."""

    def __call__(self, finished_round: Round, error: ErrorCode, *, has_timed_out: bool) -> None: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Round:
    """The write of one batch of changes to a consumer or streams group; see `modern/rounds.py`."""

    group_id: str
    outcomes: tuple[StepCallbacks, ...]
    reassigned_members: frozenset[str]
    """The members whose timers must be updated."""
    written: RoundCallback
    """Called with the outcome of the write."""
    overdue: Callable[[Round], None]
    """Called when the write times out."""


class WriteCallback(Protocol):
    """A callback that is called once, when a write has been committed or has failed."""

    def __call__(self, *, is_stored: bool) -> None: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class ShareWrite:
    """A write of a share group's membership or share-partition state."""

    group_id: str
    on_result: Callable[[ErrorCode], None]
    """Called once, with the outcome, or with COORDINATOR_NOT_AVAILABLE if the write times out."""
    settled: WriteCallback


WritePurpose = (
    OffsetsChange
    | StagedOffsets
    | TransactionEnd
    | Assignment
    | StaticMemberReplacement
    | GroupSnapshot
    | GroupDeletion
    | OffsetCleanup
    | Round
    | ShareWrite
)
