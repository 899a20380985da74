"""Encodes JSON values as Avro primitive and fixed types, validating their logical types."""

from __future__ import annotations

import json
import math
import re
import struct
from decimal import Decimal
from typing import Any, NamedTuple

from avro.schema import Schema

from engine.schemas.json_text import write_record

INT, LONG = 2**31, 2**63
LOGICAL_TYPE = "logicalTypeName"
"""Replaces ``logicalType`` in loaded schemas, because the `avro` package warns about or rejects invalid ones."""
DECIMAL_DIGITS_MAX = 4_000
"""Maximum digits of a decimal given as a number, regardless of its precision."""
_DAY = {("int", "time-millis"): 86_400_000, ("long", "time-micros"): 86_400_000_000}
_NOT_FINITE = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}
_NUMERIC_TEXT = re.compile(
    r" *[-+]?[.,]?[0-9][0-9.,]*(?:e[-+]?[0-9]+)? *"
    r"|(?=[ -~£¥\xa0]*\Z).*[0-9][.,][0-9].*"
    r"|#?n/a|null|none|nan|-?inf(?:inity)?",
    re.IGNORECASE,
)
"""Text that data exports use for a decimal: a number, an amount with its unit, or a placeholder."""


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


def varint(number: int) -> bytes:
    """Encode an int or a long as a zigzag varint."""
    left, written = (number << 1) ^ (number >> 63), bytearray()
    while left > 0x7F:
        written.append(left & 0x7F | 0x80)
        left >>= 7
    written.append(left)
    return bytes(written)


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
    elif kind in ("bytes", "fixed") and (isinstance(value, str) or (is_number and decimal_type(schema))):
        if isinstance(value, str):
            data = _binary(schema, value, path, is_default=is_default)
        else:
            data = _decimal_bytes(schema, value, path)
        return Encoded(varint(len(data)) + data if kind == "bytes" else data, isinstance(value, str))
    raise SchemaMismatch.of(path, value, f"is not a valid {kind}")


def binary_as_json(schema: Schema, data: bytes) -> str | int | Decimal:
    """Convert bytes to a Latin-1 string, or to a number if a decimal's bytes would look like numeric text."""
    text = data.decode("latin-1")
    decimal = decimal_type(schema)
    if decimal is None or not _NUMERIC_TEXT.fullmatch(text):
        return text
    unscaled = int.from_bytes(data, "big", signed=True)
    # Return an int for scale 0, because the encoder selects a union's branch by the JSON type.
    return Decimal(f"{unscaled}e-{decimal.scale}") if decimal.scale else unscaled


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


class _DecimalType(NamedTuple):
    precision: int
    scale: int

    def __str__(self) -> str:
        return f"decimal({self.precision},{self.scale})"


def decimal_type(schema: Schema) -> _DecimalType | None:
    """Return the schema's decimal type, or None. The specification treats an invalid decimal as plain bytes."""
    if schema.get_prop(LOGICAL_TYPE) != "decimal":
        return None
    precision, scale = schema.get_prop("precision"), schema.get_prop("scale") or 0
    valid = (
        isinstance(precision, int) and isinstance(scale, int) and 0 <= scale <= precision and precision > 0
    )
    return _DecimalType(precision, scale) if valid else None


def _binary(schema: Schema, text: str, path: str, *, is_default: bool) -> bytes:
    decimal = None if is_default else decimal_type(schema)
    if decimal is not None and _NUMERIC_TEXT.fullmatch(text):
        reason = (
            f"is text, which would be taken for the bytes of a {decimal}; write a JSON number, without quotes"
        )
        raise SchemaMismatch.of(path, text, reason)
    try:
        data = text.encode("latin-1")
    except UnicodeEncodeError:
        raise SchemaMismatch.of(
            path, text, f"is not a valid {schema.type} value: its characters must be below 256"
        ) from None
    if schema.type == "fixed" and len(data) != schema.size:
        raise SchemaMismatch.of(path, text, f"is not a fixed of {schema.size} bytes")
    if decimal is not None:
        unscaled = Decimal(int.from_bytes(data, "big", signed=True))
        if not data or unscaled.adjusted() >= decimal.precision:
            raise SchemaMismatch.of(
                path, text, f"is not the bytes of a {decimal}; write a JSON number, without quotes"
            )
    elif schema.get_prop(LOGICAL_TYPE) == "big-decimal" and not is_default and not is_big_decimal(data):
        raise SchemaMismatch.of(
            path, text, "is not the bytes of a big-decimal: its unscaled value, then its scale"
        )
    return data


def is_big_decimal(data: bytes) -> bool:
    """Return whether the data is Avro bytes followed by an int."""
    size_end = next((at + 1 for at, byte in enumerate(data[:5]) if byte < 0x80), 0)
    size = sum((byte & 0x7F) << 7 * at for at, byte in enumerate(data[:size_end])) >> 1
    scale = data[size_end + size :]
    return size > 0 and 0 < len(scale) <= 5 and scale[-1] < 0x80 and all(byte >= 0x80 for byte in scale[:-1])


def _decimal_bytes(schema: Schema, value: Any, path: str) -> bytes:  # noqa: ANN401 - a number
    """Return the unscaled value in two's complement. Avoids `Decimal` arithmetic, which rounds to 28 digits."""
    decimal = decimal_type(schema)
    number = Decimal(repr(value) if isinstance(value, float) else value)
    sign, digits, exponent = number.as_tuple()
    if decimal is None or not isinstance(exponent, int):
        raise SchemaMismatch.of(path, value, f"is not a {decimal}")
    significant = "".join(map(str, digits)).rstrip("0")
    zeros = len(digits) - len(significant) + exponent + decimal.scale if significant else 0
    if zeros < 0:
        raise SchemaMismatch.of(path, value, f"has more decimal places than a {decimal}")
    if len(significant) + zeros > min(decimal.precision, DECIMAL_DIGITS_MAX):
        raise SchemaMismatch.of(path, value, f"has more digits than a {decimal}")
    unscaled: int = int(significant or 0) * 10**zeros * (-1 if sign else 1)
    size = max(unscaled, ~unscaled).bit_length() // 8 + 1
    if schema.type == "fixed" and size > schema.size:
        raise SchemaMismatch.of(path, value, f"does not fit a fixed of {schema.size} bytes")
    return unscaled.to_bytes(schema.size if schema.type == "fixed" else size, "big", signed=True)
