"""Parses ISO 8601 text as the number that an Avro date, time or timestamp stores."""

from datetime import UTC, datetime, timedelta

from avro.schema import Schema

from engine.schemas.avro_decimals import LOGICAL_TYPE
from engine.schemas.avro_scalars import SchemaMismatch
from engine.schemas.time_text import EXAMPLES, parse_time

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_FRACTION_DIGITS = {"millis": 3, "micros": 6, "nanos": 9}
_TYPES = {("int", "date"), ("int", "time-millis"), ("long", "time-micros")} | {
    ("long", f"{name}-{unit}") for name in ("timestamp", "local-timestamp") for unit in _FRACTION_DIGITS
}


def is_temporal(schema: Schema) -> bool:
    """Return whether the schema is a date, time or timestamp."""
    return schema.type in ("int", "long") and (schema.type, str(schema.get_prop(LOGICAL_TYPE))) in _TYPES


def time_kind(schema: Schema) -> str:
    """Return the logical type of a schema that `is_temporal`, without its unit."""
    return str(schema.get_prop(LOGICAL_TYPE)).rsplit("-", 1)[0]


def parse_temporal(schema: Schema, text: str, path: str) -> int:
    """Convert text for a schema that `is_temporal`, without rounding or assuming a zone. Raises `SchemaMismatch`."""
    logical, kind = str(schema.get_prop(LOGICAL_TYPE)), time_kind(schema)
    time = parse_time(kind, text)
    if time is None:
        invalid = f'is not a valid {logical}; write a number, or text such as "{EXAMPLES[kind]}"'
        raise SchemaMismatch.of(path, text, invalid)
    if logical == "date":
        return (time.moment - _EPOCH).days
    digits, fraction = _FRACTION_DIGITS[logical.removeprefix(f"{kind}-")], time.fraction.rstrip("0")
    if len(fraction) > digits:
        raise SchemaMismatch.of(path, text, f"has more than the {digits} decimal places of a {logical}")
    seconds = (time.moment - _EPOCH) // timedelta(seconds=1)
    return int(seconds * 10**digits + int(fraction.ljust(digits, "0")))
