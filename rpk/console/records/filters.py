"""Request parameters that say how records are decoded and which of them are selected."""

import re
import time
from collections.abc import Mapping
from typing import Annotated, Literal

import msgspec

from rpk.config.moments import parse_time
from rpk.console.call import Int32, Name, Offset, Params
from rpk.out.errors import UsageError
from rpk.topic.offsets import END, OFFSET_MAX, START, OffsetRange, Position

Scope = Literal["any", "key", "value", "header"]
FilterText = Annotated[str, msgspec.Meta(max_length=1000)]


class RecordsParams(Params, frozen=True):
    """Common parameters of record requests.

    A decoder is `auto`, `text`, `hex`, `int32`, `int64`, `float64`, `uuid` or `subject:NAME`. With `decode`, `auto`
    decodes the fields that have a schema ID; the other decoders apply regardless. `topic_id` is the ID that the topic had
    when its records were shown; the request fails if the topic has been recreated since.
    """

    topic: Name
    topic_id: Name | None = None
    decode: bool = False
    key_decoder: FilterText = "auto"
    value_decoder: FilterText = "auto"


class FilterParams(RecordsParams, frozen=True):
    """Filters that select the records to show. `tombstones` selects only records with a null value, and
    `uncommitted` adds those of aborted and open transactions.
    """

    partition: Int32 | None = None
    text: FilterText = ""
    scope: Scope = "any"
    regex: bool = False
    uncommitted: bool = False
    where: FilterText = ""
    tombstones: bool = False


class RangeParams(FilterParams, frozen=True):
    """Filters within a range: from `offset` in each partition, with timestamps from `time` to before `until`."""

    offset: Offset | None = None
    time: Name | None = None
    until: Name | None = None

    def span(self) -> OffsetRange:
        """Return the times as a range of `rpk topic consume`. Raises UsageError."""
        if self.time is None and self.until is None:
            return OffsetRange(START, END)
        start = START if self.time is None else Position("timestamp", _milliseconds(self.time, "time"))
        # With an end time, each record's timestamp is compared, so late records before the start time are skipped.
        until_ms = OFFSET_MAX if self.until is None else _milliseconds(self.until, "until")
        if self.time is not None and until_ms <= start.number:
            raise UsageError("the end time is not after the start time", hint="choose a later end time")
        return OffsetRange(start, Position("timestamp", until_ms))

    def from_offset(self, ranges: Mapping[int, range]) -> dict[int, range]:
        """Return the part of each range that starts at `offset`."""
        return {
            index: range(max(each.start, int(self.offset or 0)), each.stop) for index, each in ranges.items()
        }


def _milliseconds(text: str, name: str) -> int:
    """Parse a time. Digits are epoch milliseconds, which `parse_time` would recognize only with exactly 13 digits."""
    if re.fullmatch("[0-9]{1,18}", text):
        return int(text)
    return max(0, parse_time(text, int(time.time() * 1000), option_name=name))
