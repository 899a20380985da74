"""One page of matching records from several partitions, and the ranges to read next to complete it. Pure.

The page holds an unbroken run of each partition's matches, merged by timestamp. So `cursor` covers exactly the
matches that are not on it, whatever the timestamps are and wherever the search stops.
"""

import heapq
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from rpk.console.records.fields import Row

PARTITIONS_MAX = 32
"""Maximum partitions read at once. Each may contribute a whole page before the page is trimmed."""


class Match(NamedTuple):
    """A matching record and its row."""

    partition: int
    offset: int
    timestamp: int
    row: Row
    ordinal: int
    """The number of records with a lower offset in the partition's window."""


@dataclass(slots=True)
class _PartitionScan:
    remaining: range
    matches: list[Match] = field(default_factory=list)
    """The partition's matches on the page, in search order."""
    read: int = 0
    """The number of records in the offsets that are no longer `remaining`."""
    read_before: dict[int, int] = field(default_factory=dict)
    """For the offset of each match, the value of `read` if the next page starts there."""
    furthest_ms: int | None = None
    """The timestamp of the furthest record that was read."""
    was_read: bool = False
    overflowed: bool = False
    """Whether one of the partition's matches did not fit on the page, in which case no later one can."""


class Page:
    """The first `size` matches within `ranges`, oldest or newest first."""

    def __init__(self, ranges: Mapping[int, range], size: int, *, newest_first: bool) -> None:
        self.size = size
        self.newest_first = newest_first
        self.matches: list[Match] = []
        self._scans = {partition: _PartitionScan(offsets) for partition, offsets in ranges.items()}

    def cursor(self) -> dict[int, range]:
        """Return the offsets that the next page starts with."""
        return {partition: scan.remaining for partition, scan in self._scans.items() if scan.remaining}

    def records_read(self) -> int:
        """Return the number of records that the cursor has passed. No other page counts them."""
        return sum(scan.read for scan in self._scans.values())

    def has_seen_all(self) -> bool:
        """Return whether every partition has been read at least once."""
        return all(scan.was_read or not scan.remaining for scan in self._scans.values())

    def windows(self, width: int) -> dict[int, range]:
        """Return up to `width` offsets of each partition that could still change the page; none once it is complete."""
        open_scans = [(partition, scan) for partition, scan in self._scans.items() if self._is_open(scan)]
        open_scans.sort(key=lambda item: (item[1].was_read, self._rank(item[1].furthest_ms or 0)))
        return {
            partition: scan.remaining[-width:] if self.newest_first else scan.remaining[:width]
            for partition, scan in open_scans[:PARTITIONS_MAX]
        }

    def add(
        self,
        windows: Mapping[int, range],
        matches: Iterable[Match],
        furthest_timestamps: Mapping[int, int],
        counts: Mapping[int, int],
    ) -> None:
        """Merge the result of reading `windows`: the first `size + 1` matches, the furthest timestamp and the number
        of records of each.
        """
        for match in sorted(matches, key=lambda each: each.offset, reverse=self.newest_first):
            scan = self._scans[match.partition]
            scan.matches.append(match)
            before = counts[match.partition] - 1 - match.ordinal if self.newest_first else match.ordinal
            scan.read_before[match.offset] = scan.read + before
        for partition, window in windows.items():
            scan = self._scans[partition]
            scan.remaining = (
                scan.remaining[: -len(window)] if self.newest_first else scan.remaining[len(window) :]
            )
            scan.furthest_ms = furthest_timestamps.get(partition, scan.furthest_ms)
            scan.read += counts.get(partition, 0)
            scan.was_read = True
        runs = (scan.matches for scan in self._scans.values() if scan.matches)
        self.matches = list(
            islice(heapq.merge(*runs, key=lambda each: self._rank(each.timestamp)), self.size)
        )
        kept = Counter(match.partition for match in self.matches)
        for partition, scan in self._scans.items():
            if dropped := scan.matches[kept[partition] :]:
                del scan.matches[kept[partition] :]
                offset, left = dropped[0].offset, scan.remaining
                scan.remaining = (
                    range(left.start, offset + 1) if self.newest_first else range(offset, left.stop)
                )
                scan.read = scan.read_before[offset]
                scan.read_before = {each.offset: scan.read_before[each.offset] for each in scan.matches}
                scan.overflowed = True

    def _rank(self, timestamp: int) -> int:
        return -timestamp if self.newest_first else timestamp

    def _is_open(self, scan: _PartitionScan) -> bool:
        if not scan.remaining or scan.overflowed or len(scan.matches) >= self.size:
            return False
        if len(self.matches) < self.size or scan.furthest_ms is None:
            return True
        return self._rank(scan.furthest_ms) < self._rank(self.matches[-1].timestamp)
