"""Reads of a log's write queue: batches that other replicas may have committed before this disk has them (ADR 62).

The methods of `Log` read only durable batches. Loop thread only.
"""

from bisect import bisect_right
from collections.abc import Iterator
from itertools import islice

from engine.storage.errors import OffsetOutOfRange
from engine.storage.log import Log
from engine.storage.read_plan import LogRead
from engine.wire.batch_header import BatchHeader, parse_header


def unsynced_batches(log: Log, offset: int, upto: int) -> Iterator[tuple[BatchHeader, memoryview]]:
    """Yield the queued batches that end after `offset` and at or before `upto`. Do not await during the iteration."""
    for chunk in log.unsynced:
        first = bisect_right(chunk.buffers, offset, key=lambda batch: parse_header(batch).next_offset)
        for batch in islice(chunk.buffers, first, None):
            header = parse_header(batch)
            if header.next_offset > upto:
                return
            yield header, memoryview(batch)


def all_batches(
    log: Log, offset: int, upto: int, *, wait: bool = True
) -> Iterator[tuple[BatchHeader, memoryview]]:
    """Like `Log.batches`, but continue into the write queue."""
    durable = log.durable_offset
    if upto > log.end_offset:  # the queued writes have failed
        raise OffsetOutOfRange(upto, log.local_start_offset, log.end_offset)
    queued = list(unsynced_batches(log, offset, upto)) if upto > durable else []
    if offset < durable:
        yield from log.batches(offset, min(upto, durable), wait=wait)
    yield from queued


def with_unsynced(log: Log, read: LogRead, max_bytes: int, upto: int) -> LogRead:
    """Return `read`, continued into the write queue if it reached the durable end. The limits are those of `read`."""
    if not log.durable_offset <= read.next_offset < upto:
        return read
    batches: list[memoryview] = []
    size, first, end, has_empty = read.bytes, read.first_base_offset, read.next_offset, read.has_empty
    for header, batch in unsynced_batches(log, end, upto):
        if not size:
            first = header.base_offset
        elif size + len(batch) > max_bytes:
            break
        batches.append(batch)
        size, end, has_empty = size + len(batch), header.next_offset, has_empty or not header.record_count
    if not batches:
        return read
    data = b"".join(batches)
    result = LogRead((*read.slices, data), size, first, end, None if read.bytes else data)
    result.has_empty = has_empty
    return result
