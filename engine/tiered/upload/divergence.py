"""Ends a manifest where the log diverges from it, and keeps the earlier records that only the bucket has."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import replace

from engine.objectstore.errors import ObjectMissing
from engine.objectstore.store import PART_BYTES
from engine.storage.errors import CorruptFile
from engine.storage.segment_index import SegmentIndex
from engine.tiered.manifest import PartitionManifest, Segment
from engine.tiered.upload.segment import INDEX_INTERVAL_BYTES
from engine.tiered.upload.state import Job
from engine.wire.batch_header import HEADER_BYTES, iter_headers, parse_header
from engine.wire.errors import DecodeError


async def without_diverged(job: Job, manifest: PartitionManifest, end: int) -> PartitionManifest:
    """Return `manifest` without the records from `end` on. Their objects stay in the bucket."""
    while manifest.spillovers and manifest.spillovers[-1].next_offset > end:
        spilled = await job.spilled_segments(manifest, manifest.spillovers[-1])
        # A spillover manifest still lists the segments that have expired.
        segments = tuple(each for each in spilled if each.next_offset > manifest.start_offset)
        manifest = replace(manifest, spillovers=manifest.spillovers[:-1], segments=segments)
    last, kept, local_start = manifest.find(end), manifest.end_at(end), job.led.log.local_start_offset
    if isinstance(last, Segment) and kept.end_offset < local_start:
        # If the object is lost or damaged, the next upload covers its offsets.
        with suppress(ObjectMissing, DecodeError):
            size, cut = await _batches_below(job, last, local_start)
            if cut > kept.end_offset:
                return kept.add(await _copy_prefix(job, last, size, cut), manifest.epochs)
    return kept


async def _copy_prefix(job: Job, segment: Segment, size: int, end: int) -> Segment:
    """Upload the first `size` bytes of `segment` as a new segment that ends at the offset `end`."""
    store, remote, timeout_s = job.store, job.led.partition, job.context.settings().segment_timeout_s
    key = remote.segment_key(segment.name)
    name = segment.name._replace(last_offset=end - 1, size_bytes=size, archiver_term=job.led.term)

    async def parts() -> AsyncIterator[bytes]:
        for at in range(0, size, PART_BYTES):
            yield await store.get(key, start=at, end=min(at + PART_BYTES, size), timeout_s=timeout_s)

    if segment.aborted_bytes:
        aborted = await store.get(remote.aborted_key(segment.name), timeout_s=timeout_s)
        await store.put(remote.aborted_key(name), aborted, timeout_s=timeout_s)
    with suppress(ObjectMissing, CorruptFile):  # readers scan a segment that has no index
        data = await store.get(remote.index_key(segment.name), timeout_s=timeout_s)
        index = SegmentIndex.decode(data, segment.size_bytes, INDEX_INTERVAL_BYTES, key)
        index.cut(size)
        await store.put(remote.index_key(name), index.encode(size), timeout_s=timeout_s)
    if size:
        await store.put_parts(remote.segment_key(name), parts(), timeout_s=timeout_s)
    else:
        await store.put(remote.segment_key(name), b"", timeout_s=timeout_s)
    return segment._replace(name=name)


async def _batches_below(job: Job, segment: Segment, end: int) -> tuple[int, int]:
    """Return the size of the whole batches below `end`, and the offset at which an upload must follow them.

    That is less than `end` if a trim has ended inside a batch. Raises `DecodeError`.
    """
    key, timeout_s = job.led.partition.segment_key(segment.name), job.context.settings().segment_timeout_s
    if await job.store.size(key, timeout_s=timeout_s) < segment.size_bytes:
        raise DecodeError(f"{key} is truncated")
    position = 0
    while position + HEADER_BYTES <= segment.size_bytes:
        upto = min(position + PART_BYTES, segment.size_bytes)
        data = await job.store.get(key, start=position, end=upto, timeout_s=timeout_s)
        headers = await asyncio.to_thread(list, iter_headers(data))
        for _, header in headers or [(0, parse_header(data))]:  # a batch can be larger than a part
            if header.next_offset > end:
                return position, min(header.base_offset, end)
            position += header.total_bytes
    return min(position, segment.size_bytes), end
