"""CSV and TSV input of `rpk topic produce`."""

import csv
import io
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.schemas.avro_records import AvroRecords
from engine.schemas.cell_types import typed_row
from engine.schemas.json_records import JsonRecords
from engine.schemas.protobuf_records import ProtobufRecords
from engine.schemas.source import Source
from rpk.out.records.csv_reader import CsvReader
from tests.support.fakes.one_schema_registry import OneSchemaRegistry


def read(data, size=1000, format="csv", **options):
    reader, records = CsvReader(format, **options), []
    for at in range(0, len(data), size):
        records += [] if reader.error else reader.feed(data[at : at + size])
    records += [] if reader.error else reader.finish()
    return [json.loads(each["value"]) for each in records], reader.error and reader.error.message


@given(
    st.lists(st.text('a,;|\t"\r\n é\u2028'), max_size=5), st.sampled_from(",;\t|"), st.sampled_from(["\n", "\r\n"]),
    st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]), st.integers(1, 9),
)  # fmt: skip
def test_any_dialect_and_chunking_gives_the_same_rows(notes, separator, ending, encoding, size):
    text = io.StringIO()
    for row in [("id", "note"), *(("007", each) for each in notes)]:
        csv.writer(text, delimiter=separator).writerow(row)
        text.seek(text.tell() - 2)
        text.write(ending)
    text.truncate()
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
        (b"a,b\n1,\xe9\n", "not UTF-8"), (b"a,b\n1\n", "1 cell,"), (b"a,b\na,b\n", "repeated"),
    ],
)  # fmt: skip
def test_ambiguous_input_is_named(data, error):
    rows, message = read(data)
    assert (rows, error in message) == ([], True), message


@pytest.mark.parametrize("size", [1, 1000])
def test_separator_is_the_only_one_that_fits(size):
    assert read(b"a;b, c\n1;2\n", size) == ([{"a": "1", "b, c": "2"}], None)
    assert read(b'"a\nb";c\n1;2\n', size) == ([{"a\nb": "1", "c": "2"}], None)
    both = b"a;b, c\n1;2,5\n"
    assert read(both, size) == ([], "line 1 of the input: the separator is ambiguous: it may be ',' or ';'")
    assert read(both, size, separator=";") == ([{"a": "1", "b, c": "2,5"}], None)
    assert read(b"a,b\n1,2\n", size, "tsv") == ([], "line 1 of the input: the header has ',', but no tab")
    assert read(b"a,b\n1,2\n", size, "tsv", separator="tab") == ([{"a,b": "1,2"}], None)


@pytest.mark.parametrize("size", [1, 1000])
@pytest.mark.parametrize(
    ("format", "data", "rows"),
    [
        ("csv", b"genre\nwar|drama\n", [{"genre": "war|drama"}]),
        ("csv", b'genre\n"a|b"\n"c|d"\n', [{"genre": "a|b"}, {"genre": "c|d"}]),
        ("csv", b"side (l|r)\nl\n", [{"side (l|r)": "l"}]),
        ("csv", b"n,rgb [r|g|b]\n1,2|3|4\n", [{"n": "1", "rgb [r|g|b]": "2|3|4"}]),
        ("csv", b"a\tb\tl|r\n1\t2\tx|y\n", [{"a": "1", "b": "2", "l|r": "x|y"}]),
        ("csv", b"a;b, c;d\n1;2,5;3\n", [{"a": "1", "b, c": "2,5", "d": "3"}]),
        ("csv", b'a, b, c;d\n1, "x,y", z\n', [{"a": "1", "b": "x,y", "c;d": "z"}]),
        ("csv", b"a,b,c;d\n", []),
        ("tsv", b"city, state\nWaco, TX\n", [{"city, state": "Waco, TX"}]),
        ("tsv", b"yes|no\nyes\n", [{"yes|no": "yes"}]),
    ],
)
def test_punctuation_is_not_taken_for_the_separator(format, data, rows, size):
    assert read(data, size, format) == (rows, None)


