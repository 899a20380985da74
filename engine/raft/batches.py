"""Splits and validates the record batches that replicas send each other; pure."""

from collections.abc import Callable

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.wire.batch_header as batch_header
from engine.raft.entries import Run
from engine.wire.batch_header import (
    HEADER_BYTES,
    LOG_OVERHEAD_BYTES,
    MAGIC,
    BatchHeader,
)
from engine.wire.empty_batches import empty_batches

Buffer = bytes | bytearray | memoryview
Batches = list[tuple[BatchHeader, memoryview]]

# C numbers when compiled.
_HEADER_BYTES, _OVERHEAD_BYTES, _MAGIC = HEADER_BYTES, LOG_OVERHEAD_BYTES, MAGIC


def split_run(payload: memoryview, run: Run) -> Batches | None:
    """Split `payload` into the batches of `run`, or return None if its offsets, term or size do not match."""
    batches = split(payload, run.base_offset)
    if not batches or len(payload) != run.bytes:
        return None
    for header, _ in batches:
        if header.leader_epoch != run.term:
            return None
    return batches if header.base_offset + header.last_offset_delta + 1 == run.next_offset else None


def split(payload: memoryview, offset_min: int, checked: bool = False) -> Batches | None:  # noqa: FBT001, FBT002  # C functions have no keyword-only arguments
    """Split `payload` into consecutive batches from `offset_min` on, or return None if any is invalid.

    With `checked`, checksums are not verified again.
    """
    batches: Batches = []
    at = 0
    end = len(payload)
    while at < end:
        if end - at < _HEADER_BYTES:
            return None
        header = batch_header.parse_header(payload, at)
        size = header.batch_length + _OVERHEAD_BYTES
        if (
            header.magic != _MAGIC
            or size < _HEADER_BYTES
            or at + size > end
            or header.base_offset < offset_min
            or header.last_offset_delta < 0
            or not (checked or batch_header.crc_matches(payload, at, header))
        ):
            return None
        batches.append((header, payload if size == end else payload[at : at + size]))
        offset_min = header.base_offset + header.last_offset_delta + 1
        at += size
    return batches


def find_mismatch(
    payload: memoryview, offset: int, term_at: Callable[[int], int], *, end: int
) -> tuple[int, int, int] | None:
    """Return (first offset, next offset, bytes) of the first batch whose offset or term is corrupt; no checksum covers them.

    `payload` was read from `offset` on, and the next batch in the log starts at `end`. Compaction leaves gaps, whatever the
    topic's policy is today, so a gap alone is no corruption. A batch with a corrupt offset overlaps one of its neighbors.
    """
    at = 0
    before: tuple[int, int, int] | None = None
    """The expected offsets and the size of the previous batch, if it follows a gap."""
    while len(payload) - at >= HEADER_BYTES:
        header = batch_header.parse_header(payload, at)
        expected = (offset, offset + header.last_offset_delta + 1, header.total_bytes)
        # An empty batch may stand for several removed ones, and so start before the requested offset.
        if header.base_offset < offset and (at or header.record_count or header.next_offset <= offset):
            if before is None or header.base_offset == before[1]:
                return before or expected
            # Either may be corrupt: report the span of both.
            return before[0], min(expected[1], end), before[2] + header.total_bytes
        if header.base_offset > offset and header.next_offset > end:
            return expected
        if header.leader_epoch != term_at(header.base_offset):
            return header.base_offset, header.next_offset, header.total_bytes
        before = expected if header.base_offset > offset else None
        offset = header.next_offset
        at += header.total_bytes
    return None


def has_removed_records(batches: Batches, run: Run) -> bool:
    missing = run.next_offset - run.base_offset
    for header, _ in batches:
        missing -= header.record_count
    return missing > 0


def starting_at(batches: Batches, offset: int) -> Batches:
    """Return the batches from `offset` on. An empty batch that spans `offset` is shortened to start there."""
    kept: Batches = []
    for header, batch in batches:
        if header.base_offset >= offset:
            kept.append((header, batch))
        elif header.next_offset > offset and not header.record_count:
            fillers = empty_batches(offset, header.next_offset, header.leader_epoch)
            kept += [(batch_header.parse_header(filler), memoryview(filler)) for filler in fillers]
    return kept
