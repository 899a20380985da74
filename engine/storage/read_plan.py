"""Location of the byte ranges for a read, using the sparse index and one small read. Compiled (`read_plan.pxd`)."""

import asyncio
import builtins
import struct
from collections.abc import Callable, Hashable
from functools import partial
from time import monotonic
from typing import Any, NamedTuple

# Modules, not names: their .pxd files bind the same names to C when compiled.
import engine.wire.batch_header as batch_header
import engine.wire.buffers as buffers
from engine.base import platform
from engine.storage.errors import CorruptFile
from engine.storage.open_files import SMALL_READ_BYTES, OpenFile
from engine.storage.readers import NotCached
from engine.storage.segment_index import SegmentIndex
from engine.wire.batch_header import HEADER_BYTES, LAST_OFFSET_DELTA_AT, LOG_OVERHEAD_BYTES

_OFFSET_LENGTH = struct.Struct(">qi")
# C numbers when compiled.
_HEADER_BYTES = HEADER_BYTES
_OVERHEAD_BYTES = LOG_OVERHEAD_BYTES
_LAST_DELTA_AT = LAST_OFFSET_DELTA_AT
_FIRST_WINDOW_BYTES = 4 * 1024
_WINDOW_BYTES = 64 * 1024
_SMALL_READ_BYTES = SMALL_READ_BYTES
COPIED_BYTES_MAX = 1 << 20
"""A larger read keeps its files even if descriptors are scarce: a response has few of them."""
CONFIRMED_S = 0.02
"""How long a slice that was found in the page cache is sent without another check."""

Read = Callable[[int, int], bytes]
"""`OpenFile.read` or `OpenFile.read_cached`."""


class FileSlice:
    """A byte range of an open file. It keeps the descriptor open even if the file is deleted or replaced."""

    __slots__ = ("_cached_until", "file", "length", "position")

    def __init__(self, file: OpenFile, position: int, length: int) -> None:
        self.file = file
        self.position = position
        self.length = length
        self._cached_until = 0.0

    def fileno(self) -> int:
        return self.file.fd

    def read(self) -> bytes:
        """Read the bytes into memory. Not on the event loop."""
        return self.file.read(self.length, self.position)

    def require_cached(self) -> None:
        """Raise `NotCached` unless the whole slice is in the page cache."""
        if not self.file.is_cached(self.length, self.position):
            raise self.file.miss(self.length, self.position)
        self.confirm()

    def confirm(self) -> None:
        """Note that the whole slice has just been found in the page cache."""
        self._cached_until = monotonic() + CONFIRMED_S

    def _is_confirmed(self) -> bool:
        return self._cached_until > 0 and monotonic() < self._cached_until

    # As a part of a response (`engine.net.output.FilePart`).

    def read_cached(self, offset: int, count: int) -> bytes | None:
        if self._is_confirmed():
            return self.file.read_resident(count, self.position + offset)
        try:
            return self.file.read_cached(count, self.position + offset)
        except NotCached:
            return None

    def send_cached(self, socket: int, offset: int, count: int) -> int | None:
        if not self._is_confirmed() and not self.file.is_cached(count, self.position + offset):
            return None
        try:
            return platform.send_file(socket, self.file.fd, self.position + offset, count)
        except BlockingIOError:
            raise
        except OSError as error:
            self.file.raise_read_error(error)

    def load(self, client: Hashable, offset: int, count: int) -> "asyncio.Future[None]":
        assert self.file.readers is not None
        return self.file.readers.run(client, partial(self.file.load, count, self.position + offset))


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
        """`FileSlice`s, and bytes for what was copied or is not on the disk yet."""
        self.bytes = size
        self.first_base_offset = first_base_offset
        self.next_offset = next_offset
        self.data = data
        """All bytes, if they have already been read."""
        self.has_empty = False
        """Whether `check_headers` found a batch without records."""

    def read(self) -> builtins.bytes:
        """All bytes, copied into memory. On the event loop, only after `copy_cached`."""
        if self.data is not None:
            return self.data
        return b"".join([part.read() if isinstance(part, FileSlice) else part for part in self.slices])

    def copy_cached(self) -> None:
        """Copy the bytes to `data`. Raises `NotCached`, `OSError`, or `CorruptFile` if a file is too short."""
        if self.data is None:
            self.data = b"".join(
                [
                    part.file.read_cached(part.length, part.position) if isinstance(part, FileSlice) else part
                    for part in self.slices
                ]
            )
        if len(self.data) != self.bytes:
            raise self._unexpected_data(len(self.data))

    def release_files(self) -> None:
        """Replace the slices with a copy of their bytes. Raises the errors of `copy_cached`."""
        self.copy_cached()
        self.slices = (self.data,)

    def check_headers(self) -> None:
        """Compare each batch's offsets and length with its neighbours'; records are not read.

        Raises `CorruptFile`, or `NotCached` if any of the bytes are not in the page cache.
        """
        if self.data is None and self.bytes <= _SMALL_READ_BYTES and len(self.slices) == 1:
            self.copy_cached()
            part = self.slices[0]
            part.confirm()
        offset = self.first_base_offset
        if self.data is not None:
            position, offset, self.has_empty = batch_header.scan_headers(
                self.data, 0, offset, self.next_offset
            )
            if position != self.bytes:
                raise self._unexpected_data(position)
            return
        for part in self.slices:
            part.require_cached()
            position, end = part.position, part.position + part.length
            window = _FIRST_WINDOW_BYTES
            while position < end:
                data = part.file.read_resident(min(window, end - position), position)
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


