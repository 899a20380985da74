"""`Chunk`, the unit of flushing: consecutive batches of one log and their position in a segment."""

from typing import Any, Protocol

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.disk import Buffer
from engine.storage.errors import StorageError
from engine.storage.segment import Segment
from engine.storage.sync_guard import SyncGuard
from engine.storage.wal_frame import Entry
from engine.storage.write_path import FRAMED


class FlushedLog(Protocol):
    """The attributes of a `Log` that the flusher thread may use. All others belong to the event loop."""

    log_id: int
    partition: TopicPartition
    directory: str
    config: TopicConfig
    syncs: SyncGuard
    error: StorageError | None
    """Set unless the log is open. Whatever invalidates its frames sets this, and then waits for the flush in progress."""
    directory_synced: bool
    """Whether the directory entries that lead to the log are durable."""
    is_busy: bool
    """Whether the log caches enough between two syncs to pay for a sync of its own segment."""
    tail: Any
    """The log's `LogTail`, untyped to avoid a circular import."""


class Backlog:
    """The part of `Space` that every append uses, which is compiled."""

    __slots__ = ("pending_bytes", "pending_bytes_hard_max", "refusing")

    pending_bytes: int
    pending_bytes_hard_max: int
    refusing: bool


class Chunk:
    """Consecutive batches for one segment. The loop adds batches while it `is_open`, that is, until its flush starts."""

    __slots__ = (
        "base_offset",
        "buffers",
        "cached",
        "deferred",
        "end_offset",
        "is_open",
        "log",
        "path",
        "position",
        "segment",
        "size",
    )

    def __init__(self, log: FlushedLog, segment: Segment, position: int, base_offset: int) -> None:
        self.log = log
        self.segment = segment
        self.position = position
        self.base_offset = base_offset
        self.buffers: list[Buffer] = []
        self.size = 0
        self.end_offset = base_offset
        self.is_open = True
        self.path = FRAMED
        """Chosen when its flush starts."""
        self.deferred: bytes | None = None
        """The copy of the batches for the log's tail, if the path is `TAIL`."""
        self.cached = False
        """Whether its flush may leave it unsynced."""

    def entry(self) -> Entry:
        """Return the content of the chunk's frame."""
        payload = self.deferred or (self.buffers[0] if len(self.buffers) == 1 else b"".join(self.buffers))
        return self.log.log_id, self.segment.base_offset, self.position, self.base_offset, payload
