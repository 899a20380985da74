"""Selects the records of a range that ends at a time, and decides how far past it each partition is read.

A broker only finds the first offset at a time, and any later record may have an earlier timestamp. A partition is
therefore read until a look-ahead of records is past the range, and the disorder seen so far cannot reach back into it.
The remainder of the logs is then searched too, if it is small.
"""

from __future__ import annotations

import math
import time
from typing import TYPE_CHECKING, TypeVar

from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from rpk.client.kafka.model import TopicPartition
    from rpk.out.records.view import RecordView

LOOK_AHEAD_RECORDS = 100_000
LOOK_AHEAD_BYTES = 8 << 20
"""The limits of the look-ahead, which the partitions share."""
_SHARE_MIN = 0.001
REMAINDER_RECORDS = 300_000
REMAINDER_BYTES = 32 << 20
"""The largest estimated size of all partitions' remainders that is still searched."""
REMAINDER_STALLED_S = 10.0
T = TypeVar("T")


class _LookAhead:
    """One partition's state. `records` and `size_bytes` count the consecutive records past the range in `offsets`."""

    __slots__ = ("lateness_ms", "newest_ms", "offsets", "records", "share", "size_bytes")

    def __init__(self, share: float) -> None:
        self.share = share
        self.records = self.size_bytes = self.newest_ms = self.lateness_ms = 0
        self.offsets = range(0)


class TimeRange:
    """Is shown each partition's records in offset order. `passed` has the partitions that need no further reading."""

    def __init__(self, times_ms: range, later: Mapping[TopicPartition, range], *, full_scan: bool) -> None:
        """later: the offsets from each partition's first record past the range to its end."""
        self.times_ms = times_ms
        self.passed: set[TopicPartition] = set()
        self._later = later
        self._skipped_bytes = 0
        total = sum(map(len, later.values())) or 1
        self._partitions = {
            key: _LookAhead(math.inf if full_scan else max(len(offsets) / total, _SHARE_MIN))
            for key, offsets in later.items()
        }

    def selects(self, key: TopicPartition, record: RecordView) -> bool:
        """Observe a record, and return whether it is in the range."""
        if key in self.passed:
            return False  # so that the result does not depend on the size of a fetch
        time_ms = record.timestamp()[1]
        is_past = time_ms >= self.times_ms.stop
        size_bytes = len(record.key() or b"") + len(record.value() or b"") if is_past else 0
        self.observe(key, time_ms, 1, size_bytes, record.offset() or 0)
        return not is_past and time_ms >= self.times_ms.start

    def observe(self, key: TopicPartition, time_ms: int, records: int, size_bytes: int, offset: int) -> None:
        """Observe a record or a batch that starts at `offset`."""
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
        self._skipped_bytes += size_bytes
        ahead.offsets = range(ahead.offsets.start if ahead.records else offset, offset + records)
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

    def _is_small(self, remainders: Mapping[TopicPartition, range]) -> bool:
        """Whether the remainders are within the limits, if each is as dense as its partition's look-ahead."""
        records = size_bytes = 0.0
        for key, offsets in remainders.items():
            ahead = self._partitions[key]
            scale = len(offsets) / max(len(ahead.offsets), 1)
            records += scale * ahead.records
            size_bytes += scale * ahead.size_bytes
        return records <= REMAINDER_RECORDS and size_bytes <= REMAINDER_BYTES

    def read_remainder(
        self,
        read: Callable[[dict[TopicPartition, range], float], Iterator[list[T]]],
        warn: Callable[[str], None],
        advise: Callable[[str], None],
        end_s: float = math.inf,
    ) -> Iterator[list[T]]:
        """Yield the fetches of a small remainder, for the caller to select from. A failure only causes a warning.

        read: is called with the offset ranges, and the longest time without a record.
        """
        remainders = {
            key: range(self._partitions[key].offsets.stop, self._later[key].stop) for key in self.passed
        }
        if not (ranges := {key: offsets for key, offsets in remainders.items() if offsets}):
            return
        advice = "the end of the log was not searched for records of this time range; --full-scan does that"
        if not self._is_small(ranges):
            advise(advice)
            return
        self.passed.clear()
        self._partitions = {key: _LookAhead(math.inf) for key in ranges}
        self._skipped_bytes = 0
        try:
            for fetched in read(ranges, REMAINDER_STALLED_S):
                if time.monotonic() >= end_s:
                    warn(incomplete_search("--timeout expired"))
                    return
                if (
                    self._skipped_bytes > 2 * REMAINDER_BYTES
                ):  # the later records are far larger than estimated
                    advise(advice)
                    return
                yield fetched
        except RpkError as error:
            warn(incomplete_search(error.message))


def incomplete_search(cause: str) -> str:
    """Return the warning for a search of the remainder that ended early."""
    return (
        f"records of this time range that were written late may be missing: {cause}; check with --full-scan"
    )