@pytest.mark.parametrize(
    "data",
    [
        b"net,EUR;mass,kg\n2,50;0,25\n",
        b"last, first;city, state\nDoe, Jo;Waco, TX\n",
        b"n|city, state\n1|Waco, TX\n",
        b"n|to;cc\n1|a;b\n",
        b"lat,lon;city, state\n1.5,2.5;Waco, TX\n",
        b"n,a|b|c\n1,x|y|z\n",
    ],
)
def test_two_plausible_separators_are_refused(data):
    assert "ambiguous" in read(data)[1]


@pytest.mark.parametrize("size", [1, 1000])
@pytest.mark.parametrize(
    ("data", "other", "last"),
    [
        (b"n,l|r\n1,x|y\n", "|", {"n": "1", "l|r": "x|y"}),
        (b"a,b,to;cc\n1,x,y;z\n", ";", {"a": "1", "b": "x", "to;cc": "y;z"}),
        (b"a,b,c|d\n1,2,x|y,\n", "|", {"a": "1", "b": "2", "c|d": "x|y"}),
        (b"id;r,g,b\n1;255,0,0\n", ";", {"id;r": "1;255", "g": "0", "b": "0"}),
        (b"Orders\nid|item\n1|tea\n", "|", {"Orders": "1|tea"}),
    ],
)
def test_a_second_separator_that_fits_is_refused_unless_one_is_named(data, other, last, size):
    rows, error = read(data, size)
    assert (rows, f"'{other}'" in error) == ([], True)
    rows, error = read(data, size, separator=",")
    assert (rows[-1], error) == (last, None)


@pytest.mark.parametrize("size", [1, 1000])
def test_a_single_column_keeps_the_order_of_its_rows_with_bars(size):
    cells = ["a|b", "c", "d|e", "f|g|h"]
    assert read("\n".join(["note", *cells]).encode(), size) == ([{"note": each} for each in cells], None)
    assert read(b"note\na|b\nc;d\n", size)[0] == [{"note": "a|b"}]


def test_a_count_of_days_beyond_the_dates_of_spreadsheets_is_kept():
    columns = {"until": {"date", "integer"}}
    assert typed_row({"until": "2932896"}, columns) == b'{"until":2932896}'  # 9999-12-31
    with pytest.raises(ValueError, match="spreadsheet"):
        typed_row({"until": "2958465"}, columns)  # the same day in a spreadsheet


def test_an_unnamed_first_column_is_skipped_only_if_it_numbers_the_rows():
    for data in (b",a\n0,x\n1,y\n", b'"",a\n"1",x\n"2",y\n'):
        assert read(data) == ([{"a": "x"}, {"a": "y"}], None)
    assert read(b",a\nA-17,x\n1,y\n") == ([{"": "A-17", "a": "x"}, {"": "1", "a": "y"}], None)
    assert "is not the row's number" in read(b",a\nA-17,x\n", requires_names=True)[1]
    assert "column 2 has a value, but no name" in read(b"a,,b\n1,2,3\n")[1]


def test_an_index_with_a_gap_is_refused_until_columns_names_or_omits_it():
    data = b",a,b\n0,x,y\n7,z,w\n"
    rows, error = read(data)
    assert (len(rows), error.startswith("line 3 of the input: column 1 has no name")) == (1, True)
    assert read(data, columns=["id", "a", "b"])[0][1] == {"id": "7", "a": "z", "b": "w"}
    assert read(data, columns=["a", "b"])[0][1] == {"a": "z", "b": "w"}


TYPES = {
    "integer": ("long", "int64", {"type": "integer"}),
    "number": ("double", "double", {"type": "number"}),
    "boolean": ("boolean", "bool", {"type": "boolean"}),
    "timestamp": (
        {"type": "long", "logicalType": "timestamp-millis"}, "google.protobuf.Timestamp",
        {"type": "string", "format": "date-time"},
    ),
}  # fmt: skip


