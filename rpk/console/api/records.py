"""Browsing records: search, live tail, one record's details, and export."""

from __future__ import annotations

import re
import time
from collections import deque
from collections.abc import Generator, Iterable
from typing import Annotated, Literal, TypedDict

import msgspec

from rpk.client.kafka.model import EARLIEST
from rpk.config.moments import parse_time
from rpk.console.call import Call, Int32, Name, Offset, as_json_string
from rpk.console.records.export import CSV_HEADER, csv_line, json_line
from rpk.console.records.fields import Decoder, Details, Row, Summary, details, row
from rpk.console.records.filters import FilterParams, RecordsParams
from rpk.console.records.matching import Matcher
from rpk.console.records.page import Page
from rpk.console.records.reader import TAIL_WAIT_MS, Reader
from rpk.console.records.search import Search
from rpk.out.errors import OperationFailed, RpkError, UsageError

REPORT_S = 0.25
TAIL_ROWS_MAX = 50
"""Maximum records per live tail event. Further records are counted but not sent."""
TAIL_S = 60.0
"""Lifetime of a live tail stream. The page then reconnects, which checks its session again."""
METADATA_CHECK_S = 3.0
"""How often a tail checks whether its topic was deleted, recreated or extended; librdkafka reports none of these."""
SELECTION_MAX = 2000
EXPORT_BYTES_MAX = 64 << 20

Positions = Annotated[list[tuple[Int32, Offset]], msgspec.Meta(min_length=1, max_length=SELECTION_MAX)]


class SearchParams(FilterParams, frozen=True):
    """A search. Without `offset`, `time` or `oldest`, the newest records come first. `cursor` continues an
    earlier search. `until` ends each partition before its first record at or after that time.
    """

    oldest: bool = False
    offset: Offset | None = None
    time: Name | None = None
    until: Name | None = None
    limit: Annotated[int, msgspec.Meta(ge=1, le=500)] = 50
    cursor: dict[int, tuple[Offset, Offset]] | None = None


class TailParams(FilterParams, frozen=True):
    """A live tail. `cursor` holds the next offset of each partition of `topic_id`; a missing cursor or null
    offset means the end.
    """

    cursor: dict[int, Offset | None] | None = None
    topic_id: Name | None = None


class RecordParams(RecordsParams, frozen=True, kw_only=True):
    partition: Int32
    offset: Offset


class ExportParams(RecordsParams, frozen=True, kw_only=True):
    """The records to export, as (partition, offset) pairs, and the file format."""

    places: Positions
    format: Literal["jsonl", "csv"]


class SearchEvent(TypedDict):
    """The page so far. `read` counts the records that `cursor` has passed, so the counts of pages add up."""

    records: list[Row]
    cursor: dict[int, tuple[str, str]]
    read: int
    offsets: str
    offsets_left: str
    absent_fields: list[str]
    undecoded: int
    timed_out: bool
    unavailable: list[str]


class TailEvent(TypedDict):
    """The records since the previous event, newest first."""

    records: list[Row]
    read: int
    matched: int
    cursor: dict[int, str | None]
    topic_id: str
    unavailable: list[str]


class ExportEvent(TypedDict):
    """The next part of the file."""

    text: str


def search(call: Call, params: SearchParams) -> Generator[SearchEvent | None, None, None]:
    """Search the topic, and stream the page of results as it fills."""
    decoder = Decoder.for_request(call.run, params)
    matcher = Matcher.for_request(params, decoder)
    from_ms, until_ms = _time_range(params)
    with Reader(call.run, params.topic, read_committed=params.committed) as reader:
        extents, errors = reader.offset_ranges(params.partition, from_ms, until_ms)
        if params.cursor is None:
            requested = dict.fromkeys(extents, range(int(params.offset or 0), 1 << 63))
        else:
            requested = {
                index: range(int(start), int(stop)) for index, (start, stop) in params.cursor.items()
            }
        ranges = {
            index: range(max(each.start, requested[index].start), min(each.stop, requested[index].stop))
            for index, each in extents.items()
            if index in requested
        }
        # What an unavailable partition has left is kept for the next page.
        postponed = {index: each for index, each in requested.items() if params.cursor and index in errors}
        is_forward = params.oldest or params.offset is not None or params.time is not None
        page = Page(ranges, params.limit, newest_first=not is_forward)
        running = Search(reader, matcher, decoder, page)
        problems = [error.message for error in errors.values()]

        def state() -> SearchEvent:
            cursor = {**page.cursor(), **postponed}
            return {
                "records": [match.row for match in page.matches],
                "cursor": {index: (str(each.start), str(each.stop)) for index, each in cursor.items()},
                "read": page.records_read(),
                "offsets": str(sum(map(len, ranges.values()))),
                "offsets_left": str(sum(map(len, cursor.values()))),
                "undecoded": matcher.undecoded,
                "absent_fields": sorted({clause.field for clause in matcher.unseen}),
                "timed_out": running.timed_out,
                "unavailable": problems,
            }

        report_s = time.monotonic() + REPORT_S
        for _ in running.steps():
            is_due = time.monotonic() >= report_s
            yield state() if is_due else None
            report_s = time.monotonic() + REPORT_S if is_due else report_s
        if page.matches and not params.committed:
            yield state()  # the rows need not wait for their marks
            problems += yield from _mark_transactions(reader, [match.row for match in page.matches])
        yield state()


