"""Segment indexes within one memory budget: loaded when first needed, and rebuilt if the file is missing or bad.

Half of the budget holds dense indexes; beyond it, the oldest become coarse. The other half holds coarse indexes of
sealed segments; beyond it, the oldest are dropped. An active segment always has an index, so an append never reads.
"""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from engine.base.os_conditions import report_os_error
from engine.storage.checked_file import read_whole, replace_file
from engine.storage.disk import Disk
from engine.storage.errors import CorruptFile, UnsupportedVersion
from engine.storage.open_files import OpenFiles
from engine.storage.readers import NotCached
from engine.storage.scan import scan_headers
from engine.storage.segment import Segment
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex

SAVED_SEGMENT_BYTES_MIN = 8 * 1024
"""The index of a smaller segment is not worth a file and its sync: it is rebuilt with one read."""
_OBJECT_BYTES = 400
"""The memory of an index without entries."""


class _Loaded(NamedTuple):
    entries: SegmentIndex
    newest: tuple[int, int] | None
    """If the index was rebuilt: the largest timestamp, and the base offset of the first batch with it."""


class _Pool:
    """Segments with the sizes of their indexes, oldest first."""

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max
        self._bytes = 0
        self._sizes: dict[Segment, int] = {}

    def add(self, segment: Segment, size: int) -> list[Segment]:
        """Add a segment, and return the earlier ones that it displaces."""
        displaced = []
        self._bytes += size
        while self._sizes and self._bytes > self._bytes_max:
            displaced.append(next(iter(self._sizes)))
            self.discard(displaced[-1])
        self._sizes[segment] = size
        return displaced

    def discard(self, segment: Segment) -> None:
        self._bytes -= self._sizes.pop(segment, 0)


class IndexCache:
    """The indexes of one storage. Loop thread only, except during recovery."""

    def __init__(self, disk: Disk, files: OpenFiles, interval_bytes: int, bytes_max: int) -> None:
        self._disk = disk
        self._files = files
        self._interval_bytes = interval_bytes
        self._dense = _Pool(bytes_max // 2)
        self._coarse = _Pool(bytes_max // 2)

    def index_of(self, segment: Segment, *, wait: bool) -> SegmentIndex:
        """Return the segment's index. Without `wait`, raises `NotCached` unless it is in memory."""
        if segment.index is None:
            if not wait:
                key = (segment, segment.path, segment.damage)
                raise NotCached(key, partial(self._load, segment), partial(self._install, segment))
            self._install(segment, self._load(segment))
        assert segment.index is not None
        return segment.index

    def open_active(self, segment: Segment) -> None:
        """Give a recovered log's last segment its index. Raises `OSError`."""
        segment.is_active = True
        if segment.index is not None:
            return
        try:
            self.index_of(segment, wait=True)
        except CorruptFile:  # the scrubber finds the extent of the damage
            self.install_minimal(segment)
        else:
            segment.indexed_bytes = segment.size if segment.index_saved else 0

    def install_minimal(self, segment: Segment) -> SegmentIndex:
        """Give a segment that cannot be scanned an index of its first batch, and return that index."""
        index = SegmentIndex(self._interval_bytes)
        index.add(segment.base_offset, 0, NO_TIMESTAMP)
        segment.set_index(index)
        return index

    def keep(self, segment: Segment) -> None:
        """Charge the segment's index to the budget, after it was loaded, has grown or was sealed."""
        self.forget(segment)
        if segment.index is None or not segment.index.is_dense:
            self._keep_coarse(segment)
            return
        for old in self._dense.add(segment, segment.index.size_bytes):
            if old.index is not None:
                old.set_index(old.index.coarse(old.size))
                self._keep_coarse(old)

    def _keep_coarse(self, segment: Segment) -> None:
        if segment.index is not None and _is_complete(segment):
            for old in self._coarse.add(segment, segment.index.size_bytes + _OBJECT_BYTES):
                if _is_complete(old):
                    old.index = None

    def saved(self, segment: Segment) -> None:
        """Note that a sealed segment's index is in its file. Most such segments are never read again."""
        segment.index_saved = True
        if segment.size >= SAVED_SEGMENT_BYTES_MIN:
            segment.index = None
        self.keep(segment)

    def forget(self, segment: Segment) -> None:
        self._dense.discard(segment)
        self._coarse.discard(segment)

    def read(self, segment: Segment) -> tuple[SegmentIndex, int] | None:
        """Return the saved index and the segment size that it covers, or None if there is no valid one. Any thread."""
        try:
            data = read_whole(self._disk, segment.index_path)
            if data is None:
                return None
            index, size = SegmentIndex.decode_prefix(data, self._interval_bytes, segment.index_path)
        except OSError as error:
            report_os_error(error, "reading an index")
            return None
        except CorruptFile, UnsupportedVersion:
            return None  # the index can be rebuilt from the segment
        # An index from a time when the first batches were unreadable would make reads skip them.
        return None if len(index.positions) and index.positions[0] else (index, size)

    def write(self, segment: Segment, index: SegmentIndex, size: int) -> None:
        """Save the index of the segment's first `size` bytes. Not on the loop."""
        with suppress(OSError):  # a missing index is rebuilt, so a full disk must not fail the log
            replace_file(self._disk, segment.index_path, index.encode(size))

    def write_entries(self, segment: Segment, entries: Sequence[Sequence[int]]) -> None:
        """Save the index of a compacted segment, whose first reader would otherwise scan it. Not on the loop."""
        if len(entries) > 1:
            index = SegmentIndex(self._interval_bytes)
            for entry in entries:
                index.add(*entry)
            self.write(segment, index, segment.size)

    def _load(self, segment: Segment) -> _Loaded:
        """Read or rebuild an index, without changing the segment. Any thread."""
        saved = self.read(segment)
        if saved is not None and saved[1] == segment.size:
            return _Loaded(saved[0], None)
        index = SegmentIndex(self._interval_bytes)
        if not segment.size:
            return _Loaded(index, None)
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
        return _Loaded(index, (largest, largest_offset))

    def _install(self, segment: Segment, loaded: _Loaded) -> None:
        if segment.index is not None:
            return
        if loaded.newest is not None:
            segment.note_scanned(*loaded.newest)
            segment.index_saved = False
        segment.set_index(loaded.entries)
        self.keep(segment)


def _is_complete(segment: Segment) -> bool:
    """Return whether the segment's file is final, so that its index can be loaded again."""
    return not segment.is_active and segment.synced_bytes >= segment.size
