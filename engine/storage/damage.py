"""Corrupt ranges of a segment: the offsets that cannot be read, and their byte range in the file.

The intact batches before and after such a range are still served. The segment is not truncated, because it
may be the last copy.
"""

from collections.abc import Iterable, Iterator
from hashlib import shake_128
from typing import NamedTuple

from engine.storage.errors import UnreadableFile
from engine.storage.scan import WINDOW_BYTES, Readable, plausible, scan_headers
from engine.wire.batch_header import (
    HEADER_BYTES,
    LOG_OVERHEAD_BYTES,
    MAGIC,
    BatchHeader,
    crc_matches,
    parse_header,
)

_MAGIC_AT = 16
_MAGIC = bytes([MAGIC])
_BLOCK_BYTES = 4096
_FILLER = bytes(byte | 0x80 for byte in shake_128().digest(_BLOCK_BYTES))
"""The substitute for an unreadable block. Zeros could be its true content, which would pass the checksum."""
_FAILURES_PER_READ_MAX = 16
"""A failed read can take seconds, so the blocks after this many count as unreadable without an attempt."""


class Damage(NamedTuple):
    """A corrupt range of a segment: the offsets [start, end), at the file's bytes [position, stop)."""

    start: int
    end: int
    position: int
    stop: int


class Unreadable(Damage):
    """Damage from a read error. The error may pass, so it is tested again, and never saved in a checkpoint."""

    __slots__ = ()

    def __eq__(self, other: object) -> bool:
        """Differ from corruption of the same range, which it becomes when the disk remaps the block."""
        return isinstance(other, Unreadable) and tuple(self) == tuple(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = Damage.__hash__


def is_unreadable(damage: Iterable[Damage]) -> bool:
    """Return whether any of the damage is from a read error."""
    return any(isinstance(part, Unreadable) for part in damage)


class MaskedFile:
    """A file whose unreadable blocks read as corrupt bytes, so that a scan finds the batches that they affect."""

    def __init__(self, file: Readable) -> None:
        self._file = file
        self._bad: set[int] = set()

    def read(self, length: int, position: int) -> bytes:
        blocks = _blocks(position, position + length)
        if not self._bad or self._bad.isdisjoint(blocks):
            try:
                return self._file.read(length, position)
            except UnreadableFile:
                pass
        parts, failures = [], 0
        for block in blocks:
            if block not in self._bad and failures < _FAILURES_PER_READ_MAX:
                try:
                    parts.append(self._file.read(_BLOCK_BYTES, block))
                    continue
                except UnreadableFile:
                    failures += 1
            self._bad.add(block)
            parts.append(_FILLER)
        return b"".join(parts)[position - blocks.start :][:length]

    def classify(self, damage: Damage) -> Damage:
        """Return `damage` as `Unreadable` if it includes an unreadable block."""
        return damage if self._bad.isdisjoint(_blocks(damage.position, damage.stop)) else Unreadable(*damage)


def _blocks(start: int, end: int) -> range:
    return range(start - start % _BLOCK_BYTES, end, _BLOCK_BYTES)


def describe(path: str, damage: Damage) -> str:
    return (
        f"{path} is damaged on disk from byte {damage.position} to {damage.stop}: "
        f"offsets {damage.start} to {damage.end} cannot be read"
    )


def merged(known: Iterable[Damage], detected: Iterable[Damage]) -> tuple[Damage, ...]:
    """Combine newly found damage with known damage that it does not overlap, since a scan cannot detect
    missing bytes.
    """
    detected = tuple(detected)
    unseen = [
        old for old in known if not any(new.start < old.end and old.start < new.end for new in detected)
    ]
    return tuple(sorted((*detected, *unseen)))


def scan_for_damage(
    file: Readable, size: int, *, base_offset: int, next_offset: int
) -> Iterator[tuple[int, BatchHeader] | Damage]:
    """Yield the intact batches and the damage in a segment's first `size` bytes, which should hold
    [base_offset, next_offset).
    """
    position, offset = 0, base_offset
    while position < size:
        for at, header in scan_headers(file, position, size, offset, 0):
            if header.next_offset > next_offset or (
                header.base_offset > offset and _has_corrupt_offset(file, at, size, header, offset)
            ):
                break
            yield at, header
            position, offset = at + header.total_bytes, header.next_offset
        if position < size:
            intact = next_intact(file, position, size, offset, next_offset)
            if intact is None:
                yield Damage(offset, next_offset, position, size)
                return
            yield Damage(offset, intact[1].base_offset, position, intact[0])
            position, offset = intact[0], intact[1].base_offset


def _has_corrupt_offset(file: Readable, position: int, size: int, header: BatchHeader, offset: int) -> bool:
    """Return whether an apparent gap after `offset` is really a corrupt base offset, which no CRC covers.

    After a true gap left by compaction, the next batch starts at or after this batch's stated end.
    """
    next_position = position + header.total_bytes
    next_bytes = file.read(HEADER_BYTES, next_position) if size - next_position >= HEADER_BYTES else b""
    if len(next_bytes) < HEADER_BYTES:
        return False
    next_header = parse_header(next_bytes)
    return offset + header.last_offset_delta < next_header.base_offset < header.next_offset


def next_intact(
    file: Readable, position: int, size: int, offset_min: int, offset_end: int
) -> tuple[int, BatchHeader] | None:
    """Return (position, header) of the first intact batch after the damaged one at `position`, or None.

    If the damaged batch's length leads to an intact batch, that one is returned. Otherwise every byte
    position is tried.
    """
    header = _header_at(file, position, size, offset_min, offset_end)
    if header is not None:
        next_position = position + header.total_bytes
        next_header = _header_at(file, next_position, size, offset_min, offset_end)
        if next_header is not None and _is_intact(file, next_position, next_header):
            return next_position, next_header
    position += 1
    while size - position >= HEADER_BYTES:
        window = file.read(min(WINDOW_BYTES, size - position), position)
        at = window.find(_MAGIC, _MAGIC_AT) - _MAGIC_AT
        while 0 <= at <= len(window) - HEADER_BYTES:
            header = parse_header(window, at)
            if _fits(header, position + at, size, offset_min, offset_end) and _is_intact(
                file, position + at, header
            ):
                return position + at, header
            at = window.find(_MAGIC, at + _MAGIC_AT + 1) - _MAGIC_AT
        position += max(len(window) - HEADER_BYTES + 1, 1)
    return None


def _header_at(
    file: Readable, position: int, size: int, offset_min: int, offset_end: int
) -> BatchHeader | None:
    data = file.read(HEADER_BYTES, position) if size - position >= HEADER_BYTES else b""
    if len(data) < HEADER_BYTES:
        return None
    header = parse_header(data)
    return header if _fits(header, position, size, offset_min, offset_end) else None


def _fits(header: BatchHeader, position: int, size: int, offset_min: int, offset_end: int) -> bool:
    return (
        plausible(header, offset_min)
        and header.next_offset <= offset_end
        and position + header.batch_length + LOG_OVERHEAD_BYTES <= size
    )


def _is_intact(file: Readable, position: int, header: BatchHeader) -> bool:
    data = file.read(header.total_bytes, position)
    return len(data) == header.total_bytes and crc_matches(data, 0, header)
