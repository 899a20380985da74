"""Parses ISO 8601 text as the number that an Avro date, time or timestamp stores."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta

from avro.schema import Schema

from engine.schemas.avro_scalars import LOGICAL_TYPE, SchemaMismatch

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_FRACTION_DIGITS = {"millis": 3, "micros": 6, "nanos": 9}
_DATE = r"(?P<date>\d{4}-\d\d-\d\d)"
_TIME = r"(?P<time>(?:[01]\d|2[0-3]):\d\d)(?:(?P<seconds>:\d\d)(?:[.,](?P<fraction>\d+))?)?"
_FORMATS = {
    "date": (_DATE, "2026-04-01"),
    "time": (_TIME, "13:45:00"),
    "local-timestamp": (f"{_DATE}[T ]{_TIME}", "2026-04-01T13:45:00"),
    "timestamp": (rf"{_DATE}[T ]{_TIME}(?P<zone>Z|[+-]\d\d(?::?[0-5]\d)?)", "2026-04-01T13:45:00Z"),
}
"""The pattern and an example of each logical type, without its unit."""
_TYPES = {("int", "date"), ("int", "time-millis"), ("long", "time-micros")} | {
    ("long", f"{name}-{unit}") for name in ("timestamp", "local-timestamp") for unit in _FRACTION_DIGITS
}


def is_temporal(schema: Schema) -> bool:
    """Return whether the schema is a date, time or timestamp."""
    return schema.type in ("int", "long") and (schema.type, str(schema.get_prop(LOGICAL_TYPE))) in _TYPES


def parse_temporal(schema: Schema, text: str, path: str) -> int:
    """Convert text for a schema that `is_temporal`, without rounding or assuming a zone. Raises `SchemaMismatch`."""
    logical = str(schema.get_prop(LOGICAL_TYPE))
    name, _, unit = logical.rpartition("-")
    pattern, example = _FORMATS[name or logical]
    invalid = f'is not a valid {logical}; write a number, or text such as "{example}"'
    match = re.fullmatch(pattern, text, re.ASCII)
    if match is None:
        raise SchemaMismatch.of(path, text, invalid)
    parts = {"date": "1970-01-01", "time": "00:00", "zone": "Z", **match.groupdict("")}
    try:
        moment = datetime.fromisoformat(
            f"{parts['date']}T{parts['time']}{parts.get('seconds', '')}{parts['zone']}"
        )
    except ValueError:
        raise SchemaMismatch.of(path, text, invalid) from None
    if logical == "date":
        return (moment - _EPOCH).days
    digits, fraction = _FRACTION_DIGITS[unit], parts["fraction"].rstrip("0")
    if len(fraction) > digits:
        raise SchemaMismatch.of(path, text, f"has more than the {digits} decimal places of a {logical}")
    seconds = (moment - _EPOCH) // timedelta(seconds=1)
    return int(seconds * 10**digits + int(fraction.ljust(digits, "0")))