def codecs(kind):
    """Return a codec of each schema format with one optional field, x."""
    avro, protobuf, json_schema = TYPES[kind]
    record = {"type": "record", "name": "R", "fields": [{"name": "x", "type": ["null", avro]}]}
    message = f'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M {{ optional {protobuf} x = 1; }}'
    return [
        AvroRecords(Source(json.dumps(record), ())),
        ProtobufRecords(Source(message, ())),
        JsonRecords(Source(json.dumps({"properties": {"x": json_schema}}), ())),
    ]


@pytest.mark.parametrize(
    ("kind", "read_as", "refused"),
    [
        (
            "integer", {"3.0": 3, "1e+05": 100000, "-007": -7, "1,234,567": 1234567},
            ["3.5", "1.000", "1,000", "1_000", "1.23457E+11", "9007199254740992.0", "٣"],
        ),
        ("number", {".5": 0.5, "2,50": 2.5, "1.234,5": 1234.5, "1,234.5": 1234.5}, ["1,234", "1.234.5", "5%", "1_0"]),
        ("boolean", {"t": True, "FALSE": False, "True": True, "0": False}, ["2", "on time"]),
        (
            "timestamp",
            {"2026-01-31 10:00:00.5+00": "2026-01-31T10:00:00.5Z", "2026/01/31 9:00 UTC": "2026-01-31T09:00:00Z"},
            ["2026-01-31 10:00:00", "01/02/2026 10:00Z", "2026-02-30 10:00Z"],
        ),
    ],
)  # fmt: skip
def test_every_schema_format_reads_a_cell_alike(kind, read_as, refused):
    for codec in codecs(kind):
        for text, value in (read_as | dict.fromkeys(["", "NA", r"\N"])).items():
            row = typed_row({"x": text}, codec.column_types)
            assert repr(json.loads(row).get("x")) == repr(value)
            codec.encode(row)
        for text in refused:
            with pytest.raises(ValueError, match="x"):
                codec.encode(typed_row({"x": text}, codec.column_types))


def test_decimal_mark_holds_for_the_whole_file():
    columns, marks = {"x": {"number"}}, set()
    assert [typed_row({"x": each}, columns, marks) for each in ("2,5", "1,234")] == [
        b'{"x":2.5}',
        b'{"x":1.234}',
    ]
    with pytest.raises(ValueError, match="another decimal mark"):
        typed_row({"x": "1.234"}, columns, marks)


@pytest.mark.integration
def test_schema_error_names_the_line(rpk, new_topic):
    with OneSchemaRegistry({"properties": {"n": {"type": "integer"}}}) as registry:
        flags = (
            "-f",
            "csv",
            "--separator",
            ":",
            "--schema-id",
            "1",
            "-X",
            f"registry.hosts={registry.address}",
        )
        _, error = rpk.produce(new_topic(), b'a:n\n"x\ny":1\n\nz:many\n', *flags, "-H", "h:1", status=1)
    assert "line 5 of the input: the value does not match its schema: column n has 'many'" in error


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
    with pytest.raises(ValueError, match="column sum has '1,500'"):
        typed_row(row | {"sum": "1,500"}, codec.column_types)
    for day in ("31.1.2026", "31-Jan-2026", "20260131", "2026-01-31 00:00:00"):
        assert typed_row({"day": day}, codec.column_types) == b'{"day":"2026-01-31"}'
    assert typed_row({"day": "20484"}, codec.column_types) == b'{"day":20484}'
    with pytest.raises(ValueError, match="may be a spreadsheet's date"):
        typed_row({"day": "46053"}, codec.column_types)
    for day in ("01/02/2026", "2026-01-31 10:00"):
        with pytest.raises(ValueError, match=r"is not .*a date"):
            typed_row({"day": day}, codec.column_types)


