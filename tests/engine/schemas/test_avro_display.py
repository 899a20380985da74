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
