"""Resolution of an offset range to each partition's start and end offsets."""

from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.model import EARLIEST, LATEST, TopicPartition
from rpk.client.records.leader_epochs import NO_EPOCH
from rpk.client.records.source import records_deleted
from rpk.topic.offsets import OFFSET_MAX, OffsetRange, Position
from rpk.topic.time_range import TimeRange

if TYPE_CHECKING:
    from rpk.client.records.cluster import Cluster

Offsets = Mapping[TopicPartition, int]
LastRecords = Callable[[Offsets, Offsets, int], Offsets]
"""Given the oldest offsets, the end offsets and a count, returns where that many last records begin."""


class PartitionBounds(NamedTuple):
    """A partition's range: fetch from `start`, skip records below `floor` (a start past the log's end), stop
    before `end`. `epoch` and `listed_end` are the leader epoch and the end offset that the log had then.
    """

    start: int
    floor: int
    end: int | None
    epoch: int = NO_EPOCH
    listed_end: int = 0
    since_ms: int | None = None
    """The time of the first record, if the range starts at one."""

    @property
    def stop(self) -> int:
        """The end, or the highest offset."""
        return OFFSET_MAX if self.end is None else self.end

    @property
    def empty(self) -> bool:
        """Whether the range contains no offsets."""
        return self.stop <= max(self.start, self.floor)


def time_range(offsets: OffsetRange, cluster: Cluster, *, full_scan: bool) -> TimeRange | None:
    """Return the timestamps that a range selects if it ends at a time. Other records within its offsets are skipped."""
    if offsets.end is None or offsets.end.kind != "timestamp":
        return None
    first_ms = offsets.start.number if offsets.start.kind == "timestamp" else -OFFSET_MAX
    return TimeRange(range(first_ms, offsets.end.number), cluster, full_scan=full_scan)


def resolve_bounds(
    cluster: Cluster,
    keys: Sequence[TopicPartition],
    offsets: OffsetRange,
    *,
    read_committed: bool = False,
    last_records: LastRecords | None = None,
) -> dict[TopicPartition, PartitionBounds]:
    """Return each partition's bounds. Raises RpkError if they cannot be listed, or the start offset is deleted.

    A range with an end extends to the high watermark, so that it covers committed records behind an open transaction.
    One without counts back from the last stable offset, whose next records are not visible yet.
    last_records: needed for a position before the end.
    """
    is_stable = read_committed and offsets.end is None and offsets.start.kind == "end"

    @cache
    def at(timestamp_ms: int) -> Offsets:
        return {key: each.offset for key, each in cluster.all_offsets(keys, timestamp_ms).items()}

    earliest = at(EARLIEST)
    ends = cluster.all_offsets(keys, LATEST, read_committed=is_stable)
    latest = {key: max(end.offset, earliest[key]) for key, end in ends.items()}

    def resolve(position: Position) -> Offsets:
        number = position.number
        if position.kind == "offset":
            return dict.fromkeys(keys, number)
        if position.kind == "start":
            return {key: min(earliest[key] + number, latest[key]) for key in keys}
        if position.kind == "end":
            return last_records(earliest, latest, -number) if number and last_records else latest
        listed = at(number if number >= 0 else EARLIEST)
        return {key: listed[key] if listed[key] >= 0 else latest[key] for key in keys}

    starts = resolve(offsets.start)
    if offsets.end is None:
        stops = None
    else:
        stops = latest if offsets.end.kind == "timestamp" else resolve(offsets.end)
    # Offset 0 means the log start offset, even if it has been deleted.
    if offsets.start.kind == "offset" and (first := offsets.start.number) > 0:
        for key in (key for key in keys if first < earliest[key]):
            raise records_deleted(
                f"offsets {first} to {earliest[key] - 1} of {key[0]}/{key[1]} have been deleted",
                hint=f"to read the remaining records, start at offset {earliest[key]}, or at start",
            )
    return {
        key: PartitionBounds(
            start=min(max(starts[key], earliest[key]), latest[key]),
            floor=max(starts[key], earliest[key]),
            # The end is at most the current one, so that a bounded range never waits for new records.
            end=None if stops is None else min(stops[key], latest[key]),
            epoch=ends[key].epoch,
            listed_end=latest[key],
            since_ms=offsets.start.number if offsets.start.kind == "timestamp" else None,
        )
        for key in keys
    }
