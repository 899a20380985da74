"""Browsing records: search, live tail, one record's details, and export."""

import time
from collections import deque
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Literal, TypedDict

import msgspec

from rpk.client.records.source import Record
from rpk.console.call import Call, Int32, Offset, as_json_string, pluralize
from rpk.console.records.export import CSV_HEADER, csv_line, json_line
from rpk.console.records.fields import Decoder, Details, Row, Summary, details, row
from rpk.console.records.filters import FilterParams, RangeParams, RecordsParams
from rpk.console.records.matching import Matcher
from rpk.console.records.page import Page
from rpk.console.records.reader import TAIL_WAIT_MS, Reader, TopicRecreated
from rpk.console.records.search import Search
from rpk.console.records.transactions import Position, State
from rpk.out.errors import RpkError

REPORT_S = 0.25
TAIL_ROWS_MAX = 50
"""Maximum records per live tail event. Further records are counted but not sent."""
TAIL_S = 60.0
"""Lifetime of a live tail stream. The page then reconnects, which checks its session again."""
METADATA_CHECK_S = 3.0
"""How often a tail checks whether its topic was deleted, recreated or extended, or has other leaderless partitions."""
SELECTION_MAX = 2000
EXPORT_PART_BYTES = 1 << 20
"""The size of the records after which a part of an export is sent early."""

Positions = Annotated[list[tuple[Int32, Offset]], msgspec.Meta(min_length=1, max_length=SELECTION_MAX)]
_Batch = tuple[Sequence[Record], int]
"""Records to export, and the percentage of the work that is done after them."""


class SearchParams(RangeParams, frozen=True):
    """A search. Without `offset`, `time` or `oldest`, the newest records come first. `cursor` continues an
    earlier search that had the same parameters.
    """

    oldest: bool = False
    limit: Annotated[int, msgspec.Meta(ge=1, le=500)] = 50
    cursor: dict[int, tuple[Offset, Offset]] | None = None


class TailParams(FilterParams, frozen=True):
    """A live tail. `cursor` holds the next offset of each partition of `topic_id`; a missing cursor or null
    offset means the end.
    """

    cursor: dict[int, Offset | None] | None = None


class RecordParams(RecordsParams, frozen=True, kw_only=True):
    partition: Int32
    offset: Offset


class ExportParams(RangeParams, frozen=True, kw_only=True):
    """An export of the records at `places`, which are (partition, offset) pairs, or else of all matches."""

    places: Positions | None = None
    format: Literal["jsonl", "csv"]


class SearchEvent(TypedDict):
    """The page so far. `read` counts the records that `cursor` has passed, so the counts of pages add up.

    `withheld` describes the records that cannot be read until a transaction ends.
    """

    topic_id: str
    withheld: str | None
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


class OpenRecord(Details):
    """A record, and the ID of the topic that it was read from."""

    topic_id: str


class ExportEvent(TypedDict):
    """The next part of the file, and the totals so far. The file is complete only if the stream ends without error.

    `blocker` is the open transaction that the export is waiting for.
    """

    text: str
    records: int
    percent: int
    undecoded: int
    blocker: str | None


