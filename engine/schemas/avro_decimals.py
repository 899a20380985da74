"""Converts between exact numbers and the bytes of Avro's `decimal` and `big-decimal`.

Nothing here uses `Decimal` arithmetic, which rounds to 28 digits.
"""

import re
from decimal import Decimal
from typing import NamedTuple

from avro.schema import Schema

from engine.schemas.avro_binary import INT, Input, MalformedAvro, read_bytes, read_long, varint

LOGICAL_TYPE = "logicalTypeName"
"""Replaces ``logicalType`` in loaded schemas, because the `avro` package warns about or rejects invalid ones."""
DIGITS_MAX = 4_000
"""Maximum digits of a decimal as a number, regardless of its precision."""
_NUMBER = re.compile(r" *[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d{1,9})? *", re.ASCII | re.IGNORECASE)
_WHITE_SPACE = re.compile(r"[\t-\r\x85\xa0]")


class _PlainDecimal(Decimal):
    """A decimal that is written without an exponent."""

    def __str__(self) -> str:
        return format(self, "f")


class DecimalType(NamedTuple):
    """A `decimal`, or with a scale of None a `big-decimal`, whose values carry their own scale."""

    precision: int
    scale: int | None
    size_bytes: int | None = None
    """The size of a fixed."""

    def __str__(self) -> str:
        return "big-decimal" if self.scale is None else f"decimal({self.precision},{self.scale})"

    def parts(self, data: bytes) -> tuple[bytes, int] | None:
        """Return the unscaled value's bytes and the scale, or None if the data is malformed."""
        if self.scale is not None:
            return (data, self.scale) if data else None
        source = Input(data)
        try:
            unscaled, scale = read_bytes(source), read_long(source)
        except MalformedAvro:
            return None
        return (unscaled, scale) if unscaled and source.at == len(data) and -INT <= scale < INT else None

    def holds(self, data: bytes) -> bool:
        """Return whether the data is a value of this type."""
        if self.scale is None:
            return self.parts(data) is not None
        return bool(data) and Decimal(int.from_bytes(data, signed=True)).adjusted() < self.precision

    def number(self, data: bytes) -> int | Decimal | None:
        """Return the exact value, or None if the data is malformed or has too many digits."""
        parts = self.parts(data)
        # A byte holds fewer than 2.5 digits.
        if parts is None or max(len(parts[0]) * 2.5, abs(parts[1])) > DIGITS_MAX:
            return None
        unscaled, scale = int.from_bytes(parts[0], signed=True), parts[1]
        if not scale:
            return unscaled  # as JSON parses it, because that selects a union's branch
        return (_PlainDecimal if scale > 0 else Decimal)(f"{unscaled}e{-scale}")

    def data(self, number: Decimal) -> bytes:
        """Return the bytes of a number. Raises ValueError with a reason that follows the number."""
        sign, digits, exponent = number.as_tuple()
        if not isinstance(exponent, int):
            raise ValueError(f"is not a {self}")
        scale = -exponent if self.scale is None else self.scale
        significant = "".join(map(str, digits)).rstrip("0")
        zeros = len(digits) - len(significant) + exponent + scale if significant else 0
        if zeros < 0:
            raise ValueError(f"has more decimal places than a {self}")
        if len(significant) + zeros > min(self.precision, DIGITS_MAX) or abs(scale) >= INT:
            raise ValueError(f"has more digits than a {self}")
        unscaled: int = int(significant or 0) * 10**zeros * (-1 if sign else 1)
        size = max(unscaled, ~unscaled).bit_length() // 8 + 1
        if self.size_bytes is not None and size > self.size_bytes:
            raise ValueError(f"does not fit a fixed of {self.size_bytes} bytes")
        data = unscaled.to_bytes(self.size_bytes or size, signed=True)
        return varint(size) + data + varint(scale) if self.scale is None else data


def decimal_type(schema: Schema) -> DecimalType | None:
    """Return the schema's decimal type, or None. The specification treats an invalid decimal as plain bytes."""
    if schema.type not in ("bytes", "fixed"):
        return None
    logical = schema.get_prop(LOGICAL_TYPE)
    if (schema.type, logical) == ("bytes", "big-decimal"):
        return DecimalType(DIGITS_MAX, None)
    if logical != "decimal":
        return None
    precision, scale = schema.get_prop("precision"), schema.get_prop("scale") or 0
    valid = (
        isinstance(precision, int) and isinstance(scale, int) and 0 <= scale <= precision and precision > 0
    )
    return DecimalType(precision, scale, schema.size if schema.type == "fixed" else None) if valid else None


def number_in(text: str) -> Decimal | None:
    """Return the number that the text spells, or None."""
    return Decimal(text) if _NUMBER.fullmatch(text) else None


def is_readable(text: str) -> bool:
    """Return whether a string is printable text, such as "$5", and so not the bytes of a decimal.

    Tabs and line breaks count as printable only with a digit or at least two other characters: the bytes of 24.99
    are a tab and one letter.
    """
    if text.replace("\xa0", " ").isprintable():
        return True
    trimmed = _WHITE_SPACE.sub(" ", text).strip(" ")
    return trimmed.isprintable() and (len(trimmed) > 1 or trimmed.isdecimal())


def survives_as_float(number: Decimal) -> bool:
    """Return whether a double prints as the same number."""
    return Decimal(repr(float(number))) == number
