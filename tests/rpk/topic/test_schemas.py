"""Tests of how `rpk topic produce --schema-id` encodes its input."""

import json

import pytest

from engine.schemas.avro_records import AvroRecords
from engine.schemas.source import Source
from rpk.topic.record_formats import reader_for
from rpk.topic.schemas import EncodingReader, SelectedSchema


class OneSchema:
    """A fake registry that has one schema for every subject and writes ``#`` in place of the schema ID."""

    def __init__(self, schema):
        self._records = AvroRecords(Source(json.dumps(schema)))

    def encode(self, _schema, _subject, _message, text):
        return b"#" + self._records.encode(text)


def read(data, layout="value", sides=("value",), schema="int", **options):
    """Encode `data` and return the (key, value) pairs and the reader's error."""
    selected = [SelectedSchema(side, "topic") for side in sides]
    inner = reader_for(layout, strict=False)
    reader = EncodingReader(inner, {"t": OneSchema(schema)}, selected, lambda _: "t", None, **options)
    records = reader.feed(data)
    if reader.error is None:
        records += reader.finish()
    return [(each.get("key"), each.get("value")) for each in records], reader.error


@pytest.mark.parametrize(
    "data", [b"\n1\n\n2\n\n", b"1\r\n\r\n2\r\n \t", b"\xef\xbb\xbf1\n2", b"\xef\xbb\xbf\n1\n2"]
)
def test_blank_lines_and_byte_order_marks_are_skipped(data):
    assert read(data) == ([(None, b"#\x02"), (None, b"#\x04")], None)


def test_an_error_counts_blank_lines():
    records, error = read(b"1\n\nx\n")
    assert (records, error.record) == ([(None, b"#\x02")], 3)


@pytest.mark.parametrize(("data", "layout"), [(b"k \n", r"%k %v\n"), (b'{"key": "k", "value": ""}', "json")])
def test_a_blank_value_beside_a_key_is_refused_or_a_tombstone(data, layout):
    records, error = read(data, layout)
    assert not records
    assert "use -Z to produce a tombstone" in error.reason
    assert read(data, layout, empty_is_null=True) == ([(b"k", None)], None)


def test_a_blank_line_is_a_tombstone_on_request():
    assert read(b"\r\n", empty_is_null=True) == ([(None, None)], None)


def test_null_values_and_empty_keys_get_no_schema():
    assert read(b'{"key": "1", "value": null}', "json", ("key", "value")) == ([(b"#\x02", None)], None)
    assert read(b" 1\n", r"%k %v\n", ("key", "value")) == ([(None, b"#\x02")], None)


def test_a_header_that_names_the_former_schema_is_dropped():
    line = {"value": "1", "headers": [{"key": "__value_schema_id", "value": "x"}, {"key": "a", "value": "b"}]}
    selected = [SelectedSchema("value", "topic")]
    reader = EncodingReader(
        reader_for("json", strict=False), {"t": OneSchema("int")}, selected, lambda _: "t", None
    )
    (record,) = reader.feed(json.dumps(line).encode()) + reader.finish()
    assert record["headers"] == [("a", b"b")]


def test_a_decimal_in_a_json_envelope_keeps_its_digits():
    schema = {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 2}
    result = read(b'{"value": 12345678901234567.89}', "json", schema=schema)
    assert result == ([(None, b"#\x10" + (1234567890123456789).to_bytes(8))], None)
