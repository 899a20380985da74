"""`Chunk`, the unit of flushing: consecutive batches of one log and their position in a segment."""

from typing import Protocol

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.disk import Buffer
from engine.storage.segment import Segment
from engine.storage.sync_guard import SyncGuard


class FlushedLog(Protocol):
    """The attributes of a `Log` that the flusher thread may use. All others belong to the event loop."""

    log_id: int
    partition: TopicPartition
    directory: str
    config: TopicConfig
    syncs: SyncGuard
    directory_synced: bool
    """Whether the directory entries that lead to the log are durable."""
    cached_paths: set[str]
    """Files with bytes that were written under write caching and may not be synced."""
    open_chunk: "Chunk | None"
    """The chunk that the loop is still appending to. Guarded by the flusher's lock."""


class Chunk:
    """Consecutive batches for one segment. The loop fills it under the flusher's lock, and reads it again
    after the flush.
    """

    __slots__ = ("base_offset", "buffers", "direct", "end_offset", "log", "position", "segment", "size")

    def __init__(self, log: FlushedLog, segment: Segment, position: int, base_offset: int) -> None:
        self.log = log
        self.segment = segment
        self.position = position
        self.base_offset = base_offset
        self.buffers: list[Buffer] = []
        self.size = 0
        self.end_offset = base_offset
        self.direct = False
