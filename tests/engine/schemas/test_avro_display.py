"""The display form of Avro records that fastavro wrote."""

import io
import json
from datetime import UTC, date, datetime, time
from decimal import Decimal

import fastavro
import pytest

from engine.schemas.avro_records import AvroRecords
from engine.schemas.source import Source


def logical(kind, name, /, **properties):
    return {"type": kind, "logicalType": name, **properties}


@pytest.mark.parametrize(
    ("schema", "value", "expected"),
    [
        (["null", logical("bytes", "decimal", precision=9, scale=2)], Decimal("125.50"), "125.50"),
        (
            logical("fixed", "decimal", name="F", size=8, precision=12, scale=9),
            Decimal("-1e-9"),
            "-0.000000001",
        ),
        (logical("bytes", "decimal", precision=38), Decimal("9" * 38), "9" * 38),
        (logical("bytes", "big-decimal"), b"\x02\x7b\x04", "1.23"),
        (logical("int", "date"), date(1969, 12, 31), '"1969-12-31"'),
        (logical("int", "date"), 2**31 - 1, "2147483647"),
        (logical("int", "time-millis"), time(23, 59, 1, 5000), '"23:59:01.005"'),
        (logical("long", "time-micros"), -1, "-1"),
        (logical("long", "timestamp-millis"), -1, '"1969-12-31T23:59:59.999Z"'),
        (logical("long", "timestamp-millis"), 2**63 - 1, str(2**63 - 1)),
        (
            logical("long", "timestamp-micros"),
            datetime(2024, 2, 29, tzinfo=UTC),
            '"2024-02-29T00:00:00.000000Z"',
        ),
        (logical("long", "local-timestamp-nanos"), 1, '"1970-01-01T00:00:00.000000001"'),
        (logical("fixed", "uuid", name="F", size=16), bytes(16), '"00000000-0000-0000-0000-000000000000"'),
        (
            logical("fixed", "duration", name="F", size=12),
            b"\1\0\0\0" * 3,
            '{"months":1,"days":1,"milliseconds":1}',
        ),
        ("float", 0.1, "0.1"),
        ("float", 3.4028234663852886e38, "3.4028235e+38"),
        ("double", float("-inf"), '"-Infinity"'),
        ({"type": "array", "items": "bytes"}, ["é".encode(), b"\xff\0"], '["é","0xff00"]'),
    ],
)
def test_values_are_readable(schema, value, expected):
    data = io.BytesIO()
    fastavro.schemaless_writer(data, schema, value)
    assert AvroRecords(Source(json.dumps(schema), ())).display(data.getvalue()).decode() == expected


def codec(schema):
    return AvroRecords(Source(json.dumps(schema), ()))


@pytest.mark.parametrize(
    ("schema", "text", "stored"),
    [
        (["null", logical("int", "date")], "2026-04-01", 20544),
        ([logical("int", "date"), "double"], "1969-12-31", {"int": -1}),
        ([logical("int", "date"), "string"], "2026-04-01", {"string": "2026-04-01"}),
        ([logical("int", "date"), "string"], {"int": "2026-04-01"}, 20544),
        (logical("int", "time-millis"), "00:01", 60_000),
        (logical("long", "time-micros"), "00:00:01.5", 1_500_000),
        (logical("long", "timestamp-millis"), "1969-12-31T23:59:59.999Z", -1),
        (logical("long", "timestamp-micros"), "1970-01-01T05:30:00+05:30", 0),
        (logical("long", "local-timestamp-nanos"), "1970-01-01T00:00:00.000000001", 1),
    ],
)
def test_iso_8601_text_is_encoded(schema, text, stored):
    records = codec(schema)
    assert records.encode(json.dumps(text).encode()) == records.encode(json.dumps(stored).encode())


@pytest.mark.parametrize(
    ("schema", "text", "reason"),
    [
        (logical("int", "date"), "2026-02-30", "not a valid date"),
        (logical("int", "time-millis"), "00:00:00.0001", "decimal places"),
        (logical("long", "timestamp-millis"), "2026-04-01T00:00:00", "such as .*Z"),
        (logical("long", "local-timestamp-millis"), "2026-04-01T00:00:00Z", "not a valid local"),
        (logical("long", "timestamp-nanos"), "9999-01-01T00:00:00Z", "not a valid long"),
        ("int", "2026-04-01", "not a valid int"),
    ],
)
def test_invalid_or_inexact_times_are_rejected(schema, text, reason):
    with pytest.raises(ValueError, match=reason):
        codec(schema).encode(json.dumps(text).encode())
