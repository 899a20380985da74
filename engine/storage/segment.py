"""The in-memory metadata of a segment. Its file is opened through `OpenFiles`, and its index is loaded lazily."""

from engine.storage import layout
from engine.storage.damage import Damage
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex


class Segment:
    """A log segment: the offsets [base_offset, next_offset) in the first `size` bytes of `path`.

    `size`, `next_offset` and `index` include unflushed appends; `synced_bytes` is the part that survives a
    power cut. Loop thread only, except for `on_disk`, which the flusher sets.
    """

    __slots__ = (
        "base_offset",
        "created_ms",
        "damage",
        "directory",
        "index",
        "index_saved",
        "indexed_bytes",
        "is_active",
        "max_timestamp",
        "max_timestamp_offset",
        "next_offset",
        "on_disk",
        "path",
        "size",
        "synced_bytes",
        "timestamps_verified",
        "unverified",
        "written_ms",
    )

    def __init__(self, directory: str, base_offset: int, index: SegmentIndex | None, created_ms: int) -> None:
        self.directory = directory
        self.base_offset = base_offset
        self.path = f"{directory}/{layout.numbered(base_offset, 'log')}"
        self.size = 0
        self.synced_bytes = 0
        self.next_offset = base_offset
        self.max_timestamp = NO_TIMESTAMP
        self.max_timestamp_offset = base_offset
        self.timestamps_verified = True
        """False while `max_timestamp` and the index come from files. Earlier releases computed those without the
        batches whose header `lacks_max_timestamp`; a scan corrects them.
        """
        self.created_ms = created_ms
        self.written_ms = created_ms
        """No earlier than the last write of a batch that `max_timestamp` does not cover; see `retention.last_write_ms`."""
        self.index = index
        self.index_saved = False
        self.indexed_bytes = 0
        """The part of an active segment that its index file covers. A recovery scans the rest."""
        self.is_active = False
        self.unverified = range(0)
        """While the segment is in `Log.unread`: the offsets whose checksums no read has verified."""
        self.on_disk = False
        self.damage: tuple[Damage, ...] = ()
        """The known damaged ranges, in order."""

    @property
    def index_path(self) -> str:
        return f"{self.directory}/{layout.numbered(self.base_offset, 'index')}"

    def note(
        self, index: SegmentIndex, base_offset: int, next_offset: int, size: int, max_timestamp: int
    ) -> None:
        """Account for a batch of `size` bytes at the end."""
        index.add(base_offset, self.size, self.max_timestamp)
        self.size += size
        self.next_offset = next_offset
        self.index_saved = False
        if max_timestamp > self.max_timestamp:
            self.max_timestamp = max_timestamp
            self.max_timestamp_offset = base_offset

    def note_scanned(self, max_timestamp: int, offset: int) -> None:
        """Verify `max_timestamp` against the largest one that a scan found, in the batch at `offset`."""
        if max_timestamp > self.max_timestamp:
            self.max_timestamp, self.max_timestamp_offset = max_timestamp, offset
        self.timestamps_verified = True

    def set_index(self, index: SegmentIndex) -> None:
        """Use `index`, with an entry after each damaged range so that no search crosses one."""
        for damage in self.damage:
            index.insert(damage.end, damage.stop, self.max_timestamp)
        self.index = index

    def damage_at(self, offset: int) -> Damage | None:
        for damage in self.damage:
            if damage.start <= offset < damage.end:
                return damage
        return None