def test_protobuf_types_the_cells():
    text = (
        'syntax = "proto3"; message M { int32 n = 1; bool paid = 2; repeated string tags = 3; double x = 4; }'
    )
    codec = ProtobufRecords(Source(text, ()), None)
    data = codec.encode(typed_row({"n": "7", "paid": "True", "tags": '["a"]', "x": ""}, codec.column_types))
    assert json.loads(codec.decode(data)) == {"n": 7, "paid": True, "tags": ["a"]}


@pytest.mark.integration
def test_rows_are_produced_with_their_key_and_schema(rpk, new_topic):
    topic, table = new_topic(), b"id\tn\r\n007\t05\r\n"
    schema = {"properties": {"n": {"$ref": "#/definitions/n"}}, "definitions": {"n": {"type": "integer"}}}
    rpk.produce(topic, table, "-f", "tsv", "--key-column", "id")
    with OneSchemaRegistry(schema) as registry:
        rpk.produce(topic, table, "-f", "csv", "--schema-id", "1", "-X", f"registry.hosts={registry.address}")
    out, _ = rpk("consume", topic, "-o", ":end", "-f", r"%k %v\n")
    assert out == b'007 {"id":"007","n":"05"}\n \0\0\0\0\1{"id":"007","n":5}\n'


@pytest.mark.parametrize("start", [b'id,"note\n', b'id,note\n1,"a\n'])
@pytest.mark.parametrize("row", [b"1,a\n", b'1,""\n'])
def test_open_quote_in_a_large_file_is_refused(start, row):
    rows, error = read(start + row * 300_000)
    assert rows == []
    assert "quote that is not closed" in error


@pytest.mark.parametrize("size", [1, 1000])
@pytest.mark.parametrize("separator", ",;\t|")
@pytest.mark.parametrize("start", ["", "\ufeff\n", "id_note_total\n"])
def test_columns_name_the_cells_of_every_row(start, separator, size):
    data = (start + '1_"a,\nb"_\n2_c_3\n').replace("_", separator).encode()
    rows = [{"id": "1", "note": "a,\nb", "total": ""}, {"id": "2", "note": "c", "total": "3"}]
    assert read(data, size, columns=["id", "note", "total"]) == (rows, None)


@pytest.mark.parametrize("cell", ["a;b", "a|b", "a;", "a\tb"])
def test_single_named_column_is_not_split(cell):
    assert read(f"{cell}\nc\n".encode(), columns=["note"]) == ([{"note": cell}, {"note": "c"}], None)


@pytest.mark.parametrize("header", [b"total,id", b"Total, ID", b'\xef\xbb\xbf"TOTAL",id,'])
def test_a_header_with_the_names_of_the_columns_decides_their_order(header):
    assert read(header + b"\n9.50,1\n", columns=["id", "total"]) == ([{"id": "1", "total": "9.50"}], None)


def test_a_reordered_header_may_follow_an_index_or_differ_only_in_case():
    assert read(b",b,a\n7,x,y\n", columns=["id", "a", "b"]) == ([{"id": "7", "a": "y", "b": "x"}], None)
    assert read(b"A,a\n1,2\n", columns=["a", "A"]) == ([{"A": "1", "a": "2"}], None)


@pytest.mark.parametrize(
    ("first", "names"),
    [("id,total", "id,amount"), ("total,ID", "id,amount"), ("id", "id"), ("id,x,y", "id,a,b"),
     ("country,2024,2025", "country,old,new")],
)  # fmt: skip
def test_a_first_row_that_may_be_a_header_is_refused_and_each_step_of_the_hint_works(first, names):
    columns = names.split(",")
    second = ",".join("v" * len(columns))
    rows, error = read(f"{first}\n{second}\n".encode(), columns=columns)
    assert (rows, "may be a header" in error) == ([], True)
    row = dict.fromkeys(columns, "v")
    assert read(f"{first}\n{second}\n".encode()) == ([dict.fromkeys(first.split(","), "v")], None)
    assert read(f"{second}\n".encode(), columns=columns) == ([row], None)
    as_data = dict(zip(columns, first.split(","), strict=True))
    assert read(f"{names}\n{first}\n{second}\n".encode()) == ([as_data, row], None)


