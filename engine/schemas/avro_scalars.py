"""Encodes JSON values as Avro primitive and fixed types, validating their logical types."""

import json
import math
import struct
from decimal import Decimal
from typing import Any, NamedTuple

from avro.schema import Schema

from engine.schemas.avro_binary import INT, LONG, varint
from engine.schemas.avro_decimals import LOGICAL_TYPE, DecimalType, decimal_type, is_readable, number_in
from engine.schemas.json_text import write_record

_DAY = {("int", "time-millis"): 86_400_000, ("long", "time-micros"): 86_400_000_000}
_NOT_FINITE = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}


class SchemaMismatch(ValueError):
    """A value does not match the schema. The message names the field."""

    @classmethod
    def at(cls, path: str, reason: str) -> SchemaMismatch:
        """Create an error for the field `path`, which is empty for the whole record."""
        return cls(f"{path or 'the record'}: {reason}")

    @classmethod
    def of(cls, path: str, value: object, reason: str) -> SchemaMismatch:
        """Create an error that quotes the start of the value."""
        shown = write_record(value)
        return cls.at(path, f"{shown if len(shown) <= 60 else shown[:60] + '…'} {reason}")


class Encoded(NamedTuple):
    """A value in Avro's binary form."""

    data: bytes
    exact: bool = True
    """Whether decoding reproduces the JSON: nothing was rounded, converted or defaulted."""


def encode_string(value: str, path: str) -> bytes:
    """Encode a string or a map key. Raises `SchemaMismatch`."""
    try:
        data = value.encode()
    except UnicodeEncodeError:
        raise SchemaMismatch.at(path, f"{json.dumps(value[:60])} has a lone surrogate") from None
    return varint(len(data)) + data


def encode_scalar(schema: Schema, value: object, path: str, *, is_default: bool) -> Encoded:
    """Encode a scalar. Raises `SchemaMismatch`. `is_default` applies the specification's rules for default values."""
    kind = schema.type
    is_number = isinstance(value, int | float | Decimal) and not isinstance(value, bool)
    if kind == "null" and value is None:
        return Encoded(b"")
    if kind == "boolean" and isinstance(value, bool):
        return Encoded(bytes([value]))
    if kind == "string" and isinstance(value, str):
        return Encoded(encode_string(value, path))
    if kind in ("int", "long") and is_number and isinstance(value, int):
        day = None if is_default else _DAY.get((kind, str(schema.get_prop(LOGICAL_TYPE))))
        if day is not None and not 0 <= value < day:
            raise SchemaMismatch.of(path, value, f"is not a time of day: it must be from 0 to {day - 1}")
        if -(limit := INT if kind == "int" else LONG) <= value < limit:
            return Encoded(varint(value))
    elif kind in ("float", "double") and (is_number or (isinstance(value, str) and value in _NOT_FINITE)):
        return _floating(kind, value, path, is_default=is_default)
    elif (is_number or isinstance(value, str)) and (decimal := decimal_type(schema)):
        if is_default and isinstance(value, str):
            return Encoded(_framed(schema, _binary(schema, value, path)))
        return _decimal(schema, decimal, value, path)
    elif kind in ("bytes", "fixed") and isinstance(value, str):
        return Encoded(_framed(schema, _binary(schema, value, path)))
    raise SchemaMismatch.of(path, value, f"is not a valid {kind}")


def _floating(kind: str, value: Any, path: str, *, is_default: bool) -> Encoded:  # noqa: ANN401 - a number or its name
    layout = "<f" if kind == "float" else "<d"
    try:
        number = _NOT_FINITE[value] if isinstance(value, str) else float(value)
        data = struct.pack(layout, number)
    except OverflowError:
        raise SchemaMismatch.of(path, value, f"is out of the range of a {kind}") from None
    (stored,) = struct.unpack(layout, data)
    if (math.isinf(stored) and isinstance(value, Decimal)) or (stored == 0 and value != 0):
        raise SchemaMismatch.of(path, value, f"is out of the range of a {kind}")
    if isinstance(value, int) and stored != value and not is_default:
        # Trailing zeros may be padding: JavaScript and Go print large floats that way.
        digits = len(str(abs(value)).rstrip("0"))
        if Decimal(f"{stored:.{digits - 1}e}") != value:
            raise SchemaMismatch.of(
                path, value, f"would become {stored:.0f} as a {kind}; write {value}.0 to round it"
            )
    return Encoded(data, isinstance(value, float | Decimal) and (stored == number or math.isnan(number)))


def _framed(schema: Schema, data: bytes) -> bytes:
    return varint(len(data)) + data if schema.type == "bytes" else data


def _binary(schema: Schema, text: str, path: str) -> bytes:
    try:
        data = text.encode("latin-1")
    except UnicodeEncodeError:
        raise SchemaMismatch.of(
            path, text, f"is not a valid {schema.type} value: its characters must be below 256"
        ) from None
    if schema.type == "fixed" and len(data) != schema.size:
        raise SchemaMismatch.of(path, text, f"is not a fixed of {schema.size} bytes")
    return data


def _decimal(schema: Schema, decimal: DecimalType, value: Any, path: str) -> Encoded:  # noqa: ANN401 - a number or text
    """Encode a number, text that is one, or a byte string as in Avro's JSON encoding."""
    number = number_in(value) if isinstance(value, str) else Decimal(str(value))
    if number is not None:
        try:
            return Encoded(_framed(schema, decimal.data(number)), exact=False)
        except ValueError as error:
            raise SchemaMismatch.of(path, value, str(error)) from None
    reason = f"is not a {decimal}; write a number, such as 12 or 12.5, without a unit or thousands separators"
    try:
        data = _binary(schema, value, path)
    except SchemaMismatch:
        data = b""
    if not decimal.holds(data):
        raise SchemaMismatch.of(path, value, reason)
    if is_readable(value):
        meant = f"if the characters stand for its bytes, write {decimal.number(data)}"
        raise SchemaMismatch.of(path, value, f"{reason}; {meant}")
    return Encoded(_framed(schema, data))