def _mark_transactions(reader: Reader, rows: Iterable[Summary]) -> Generator[None, None, list[str]]:
    """Set `aborted` or `open` in the rows that are not committed. Return the problems, which do not end a stream."""
    by_position = {(each["partition"], int(each["offset"])): each for each in rows}
    try:
        states = yield from reader.transaction_states(by_position)
    except RpkError as error:
        return [f"whether these records were committed: {error.message}"]
    for position, state in states.items():
        by_position[position][state] = True
    return []


def _time_range(params: SearchParams) -> tuple[int, int | None]:
    """Return the start and end times of a new search. A cursor already holds the resulting offsets."""
    if params.cursor is not None:
        return EARLIEST, None
    from_ms = EARLIEST if params.time is None else _milliseconds(params.time, "time")
    until_ms = None if params.until is None else _milliseconds(params.until, "until")
    if until_ms is not None and until_ms <= from_ms:
        raise UsageError("the end time is not after the start time", hint="choose a later end time")
    return from_ms, until_ms


def _milliseconds(text: str, name: str) -> int:
    """Parse a time. Digits are epoch milliseconds, which `parse_time` would recognize only with exactly 13 digits."""
    if re.fullmatch("[0-9]{1,18}", text):
        return int(text)
    return max(0, parse_time(text, int(time.time() * 1000), option_name=name))


def tail(call: Call, params: TailParams) -> Generator[TailEvent | None, None, None]:
    """Stream new records. Each event has the cursor at which a later tail resumes."""
    decoder = Decoder.for_request(call.run, params)
    matcher = Matcher.for_request(params, decoder)
    with Reader(call.run, params.topic, read_committed=params.committed, wait_ms=TAIL_WAIT_MS) as reader:
        layout = topic_id, _ = reader.layout()
        extents, errors = reader.offset_ranges(params.partition)
        cursor: dict[int, int | None] = {}
        if params.cursor is None:
            cursor = dict.fromkeys([*extents, *errors])
        elif params.topic_id in (None, topic_id):
            cursor = {index: None if at is None else int(at) for index, at in params.cursor.items()}
        # A partition that the cursor lacks was created since, so all of its records are new.
        starts = {
            index: each.stop if (at := cursor.get(index, 0)) is None else min(max(at, each.start), each.stop)
            for index, each in extents.items()
        }
        cursor.update(starts)
        rows: deque[Row] = deque(maxlen=TAIL_ROWS_MAX)
        read = matched = 0
        report_s, check_s, end_s = 0.0, time.monotonic() + METADATA_CHECK_S, time.monotonic() + TAIL_S
        for records in reader.follow(starts):
            cursor.update((record.partition(), record.offset() + 1) for record in records)
            matches = matcher.select(records)
            rows.extend(row(record, decoder) for record in matches[-TAIL_ROWS_MAX:])
            read, matched = read + len(records), matched + len(matches)
            if (now_s := time.monotonic()) < report_s:
                continue
            problems = [error.message for error in errors.values()]
            if rows and not params.committed:
                problems += yield from _mark_transactions(reader, rows)
            yield {
                "records": list(reversed(rows)),
                "read": read,
                "matched": matched,
                "cursor": {index: as_json_string(offset) for index, offset in cursor.items()},
                "topic_id": topic_id,
                "unavailable": problems,
            }
            if now_s >= end_s:
                return
            if now_s >= check_s:
                if reader.layout() != layout:
                    return
                check_s = time.monotonic() + METADATA_CHECK_S
            rows.clear()
            read, matched, report_s = 0, 0, time.monotonic() + REPORT_S


def get_record(call: Call, params: RecordParams) -> Details:
    """Return one record with its full key, value and headers."""
    decoder = Decoder.for_request(call.run, params)
    positions = [(params.partition, int(params.offset))]
    with Reader(call.run, params.topic) as reader:
        (record,) = (each for each in reader.read_positions(positions) if each is not None)
        result = details(record, decoder)
        try:
            for state in reader.states(positions).values():
                result[state] = True
        except RpkError as error:
            result["transaction_error"] = error.message
        return result


def export(call: Call, params: ExportParams) -> Generator[ExportEvent | None, None, None]:
    """Stream a file of whole records, by partition and offset."""
    decoder = Decoder.for_request(call.run, params)
    line_of = csv_line if params.format == "csv" else json_line
    if params.format == "csv":
        yield {"text": CSV_HEADER}
    size = 0
    with Reader(call.run, params.topic) as reader:
        for record in reader.read_positions(
            [(partition, int(offset)) for partition, offset in params.places]
        ):
            line = "" if record is None else line_of(record, decoder)
            size += len(line)
            if size > EXPORT_BYTES_MAX:
                raise OperationFailed(
                    f"the export exceeds {EXPORT_BYTES_MAX >> 20} MiB",
                    hint="select fewer records, or use rpk topic consume",
                )
            yield {"text": line} if line else None
