"""Rewrites a range of cloud topic placeholders as a remote segment of real batches. Runs in the upload
process.

These records are then read like those of any tiered topic, and no longer need the shared objects.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Iterable, Sequence
from itertools import groupby
from typing import NamedTuple

from engine.objectstore.names import RemotePartition, SegmentName
from engine.objectstore.store import ObjectStore
from engine.storage.open_files import OpenFile
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex
from engine.tiered.cloud_topics.placeholder import Reference, reference, restored
from engine.tiered.manifest import Segment, encode_aborted
from engine.tiered.upload.segment import (
    INDEX_INTERVAL_BYTES,
    SEGMENT_BYTES,
    Range,
    checked_range,
    dated_segment,
    open_files,
)
from engine.wire.batch_header import BatchHeader
from engine.wire.records import newest_timestamp

PREFETCHED_READS = 4
"""Number of concurrent reads of shared objects."""


class _Batch(NamedTuple):
    header: BatchHeader
    ref: Reference | None
    inline_bytes: bytes
    """The batch's bytes, if the log holds the batch itself."""

    @property
    def size(self) -> int:
        return len(self.inline_bytes) if self.ref is None else self.ref.size


async def upload_shared(
    store: ObjectStore, partition: RemotePartition, log_range: Range, timeout_s: float
) -> Segment:
    """Upload a range like `engine.tiered.upload.segment.upload`. The segment ends early if it reaches
    `SEGMENT_BYTES`.
    """
    loop = asyncio.get_running_loop()
    files = await loop.run_in_executor(None, open_files, log_range)
    batches = await loop.run_in_executor(None, _batches, files, log_range)
    starts = SegmentIndex(INDEX_INTERVAL_BYTES)
    size, newest = 0, NO_TIMESTAMP
    for header, batch_size in ((batch_info.header, batch_info.size) for batch_info in batches):
        starts.add(header.base_offset, size, newest)
        size += batch_size
        newest = max(newest, header.max_timestamp)
    first, end = batches[0].header, batches[-1].header.next_offset
    name = SegmentName(log_range.start, end - 1, size, first.leader_epoch, log_range.archiver_term)
    transactions = [transaction for transaction in log_range.aborted if transaction[1] < end]
    aborted = encode_aborted(transactions) if transactions else b""
    if aborted:
        await store.put(partition.aborted_key(name), aborted, timeout_s=timeout_s)
    await store.put(partition.index_key(name), starts.encode(size), timeout_s=timeout_s)
    pieces = _pieces(store, batches, log_range.shared_folder, timeout_s)
    await store.put_parts(partition.segment_key(name), pieces, timeout_s=timeout_s)
    return dated_segment(name, first.max_timestamp, newest, log_range, len(aborted))


def _batches(files: Sequence[OpenFile], log_range: Range) -> list[_Batch]:
    """Return the range's batches, up to `SEGMENT_BYTES` in total."""
    batches: list[_Batch] = []
    size = 0
    for _, header, batch in checked_range(files, log_range):
        location = reference(batch, header)
        header.max_timestamp = newest_timestamp(batch, header)
        batch_info = _Batch(header, location, bytes(batch) if location is None else b"")
        if batches and size + batch_info.size > SEGMENT_BYTES:
            break
        batches.append(batch_info)
        size += batch_info.size
    return batches


async def _pieces(
    store: ObjectStore, batches: Iterable[_Batch], folder: str, timeout_s: float
) -> AsyncIterator[bytes]:
    """Yield the batches' bytes in order, with one read per run in the same object. Raises `StoreError` or
    `CorruptFile`.
    """
    pending: deque[asyncio.Task[bytes]] = deque()
    try:
        for object_id, group in groupby(
            batches, lambda batch_info: None if batch_info.ref is None else batch_info.ref.object_id
        ):
            run = list(group)
            if object_id is None:
                pending.append(asyncio.ensure_future(_inline_batches(run)))
            else:
                pending.append(
                    asyncio.ensure_future(_download_batches(store, folder + object_id.hex(), run, timeout_s))
                )
            if len(pending) >= PREFETCHED_READS:
                yield await pending.popleft()
        while pending:
            yield await pending.popleft()
    finally:
        for task in pending:
            task.cancel()
        await asyncio.gather(*pending, return_exceptions=True)


async def _inline_batches(batches: Sequence[_Batch]) -> bytes:
    return b"".join(batch_info.inline_bytes for batch_info in batches)


async def _download_batches(
    store: ObjectStore, key: str, batches: Sequence[_Batch], timeout_s: float
) -> bytes:
    refs = [batch_info.ref for batch_info in batches if batch_info.ref is not None]
    start = min(location.position for location in refs)
    end = max(location.position + location.size for location in refs)
    data = await store.get(key, start=start, end=end, timeout_s=timeout_s)
    return await asyncio.get_running_loop().run_in_executor(None, _restored, data, start, batches)


def _restored(data: bytes, start: int, batches: Sequence[_Batch]) -> bytes:
    joined = bytearray()
    for header, ref, _ in batches:
        if ref is not None:
            at = ref.position - start
            joined += restored(bytearray(data[at : at + ref.size]), ref, header)
    return bytes(joined)
