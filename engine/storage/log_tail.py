"""The end of a log that is in memory, and the only code that joins it with the segment files (ADR 70).

    segment file │ unwritten: durable in the write-ahead log │ unsynced: queued, or in a flush │
                                                       durable_offset                     end_offset

Every write to a log's files first writes its unwritten bytes. So these belong to one segment, and files have no holes.
"""

import threading
from bisect import bisect_right
from collections.abc import Iterator
from itertools import islice

from engine.base.errors import InvariantError
from engine.storage.chunk import Chunk
from engine.storage.config import KIB
from engine.storage.disk import Buffer, Disk
from engine.storage.open_files import OpenFile, OpenFiles
from engine.storage.read_plan import FileSlice, LogRead, Read
from engine.storage.reserve import PROTECTED_FROM_GROUPS, ReservedDisk, protected_share
from engine.storage.segment import Segment
from engine.wire.batch_header import BatchHeader, parse_header

_BLOCK_BYTES = 4 * KIB
_WRITE_BYTES = 256 * KIB
"""The size of one write, whose bytes are copied under the GIL."""


def block_bytes(position: int, size: int) -> int:
    """Return the disk space that a file of `position` bytes needs for `size` more."""
    return size + -(position + size) % _BLOCK_BYTES - -position % _BLOCK_BYTES


class Tails:
    """The budget and resources that the tails of one shard share.

    Unwritten bytes count as their `block_bytes`, so the budget bounds both memory and the disk space that they need.
    """

    __slots__ = ("_reserve", "bytes_max", "disk", "files", "lock", "used_bytes")

    def __init__(self, disk: Disk, files: OpenFiles, bytes_max: int) -> None:
        self.disk = disk
        self.files = files
        self.bytes_max = bytes_max
        self.used_bytes = 0
        self.lock = threading.Lock()
        """Guards `used_bytes` and the unwritten bytes of every tail. Never held during I/O."""
        self._reserve = disk if isinstance(disk, ReservedDisk) else None

    def available_bytes(self) -> int:
        """Return what is left of the budget: nothing, unless the reserve could make room for it on a full disk."""
        if self._reserve is not None and not self._reserve.is_filled:
            return 0
        return self.bytes_max - self.used_bytes

    def write(self, topic: str, file: OpenFile, data: Buffer, position: int) -> None:
        """Write acknowledged records. On a full disk, even those of clients may use half of the reserve."""
        if self._reserve is None:
            self.disk.write(file.fd, [data], position)
        else:
            protected = min(protected_share(topic), PROTECTED_FROM_GROUPS)
            self._reserve.write_protecting(protected, file.fd, [data], position)