def search(call: Call, params: SearchParams) -> Generator[SearchEvent | None]:
    """Search the topic, and stream the page of results as it fills."""
    decoder = Decoder.for_request(call.run, params)
    matcher = Matcher.for_request(params, decoder)
    with _range_reader(call, params) as reader:
        extents, errors = reader.offset_ranges(params.partition)
        ranges, postponed = params.from_offset(extents), {}
        if params.cursor is not None:
            requested = {
                index: range(int(start), int(stop)) for index, (start, stop) in params.cursor.items()
            }
            ranges = {
                index: range(max(each.start, requested[index].start), min(each.stop, requested[index].stop))
                for index, each in extents.items()
                if index in requested
            }
            # What an unavailable partition has left is kept for the next page.
            postponed = {index: each for index, each in requested.items() if index in errors}
        is_forward = params.oldest or params.offset is not None or params.time is not None
        page = Page(ranges, params.limit, newest_first=not is_forward)
        running = Search(reader, matcher, decoder, page)
        problems = [error.message for error in errors.values()]
        marked: set[Position] = set()

        def report() -> Generator[SearchEvent | None]:
            rows = [match.row for match in page.matches]
            if params.uncommitted:
                yield from _mark_transactions(
                    reader, [each for each in rows if _position(each) not in marked]
                )
                marked.update(map(_position, rows))
            cursor = {**page.cursor(), **postponed}
            yield {
                "topic_id": reader.topic_id,
                "withheld": _withheld(params.topic, reader.withheld),
                "records": rows,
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
            yield None
            if time.monotonic() >= report_s:
                yield from report()
                report_s = time.monotonic() + REPORT_S
        if stale := reader.staleness():
            problems.append(f"newer records: {stale.message}")
        yield from report()
        reader.check_topic()


def _range_reader(call: Call, params: RangeParams) -> Reader:
    return Reader(
        call.run, params.topic, params.topic_id, span=params.span(), read_committed=not params.uncommitted
    )


def _withheld(topic: str, starts: Mapping[int, int]) -> str | None:
    if not starts:
        return None
    first = min(starts)
    others = f", and in {pluralize(len(starts) - 1, 'other partition')}" if len(starts) > 1 else ""
    return (
        f"A transaction is open in {topic}/{first} since offset {starts[first]}{others}. "
        "Later records are not shown until it ends, unless you include uncommitted records in Options."
    )


def _position(record: Summary) -> Position:
    return record["partition"], int(record["offset"])


def _mark_transactions(reader: Reader, rows: Iterable[Summary]) -> Generator[None]:
    """Set `aborted` or `open` in the rows that are not committed. Raises RpkError, so that none is sent unmarked."""
    by_position = {_position(each): each for each in rows}
    states = yield from reader.transaction_states(by_position)
    for position, state in states.items():
        by_position[position][state] = True


def tail(call: Call, params: TailParams) -> Generator[TailEvent | None]:
    """Stream new records. Each event has the cursor at which a later tail resumes, also in a recreated topic."""
    decoder = Decoder.for_request(call.run, params)
    matcher = Matcher.for_request(params, decoder)
    reader = Reader(call.run, params.topic, read_committed=not params.uncommitted, wait_ms=TAIL_WAIT_MS)
    with reader, suppress(TopicRecreated):
        layout = topic_id, _ = reader.layout()
        reader.topic_id = topic_id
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
            if params.uncommitted:
                yield from _mark_transactions(reader, rows)
            yield {
                "records": list(reversed(rows)),
                "read": read,
                "matched": matched,
                "cursor": {index: as_json_string(offset) for index, offset in cursor.items()},
                "topic_id": topic_id,
                "unavailable": [error.message for error in errors.values()],
            }
            if now_s >= end_s:
                return
            if now_s >= check_s:
                if reader.layout() != layout:
                    return
                check_s = time.monotonic() + METADATA_CHECK_S
            rows.clear()
            read, matched, report_s = 0, 0, time.monotonic() + REPORT_S


def get_record(call: Call, params: RecordParams) -> OpenRecord:
    """Return one record with its full key, value and headers."""
    decoder = Decoder.for_request(call.run, params)
    positions = [(params.partition, int(params.offset))]
    with Reader(call.run, params.topic, params.topic_id) as reader:
        (record,) = (each for each in reader.read_positions(positions) if each is not None)
        result = details(record, decoder)
        try:
            for state in reader.states(positions).values():
                result[state] = True
        except RpkError as error:
            result["transaction_error"] = error.message
        return {**result, "topic_id": reader.topic_id}


def export(call: Call, params: ExportParams) -> Generator[ExportEvent | None]:
    """Stream a file of whole records. Those of each partition are in offset order."""
    decoder = Decoder.for_request(call.run, params)
    matcher = Matcher.for_request(params, decoder)
    line_of = csv_line if params.format == "csv" else json_line
    header = CSV_HEADER if params.format == "csv" else ""
    if params.places is None:
        reader = _range_reader(call, params)
        batches = _matches(reader, matcher, params)
    else:
        reader = Reader(call.run, params.topic, params.topic_id)
        batches = _selected(reader, [(partition, int(offset)) for partition, offset in params.places])
    with reader:
        exported = 0
        for records, percent in _parts(batches):
            states: dict[Position, State] = {}
            if params.uncommitted or params.places is not None:
                states = yield from reader.transaction_states(
                    (each.partition(), each.offset()) for each in records
                )
            lines = (
                line_of(each, decoder, states.get((each.partition(), each.offset()))) for each in records
            )
            exported += len(records)
            yield {
                "text": header + "".join(lines),
                "records": exported,
                "percent": percent,
                "undecoded": matcher.undecoded,
                "blocker": reader.blocker,
            }
            header = ""
        reader.check_topic()


def _matches(reader: Reader, matcher: Matcher, params: RangeParams) -> Iterator[_Batch]:
    ranges = params.from_offset(reader.complete_ranges(params.partition))
    total = sum(map(len, ranges.values()))
    for records in reader.read(ranges):
        yield matcher.select(records), 100 * (total - reader.offsets_left(ranges)) // total
    if stale := reader.staleness():
        raise stale


def _selected(reader: Reader, positions: Sequence[Position]) -> Iterator[_Batch]:
    found = 0
    for record in reader.read_positions(positions):
        found += record is not None
        yield () if record is None else (record,), 100 * found // len(positions)


def _parts(batches: Iterable[_Batch]) -> Iterator[_Batch]:
    """Regroup batches into parts of limited size and age. There is at least one part, and each may be empty."""
    part: list[Record] = []
    size, report_s = 0, time.monotonic() + REPORT_S
    for records, percent in batches:
        for record in records:
            part.append(record)
            size += len(record.key() or b"") + len(record.value() or b"")
            if size >= EXPORT_PART_BYTES:
                yield part, percent
                part, size = [], 0
        if time.monotonic() >= report_s:
            yield part, percent
            part, size, report_s = [], 0, time.monotonic() + REPORT_S
    yield part, 100
