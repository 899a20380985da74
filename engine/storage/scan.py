"""Iteration over the batches of a segment file that may be corrupt."""

from bisect import bisect_left
from collections.abc import Callable, Iterator
from typing import Protocol

from engine.storage.errors import CorruptFile
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex
from engine.wire.batch_header import (
    CODEC_MAX,
    HEADER_BYTES,
    LOG_OVERHEAD_BYTES,
    MAGIC,
    BatchHeader,
    crc_matches,
    parse_header,
)
from engine.wire.records import newest_timestamp

WINDOW_BYTES = 1024 * 1024
OFFSET_MAX = 2**63 - 1


class Readable(Protocol):
    """A source of segment bytes, possibly for only part of the segment."""

    def read(self, length: int, position: int, /) -> bytes:
        """Up to `length` bytes from `position`; fewer only at the end."""


class CachedView:
    """A file as a `Readable` for the event loop: it raises `NotCached` instead of waiting."""

    def __init__(self, read_cached: Callable[[int, int], bytes]) -> None:
        self.read = read_cached


def plausible(header: BatchHeader, offset_min: int) -> bool:
    """Return whether the header's fields are valid for a stored batch at or after `offset_min`."""
    return (
        header.magic == MAGIC
        and header.batch_length >= HEADER_BYTES - LOG_OVERHEAD_BYTES
        and header.base_offset >= offset_min
        and 0 <= header.last_offset_delta < OFFSET_MAX - header.base_offset
        and header.record_count >= 0
        and header.attributes & 7 <= CODEC_MAX
    )


def scan_headers(
    file: Readable, position: int, end: int, offset_min: int, verify_from: int
) -> Iterator[tuple[int, BatchHeader]]:
    """Yield (position, header) of each whole batch in [position, end); stop at the first bytes that are not a batch.

    A batch must have a plausible header, offsets at or above `offset_min` and above its predecessor's, and, from the
    position `verify_from` on, bytes that match its CRC. A header that `lacks_max_timestamp` gets that of its records.
    """
    window = b""
    window_at = position
    while end - position >= HEADER_BYTES:
        at = position - window_at
        if len(window) - at < HEADER_BYTES:
            window = file.read(min(WINDOW_BYTES, end - position), position)
            window_at, at = position, 0
            if len(window) < HEADER_BYTES:
                return
        header = parse_header(window, at)
        total = header.batch_length + LOG_OVERHEAD_BYTES
        if not plausible(header, offset_min) or position + total > end:
            return
        if position >= verify_from or header.lacks_max_timestamp:
            if len(window) - at < total:
                window = file.read(min(max(WINDOW_BYTES, total), end - position), position)
                window_at, at = position, 0
            if position >= verify_from and not crc_matches(window, at, header):
                return
            header.max_timestamp = newest_timestamp(memoryview(window)[at : at + total], header)
        yield position, header
        offset_min = header.next_offset
        position += total


def largest_timestamp(file: Readable, index: SegmentIndex, end: int) -> tuple[int, int]:
    """Return the largest timestamp in positions [0, end) and the base offset of the first batch with it, or
    (-1, -1).

    `index` must cover at least these batches. At most two of its intervals are read.
    """
    final = bisect_left(index.positions, end) - 1
    if final < 0:
        return NO_TIMESTAMP, -1
    before = index.timestamps[final]
    last = _largest(file, index.positions[final], end, index.offsets[final])
    if last[0] > before:
        return last
    entry = bisect_left(index.timestamps, before)
    if before == NO_TIMESTAMP or entry == 0:
        return last
    start = index.positions[entry - 1]
    return _largest(file, start, index.positions[entry], index.offsets[entry - 1])


def _largest(file: Readable, start: int, end: int, offset_min: int) -> tuple[int, int]:
    largest = (NO_TIMESTAMP, -1)
    for _, header in scan_headers(file, start, end, offset_min, end):
        if header.max_timestamp > largest[0]:
            largest = (header.max_timestamp, header.base_offset)
    return largest


def scan_batches(file: Readable, position: int, end: int) -> Iterator[tuple[int, BatchHeader, memoryview]]:
    """Yield (position, header, bytes) for each whole batch in [position, end), up to the first invalid
    header.

    CRCs are not checked: use `checked_batches` for data that is copied, replayed or rewritten. Each
    memoryview keeps its read-ahead buffer alive.
    """
    window = memoryview(b"")
    window_at = position
    while end - position >= HEADER_BYTES:
        at = position - window_at
        if len(window) - at < HEADER_BYTES:
            window = memoryview(file.read(min(WINDOW_BYTES, end - position), position))
            window_at, at = position, 0
            if len(window) < HEADER_BYTES:
                return
        header = parse_header(window, at)
        total = header.batch_length + LOG_OVERHEAD_BYTES
        if not plausible(header, 0) or position + total > end:
            return
        if len(window) - at < total:
            window = memoryview(file.read(min(max(WINDOW_BYTES, total), end - position), position))
            window_at, at = position, 0
            if len(window) < total:
                return
        yield position, header, window[at : at + total]
        position += total


def checked_batches(
    file: Readable, position: int, end: int, *, name: str, offset_min: int, offset_end: int
) -> Iterator[tuple[int, BatchHeader, memoryview]]:
    """Yield the batches of a range that must hold only whole batches, verifying CRCs and that offsets ascend
    within bounds.

    Raises `CorruptFile` with `name` and the position. Fields outside the CRC (offset, epoch) are only checked
    for plausibility.
    """
    for at, header, batch in scan_batches(file, position, end):
        if not offset_min <= header.base_offset <= header.last_offset < offset_end:
            raise CorruptFile(
                f"{name}: the batch at byte {at} has offsets {header.base_offset} to {header.last_offset}, "
                f"outside {offset_min} to {offset_end}"
            )
        if not crc_matches(batch, 0, header):
            raise CorruptFile(
                f"{name}: the batch of offset {header.base_offset} at byte {at} does not match its checksum"
            )
        yield at, header, batch
        offset_min = header.next_offset
        position = at + header.total_bytes
    if position != end:
        raise CorruptFile(f"{name}: no batch at byte {position} of {end}")
