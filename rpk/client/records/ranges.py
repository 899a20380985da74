"""Reads a range of offsets from each of several partitions, as records or as whole batches.

A range ends by the consumer's position, because compaction and transaction markers can leave no record at its end.
"""

from __future__ import annotations

import math
import time
from typing import TYPE_CHECKING, Any, TypeVar

from rpk.out.errors import TransientError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.batch_consumer import BatchConsumer, Fetched
    from rpk.client.records.consumer import RecordConsumer

FETCH_S = 0.1
T = TypeVar("T")


def read_ranges(
    source: RecordConsumer | BatchConsumer, ranges: dict[TopicPartition, range], stalled_s: float = math.inf
) -> Iterator[list[Any]]:
    """Yield the records of each fetch that are within the ranges, possibly none. Raises RpkError.

    A partition is removed from `ranges` once its records have been yielded; the caller may remove one sooner.
    `stalled_s` limits the time without a record.
    """

    def span(record: Any) -> tuple[TopicPartition, int, int]:  # noqa: ANN401 - librdkafka's message, or a BatchRecord
        offset = record.offset()
        return (record.topic(), record.partition()), offset, offset

    return _read(source, ranges, source.fetch, span, stalled_s)


def read_batches(
    source: BatchConsumer, ranges: dict[TopicPartition, range], stalled_s: float = math.inf
) -> Iterator[list[Fetched]]:
    """Like `read_ranges`, but yield the undecoded batches that overlap the ranges."""
    return _read(
        source,
        ranges,
        source.fetch_batches,
        lambda batch: (batch.key, batch.header.base_offset, batch.header.last_offset),
        stalled_s,
    )


def _read(
    source: RecordConsumer | BatchConsumer,
    ranges: dict[TopicPartition, range],
    fetch: Callable[[float], list[T]],
    span: Callable[[T], tuple[TopicPartition, int, int]],
    stalled_s: float,
) -> Iterator[list[T]]:
    for key in [key for key, offsets in ranges.items() if not offsets]:
        del ranges[key]
    positions = {key: offsets.start for key, offsets in ranges.items()}
    source.reached.clear()
    source.assign(positions)
    give_up_s = time.monotonic() + stalled_s
    while ranges:
        items, within = fetch(FETCH_S), []
        for item in items:
            key, first, last = span(item)
            if (offsets := ranges.get(key)) is not None:
                positions[key] = last + 1
                if first < offsets.stop and last >= offsets.start:
                    within.append(item)
        yield within
        done = [
            key
            for key, position in positions.items()
            if key not in ranges or max(position, source.reached.get(key, -1)) >= ranges[key].stop
        ]
        if done:
            source.finish(done)
        for key in done:
            del positions[key]
            ranges.pop(key, None)
        if items or done or source.awaits_verdict():
            give_up_s = time.monotonic() + stalled_s
        elif time.monotonic() > give_up_s:
            topic, partition = next(iter(ranges))
            raise TransientError(
                f"{topic}/{partition} has unread records, but none arrived for {stalled_s:g}s",
                hint="check the brokers with rpk cluster health; --timeout sets how long to wait",
                name="TIMED_OUT",
            )
