"""Uploads a log range, which may span several files, as one object with its index and aborted transaction
list.

Every batch's checksum is verified first, because the object becomes the only copy after local retention.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import NamedTuple
from zlib import crc32

from engine.objectstore.errors import StoreError
from engine.objectstore.names import RemotePartition, SegmentName
from engine.objectstore.store import PART_BYTES, ObjectStore
from engine.storage.disk import HostDisk
from engine.storage.open_files import OpenFile
from engine.storage.scan import checked_batches
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex
from engine.tiered.manifest import Segment, encode_aborted
from engine.wire.batch_header import BatchHeader
from engine.wire.records import newest_timestamp

INDEX_INTERVAL_BYTES = 64 << 10
"""Minimum number of bytes between two entries of a segment's index."""
SEGMENT_BYTES = 128 << 20
"""The size of a typical segment; upload timeouts grow in proportion for larger ones."""


class Part(NamedTuple):
    """A run of whole batches in one of the log's files."""

    path: str
    inode: int
    """The file's inode, to detect that compaction has replaced the file at `path`."""
    position: int
    length: int


class Range(NamedTuple):
    """Offsets [start, end) of a log."""

    start: int
    end: int
    first_offset: int
    """Base offset of the first batch; below `start` if `start` is inside that batch."""
    parts: tuple[Part, ...]
    written_ms: int
    """The time of the last write, from which the range ages if no record has a timestamp."""
    aborted: Sequence[tuple[int, int, int]]
    """Aborted transactions as (producer ID, first offset, marker offset)."""
    archiver_term: int
    is_compacted: bool = False
    """Whether the log is compacted, so that the bytes at these offsets may differ between uploads."""
    shared_folder: str = ""
    """For a cloud topic, the key prefix of the shared objects that its placeholders reference; otherwise empty."""
    is_urgent: bool = False
    """Whether the upload is overdue or awaited, and may therefore compete with producers."""

    @property
    def length(self) -> int:
        return sum(part.length for part in self.parts)


class _SegmentSummary(NamedTuple):
    starts: SegmentIndex
    term: int
    base_timestamp: int
    max_timestamp: int
    checksum: int


async def upload(
    store: ObjectStore, partition: RemotePartition, log_range: Range, timeout_s: float
) -> Segment:
    """Upload a range with its index and aborted transactions, and return the segment. Raises `StoreError`, `CorruptFile`, `OSError`."""
    loop = asyncio.get_running_loop()
    files = await loop.run_in_executor(None, open_files, log_range)
    examined = await loop.run_in_executor(None, _summarize, files, log_range)
    size = log_range.length
    checksum = f"{examined.checksum:08x}" if log_range.is_compacted else ""
    name = SegmentName(
        log_range.start, log_range.end - 1, size, max(examined.term, 0), log_range.archiver_term, checksum
    )
    aborted = encode_aborted(log_range.aborted) if log_range.aborted else b""
    if aborted:
        await store.put(partition.aborted_key(name), aborted, timeout_s=timeout_s)
    await store.put(partition.index_key(name), examined.starts.encode(size), timeout_s=timeout_s)
    if size:
        await store.put_parts(partition.segment_key(name), _pieces(files, log_range), timeout_s=timeout_s)
    else:
        await store.put(partition.segment_key(name), b"", timeout_s=timeout_s)
    return dated_segment(name, examined.base_timestamp, examined.max_timestamp, log_range, len(aborted))


def dated_segment(
    name: SegmentName, first: int, newest: int, log_range: Range, aborted_bytes: int
) -> Segment:
    """Return the manifest entry for a range whose first batch and newest record have these timestamps, or -1."""
    newest = newest if newest >= 0 else log_range.written_ms
    return Segment(name, first if first > 0 else newest, newest, aborted_bytes)


def open_files(log_range: Range) -> list[OpenFile]:
    """Open the files of the range's parts. Raises `StoreError` if one was replaced."""
    files = []
    for part in log_range.parts:
        file = OpenFile(HostDisk(), part.path)
        if os.fstat(file.fd).st_ino != part.inode:
            raise StoreError(f"{part.path} was replaced by compaction during the upload")
        files.append(file)
    return files


def checked_range(
    files: Sequence[OpenFile], log_range: Range
) -> Iterator[tuple[int, BatchHeader, memoryview]]:
    """Yield each verified batch with its position in the concatenated parts. Raises `CorruptFile`, `OSError`."""
    before, next_offset = 0, log_range.first_offset
    for file, part in zip(files, log_range.parts, strict=True):
        batches = checked_batches(
            file,
            part.position,
            part.position + part.length,
            name=part.path,
            offset_min=next_offset,
            offset_end=log_range.end,
        )
        for position, header, batch in batches:
            yield before + position - part.position, header, batch
            next_offset = header.next_offset
        before += part.length


def _summarize(files: Sequence[OpenFile], log_range: Range) -> _SegmentSummary:
    """Verify all batches, and compute the segment's index, timestamps and checksum."""
    starts = SegmentIndex(INDEX_INTERVAL_BYTES)
    term = base_timestamp = newest = NO_TIMESTAMP
    checksum = 0
    for at, header, batch in checked_range(files, log_range):
        if log_range.is_compacted:
            checksum = crc32(batch, checksum)
        timestamp = newest_timestamp(batch, header)
        if not len(starts.positions):
            term, base_timestamp = header.leader_epoch, timestamp
        starts.add(header.base_offset, at, newest)
        newest = max(newest, timestamp)
    return _SegmentSummary(starts, term, base_timestamp, newest, checksum)


async def _pieces(files: Sequence[OpenFile], log_range: Range) -> AsyncIterator[bytes]:
    loop = asyncio.get_running_loop()
    for file, part in zip(files, log_range.parts, strict=True):
        for at in range(0, part.length, PART_BYTES):
            length = min(PART_BYTES, part.length - at)
            yield await loop.run_in_executor(None, file.read, length, part.position + at)