@pytest.mark.parametrize("start", [b"", b"\n", b"sep=;\n"])
def test_removing_the_line_that_the_error_names_gives_the_order_of_the_columns(start):
    lines = (start + b"payer;to\nann;bob\n").splitlines(keepends=True)
    _, error = read(b"".join(lines), columns=["payee", "payer"])
    del lines[int(error.split()[1]) - 1]
    assert read(b"".join(lines), columns=["payee", "payer"]) == ([{"payee": "ann", "payer": "bob"}], None)


@pytest.mark.parametrize("header", [b"order_id,total", b"Order ID,Total"])
def test_a_header_that_spells_the_columns_is_skipped(header):
    assert read(header + b"\n1,2\n", columns=["order_id", "total"]) == (
        [{"order_id": "1", "total": "2"}],
        None,
    )


def test_a_first_row_with_one_name_of_the_columns_is_data():
    assert read(b"1,name,2\n", columns=["id", "name", "n"]) == ([{"id": "1", "name": "name", "n": "2"}], None)


def test_a_repeated_header_is_refused_in_the_spelling_of_the_input():
    rows, error = read(b"I.D.,Total\n2,1\nI.D.,Total\n", columns=["id", "total"])
    assert (len(rows), "the header is repeated" in error) == (1, True)


def test_a_single_name_before_a_separator_is_a_header():
    assert read(b"id,\n1,\n", columns=["id"]) == ([{"id": "1"}], None)


@pytest.mark.parametrize("options", [{}, {"columns": ["id", "total"]}])
@pytest.mark.parametrize("header", [b"total,id", b"ID,Total"])
def test_a_later_header_is_refused_before_its_rows(options, header):
    rows, error = read(b"id,total\n1,2\n" + header + b"\n2,1\n", **options)
    assert (len(rows), error) == (1, "line 3 of the input: the row looks like another header")


def test_input_without_a_header_has_no_later_one():
    assert read(b"1,2\ny,x\n", columns=["x", "y"]) == ([{"x": "1", "y": "2"}, {"x": "y", "y": "x"}], None)


def test_columns_decide_the_separator():
    assert read(b"1|a,b,c\n", columns=["id", "tags"]) == ([{"id": "1", "tags": "a,b,c"}], None)
    assert "ambiguous" in read(b"1;2,50\n", columns=["id", "total"])[1]
    assert "3 cells, but --columns names 2" in read(b"1,2,3\n", columns=["id", "total"])[1]


@pytest.mark.parametrize(
    "data",
    [b"1|Ann\n2|Bob\n3|Cy", b"Ann;9,50\nBob;3", b"1,Ann", b"a,2026-01-31\nb,2026-02-01", b"2001,a\n2002,b",
     b"1,2,3\n4,5,6", b"a@example.com\nb@example.com"],
)  # fmt: skip
def test_header_that_looks_like_data_is_refused(data):
    rows, error = read(data)
    assert (rows, "looks like data" in error) == ([], True)


def test_columns_confirms_a_header_that_looks_like_data():
    assert read(b"size,10,20\na,1,2\n", columns=["size", "10", "20"]) == (
        [{"size": "a", "10": "1", "20": "2"}],
        None,
    )


@pytest.mark.parametrize(
    "data",
    [b"country,2024,2025\nPeru,1.5,2001", b"country,2024,2025", b"2024,2025\n1,2", b"0,1,2\n5,6,7",
     b"shop,2026-01-30,2026-01-31\na,1,2", b"shop,1,2,3\na,4,5,6"],
)  # fmt: skip
def test_header_of_a_wide_table_is_accepted(data):
    assert read(data)[1] is None


def test_a_python_list_with_a_backslash_gives_no_warning(recwarn):
    assert json.loads(typed_row({"paths": r"['C:\data']"}, {"paths": {"array"}})) == {"paths": [r"C:\data"]}
    assert not recwarn.list
