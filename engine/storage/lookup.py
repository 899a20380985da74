"""Searches by timestamp, for ListOffsets.

Files are read on the reader threads, and batches are decompressed wherever the caller's `run` does that. For a
batch with undecodable records, the header is used.
"""

from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from itertools import islice, takewhile
from typing import NamedTuple

from engine.storage.log import Log
from engine.storage.scan import Readable, scan_batches, scan_headers
from engine.storage.segment import Segment
from engine.wire.batch_header import BatchHeader
from engine.wire.errors import DecodeError
from engine.wire.records import first_record_at_timestamp, iter_records, newest_timestamp


class TimestampOffset(NamedTuple):
    """The offset, timestamp and leader epoch of a matching record."""

    offset: int
    timestamp: int
    leader_epoch: int


Found = TimestampOffset | None
BatchSearch = Callable[[], Found]
Run = Callable[[BatchSearch], Awaitable[Found]] | None
"""A function that runs a search off the event loop, or None to run it inline."""

_CLIENT = "lookups by time"


async def recover_timestamps(log: Log) -> None:
    """Scan the segments for which an earlier release recorded no timestamp at all. A search would skip them."""
    for segment in [each for each in log.segments if each.max_timestamp <= 0]:
        if not segment.timestamps_verified:
            await log.context.scrubber.check(log, segment)


async def find_timestamp(log: Log, timestamp: int, upto: int, run: Run = None) -> Found:
    """The first record in [local_start_offset, upto) whose timestamp is at least `timestamp` ms."""
    queued = list(log.tail.unsynced_batches(0, upto))
    match = await _find_durable_timestamp(log, timestamp, min(upto, log.durable_offset), run)
    return match or await _first_queued_match(log, queued, timestamp, run)


async def _first_queued_match(
    log: Log, queued: list[tuple[BatchHeader, memoryview]], timestamp: int, run: Run
) -> Found:
    for header, batch in queued:
        if may_match(header, timestamp, log.local_start_offset):
            search = partial(search_batch, header, batch, timestamp, log.local_start_offset)
            if match := await run(search) if run and header.codec else search():
                return match
    return None


async def _find_durable_timestamp(log: Log, timestamp: int, limit: int, run: Run) -> Found:
    if limit <= log.local_start_offset:
        return None
    searched = 0

    def next_range() -> tuple[Readable, int, int, int] | None:
        for segment in _segments(log, searched, limit):
            if segment.max_timestamp >= timestamp:
                index = log.context.indexes.index_of(segment, wait=False)
                entry_for = (
                    index.entry_for_timestamp
                    if segment.timestamps_verified
                    else index.entry_before_unknown_times
                )
                start = index.positions[entry_for(timestamp)] if len(index.positions) else 0
                file = log.readable_on_thread(segment)
                return file, start, log.written_bytes(segment), segment.next_offset
        return None

    while found := await log.context.files.readers.when_cached(_CLIENT, next_range):
        file, start, end, searched = found
        if match := await _first_match(log, scan_batches(file, start, end), timestamp, limit, run):
            return match
    return None


async def find_max_timestamp(log: Log, upto: int, run: Run = None) -> Found:
    """The first record in [local_start_offset, upto) with the largest timestamp (KIP-734)."""
    queued = list(log.tail.unsynced_batches(0, upto))
    best = await _find_durable_max_timestamp(log, min(upto, log.durable_offset), run)
    newest = max(
        (newest_timestamp(batch, header) for header, batch in queued if header.record_count), default=-1
    )
    return max(best, await _first_queued_match(log, queued, newest, run), key=_rank)


async def _find_durable_max_timestamp(log: Log, limit: int, run: Run) -> Found:
    if limit <= log.local_start_offset:
        return None
    best: Found = None
    searched: set[Segment] = set()

    def next_range() -> tuple[Readable, int, int, int] | None:
        left = (each for each in _segments(log, 0, limit) if each not in searched)
        segment = max(left, key=lambda each: each.max_timestamp, default=None)
        if segment is None or (segment.max_timestamp, -segment.base_offset) < _rank(best):
            return None
        file, end = log.readable_on_thread(segment), log.written_bytes(segment)
        position, _ = log.position_of(segment, segment.max_timestamp_offset, end, wait=False)
        searched.add(segment)
        return file, position, end, segment.max_timestamp

    while found := await log.context.files.readers.when_cached(_CLIENT, next_range):
        best = max(best, await _newest_record(log, *found, limit, run), key=_rank)
    return best


