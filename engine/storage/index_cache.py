"""Indexes of sealed segments: loaded when first needed, rebuilt when missing or bad, dropped when many."""

from engine.storage.checked_file import read_whole
from engine.storage.disk import Disk
from engine.storage.errors import CorruptFile, UnsupportedVersion
from engine.storage.open_files import OpenFiles
from engine.storage.scan import scan_headers
from engine.storage.segment import Segment
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex

LOADED_MAX = 128
"""The number of sealed segments' indexes kept in memory. An index takes 24 bytes per 4 KiB of segment."""
SAVED_SEGMENT_BYTES_MIN = 64 * 1024
"""The index of a smaller segment is not worth a file and its sync: it is rebuilt with one read."""


class IndexCache:
    """A bounded cache of segment indexes. Loop thread only."""

    def __init__(self, disk: Disk, files: OpenFiles, interval_bytes: int) -> None:
        self._disk = disk
        self._files = files
        self._interval_bytes = interval_bytes
        self._loaded: dict[str, Segment] = {}

    def index_of(self, segment: Segment) -> SegmentIndex:
        """The segment's index, from memory, its file, or a scan."""
        index = segment.index
        return self.load(segment) if index is None else index

    def load(self, segment: Segment) -> SegmentIndex:
        """Load the segment's index from its file, or rebuild it, and cache it."""
        index = self.read(segment) or self._rebuild(segment)
        for damage in segment.damage:
            index.insert(damage.end, damage.stop, segment.max_timestamp)
        segment.index = index
        self.keep(segment)
        return index

    def keep(self, segment: Segment) -> None:
        """Register the segment's index as loaded, evicting the oldest saved one if the cache is full."""
        loaded = self._loaded
        loaded.pop(segment.path, None)
        loaded[segment.path] = segment
        while len(loaded) > LOADED_MAX:
            old = loaded.pop(next(iter(loaded)))
            if old.index_saved:
                old.index = None

    def forget(self, segment: Segment) -> None:
        self._loaded.pop(segment.path, None)

    def read(self, segment: Segment) -> SegmentIndex | None:
        """Return the index in the segment's index file, or None if there is no valid one. Safe on any thread."""
        try:
            data = read_whole(self._disk, segment.index_path)
            if data is None:
                return None
            return SegmentIndex.decode(data, segment.size, self._interval_bytes, segment.index_path)
        except (CorruptFile, UnsupportedVersion):
            return None  # the index can be rebuilt from the segment

    def _rebuild(self, segment: Segment) -> SegmentIndex:
        index = SegmentIndex(self._interval_bytes)
        if not segment.size:
            return index
        largest, largest_offset = NO_TIMESTAMP, -1
        file = self._files.get(segment.path)
        start = 0
        for stop, next_start in (
            *((damaged.position, damaged.stop) for damaged in segment.damage),
            (segment.size, 0),
        ):
            for position, header in scan_headers(file, start, stop, segment.base_offset, segment.size):
                index.add(header.base_offset, position, largest)
                if header.max_timestamp > largest:
                    largest, largest_offset = header.max_timestamp, header.base_offset
            start = next_start
        segment.note_scanned(largest, largest_offset)
        segment.index_saved = False
        return index
