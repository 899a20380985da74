"""Reads a partition's batches and aborted transactions from the segments in its manifest. Loop thread only.

The objects that a manifest references are immutable, so spillover manifests and aborted transaction lists are
cached.
"""

import asyncio
from bisect import bisect_right
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace

from engine.base.bounded import BoundedDict
from engine.objectstore.names import RemotePartition
from engine.partition.remote import ArchivedRead, SegmentBatches
from engine.storage.lookup import TimestampOffset
from engine.tiered.manifest import (
    PartitionManifest,
    Segment,
    Spillover,
    decode_aborted,
    decode_segments,
    find,
    time_candidates,
)
from engine.tiered.read.segment_reader import SegmentObject, SegmentReader
from engine.wire.batch_header import iter_headers, stamp

CACHED_LISTS_MAX = 64
"""Number of cached lists of each kind."""
RESTAMPED_BYTES_MAX = 256 << 10
"""Size limit of a read that is copied to memory to change its epochs, unless its first batch is larger."""


class _DecodedCache[T](BoundedDict[str, T]):
    """A small FIFO cache of decoded objects, by key."""

    async def get_or_load(self, key: str, load: Callable[[], Awaitable[T]]) -> T:
        """Return the cached value for `key`, calling `load` on a miss."""
        if key not in self:
            self[key] = await load()
        return self[key]


