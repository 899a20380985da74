"""Record codecs: encodings match the specifications, round-trip, and report invalid fields."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.schemas.avro_records import AvroRecords
from engine.schemas.json_records import JsonRecords
from engine.schemas.protobuf_records import ProtobufRecords
from engine.schemas.source import Reference, Source


def avro(*fields, **more):
    return AvroRecords(Source(json.dumps({"type": "record", "name": "R", "fields": list(fields), **more})))


ONE = avro(
    {"name": "a", "type": "long"},
    {"name": "b", "type": ["null", "string"], "default": None},
    {
        "name": "c",
        "type": {"type": "array", "items": {"type": "enum", "name": "E", "symbols": ["X", "Y"]}},
        "default": [],
    },
    {"name": "d", "type": {"type": "map", "values": "bytes"}, "default": {}},
    {"name": "e", "type": {"type": "int", "logicalType": "date"}, "default": 0},
)


def test_avro_encoding_matches_the_specification():
    text = b'{"a": -2, "b": "hi", "c": ["Y"], "d": {"k": "\\u00ff"}, "e": 3}'
    assert ONE.encode(text) == b"\x03" + b"\x02\x04hi" + b"\x02\x02\x00" + b"\x02\x02k\x02\xff\x00" + b"\x06"
    assert json.loads(ONE.decode(ONE.encode(text))) == json.loads(text)
    assert ONE.encode(b'{"a": 1}') == ONE.encode(b'{"a": 1, "b": null}')
    assert ONE.encode(b'{"a": 1, "b": {"string": "x"}}') == ONE.encode(b'{"a": 1, "b": "x"}')


@given(
    st.integers(-(2**63), 2**63 - 1),
    st.none() | st.text(),
    st.dictionaries(st.text(), st.text(st.characters(max_codepoint=255))),
)
def test_avro_records_round_trip(number, text, mapping):
    value = {"a": number, "b": text, "c": ["X"], "d": mapping, "e": 0}
    assert json.loads(ONE.decode(ONE.encode(json.dumps(value).encode()))) == value


@pytest.mark.parametrize(
    ("text", "where"),
    [(b'{"b": "x"}', "'a'"), (b'{"a": "x"}', "a:"), (b'{"a": 1, "z": 1}', "'z'"), (b'{"a": 1, "c": ["Z"]}', "c[0]"), (b"{", "")],
)  # fmt: skip
def test_schema_mismatch_names_the_field(text, where):
    with pytest.raises(ValueError, match=r".") as mismatch:
        ONE.encode(text)
    assert where in str(mismatch.value)


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b"", "a: 1 bytes expected"),
        (b"\x02\x02\x10hi", "b: 8 bytes expected, but 2 remain"),
        (b"\x02\x06", "b: the union has no number 3"),
        (b"\x02\x00\x02\x08", r"c\[0\]: the enum E has no number 4"),
        (b"\x02\x00\xfe\xff\xff\xff\x0f", "c: .* items in"),
        (b"\x02\x00\x00\x00\x00\x00", "1 bytes remain after the last field"),
    ],
)
def test_invalid_bytes_give_an_error_that_names_the_field(data, reason):
    with pytest.raises(ValueError, match=reason):
        ONE.decode(data)


PROTO = Source(
    'syntax = "proto3"; package p; import "part.proto";'
    "message A { int32 a = 1; } message B { message C { q.Part part = 1; } }",
    (Reference("part.proto", 'syntax = "proto3"; package q; message Part { string s = 1; }'),),
)


def test_protobuf_payload_follows_its_message_indexes():
    first, inner = ProtobufRecords(PROTO), ProtobufRecords(PROTO, "B.C")
    assert first.encode(b'{"a": 5}') == b"\x00" + b"\x08\x05"
    assert inner.encode(b'{"part": {"s": "x"}}') == b"\x04\x02\x00" + b"\x0a\x03\x0a\x01x"
    assert json.loads(first.decode(inner.encode(b'{"part": {"s": "x"}}'))) == {"part": {"s": "x"}}
    with pytest.raises(ValueError, match=r"p\.A, p\.B, p\.B\.C"):
        ProtobufRecords(PROTO, "Z")
    for data in (b"", b"\x04\x02", b"\x02\x08", b"\x00\xff"):
        with pytest.raises(ValueError, match=r"place|message"):
            first.decode(data)


def test_json_records_are_checked():
    part = Reference("part.json", '{"type": "integer"}')
    records = JsonRecords(Source('{"properties": {"a": {"$ref": "part.json"}}}', (part,)))
    assert records.encode(b'{"a": 1}') == b'{"a": 1}'
    with pytest.raises(ValueError, match="a:"):
        records.encode(b'{"a": "x"}')


@pytest.mark.parametrize("text", [b'{"a": NaN}', b'{"a": "x", "a": 1}', '{"a": 1}'.encode("utf-16")])
def test_ambiguous_json_is_rejected_on_encode(text):
    with pytest.raises(ValueError, match=r"NaN|twice|utf-8"):
        JsonRecords(Source("{}")).encode(text)


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b'{"a": "secret"}', "a: it violates #/properties/a/type"),
        (b'{"a": 1, "secret": 1}', "the record: it violates #/additionalProperties"),
        (b'{"a": 1, "m": {"secret": 1}}', "m: it violates #/properties/m/additionalProperties/type"),
        (b"{}", "the record: it violates #/required: 'a' is missing"),
    ],
)
def test_validation_in_the_broker_never_quotes_a_record(data, reason):
    properties = {"a": {"type": "integer"}, "m": {"additionalProperties": {"type": "string"}}}
    schema = {"properties": properties, "required": ["a"], "additionalProperties": False}
    with pytest.raises(ValueError, match="violates") as rejection:
        JsonRecords(Source(json.dumps(schema))).read(data)
    assert str(rejection.value) == reason


def test_protobuf_without_a_required_field_is_refused():
    with pytest.raises(ValueError, match="required"):
        ProtobufRecords(Source('syntax = "proto2"; message A { required int32 a = 1; }')).encode(b"{}")


@pytest.mark.parametrize("method", ["encode", "decode", "read"])
@pytest.mark.parametrize(("opening", "closing"), [(b'{"a":', b"}"), (b"[", b"]")], ids=["objects", "arrays"])
def test_json_records_have_a_maximum_depth(method, opening, closing):
    check = getattr(
        JsonRecords(Source('{"properties": {"a": {"$ref": "#"}}, "items": {"$ref": "#"}}')), method
    )
    wide = json.dumps([["[{" * 2000], *[{"a": []}] * 2000]).encode()
    for accepted in (wide, opening * 500 + wide + closing * 500):
        assert check(accepted) == accepted
    for depth in (1001, 30_000):
        for innermost in (opening + b"1" + closing, b"{}"):
            with pytest.raises(ValueError, match="nested too deeply"):
                check(opening * (depth - 1) + innermost + closing * (depth - 1))
