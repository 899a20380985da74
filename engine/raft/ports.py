"""The callbacks of a group's owner (a partition), and the driver's settings."""

from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from engine.model.ids import NodeId
from engine.raft.config import RaftConfig
from engine.storage.errors import StorageError
from engine.wire.batch_header import BatchHeader, Buffer


class GroupOwner(Protocol):
    """Callbacks to the partition that owns a group. They run on the event loop between steps, and may query
    the group or append.
    """

    def group_committed(self, high_watermark: int) -> None:
        """The high watermark rose: everything below is committed, and readable on this replica."""
        ...

    def group_rewound(self, high_watermark: int) -> None:
        """The high watermark fell, because this disk lost committed records before it synced them."""
        ...

    def group_durable(self, offset: int) -> None:
        """Everything below `offset` is durable on this replica, committed or not."""
        ...

    def group_appended(self, header: BatchHeader, batch: Buffer) -> None:
        """A batch from the leader was appended; it is neither durable nor committed yet."""
        ...

    def group_truncated(self, end_offset: int) -> None:
        """The log was truncated to `end_offset`; the removed records were never committed."""
        ...

    def group_marks_lost(self) -> None:
        """The disk lost unsynced marks, so other replicas may know a later configuration."""

    def group_data_lost(self, end_offset: int) -> None:
        """The disk lost unsynced records from `end_offset` on; other replicas may have them, and commit them."""
        ...

    async def group_refresh(self) -> None:
        """Reread the truncated log, if the owner's state needs that. Appends and leadership wait meanwhile."""
        ...

    def group_reset(self, start_offset: int, state: bytes) -> None:
        """The log was reset to start at `start_offset`: this replica was too far behind.

        `state` is the result of `group_state` on the leader; it is already stored as the log's snapshot.
        """
        ...

    def group_state(self, offset: int) -> bytes:
        """The owner's state as of `offset`, for a replica whose log starts there; may be empty.

        Called on a leader, also before `group_became_leader`: it may need that replica for a majority.
        """
        ...

    def group_wants_commits(self) -> bool:
        """Whether this follower should request commit notices: something waits for the high watermark."""
        ...

    def group_became_leader(self, term: int) -> None:
        """The replica is the leader, and its high watermark covers everything that earlier leaders committed.

        Raises `StorageError` or `OSError` if the owner cannot read the log; the call is then repeated.
        """
        ...

    def group_stepped_down(self) -> None:
        """The replica is no longer the leader; the outcome of uncommitted appends is unknown."""
        ...

    def group_leader_changed(self, leader: NodeId | None, term: int) -> None: ...

    def group_failed(self, error: StorageError) -> None:
        """The log failed: this replica is offline until a restart."""
        ...


class Assignment(NamedTuple):
    """The controller's record of a group's replicas."""

    replicas: tuple[int, ...]
    previous: tuple[int, ...] = ()
    """The other side of a move in progress."""
    survivors: tuple[int, ...] = ()
    """The replicas that continue in a forced recovery."""
    term: int = -1
    """The latest term that clients may know."""
    down: tuple[int, ...] = ()
    """The replicas whose brokers are not running."""


MIB = 1 << 20
CONTROLLER_GROUP = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class DriverConfig:
    """The settings of the Raft driver. Times are in ms, sizes in bytes."""

    tick_ms: int = 50
    raft: RaftConfig = field(
        default_factory=lambda: RaftConfig(election_ticks=15, heartbeat_ticks=3, quiet_ticks=3)
    )
    """Elections after 0.75 to 1.5 s of silence, heartbeats every 150 ms, quiet after 150 ms; see `timing`."""
    recent_group_bytes_max: int = 8 * MIB
    """Batches of one group kept in memory for its followers."""
    recent_bytes_max: int = 96 * MIB
    """Batches kept in memory for followers, over all groups."""
    frame_bytes_max: int = 8 * MIB
    """Data in one frame to a peer; a single message may be larger."""
    recovery_bytes_per_second: int = 100 * MIB
    """Total rate of disk reads for followers that are far behind."""
    in_sync_lag_ms: int = 10_000
    """A follower that was not caught up for longer is out of sync (Kafka's replica.lag.time.max.ms)."""
    recovery_reads_max: int = 2
    """Concurrent disk reads for followers."""
    wakeups_max: int = 400
    """Groups that are woken at once for an election, or because a node went down or came up; see `wakeups`."""