def locate(read: Read, index: SegmentIndex, interval_bytes: int, end: int, offset: int) -> BatchPosition:
    """Return the first batch before position `end` that holds or follows `offset`, or `BatchPosition(end,
    offset, 0)`. If a damaged header ends the search, return its position with a size of 0.

    It reads at most from one index entry to the next.
    """
    entry = index.entry_for_offset(offset)
    position, offset_min = (index.positions[entry], index.offsets[entry]) if len(index.positions) else (0, 0)
    # The next entry's batch starts above `offset`, so it is the result if no earlier batch matches.
    next_entry = entry + 1 if entry + 1 < len(index.positions) else -1
    if next_entry >= 0 and index.positions[next_entry] < end:
        fallback = BatchPosition(index.positions[next_entry], index.offsets[next_entry], 0)
    else:
        fallback = BatchPosition(end, offset, 0)
    last_position, base_offset, total = position, offset_min, 0
    window_bytes = interval_bytes + _HEADER_BYTES
    while position < fallback.position:
        window = read(min(window_bytes, end - position), position)
        window_bytes = _WINDOW_BYTES  # the index is coarse
        at = 0
        size = len(window)
        while size - at >= _HEADER_BYTES:
            last_position = position + at
            total = buffers.read_i32(window, at + 8) + _OVERHEAD_BYTES
            # A base offset below the previous batch's end is corrupt; use the expected offset instead.
            base_offset = max(buffers.read_i64(window, at), offset_min)
            last_delta = buffers.read_i32(window, at + _LAST_DELTA_AT)
            if base_offset >= offset - last_delta:
                return BatchPosition(last_position, base_offset, total)
            if total < _HEADER_BYTES:
                return BatchPosition(last_position, base_offset, 0)
            offset_min = base_offset + last_delta + 1
            at += total
        if at == 0:
            break
        position += at
    # A length that does not lead to the next known batch is damaged: the reader checks headers and finds out.
    return fallback if position == fallback.position else BatchPosition(last_position, base_offset, 0)


def batch_at(read: Read, position: int) -> BatchPosition:
    """Return the batch that starts at `position`. Raises `CorruptFile` if its header is invalid."""
    data = read(HEADER_BYTES, position)
    if len(data) < HEADER_BYTES:
        raise _invalid_batch_error(position)
    base_offset, length = _OFFSET_LENGTH.unpack_from(data)
    return BatchPosition(position, base_offset, length + LOG_OVERHEAD_BYTES)


def boundary_within(read: Read, start: int, end: int, budget: int, first: bool) -> tuple[int, int, bytes]:  # noqa: FBT001  # C has no keyword-only arguments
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
            size = min(max(stop - position, 0), _FIRST_WINDOW_BYTES if position == start else _WINDOW_BYTES)
            window = read(min(size + _HEADER_BYTES, end - position), position)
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