def _segments(log: Log, start: int, limit: int) -> Iterator[Segment]:
    """Yield the segments that have records in [start, limit). Compaction may replace them at any await."""
    start = max(start, log.local_start_offset)
    if start < limit:
        for segment in log.segments[log.segment_number(start) :]:
            if segment.size and segment.base_offset < limit and segment.next_offset > start:
                yield segment


async def _first_match(
    log: Log, batches: Iterator[tuple[int, BatchHeader, memoryview]], timestamp: int, limit: int, run: Run
) -> Found:
    start_offset = log.local_start_offset
    candidates = (
        (header, batch)
        for _, header, batch in takewhile(lambda item: item[1].next_offset <= limit, batches)
        if may_match(header, timestamp, start_offset)
    )
    while found := await log.context.files.readers.run(_CLIENT, lambda: next(candidates, None)):
        header, batch = found
        search = partial(search_batch, header, batch, timestamp, start_offset)
        if match := await run(search) if run and header.codec else search():
            return match
    return None


def _rank(match: Found) -> tuple[int, int]:
    """Order matches by timestamp, and equal ones by the lower offset. Records without a timestamp rank below None."""
    return (-1, 1) if match is None else (match.timestamp, -match.offset)


async def _newest_record(
    log: Log, file: Readable, position: int, end: int, timestamp: int, limit: int, run: Run
) -> Found:
    """Search one segment. Its largest `timestamp` is at `position`, unless a trim or compaction removed the record."""
    start_offset = log.local_start_offset

    async def search(position: int, timestamp: int) -> Found:
        return await _first_match(log, islice(scan_batches(file, position, end), 1), timestamp, limit, run)

    def scan() -> tuple[BatchSearch | None, int, int]:
        divided, position, newest = None, 0, -1
        for at, header in scan_headers(file, 0, end, 0, end):
            if header.next_offset > limit:
                break
            if header.base_offset < start_offset < header.next_offset:
                divided = partial(
                    newest_from, header, memoryview(file.read(header.total_bytes, at)), start_offset
                )
            elif header.base_offset >= start_offset and header.record_count and header.max_timestamp > newest:
                position, newest = at, header.max_timestamp
        return divided, position, newest

    if match := await search(position, timestamp):
        return match
    divided, position, newest = await log.context.files.readers.run(_CLIENT, scan)
    best = None if divided is None else await run(divided) if run else divided()
    return max(best, await search(position, newest), key=_rank) if newest >= 0 else best


def newest_from(header: BatchHeader, batch: memoryview, start_offset: int) -> Found:
    """Return the newest record of a batch that the log start offset divides."""
    try:
        records = (record for record in iter_records(batch) if record.offset >= start_offset)
        matches = (TimestampOffset(each.offset, each.timestamp, header.leader_epoch) for each in records)
        return max(matches, key=_rank, default=None)
    except DecodeError:
        return search_batch(header, batch, 0, start_offset)


def may_match(header: BatchHeader, timestamp: int, start_offset: int) -> bool:
    """Return whether the batch may have a record at or after both `timestamp` and `start_offset`."""
    is_recent = header.max_timestamp >= timestamp or header.lacks_max_timestamp
    return is_recent and header.next_offset > start_offset


def search_batch(header: BatchHeader, batch: memoryview, timestamp: int, start_offset: int) -> Found:
    """Return the first record at or after `timestamp` and `start_offset` in a batch that `may_match`.

    As in Apache Kafka, that may be a transaction marker.
    """
    try:
        match = first_record_at_timestamp(batch, timestamp, start_offset)
    except DecodeError:
        match = max(header.base_offset, start_offset), newest_timestamp(batch, header)
    return None if match is None or match[1] < timestamp else TimestampOffset(*match, header.leader_epoch)
