"""Searches by timestamp, for ListOffsets.

Both searches are generators that yield each call that decompresses a batch and are sent its result, so the
caller can run those calls on another thread (`search_now` runs them inline). For a batch with undecodable
records, the header is used.
"""

from collections.abc import Callable, Generator
from functools import partial
from itertools import islice
from typing import NamedTuple

from engine.storage.log import Log
from engine.storage.scan import scan_batches, scan_headers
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
Search = Generator[BatchSearch, Found, Found]


def search_now(search: Search) -> Found:
    """Run a search to its end in this thread."""
    try:
        step = next(search)
        while True:
            step = search.send(step())
    except StopIteration as end:
        match: Found = end.value
        return match


async def recover_timestamps(log: Log) -> None:
    """Scan the segments for which an earlier release recorded no timestamp at all. A search would skip them."""
    for segment in [each for each in log.segments if each.max_timestamp <= 0]:
        if not segment.timestamps_verified:
            await log.context.scrubber.check(log, segment)


def find_timestamp(log: Log, timestamp: int, upto: int) -> Search:
    """The first record in [local_start_offset, upto) whose timestamp is at least `timestamp` ms."""
    limit = min(upto, log.durable_offset)
    for segment in list(log.segments):
        if segment.base_offset >= limit:
            return None
        if (
            segment.max_timestamp < timestamp
            or segment.next_offset <= log.local_start_offset
            or not segment.size
        ):
            continue
        index = log.context.indexes.index_of(segment)
        entry_for = (
            index.entry_for_timestamp if segment.timestamps_verified else index.entry_before_unknown_times
        )
        start = index.positions[entry_for(timestamp)] if len(index.positions) else 0
        for _, header, batch in scan_batches(
            log.context.files.get(segment.path), start, log.written_bytes(segment)
        ):
            if header.next_offset > limit:
                return None
            if not may_match(header, timestamp, log.local_start_offset):
                continue
            match = yield from _first_at_or_after(header, batch, timestamp, log.local_start_offset)
            if match is not None:
                return match
    return None


def find_max_timestamp(log: Log, upto: int) -> Search:
    """The first record in [local_start_offset, upto) with the largest timestamp (KIP-734)."""
    limit = min(upto, log.durable_offset)
    best = None
    for segment in sorted(log.segments, key=lambda segment: -segment.max_timestamp):
        if (segment.max_timestamp, -segment.base_offset) < _rank(best):
            break
        if segment.size and segment.base_offset < limit and segment.next_offset > log.local_start_offset:
            best = max(best, (yield from _newest_record(log, segment, limit)), key=_rank)
    return best


def _rank(match: Found) -> tuple[int, int]:
    """Order matches by timestamp, and equal ones by the lower offset. Records without a timestamp rank below None."""
    return (-1, 1) if match is None else (match.timestamp, -match.offset)


def _newest_record(log: Log, segment: Segment, limit: int) -> Search:
    """Search one segment. A trim or compaction may have removed the record that its `max_timestamp` is from."""
    start_offset = log.local_start_offset
    file, end = log.context.files.get(segment.path), log.written_bytes(segment)

    def search(position: int, timestamp: int) -> Search:
        for _, header, batch in islice(scan_batches(file, position, end), 1):
            if header.next_offset <= limit and may_match(header, timestamp, start_offset):
                return (yield from _first_at_or_after(header, batch, timestamp, start_offset))
        return None

    position, _ = log.position_of(segment, segment.max_timestamp_offset, end)
    if match := (yield from search(position, segment.max_timestamp)):
        return match
    best, newest = None, -1
    for at, header in scan_headers(file, 0, end, 0, end):
        if header.next_offset > limit:
            break
        if header.base_offset < start_offset < header.next_offset:
            best = yield partial(
                _newest_from, header, memoryview(file.read(header.total_bytes, at)), start_offset
            )
        elif header.base_offset >= start_offset and header.record_count and header.max_timestamp > newest:
            position, newest = at, header.max_timestamp
    return max(best, (yield from search(position, newest)), key=_rank) if newest >= 0 else best


def _newest_from(header: BatchHeader, batch: memoryview, start_offset: int) -> Found:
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


def _first_at_or_after(header: BatchHeader, batch: memoryview, timestamp: int, start_offset: int) -> Search:
    search = partial(search_batch, header, batch, timestamp, start_offset)
    return (yield search) if header.codec else search()


def search_batch(header: BatchHeader, batch: memoryview, timestamp: int, start_offset: int) -> Found:
    """Return the first record at or after `timestamp` and `start_offset` in a batch that `may_match`.

    As in Apache Kafka, that may be a transaction marker.
    """
    try:
        match = first_record_at_timestamp(batch, timestamp, start_offset)
    except DecodeError:
        match = max(header.base_offset, start_offset), newest_timestamp(batch, header)
    return None if match is None or match[1] < timestamp else TimestampOffset(*match, header.leader_epoch)