class LogTail:
    """The unwritten and unsynced batches of one log. `unsynced` belongs to the loop; any thread may read the rest."""

    __slots__ = ("_data", "_position", "_segment", "_tails", "_topic", "_writing", "unsynced")

    def __init__(self, tails: Tails, topic: str) -> None:
        self._tails = tails
        self._topic = topic
        self.unsynced: list[Chunk] = []
        """The chunks from the log's durable offset to its end."""
        self._data = bytearray()
        """The unwritten bytes, which are whole batches from `_position` of `_segment` on."""
        self._position = 0
        self._segment: Segment | None = None
        self._writing = threading.Lock()

    @property
    def has_unwritten(self) -> bool:
        return self._segment is not None

    def flushed(self, chunk: Chunk) -> None:
        """Remove the first unsynced chunk, and keep its bytes if the flush did not write them to the segment."""
        del self.unsynced[:1]
        if not chunk.deferred:
            return
        with self._tails.lock:
            if self._segment is None:
                self._segment, self._position = chunk.segment, chunk.position
            if self._segment is not chunk.segment or self._position + len(self._data) != chunk.position:
                raise InvariantError(
                    f"{chunk.segment.path}: the chunk at byte {chunk.position} does not continue the tail"
                )
            for batch in chunk.buffers:
                self._data += batch
            self._tails.used_bytes += block_bytes(chunk.position, chunk.size)

    # --- writing: not on the loop, unless nothing is unwritten ---

    def write(self) -> None:
        """Write the unwritten bytes to their segment, without a sync. Raises `OSError`, and then keeps them."""
        if self._segment is None:
            return
        tails = self._tails
        with self._writing:
            with tails.lock:
                segment, position, size = self._segment, self._position, len(self._data)
            if segment is None:
                return
            file = tails.files.get(segment.path)
            for at in range(0, size, _WRITE_BYTES):
                data = self._data[at : min(at + _WRITE_BYTES, size)]
                tails.write(self._topic, file, data, position + at)
            self._release(size)

    def discard(self) -> None:
        """Drop the unwritten bytes of a removed log, after any write in progress: another log may get its paths."""
        with self._writing:
            self._release(len(self._data))

    def _release(self, size: int) -> None:
        with self._tails.lock:
            self._tails.used_bytes -= block_bytes(self._position, size)
            self._data = self._data[size:]
            self._position += size
            if not self._data:
                self._segment = None

    # --- reading durable batches ---

    def file_bytes(self, segment: Segment, size: int) -> int:
        """Return how many of the segment's first `size` durable bytes are in its file."""
        with self._tails.lock:
            return min(size, self._position) if segment is self._segment else size

    def split(self, segment: Segment, start: int, stop: int) -> tuple[int, bytes]:
        """Return how many of the segment's bytes [start, stop) to read from its file, and a copy of the rest."""
        if segment is self._segment:
            with self._tails.lock:
                position = self._position
                if segment is self._segment and stop > position:
                    rest = bytes(memoryview(self._data)[max(start - position, 0) : stop - position])
                    return max(position - start, 0), rest
        return stop - start, b""

    def slices(self, segment: Segment, file: OpenFile, start: int, stop: int) -> list[FileSlice | bytes]:
        """Return the parts of a response for the segment's bytes [start, stop)."""
        length, rest = self.split(segment, start, stop)
        parts: list[FileSlice | bytes] = [FileSlice(file, start, length)] if length else []
        if rest:
            parts.append(rest)
        return parts

    # --- reading batches that other replicas may have committed before this disk has them (ADR 62) ---

    def unsynced_batches(self, offset: int, upto: int) -> Iterator[tuple[BatchHeader, memoryview]]:
        """Yield the unsynced batches that end after `offset` and at or before `upto`. Do not await meanwhile."""
        for chunk in self.unsynced:
            for batch in islice(chunk.buffers, bisect_right(chunk.buffers, offset, key=_next_offset), None):
                header = parse_header(batch)
                if header.next_offset > upto:
                    return
                yield header, memoryview(batch)

    def extend(self, read: LogRead, max_bytes: int, upto: int) -> LogRead:
        """Return a `read` that reached the durable end, continued into the unsynced batches within its limits."""
        batches: list[memoryview] = []
        size, first, end, has_empty = read.bytes, read.first_base_offset, read.next_offset, read.has_empty
        for header, batch in self.unsynced_batches(end, upto):
            if not size:
                first = header.base_offset
            elif size + len(batch) > max_bytes:
                break
            batches.append(batch)
            size, end, has_empty = size + len(batch), header.next_offset, has_empty or not header.record_count
        if not batches:
            return read
        data = b"".join(batches)
        result = LogRead((*read.slices, data), size, first, end, None if read.bytes else data)
        result.has_empty = has_empty
        return result


class SegmentView:
    """A `Readable` of a segment's durable bytes, whether they are in its file or in the log's tail. Any thread."""

    __slots__ = ("_read_file", "_segment", "_tail")

    def __init__(self, tail: LogTail, segment: Segment, read_file: Read) -> None:
        self._tail = tail
        self._segment = segment
        self._read_file = read_file

    def read(self, length: int, position: int) -> bytes:
        in_file, rest = self._tail.split(self._segment, position, position + length)
        data = self._read_file(in_file, position) if in_file else b""
        return data + rest if len(data) == in_file else data


def _next_offset(batch: Buffer) -> int:
    return parse_header(batch).next_offset
