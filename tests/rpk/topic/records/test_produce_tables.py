"""CSV and TSV input of `rpk topic produce`."""

import csv
import io
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.schemas.avro_records import AvroRecords
from engine.schemas.cell_types import typed_row
from engine.schemas.protobuf_records import ProtobufRecords
from engine.schemas.source import Source
from rpk.out.records.csv_reader import CsvReader
from tests.support.fakes.one_schema_registry import OneSchemaRegistry


def read(data, size=1000):
    reader, records = CsvReader(",;\t", None), []
    for at in range(0, len(data), size):
        records += [] if reader.error else reader.feed(data[at : at + size])
    records += [] if reader.error else reader.finish()
    return [json.loads(each["value"]) for each in records], reader.error and reader.error.message


@given(
    st.lists(st.text('a,;\t"\n é\u2028'), max_size=5), st.sampled_from(",;\t"), st.sampled_from(["\n", "\r\n"]),
    st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]), st.integers(1, 9),
)  # fmt: skip
def test_any_dialect_and_chunking_gives_the_same_rows(notes, separator, ending, encoding, size):
    text = io.StringIO()
    csv.writer(text, delimiter=separator, lineterminator=ending).writerows(
        [("id", "note"), *(("007", each) for each in notes)]
    )
    assert read(text.getvalue().encode(encoding), size) == (
        [{"id": "007", "note": each} for each in notes],
        None,
    )


@pytest.mark.parametrize(
    "data", [b"sep=|\na|b\n1|2", b"\n,,\na,b,,\n,,,\n1,2,,\n", b'a, b\r1, "2"\r', b",a,b\n,1,2\n"]
)
def test_spreadsheet_padding_is_ignored(data):
    assert read(data) == ([{"a": "1", "b": "2"}], None)


@pytest.mark.parametrize(
    ("data", "error"),
    [
        (b"Orders,\na,b\n", "line 2 of the input: the row has 2 cells"), (b"Orders\na;b\n", "the header has none"),
        (b"a,a\n", "several columns"), (b'a,b\n1,"2\n3,4\n', "line 2 of the input: the row has a quote"),
        (b"a,b\n1,\xe9\n", "not UTF-8"), (b"a,b\n1\n", "1 cells"), (b"a,b\na,b\n", "repeated"),
    ],
)  # fmt: skip
def test_ambiguous_input_is_named(data, error):
    rows, message = read(data)
    assert (rows, error in message) == ([], True), message


def test_avro_types_the_cells():
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 2}
    types = {
        "id": "string",
        "n": ["null", "int"],
        "paid": "boolean",
        "sum": decimal,
        "day": {"type": "int", "logicalType": "date"},
    }
    fields = [{"name": name, "type": each} for name, each in types.items()]
    codec = AvroRecords(Source(json.dumps({"type": "record", "name": "R", "fields": fields}), ()))
    row = {"id": "007", "n": "", "paid": "TRUE", "sum": "123456789012345678.91", "day": "2026-01-31"}
    shown = codec.display(codec.encode(typed_row(row, codec.column_types)))
    assert json.loads(shown, parse_float=str) == row | {"n": None, "paid": True}
    with pytest.raises(ValueError, match="column sum has '1,5'"):
        typed_row(row | {"sum": "1,5"}, codec.column_types)


def test_protobuf_types_the_cells():
    text = (
        'syntax = "proto3"; message M { int32 n = 1; bool paid = 2; repeated string tags = 3; double x = 4; }'
    )
    codec = ProtobufRecords(Source(text, ()), None)
    data = codec.encode(typed_row({"n": "7", "paid": "True", "tags": '["a"]', "x": ""}, codec.column_types))
    assert json.loads(codec.decode(data)) == {"n": 7, "paid": True, "tags": ["a"]}


def test_rows_are_produced_with_their_key_and_schema(rpk, new_topic):
    topic, table = new_topic(), b"id\tn\r\n007\t05\r\n"
    schema = {"properties": {"n": {"$ref": "#/definitions/n"}}, "definitions": {"n": {"type": "integer"}}}
    rpk.produce(topic, table, "-f", "tsv", "--key-column", "id")
    with OneSchemaRegistry(schema) as registry:
        rpk.produce(topic, table, "-f", "csv", "--schema-id", "1", "-X", f"registry.hosts={registry.address}")
    out, _ = rpk("consume", topic, "-o", ":end", "-f", r"%k %v\n")
    assert out == b'007 {"id":"007","n":"05"}\n \0\0\0\0\1{"id":"007","n":5}\n'
