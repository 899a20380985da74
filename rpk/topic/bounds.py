"""Resolution of an offset range to each partition's start and end offsets."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import NamedTuple

from rpk.client.kafka.model import EARLIEST, LATEST, TopicPartition
from rpk.topic.offsets import OFFSET_MAX, OffsetRange, Position
from rpk.topic.time_range import TimeRange

OffsetsAt = Callable[[Iterable[TopicPartition], int], dict[TopicPartition, int]]


def timestamps(offsets: OffsetRange) -> range | None:
    """Return the timestamps that a range selects if it ends at a time. Other records within its offsets are skipped."""
    if offsets.end is None or offsets.end.kind != "timestamp":
        return None
    return range(
        offsets.start.number if offsets.start.kind == "timestamp" else -OFFSET_MAX, offsets.end.number
    )


class PartitionBounds(NamedTuple):
    """A partition's range: fetch from `start`, skip records below `floor` (a start past the log's end), stop
    before `end`.
    """

    start: int
    floor: int
    end: int | None

    @property
    def empty(self) -> bool:
        """Whether the range contains no offsets."""
        return self.end is not None and self.end <= max(self.start, self.floor)

    @property
    def offsets(self) -> range:
        """The offsets of a range that has an end."""
        return range(max(self.start, self.floor), self.end or 0)


class BoundsResolver:
    """Resolves offset ranges, with one cached ListOffsets lookup per timestamp for all partitions."""

    def __init__(self, partitions: Iterable[TopicPartition], offsets_at: OffsetsAt) -> None:
        self._partitions = list(partitions)
        self._offsets_at = offsets_at
        self._known: dict[int, dict[TopicPartition, int]] = {}

    def resolve(self, offsets: OffsetRange) -> dict[TopicPartition, PartitionBounds]:
        bounds = {}
        for key in self._partitions:
            requested = self._offset(key, offsets.start)
            earliest, latest = self.at(EARLIEST)[key], self.at(LATEST)[key]
            # Clamp the end to the current log end, so that a bounded range never waits for new records.
            end = None if offsets.end is None else min(self._offset(key, offsets.end), latest)
            bounds[key] = PartitionBounds(
                start=min(max(requested, earliest), latest), floor=requested, end=end
            )
        return bounds

    def resolve_all(
        self, offsets: OffsetRange, *, full_scan: bool = False
    ) -> tuple[dict[TopicPartition, PartitionBounds], TimeRange | None]:
        """Like `resolve`, but a range that ends at a time extends to the end of the log. Its `TimeRange` selects the
        records and ends the read.
        """
        bounds = self.resolve(offsets)
        if (times_ms := timestamps(offsets)) is None:
            return bounds, None
        latest = self.at(LATEST)
        later = {key: range(max(each.start, each.end or 0), latest[key]) for key, each in bounds.items()}
        extended = {key: each._replace(end=latest[key]) for key, each in bounds.items()}
        return extended, TimeRange(times_ms, later, full_scan=full_scan)

    def _offset(self, key: TopicPartition, position: Position) -> int:
        if position.kind == "offset":
            return position.number
        if position.kind == "start":
            return min(self.at(EARLIEST)[key] + position.number, self.at(LATEST)[key])
        if position.kind == "end":
            return max(self.at(LATEST)[key] + position.number, self.at(EARLIEST)[key])
        offset = self.at(position.number if position.number >= 0 else EARLIEST)[key]
        return offset if offset >= 0 else self.at(LATEST)[key]

    def at(self, timestamp_ms: int) -> dict[TopicPartition, int]:
        """Return each partition's offset at a timestamp, EARLIEST or LATEST."""
        if timestamp_ms not in self._known:
            self._known[timestamp_ms] = self._offsets_at(self._partitions, timestamp_ms)
        return self._known[timestamp_ms]