class ArchiveReader:
    """Reads across segments. Every method can raise `TieredError`, or `CorruptFile` for corrupt batches."""

    def __init__(self, segments: SegmentReader, get: Callable[[str], Awaitable[bytes]]) -> None:
        """`get` downloads a whole small object or raises `StoreError`."""
        self._segments = segments
        self._get = get
        self._spilled: _DecodedCache[tuple[Segment, ...]] = _DecodedCache(CACHED_LISTS_MAX)
        self._aborted: _DecodedCache[list[tuple[int, int, int]]] = _DecodedCache(CACHED_LISTS_MAX)

    async def read(self, manifest: PartitionManifest, offset: int, bytes_max: int) -> ArchivedRead:
        """Return whole batches starting with the one that contains `offset`; the first may exceed `bytes_max`."""
        while True:
            segment = await self._segment(manifest, manifest.find(offset), offset)
            if segment is None:
                return ArchivedRead(batches=SegmentBatches((), 0, max(offset, manifest.end_offset)))
            batches = await self._segments.read(
                _segment_object(manifest.partition, segment), offset, bytes_max
            )
            if batches is not None:
                break
            offset = segment.next_offset  # compaction removed the rest of this segment
        if 0 <= _epoch_at(manifest, segment.next_offset - 1) < segment.name.segment_term:
            batches = await asyncio.to_thread(_restamped, batches.within(RESTAMPED_BYTES_MAX), manifest)
        aborted: tuple[tuple[int, int, int], ...] = ()
        if segment.aborted_bytes:
            key = manifest.partition.aborted_key(segment.name)
            listed = await self._aborted.get_or_load(key, lambda: self._read_aborted(key))
            aborted = tuple(
                transaction
                for transaction in listed
                if transaction[1] < batches.next_offset and transaction[2] >= offset
            )
        if batches.next_offset == segment.next_offset:
            following = manifest.find(segment.next_offset)
            if isinstance(following, Segment):
                self._segments.prefetch_start(_segment_object(manifest.partition, following))
        return ArchivedRead(batches=batches, aborted=aborted)

    async def first_record_at_timestamp(
        self, manifest: PartitionManifest, timestamp: int, start_offset: int
    ) -> TimestampOffset | None:
        """Return the first record from `start_offset` on that is not older than `timestamp` ms."""
        async for segment in self._time_candidates(manifest, timestamp, start_offset):
            record = await self._segments.first_record_at_timestamp(segment, timestamp, start_offset)
            if record is not None:
                epoch = _epoch_at(manifest, record.offset)
                return record._replace(leader_epoch=epoch) if 0 <= epoch < record.leader_epoch else record
        return None

    async def max_timestamp(self, manifest: PartitionManifest, start_offset: int) -> int:
        """Return the largest timestamp of the records from `start_offset` on, or -1."""
        newest = -1
        for entry in sorted(manifest.entries, key=lambda each: each.max_timestamp, reverse=True):
            if entry.max_timestamp <= newest:
                break
            if entry.next_offset <= start_offset:
                continue
            listed = (entry,) if isinstance(entry, Segment) else await self._spilled_segments(manifest, entry)
            for each in listed:
                # The timestamp of a trimmed or empty segment may belong to no record.
                if each.base_offset >= start_offset and each.size_bytes:
                    newest = max(newest, each.max_timestamp)
        async for segment in self._time_candidates(manifest, newest + 1, start_offset):
            newest = max(newest, await self._segments.max_timestamp(segment, start_offset))
        return newest

    async def _time_candidates(
        self, manifest: PartitionManifest, timestamp: int, start_offset: int
    ) -> AsyncIterator[SegmentObject]:
        for entry in time_candidates(manifest.entries, timestamp):
            if entry.next_offset <= start_offset:
                continue
            listed = (
                [entry]
                if isinstance(entry, Segment)
                else time_candidates(await self._spilled_segments(manifest, entry), timestamp)
            )
            for segment in listed:
                if segment.next_offset > start_offset:
                    yield _segment_object(manifest.partition, segment)

    async def count_segments(self, manifest: PartitionManifest) -> int:
        """Return the number of segments, including spilled ones."""
        listed = [len(await self._spilled_segments(manifest, entry)) for entry in manifest.spillovers]
        return len(manifest.segments) + sum(listed)

    async def bytes_below(self, manifest: PartitionManifest, offset: int) -> int:
        """Return the size of the records below `offset`. A segment that spans it counts by its share of offsets."""
        entries, last = manifest.entries, manifest.find(offset)
        if isinstance(last, Spillover):
            entries += await self._spilled_segments(manifest, last)
        size = sum(entry.size_bytes for entry in entries if entry.next_offset <= offset)
        if (segment := await self._segment(manifest, last, offset)) is not None:
            base = segment.base_offset
            size += segment.size_bytes * (offset - base) // (segment.next_offset - base)
        return size

    async def _segment(
        self, manifest: PartitionManifest, entry: Segment | Spillover | None, offset: int
    ) -> Segment | None:
        if isinstance(entry, Spillover):
            return find(await self._spilled_segments(manifest, entry), offset)
        return entry

    async def _spilled_segments(self, manifest: PartitionManifest, entry: Spillover) -> tuple[Segment, ...]:
        key = manifest.partition.spillover_key(entry.name)

        async def read() -> tuple[Segment, ...]:
            return await asyncio.to_thread(decode_segments, await self._get(key), entry.name)

        return await self._spilled.get_or_load(key, read)

    async def _read_aborted(self, key: str) -> list[tuple[int, int, int]]:
        return await asyncio.to_thread(decode_aborted, await self._get(key), key)


def _segment_object(partition: RemotePartition, segment: Segment) -> SegmentObject:
    return SegmentObject(
        partition.segment_key(segment.name),
        partition.index_key(segment.name),
        segment.base_offset,
        segment.next_offset,
        segment.size_bytes,
    )


def _epoch_at(manifest: PartitionManifest, offset: int) -> int:
    """Return the leader epoch in which `offset` was first written, or -1 if it is unknown."""
    count = bisect_right(manifest.epochs, offset, key=lambda pair: pair[1])
    return manifest.epochs[count - 1][0] if count else -1


def _restamped(batches: SegmentBatches, manifest: PartitionManifest) -> SegmentBatches:
    """Return a copy of `batches` with the manifest's leader epochs; blocks on the disk.

    A cluster that recovers a compacted topic uploads it again in its own, higher epochs. If the previous owner
    served those after taking the topic back (ADR 47), its clients would treat its metadata as stale.
    """
    data = bytearray(batches.read())
    for at, header in iter_headers(data):
        stamp(data, at, header.base_offset, _epoch_at(manifest, header.next_offset - 1))
    return replace(batches, parts=(memoryview(data),))
