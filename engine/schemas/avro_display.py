"""Converts Avro scalars to readable JSON values: decimals as numbers, dates and times in ISO 8601."""

import math
import struct
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from uuid import UUID

from avro.schema import Schema

from engine.schemas.avro_decimals import LOGICAL_TYPE, decimal_type

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_FRACTION_DIGITS = {"millis": 3, "micros": 6, "nanos": 9}
_TIMES_OF_DAY = {("int", "time-millis"), ("long", "time-micros")}
_DAY_S = 86_400


def display_number(schema: Schema, number: int) -> int | str:
    """Return an int or a long as its logical type, or unchanged if it is outside that type's range."""
    logical = str(schema.get_prop(LOGICAL_TYPE))
    name, _, unit = logical.rpartition("-")
    try:
        if (schema.type, logical) == ("int", "date"):
            return (date(1970, 1, 1) + timedelta(days=number)).isoformat()
        if unit not in _FRACTION_DIGITS:
            return number
        digits = _FRACTION_DIGITS[unit]
        seconds, fraction = divmod(number, 10**digits)
        moment = (_EPOCH + timedelta(seconds=seconds)).replace(tzinfo=None)
    except OverflowError:
        return number
    if (schema.type, logical) in _TIMES_OF_DAY and 0 <= seconds < _DAY_S:
        return f"{moment.time().isoformat()}.{fraction:0{digits}}"
    if schema.type == "long" and name in ("timestamp", "local-timestamp"):
        return f"{moment.isoformat()}.{fraction:0{digits}}{'Z' if name == 'timestamp' else ''}"
    return number


def display_float(schema: Schema, number: float) -> float | str:
    """Return a float with the fewest digits that identify it. JSON has no NaN or infinity, so they are strings."""
    if not math.isfinite(number):
        return str(Decimal(number))
    if schema.type == "float":
        stored = struct.pack("<f", number)
        for digits in range(1, 10):
            rounded = float(f"{number:.{digits}g}")
            try:
                if struct.pack("<f", rounded) == stored:
                    return rounded
            except OverflowError:  # rounded up beyond the largest float
                continue
    return number


def display_bytes(schema: Schema, data: bytes) -> object:
    """Return bytes or a fixed as its logical type, or else as text if it is printable, or else in hex."""
    logical, is_fixed = schema.get_prop(LOGICAL_TYPE), schema.type == "fixed"
    if decimal := decimal_type(schema):
        number = decimal.number(data)
        return f"0x{data.hex()}" if number is None else number
    if is_fixed and logical == "uuid" and len(data) == 16:
        return str(UUID(bytes=data))
    if is_fixed and logical == "duration" and len(data) == 12:
        return dict(zip(("months", "days", "milliseconds"), struct.unpack("<III", data), strict=True))
    text = data.decode(errors="surrogateescape")
    return text if text.isprintable() else f"0x{data.hex()}"
