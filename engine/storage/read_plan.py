"""Location of the byte ranges for a read, using the sparse index and one small read. Compiled (`read_plan.pxd`)."""

import builtins
import struct
from typing import Any, NamedTuple

# Modules, not names: their .pxd files bind the same names to C when compiled.
import engine.wire.batch_header as batch_header
import engine.wire.buffers as buffers
from engine.storage.errors import CorruptFile
from engine.storage.open_files import OpenFile
from engine.storage.segment_index import SegmentIndex
from engine.wire.batch_header import HEADER_BYTES, LAST_OFFSET_DELTA_AT, LOG_OVERHEAD_BYTES

_OFFSET_LENGTH = struct.Struct(">qi")
_I32 = struct.Struct(">i")
# C numbers when compiled.
_HEADER_BYTES = HEADER_BYTES
_OVERHEAD_BYTES = LOG_OVERHEAD_BYTES
_FIRST_WINDOW_BYTES = 4 * 1024
_WINDOW_BYTES = 64 * 1024
_SMALL_READ_BYTES = 16 * 1024
"""Up to this size, a connection copies a slice instead of calling sendfile."""
COPIED_BYTES_MAX = 1 << 20
"""A larger read keeps its files even if descriptors are scarce: a response has few of them."""


class FileSlice:
    """A byte range of an open file. It keeps the descriptor open even if the file is deleted or replaced."""

    __slots__ = ("file", "length", "position")

    def __init__(self, file: OpenFile, position: int, length: int) -> None:
        self.file = file
        self.position = position
        self.length = length

    def fileno(self) -> int:
        return self.file.fd

    def read(self) -> bytes:
        """Read the bytes into memory, for callers that cannot use sendfile."""
        return self.file.read(self.length, self.position)


class LogRead:
    """The file slices of the whole batches that a read returns. `bytes` is their size, and `next_offset` is
    where the next read starts.

    A fetch sends the slices verbatim, as Kafka does, and the client checks each batch's CRC. `check_headers`
    validates the offsets and lengths, which no CRC covers. Replication uses `checked`, so that corruption
    does not spread.
    """

    __slots__ = ("bytes", "data", "first_base_offset", "has_empty", "next_offset", "slices")

    def __init__(
        self,
        slices: tuple[FileSlice | builtins.bytes, ...],
        size: int,
        first_base_offset: int,
        next_offset: int,
        data: builtins.bytes | None = None,
    ) -> None:
        self.slices: tuple[Any, ...] = slices
        """`FileSlice`s, or just `data` if the read is a copy."""
        self.bytes = size
        self.first_base_offset = first_base_offset
        self.next_offset = next_offset
        self.data = data
        """All bytes, if they have already been read."""
        self.has_empty = False
        """Whether `check_headers` found a batch without records."""

    def read(self) -> builtins.bytes:
        """All bytes, copied into memory."""
        if self.data is not None:
            return self.data
        return b"".join([part.read() for part in self.slices])

    def release_files(self) -> None:
        """Replace the slices with a copy of their bytes. Raises `OSError`, or `CorruptFile` if a file is too short."""
        data = self.read()
        if len(data) != self.bytes:
            raise self._unexpected_data(len(data))
        self.data = data
        self.slices = (data,)

    def check_headers(self) -> None:
        """Compare each batch's offsets and length with its neighbours'; records are not read. Raises `CorruptFile`."""
        if self.data is None and self.bytes <= _SMALL_READ_BYTES and len(self.slices) == 1:
            part = self.slices[0]
            data = part.read()
            if len(data) == self.bytes:
                self.data = data
        offset = self.first_base_offset
        if self.data is not None:
            position, offset, self.has_empty = batch_header.scan_headers(
                self.data, 0, offset, self.next_offset
            )
            if position != self.bytes:
                raise self._unexpected_data(position)
            return
        for part in self.slices:
            position, end = part.position, part.position + part.length
            window = _FIRST_WINDOW_BYTES
            while position < end:
                data = part.file.read(min(window, end - position), position)
                passed, offset, has_empty = batch_header.scan_headers(data, 0, offset, self.next_offset)
                if has_empty:
                    self.has_empty = True
                if passed <= 0:
                    break
                # Of large batches only the headers are read; many small ones at once, which is cheaper than one by one.
                window = _HEADER_BYTES if passed > _WINDOW_BYTES else _WINDOW_BYTES
                position += passed
            if position != end:
                raise self._unexpected_data(position)

    def _unexpected_data(self, position: int) -> CorruptFile:
        return CorruptFile(
            f"damaged on disk: unexpected data at byte {position} of a read from offset {self.first_base_offset}"
        )

    def checked(self) -> builtins.bytes:
        """Return all bytes after verifying every batch's checksum. Raises `CorruptFile`."""
        data = self.read()
        at = 0
        while at < self.bytes:
            header = batch_header.parse_header(data, at) if len(data) - at >= HEADER_BYTES else None
            if header is None or not batch_header.crc_matches(data, at, header):
                raise CorruptFile(
                    f"damaged on disk: a batch does not match its checksum, at byte {at} of {self.bytes} read from offset {self.first_base_offset}"
                )
            at += header.total_bytes
        return data


