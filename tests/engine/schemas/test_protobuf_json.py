"""JSON is either converted to Protobuf without changing any value, or rejected."""

import json

import pytest

from engine.schemas.protobuf_records import ProtobufRecords
from engine.schemas.source import Source

SCHEMA = """
syntax = "proto3";
import "google/protobuf/any.proto";
import "google/protobuf/struct.proto";
import "google/protobuf/wrappers.proto";
message M {
  enum Kind { A = 0; B = 1; }
  bytes raw_data = 1; int64 n = 2; float f = 3; Kind kind = 4; repeated M more = 5; map<int64, bytes> by_id = 6;
  google.protobuf.BytesValue wrapped = 7; google.protobuf.Any any = 8; google.protobuf.Value free = 9; map<bool, bool> flags = 10;
}
"""


@pytest.fixture(scope="module")
def records():
    return ProtobufRecords(Source(SCHEMA, ()))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('{"rawData": "hello world!"}', "rawData: .* is not base64"),
        ('{"raw_data": "YQ==YQ=="}', "raw_data: .* is not base64"),
        ('{"more": [{"byId": {"1": "!!!!"}}]}', r"more\[0\].byId.1: .* is not base64"),
        ('{"wrapped": "!!!!"}', "is not base64"),
        ('{"any": {"@type": "x/M", "rawData": "!!!!"}}', "is not base64"),
        ('{"n": 9007199254740993.0}', "is not an exact integer"),
        ('{"n": "9.007199254740993e15"}', "is not an exact integer"),
        ('{"f": 1e-60}', "would become 0"),
        ('{"f": true}', "is a boolean"),
        ('{"kind": 1.7}', "enum value"),
        ("[]", "is not a JSON object"),
        ('{"more": [""]}', "is not a JSON object"),
    ],
)
def test_lossy_values_are_rejected(records, text, reason):
    with pytest.raises(ValueError, match=reason):
        records.encode(text.encode())


@pytest.mark.parametrize(
    ("given", "read"),
    [
        ({"raw_data": "_w"}, {"rawData": "/w=="}),
        ({"rawData": "YWJj\nYQ==\n", "wrapped": None}, {"rawData": "YWJjYQ=="}),
        ({"n": 1e18, "kind": 1.0}, {"n": "1000000000000000000", "kind": "B"}),
        ({"n": "-9007199254740993", "f": "NaN", "free": [None, True], "flags": {"true": True}}, None),
        ({"any": {"@type": "x/google.protobuf.BytesValue", "value": "YQ=="}, "f": 0.1}, None),
    ],
)
def test_alternative_json_forms_are_accepted(records, given, read):
    assert json.loads(records.decode(records.encode(json.dumps(given).encode()))) == (read or given)


def test_display_has_the_schema_order_at_every_depth(records):
    given = {"kind": "B", "more": [{"f": 1}], "any": {"@type": "x/M", "f": 1}, "free": {"n": 1}}
    shown = json.loads(records.display(records.encode(json.dumps(given).encode())))
    start = ["rawData", "n", "f", "kind", "more", "byId"]
    assert list(shown) == [*start, "any", "free", "flags"]
    assert list(shown["more"][0]) == [*start, "flags"]
    assert list(shown["any"]) == ["@type", *start, "flags"]
