"""A long record costs work in proportion to its size, and one above the input limit is not parsed."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from rpk.out.records import json_reader, json_text, reader
from rpk.out.records.csv_reader import CsvReader
from rpk.out.records.layout_in import compile_input
from rpk.topic.record_formats import reader_for

PIECE = 1000
LIMIT = 200 * PIECE
ITEM = b'{"a": "]}\\"\\\\"}, '
TEXTS = st.text('"\\{}[] \né')
VALUES = st.recursive(TEXTS, lambda inner: st.lists(inner | st.integers()) | st.dictionaries(TEXTS, inner))
FORMATS = [
    ("json", b'{"value": [', ITEM, b"1]}"),
    ("kcat", b'{"payload": "', b"x", b'"}'),
    (r"%v{json}\n", b"[", ITEM, b"1]\n"),
    (r"%v{json}\n", b'"', b'\\"', b'"\n'),
    (r"%v\n", b"", b"x", b"\n"),
    (r"%k %v\n", b"", b"x", b" v\n"),
    ("%k,%v;", b"", b"x;", b",v;"),
]


@pytest.fixture
def parsed(monkeypatch):
    """The sizes of the texts that were parsed or split, under small limits."""
    sizes = []

    def counting(function, position):
        def counted(*arguments, **options):
            sizes.append(len(arguments[position]))
            return function(*arguments, **options)

        return counted

    splitter = reader._splitter
    monkeypatch.setattr(reader, "_splitter", lambda layout: counting(splitter(layout), 0))
    monkeypatch.setattr(reader.LayoutReader, "_parse", counting(reader.LayoutReader._parse, 1))
    monkeypatch.setattr(json.JSONDecoder, "raw_decode", counting(json.JSONDecoder.raw_decode, 1))
    monkeypatch.setattr(json_reader, "_REPARSE_CHARS_MAX", PIECE)
    for module in (reader, json_reader):
        monkeypatch.setattr(module, "RECORD_BYTES_MAX", LIMIT)
    return sizes


def feed(source, data):
    pieces = (data[at : at + PIECE] for at in range(0, len(data), PIECE))
    return [record for piece in pieces if not source.error for record in source.feed(piece)]


@pytest.mark.parametrize(("format", "start", "unit", "end"), FORMATS)
def test_a_record_above_the_limit_is_refused_unparsed(parsed, format, start, unit, end):
    source = reader_for(format, strict=False)
    assert feed(source, start + unit * ((LIMIT + 3 * PIECE) // len(unit)) + end) == []
    assert f"exceeds {LIMIT} bytes" in source.error.message
    assert sum(parsed) <= 2 * PIECE


@pytest.mark.parametrize(("format", "start", "unit", "end"), FORMATS)
def test_a_long_record_is_returned_with_its_last_byte_and_parsed_at_most_twice(
    parsed, format, start, unit, end
):
    source, data = reader_for(format, strict=False), start + unit * (LIMIT // 2 // len(unit)) + end
    assert (len(feed(source, data)), source.error) == (1, None)
    assert sum(parsed) <= 2 * len(data) + 2 * PIECE


@pytest.mark.parametrize(("format", "record"), [("json", b'{"value":[1%s]}'), (r"%v{json}\n", b"[1%s]\n")])
@pytest.mark.usefixtures("parsed")
def test_the_limit_applies_to_each_record_and_not_to_the_input(format, record):
    source = reader_for(format, strict=False)
    records = feed(source, record % (b" " * (LIMIT - 20)) * 3)
    assert ([each["value"] for each in records], source.error) == ([b"[1]"] * 3, None)


def test_a_layout_without_a_delimiter_stops_at_the_limit(parsed):
    source = reader_for("%v", strict=False)
    feed(source, b"x" * (LIMIT + PIECE))
    assert f"exceeds {LIMIT} bytes" in source.error.message


def test_a_long_csv_line_is_not_split_until_it_ends(monkeypatch):
    source, calls = CsvReader("csv"), []
    source.feed(b"note\n")
    records = source._records
    monkeypatch.setattr(source, "_records", lambda **options: calls.append(1) or records(**options))
    assert (len(feed(source, b"x" * LIMIT + b"\n")), len(calls)) == (1, 1)


@pytest.mark.parametrize(
    ("rest", "count"), [(b"", 1), (b"k,", 1), (b",", 1), (b";", 1), (b",;", 2), (b",;k", 2)]
)
def test_splitting_tells_an_empty_record_from_an_incomplete_one(rest, count):
    records, used = reader._splitter(compile_input("%k,%v;"))(b"k,v;" + rest)
    assert (len(records), used) == (count, 2 + 2 * count)


@given(VALUES, st.integers(1, 9))
def test_the_end_of_a_value_is_found_wherever_it_is_cut(value, size):
    text = json.dumps(value, indent=1, ensure_ascii=False).encode()
    data, extent = text + b' "[{}', json_text.Extent()
    ends = (at + end for at in range(0, len(data), size) if (end := extent.end(data[at : at + size])) >= 0)
    assert next(ends) == len(text)
    assert json_text.compact(text) == json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode()