class BatchPosition(NamedTuple):
    """A batch's file position, base offset and size. At the end of the searched range, the next position and offset."""

    position: int
    base_offset: int
    total_bytes: int


def locate(file: OpenFile, index: SegmentIndex, interval_bytes: int, end: int, offset: int) -> BatchPosition:
    """Return the first batch before position `end` that holds or follows `offset`, or `BatchPosition(end,
    offset, 0)`.

    It reads at most one index interval and a header.
    """
    entry = index.entry_for_offset(offset)
    position, offset_min = (index.positions[entry], index.offsets[entry]) if len(index.positions) else (0, 0)
    # The next entry's batch starts above `offset`, so it is the result if no earlier batch matches.
    next_entry = entry + 1 if entry + 1 < len(index.positions) else -1
    if next_entry >= 0 and index.positions[next_entry] < end:
        fallback = BatchPosition(index.positions[next_entry], index.offsets[next_entry], 0)
    else:
        fallback = BatchPosition(end, offset, 0)
    last = BatchPosition(position, offset_min, 0)
    while position < fallback.position:
        window = file.read(min(interval_bytes + HEADER_BYTES, end - position), position)
        at = 0
        size = len(window)
        while size - at >= HEADER_BYTES:
            base_offset, length = _OFFSET_LENGTH.unpack_from(window, at)
            total = length + LOG_OVERHEAD_BYTES
            # A base offset below the previous batch's end is corrupt; use the expected offset instead.
            base_offset = max(base_offset, offset_min)
            offset_min = base_offset + _I32.unpack_from(window, at + LAST_OFFSET_DELTA_AT)[0] + 1
            last = BatchPosition(position + at, base_offset, total)
            if offset_min > offset:
                return last
            if total < HEADER_BYTES:
                return BatchPosition(position + at, base_offset, 0)
            at += total
        if at == 0:
            break
        position += at
    # A length that does not lead to the next known batch is damaged: the reader checks headers and finds out.
    return fallback if position == fallback.position else last


def batch_at(file: OpenFile, position: int) -> BatchPosition:
    """Return the batch that starts at `position`. Raises `CorruptFile` if its header is invalid."""
    data = file.read(HEADER_BYTES, position)
    if len(data) < HEADER_BYTES:
        raise _invalid_batch_error(position)
    base_offset, length = _OFFSET_LENGTH.unpack_from(data)
    return BatchPosition(position, base_offset, length + LOG_OVERHEAD_BYTES)


def boundary_within(file: OpenFile, start: int, end: int, budget: int, first: bool) -> tuple[int, int, bytes]:  # noqa: FBT001  # C has no keyword-only arguments
    """Find the first batch from position `start` that does not fit in `budget` bytes. Raises
    `CorruptFile`.

    Return its position and base offset, or `end` and -1 if all fit, followed by the bytes already read from
    `start`. With `first`, the batch at `start` fits regardless of its size. Small batches share one read.
    """
    stop = start + budget
    position = window_at = start
    window = head = b""
    while position < end:
        if position - window_at + _HEADER_BYTES > len(window):
            window_at = position
            window = file.read(min(max(stop - position, 0), _FIRST_WINDOW_BYTES) + _HEADER_BYTES, position)
            if len(window) < _HEADER_BYTES:
                raise _invalid_batch_error(position)
            if position == start:
                head = window
        next_position = position + buffers.read_i32(window, position - window_at + 8) + _OVERHEAD_BYTES
        if (next_position > stop or position >= stop) and (position > start or not first):
            return position, buffers.read_i64(window, position - window_at), head
        if next_position <= position:
            raise _invalid_batch_error(position)
        position = next_position
    return end, -1, head


def _invalid_batch_error(position: int) -> CorruptFile:
    return CorruptFile(f"damaged on disk: no batch at byte {position}, where one is expected")
