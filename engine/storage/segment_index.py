"""The sparse offset and time index of one segment.

There is at most one entry per `index_interval_bytes`. Entry i means that a batch with base offset
`offsets[i]` starts at `positions[i]`, and that no earlier batch has a timestamp above `timestamps[i]`. All
three columns are ascending. Any subset that includes the first entry is a valid index too; see `coarse`.

File layout (in the `checked_file` envelope, magic RPIX): segment size u64, count u64, then the three columns,
each `count` × i64 little-endian.
"""

import struct
import sys
from array import array
from bisect import bisect_left, bisect_right

from engine.storage.checked_file import seal, unseal
from engine.storage.errors import CorruptFile

MAGIC = b"RPIX"
VERSION = 1
NO_TIMESTAMP = -1
ENTRY_BYTES = 24
COARSE_INTERVAL_BYTES = 512 * 1024
COARSE_ENTRIES_MIN = 64
"""A coarse index has an entry per `COARSE_INTERVAL_BYTES`, or about this many for a small segment."""

_HEAD = struct.Struct("<QQ")
_FIRST = 0


class SegmentIndex:
    """A segment's index as parallel arrays of offsets, positions and timestamps. Call `add` for each batch in order."""

    __slots__ = ("_entry_at", "_interval_bytes", "offsets", "positions", "timestamps")

    def __init__(self, interval_bytes: int) -> None:
        self.offsets = array("q")
        self.positions = array("q")
        self.timestamps = array("q")
        self._interval_bytes = interval_bytes
        self._entry_at = _FIRST

    def add(self, base_offset: int, position: int, timestamp_before: int) -> None:
        """Index a batch if an entry is due. `timestamp_before` is the largest timestamp of all earlier
        batches, or -1.
        """
        if position >= self._entry_at:
            self.offsets.append(base_offset)
            self.positions.append(position)
            self.timestamps.append(timestamp_before)
            self._entry_at = position + self._interval_bytes

    def insert(self, base_offset: int, position: int, timestamp_before: int) -> None:
        """Insert an entry out of order, so that a search does not start before the batch at `position`.

        `timestamp_before` must be at least the largest timestamp of all earlier batches.
        """
        at = bisect_left(self.positions, position)
        if at < len(self.positions):
            if self.positions[at] == position:
                return
            timestamp_before = self.timestamps[at]
        else:
            self._entry_at = position + self._interval_bytes
        for column, value in (
            (self.offsets, base_offset),
            (self.positions, position),
            (self.timestamps, timestamp_before),
        ):
            column.insert(at, value)

    def entry_for_offset(self, offset: int) -> int:
        """The last entry whose batch starts at or below `offset`; 0 when none does."""
        return max(bisect_right(self.offsets, offset) - 1, 0)

    def entry_for_timestamp(self, timestamp: int) -> int:
        """The last entry before which every timestamp is below `timestamp`."""
        return max(bisect_left(self.timestamps, timestamp) - 1, 0)

    def entry_before_unknown_times(self, timestamp: int) -> int:
        """Like `entry_for_timestamp`, for an index that may omit batches whose header `lacks_max_timestamp`.

        It goes back to the last batch that raised the indexed time, because any later one may be such a batch.
        """
        entry = self.entry_for_timestamp(timestamp)
        return max(bisect_left(self.timestamps, self.timestamps[entry]) - 1, 0)

    def understates_timestamps(self, scanned: "SegmentIndex") -> bool:
        """Return whether an entry lacks a timestamp that a scan of the same segment has found before it."""
        if self.timestamps == scanned.timestamps:
            return False
        for position, timestamp in zip(self.positions, self.timestamps, strict=True):
            entry = scanned.entry_at_or_below(position)
            if entry >= 0 and timestamp < scanned.timestamps[entry]:
                return True
        return False

    def extend_from(self, other: "SegmentIndex", position: int, newest: int) -> None:
        """Add the entries of `other` from `position` on. `newest` is the largest timestamp before that."""
        for entry in range(bisect_left(other.positions, position), len(other.positions)):
            self.add(other.offsets[entry], other.positions[entry], max(other.timestamps[entry], newest))

    @property
    def size_bytes(self) -> int:
        return ENTRY_BYTES * len(self.positions)

    @property
    def is_dense(self) -> bool:
        """Whether `coarse` would at least halve the index."""
        count = len(self.positions)
        return count > 2 * COARSE_ENTRIES_MIN and count > 2 * self.positions[-1] // COARSE_INTERVAL_BYTES

    def copy(self) -> "SegmentIndex":
        """Return a copy that another thread may encode."""
        copy = SegmentIndex(self._interval_bytes)
        copy.offsets, copy.positions, copy.timestamps = self.offsets[:], self.positions[:], self.timestamps[:]
        return copy

    def coarse(self, end: int) -> "SegmentIndex":
        """Return a small index of the batches before position `end`. It includes the last of their entries."""
        copy = SegmentIndex(self._interval_bytes)
        interval = min(end // COARSE_ENTRIES_MIN, COARSE_INTERVAL_BYTES) or 1
        last = bisect_left(self.positions, end) - 1
        entry = 0
        while entry <= last:
            position = self.positions[entry]
            copy.insert(self.offsets[entry], position, self.timestamps[entry])
            following = bisect_left(self.positions, position - position % interval + interval)
            entry = max(min(following, last), entry + 1)
        return copy

    def entry_at_or_below(self, position: int) -> int:
        """The last entry that starts at or below `position`; -1 when none does."""
        return bisect_right(self.positions, position) - 1

    def cut(self, position: int) -> None:
        """Forget the batches from `position` on."""
        count = bisect_left(self.positions, position)
        for column in (self.offsets, self.positions, self.timestamps):
            del column[count:]
        self._entry_at = self.positions[-1] + self._interval_bytes if count else _FIRST

    def encode(self, segment_bytes: int) -> bytes:
        columns = [_little_endian(column) for column in (self.offsets, self.positions, self.timestamps)]
        return seal(MAGIC, VERSION, b"".join((_HEAD.pack(segment_bytes, len(self.offsets)), *columns)))

    @classmethod
    def decode(cls, data: bytes, segment_bytes: int, interval_bytes: int, name: str) -> "SegmentIndex":
        """Decode an index file, which must be for a segment of exactly `segment_bytes`. Raises `CorruptFile`
        or `UnsupportedVersion`.
        """
        index, size = cls.decode_prefix(data, interval_bytes, name)
        if size != segment_bytes:
            raise CorruptFile(f"{name}: made for a segment of {size} bytes, which now has {segment_bytes}")
        return index

    @classmethod
    def decode_prefix(cls, data: bytes, interval_bytes: int, name: str) -> "tuple[SegmentIndex, int]":
        """Like `decode`, for a segment that may have grown since. Also return the size that the index covers."""
        payload = unseal(MAGIC, VERSION, data, name)
        if len(payload) < _HEAD.size:
            raise CorruptFile(f"{name}: no header")
        size, count = _HEAD.unpack_from(payload)
        if len(payload) != _HEAD.size + ENTRY_BYTES * count:
            raise CorruptFile(f"{name}: {count} entries do not fit")
        index = cls(interval_bytes)
        for number, column in enumerate((index.offsets, index.positions, index.timestamps)):
            start = _HEAD.size + number * 8 * count
            column.frombytes(payload[start : start + 8 * count])
            if sys.byteorder == "big":
                column.byteswap()
        if count:
            index._entry_at = index.positions[-1] + interval_bytes
        return index, size


def _little_endian(column: "array[int]") -> bytes:
    if sys.byteorder == "little":
        return column.tobytes()
    copy = array("q", column)
    copy.byteswap()
    return copy.tobytes()
