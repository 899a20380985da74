"""The search for the offset at which the last N records of each partition start.

Subtracting N from the end offset is not enough, because transaction markers take up offsets and compaction
leaves gaps. The end of each partition is therefore read, from further back each time, until there are enough
records.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from rpk.client.kafka.model import TopicPartition
from rpk.client.records.ranges import read_ranges
from rpk.topic.bounds import PartitionBounds
from rpk.topic.offsets import OffsetRange

if TYPE_CHECKING:
    from rpk.client.records.batch_consumer import BatchConsumer
    from rpk.client.records.consumer import RecordConsumer

RECORDS_MAX = 1_000
"""Above this count, offsets are used instead of records, since a few gaps hardly matter."""


def records_before_end(offsets: OffsetRange) -> int:
    """Return N if the range selects the last N records, up to `RECORDS_MAX`; otherwise 0."""
    ends_there = offsets.end is None or (offsets.end.kind == "end" and offsets.end.number == 0)
    count = -offsets.start.number if offsets.start.kind == "end" and ends_there else 0
    return count if 0 < count <= RECORDS_MAX else 0


def start_at_last_records(
    source: RecordConsumer | BatchConsumer,
    bounds: Mapping[TopicPartition, PartitionBounds],
    earliest: Mapping[TopicPartition, int],
    latest: Mapping[TopicPartition, int],
    count: int,
    should_stop: Callable[[], bool] = lambda: False,
) -> dict[TopicPartition, PartitionBounds]:
    """Return the bounds, adjusted to start at the last `count` records. The caller must reassign `source`
    afterwards.

    should_stop: returns True to stop searching, which leaves unfinished partitions' bounds unchanged.
    """
    adjusted = dict(bounds)
    starts = {key: item.start for key, item in bounds.items() if earliest[key] < latest[key]}
    while starts:
        further = {}
        for key, record_offsets in _read(source, starts, latest, should_stop).items():
            if len(record_offsets) < count and starts[key] > earliest[key]:
                further[key] = max(earliest[key], latest[key] - 2 * (latest[key] - starts[key]) - 1)
                continue
            start = record_offsets[-count:][0] if record_offsets else latest[key]
            adjusted[key] = PartitionBounds(start=start, floor=start, end=bounds[key].end)
        starts = further
    source.reached.clear()
    return adjusted


def _read(
    source: RecordConsumer | BatchConsumer,
    starts: Mapping[TopicPartition, int],
    latest: Mapping[TopicPartition, int],
    should_stop: Callable[[], bool],
) -> dict[TopicPartition, list[int]]:
    """Read from `starts` to the end, and return the record offsets of each partition whose end was reached."""
    ranges = {key: range(start, latest[key]) for key, start in starts.items()}
    record_offsets: dict[TopicPartition, list[int]] = {key: [] for key in starts}
    for records in read_ranges(source, ranges):
        for record in records:
            record_offsets[record.topic(), record.partition()].append(record.offset())
        if should_stop():
            break
    return {key: offsets for key, offsets in record_offsets.items() if key not in ranges}
