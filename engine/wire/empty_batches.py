"""Empty record batches, which cover offsets without records in a log, and what consumers get instead.

Compaction, migration, restores and forced recovery store them. Fetch never returns one: kafka-go misparses
the batch after it or rewinds to offset 1, and kafkajs and older versions of Sarama never advance past it.
"""

from collections.abc import Iterator

from engine.wire.batch_header import BatchHeader, crc_matches, iter_headers, parse_header
from engine.wire.records import COMMIT, build_batch, build_control_batch, iter_records, rebuild_batch

FILTERED_BYTES_MAX = 1 << 20
"""Size limit of a read that is copied into memory to remove its empty batches."""

_DELTA_MAX = 2**31 - 1


def empty_batches(base_offset: int, next_offset: int, leader_epoch: int) -> list[bytearray]:
    """Return empty batches that cover [base_offset, next_offset), so that followers advance past it."""
    fillers = []
    while base_offset < next_offset:
        header = parse_header(build_batch([(None, None)], base_offset=base_offset, leader_epoch=leader_epoch))
        header.last_offset_delta = min(next_offset - base_offset - 1, _DELTA_MAX)
        header.base_timestamp = header.max_timestamp = -1
        batch = rebuild_batch(header, [])
        fillers.append(batch)
        base_offset = parse_header(batch).next_offset
    return fillers


def batches_with_records(data: bytes) -> Iterator[tuple[BatchHeader, memoryview]]:
    """Yield the batches of `data` that are not empty.

    A corrupt batch is yielded too, because its record count may be wrong: the client must see the error.
    """
    view = memoryview(data)
    for at, header in iter_headers(view):
        if header.record_count or not crc_matches(view, at, header):
            yield header, view[at : at + header.total_bytes]


def gap_marker(offset: int, next_offset: int, leader_epoch: int) -> bytes:
    """Return a batch that advances a consumer from `offset` to `next_offset` and delivers nothing.

    It is a commit marker of no producer, and looks like a batch whose last records were compacted. Its record
    precedes `offset` if it can, so that even clients that deliver control records, such as kafka-go, skip it.
    """
    marker = build_control_batch(
        COMMIT,
        producer_id=-1,
        producer_epoch=-1,
        coordinator_epoch=0,
        timestamp_ms=-1,
        base_offset=max(offset - 1, 0),
        leader_epoch=leader_epoch,
    )
    header = parse_header(marker)
    header.last_offset_delta = min(next_offset - header.base_offset - 1, _DELTA_MAX)
    return bytes(rebuild_batch(header, iter_records(marker)))
