"""Selects the records of a range that ends at a time, and decides how far past it each partition is read.

A broker only finds the first offset at a time, and any later record may have an earlier timestamp. A partition is
therefore read until a look-ahead of records is past the range, and the disorder seen so far cannot reach back into it.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.client.kafka.model import TopicPartition
    from rpk.out.records.view import RecordView

LOOK_AHEAD_RECORDS = 100_000
LOOK_AHEAD_BYTES = 8 << 20
"""The limits of the look-ahead, which the partitions share."""
_SHARE_MIN = 0.001


class _LookAhead:
    """One partition's state. `records` and `size_bytes` count consecutive records past the range."""

    __slots__ = ("lateness_ms", "newest_ms", "records", "share", "size_bytes")

    def __init__(self, share: float) -> None:
        self.share = share
        self.records = self.size_bytes = self.newest_ms = self.lateness_ms = 0


class TimeRange:
    """Is shown each partition's records in offset order. `passed` has the partitions that need no further reading."""

    def __init__(self, times_ms: range, later: Mapping[TopicPartition, int], *, full_scan: bool) -> None:
        """later: the number of offsets from each partition's first record past the range to its end."""
        self.times_ms = times_ms
        self.passed: set[TopicPartition] = set()
        total = sum(later.values()) or 1
        self._partitions = {
            key: _LookAhead(math.inf if full_scan else max(count / total, _SHARE_MIN))
            for key, count in later.items()
        }

    def selects(self, key: TopicPartition, record: RecordView) -> bool:
        """Observe a record, and return whether it is in the range."""
        if key in self.passed:
            return False  # so that the result does not depend on the size of a fetch
        time_ms = record.timestamp()[1]
        is_past = time_ms >= self.times_ms.stop
        self.observe(key, time_ms, 1, len(record.key() or b"") + len(record.value() or b"") if is_past else 0)
        return not is_past and time_ms >= self.times_ms.start

    def observe(self, key: TopicPartition, time_ms: int, records: int, size_bytes: int) -> None:
        """Observe a record or a batch."""
        ahead, stop_ms = self._partitions[key], self.times_ms.stop
        if time_ms >= ahead.newest_ms:
            ahead.newest_ms = time_ms
        elif time_ms < 0:
            return  # no timestamp
        else:
            ahead.lateness_ms = max(ahead.lateness_ms, ahead.newest_ms - time_ms)
        if time_ms < stop_ms:
            ahead.records = ahead.size_bytes = 0
            return
        ahead.records += records
        ahead.size_bytes += size_bytes
        if (
            ahead.records > ahead.share * LOOK_AHEAD_RECORDS
            or ahead.size_bytes > ahead.share * LOOK_AHEAD_BYTES
        ) and ahead.newest_ms - ahead.lateness_ms >= stop_ms:
            self.passed.add(key)

    def drop_passed(self, ranges: dict[TopicPartition, range]) -> None:
        """Remove the passed partitions from the ranges that are being read."""
        for key in self.passed:
            ranges.pop(key, None)
