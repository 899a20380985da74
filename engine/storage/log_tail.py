"""The end of a log that is in memory, and the only code that joins it with the segment files (ADR 70).

    segment file │ unwritten: durable in the write-ahead log │ unsynced: queued, or in a flush │
                                                       durable_offset                     end_offset

Every write to a log's files first writes its unwritten bytes. So these belong to one segment, and files have no holes.
"""

import os
import threading
from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from itertools import islice

# A module, not names: its .pxd file binds the same names to C when compiled.
import engine.storage.read_plan as read_plan
from engine.base.errors import InvariantError
from engine.storage.chunk import Chunk
from engine.storage.config import KIB
from engine.storage.disk import Buffer, Disk, error_of
from engine.storage.open_files import OpenFile, OpenFiles
from engine.storage.read_plan import LogRead, Read
from engine.storage.reserve import PROTECTED_FROM_GROUPS, ReservedDisk, protected_share
from engine.storage.segment import Segment
from engine.wire.batch_header import BatchHeader, parse_header

_BLOCK_BYTES = 4 * KIB


def block_bytes(position: int, size: int) -> int:
    """Return the disk space that a file of `position` bytes needs for `size` more."""
    return size + -(position + size) % _BLOCK_BYTES - -position % _BLOCK_BYTES


class Tails:
    """The budget and resources that the tails of one shard share.

    Unwritten bytes count as their `block_bytes`, so the budget bounds the disk space that they need, and their
    memory to within a block per log.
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

    def write(self, topic: str, file: OpenFile, buffers: list[bytes], position: int) -> None:
        """Write acknowledged records. On a full disk, even those of clients may use half of the reserve."""
        if self._reserve is None:
            self.disk.write(file.fd, buffers, position)
        else:
            protected = min(protected_share(topic), PROTECTED_FROM_GROUPS)
            self._reserve.write_protecting(protected, file.fd, buffers, position)


class LogTail:
    """The unwritten and unsynced batches of one log. `unsynced` belongs to the loop; any thread may read the rest."""

    __slots__ = ("_end", "_parts", "_positions", "_segment", "_tails", "_topic", "_writing", "unsynced")

    def __init__(self, tails: Tails, topic: str) -> None:
        self._tails = tails
        self._topic = topic
        self.unsynced: list[Chunk] = []
        """The chunks from the log's durable offset to its end."""
        self._parts: list[bytes] = []
        """The unwritten bytes of `_segment`, one part per chunk."""
        self._positions = [0]
        """The positions of the first parts. A read adds the others."""
        self._end = 0
        self._segment: Segment | None = None
        self._writing = threading.Lock()

    @property
    def has_unwritten(self) -> bool:
        return self._segment is not None

    def flushed(self, chunk: Chunk) -> None:
        """Remove the first unsynced chunk, and keep its bytes if they are deferred. Hold `Tails.lock`."""
        del self.unsynced[:1]
        if chunk.deferred is None:
            return
        if self._segment is None:
            self._segment, self._positions = chunk.segment, [chunk.position]
        elif self._segment is not chunk.segment or self._end != chunk.position:
            raise InvariantError(f"{chunk.segment.path}: byte {chunk.position} does not continue the tail")
        self._parts.append(chunk.deferred)
        self._end = chunk.position + chunk.size
        self._tails.used_bytes += block_bytes(chunk.position, chunk.size)

    # --- writing: not on the loop, unless nothing is unwritten ---

    def write(self) -> None:
        """Write the unwritten bytes to their segment, without a sync. Raises `OSError`, and then keeps them."""
        if self._segment is None:
            return
        tails = self._tails
        with self._writing:
            with tails.lock:
                segment, position, end, parts = self._segment, self._positions[0], self._end, self._parts[:]
            if segment is not None:
                tails.write(self._topic, tails.files.get(segment.path), parts, position)
                self._release(len(parts), end)

    def close(self) -> None:
        """Write the tail of a removed log if possible, and never again: another log may get its paths."""
        if error_of(self.write) is not None:
            with self._writing:
                self._release(len(self._parts), self._end)

    def _release(self, count: int, end: int) -> None:
        with self._tails.lock:
            start = self._positions[0]
            self._tails.used_bytes -= block_bytes(start, end - start)
            del self._parts[:count]
            self._positions = [end]
            if not self._parts:
                self._segment = None

    # --- reading durable batches ---

    def file_bytes(self, segment: Segment, size: int) -> int:
        """Return how many of the segment's first `size` durable bytes are in its file."""
        if segment is not self._segment:
            return size
        with self._tails.lock:
            return min(size, self._positions[0]) if segment is self._segment else size

    def split(self, segment: Segment, start: int, stop: int) -> tuple[int, bytes]:
        """Return how many of the segment's bytes [start, stop) to read from its file, and the rest."""
        with self._tails.lock:
            positions = self._positions
            if segment is not self._segment or stop <= positions[0]:
                return stop - start, b""
            for part in self._parts[len(positions) - 1 :]:
                positions.append(positions[-1] + len(part))
            split = max(start, positions[0])
            first = bisect_right(positions, split) - 1
            parts, at = self._parts[first : bisect_left(positions, stop)], positions[first]
        return split - start, b"".join(parts)[split - at : stop - at]

    def view(self, segment: Segment, file: OpenFile) -> "OpenFile | TailFile":
        """Return a reader of the segment's bytes that are durable by now, given its `file`."""
        return TailFile(self, segment, file) if segment is self._segment else file

    def add_slices(
        self, slices: list[read_plan.FileSlice], segment: Segment, file: OpenFile, start: int, stop: int
    ) -> None:
        """Add the segment's bytes [start, stop) to the `slices` of a read."""
        split = max(start, self.file_bytes(segment, stop))
        if start < split:
            slices.append(read_plan.FileSlice(file, start, split - start))
        if split < stop:
            slices.append(TailSlice(TailFile(self, segment, file), split, stop - split))  # type: ignore[arg-type]  # it has what `TailSlice` uses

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


class TailFile:
    """The reads of an `OpenFile`, continued into the log's tail. Bytes may move to the file between two reads."""

    __slots__ = ("_file", "_segment", "_tail", "readers")

    def __init__(self, tail: LogTail, segment: Segment, file: OpenFile) -> None:
        self._tail = tail
        self._segment = segment
        self._file = file
        self.readers = file.readers

    def read(self, length: int, position: int) -> bytes:
        return self._read(self._file.read, length, position)

    def read_cached(self, length: int, position: int) -> bytes:
        return self._read(self._file.read_cached, length, position)

    def read_resident(self, length: int, position: int) -> bytes:
        return self.read_cached(length, position)

    def load(self, length: int, position: int) -> None:
        self._file.load(length, position)

    def _read(self, read_file: Read, length: int, position: int) -> bytes:
        in_file, rest = self._tail.split(self._segment, position, position + length)
        if not in_file:
            return rest
        data = read_file(in_file, position)
        return data + rest if len(data) == in_file else data


class TailSlice(read_plan.FileSlice):
    """A slice of a `TailFile`. It is copied only while it is sent, so waiting responses take no memory."""

    __slots__ = ()

    def require_cached(self) -> None:
        """Do nothing: each read checks the part that has moved to the file."""

    def confirm(self) -> None:
        """Do nothing, as in `require_cached`."""

    def send_cached(self, socket: int, offset: int, count: int) -> int | None:
        data = self.read_cached(offset, count)
        return None if data is None else os.write(socket, data)


def _next_offset(batch: Buffer) -> int:
    return parse_header(batch).next_offset
