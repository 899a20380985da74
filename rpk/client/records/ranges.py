"""Reads a range of offsets from each of several partitions, as whole batches.

A range ends by the consumer's position, because compaction and transaction markers can leave no record at its end.
"""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.batch_consumer import BatchConsumer, Fetched

FETCH_S = 0.1


def read_batches(source: BatchConsumer, ranges: dict[TopicPartition, range]) -> Iterator[list[Fetched]]:
    """Yield the undecoded batches of each fetch that overlap the ranges, possibly none. Raises RpkError.

    A partition is removed from `ranges` once its batches have been yielded; the caller may remove one sooner.
    """
    for key in [key for key, offsets in ranges.items() if not offsets]:
        del ranges[key]
    source.reached.clear()
    source.assign({key: offsets.start for key, offsets in ranges.items()})
    while ranges:
        fetched = source.fetch_batches(FETCH_S)
        yield [each for each in fetched if each.header.base_offset < ranges[each.key].stop]
        done = [key for key, at in source.positions().items() if key not in ranges or at >= ranges[key].stop]
        source.finish(done)
        for key in done:
            ranges.pop(key, None)
