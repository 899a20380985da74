"""Number formats of record layouts: decimal, hexadecimal, fixed-width binary and boolean."""

from collections.abc import Callable
from string import ascii_lowercase
from typing import Literal

from rpk.out.records.errors import LayoutError

WIDTHS = (64, 32, 16, 8)
NumberWriter = Callable[[int], bytes]


def _decimal(number: int) -> bytes:
    return b"%d" % number


def _boolean(number: int) -> bytes:
    return b"true" if number else b"false"


def _shortest_hex(number: int) -> bytes:
    return b"%x" % (number & 0xFFFF_FFFF_FFFF_FFFF)


def _fixed_hex(bits: int) -> NumberWriter:
    mask, digits = (1 << bits) - 1, bits // 4

    def write(number: int) -> bytes:
        return b"%0*x" % (digits, number & mask)

    return write


def _binary(bits: int, order: Literal["big", "little"]) -> NumberWriter:
    mask, size = (1 << bits) - 1, bits // 8

    def write(number: int) -> bytes:
        return (number & mask).to_bytes(size, order)

    return write


DECIMAL_NAMES = frozenset({"ascii", "number"})
WRITERS: dict[str, NumberWriter] = {
    "ascii": _decimal,
    "number": _decimal,
    "hex": _shortest_hex,
    "hex4": _fixed_hex(4),
    **{f"hex{bits}": _fixed_hex(bits) for bits in WIDTHS},
    **{f"big{bits}": _binary(bits, "big") for bits in WIDTHS},
    **{f"little{bits}": _binary(bits, "little") for bits in WIDTHS},
    "byte": _binary(8, "big"),
    "bool": _boolean,
}
"""The number formatters by modifier name. Negative numbers use two's complement, and oversized ones lose
their upper bits.
"""


def writer(name: str, verb: str) -> NumberWriter:
    """Return the writer of a number modifier. Raises LayoutError naming `verb`."""
    if name in WRITERS:
        return WRITERS[name]
    raise LayoutError(
        f"%{verb}{{}} is empty; omit the braces or name a number format"
        if not name
        else f"unknown number format {name!r} of %{verb}; expected one of {' '.join(WRITERS)}"
    )


def largest(name: str) -> int | None:
    """Return the largest number that a modifier writes whole, or None if it has no fixed width."""
    bits = "8" if name == "byte" else name.lstrip(ascii_lowercase)
    return (1 << int(bits)) - 1 if bits else None


class NumberReader:
    """Reads one number in the given format.

    `fixed` is set if the layout itself contains the number, so no input is read. `width` is the size in bytes
    of a binary or hexadecimal number, or None for a variable-width one.
    """

    def __init__(self, name: str, verb: str) -> None:
        self.verb = verb
        self.fixed: int | None = None
        self.width: int | None = None
        self.base: Literal["hex", "big", "little"] | None = None
        self.is_boolean = name == "bool"
        if name.isascii() and name.isdigit():
            self.fixed = int(name[:19])
            if len(name) > 18:
                raise LayoutError(f"%{verb}{{{name}}} is too large")
        elif name == "hex4":
            self.base, self.width = "hex", 1
        elif name.startswith("hex") and name[3:] in map(str, WIDTHS):
            self.base, self.width = "hex", int(name[3:]) // 4
        elif name == "byte":
            self.base, self.width = "big", 1
        elif name in WRITERS and name != "hex" and name not in DECIMAL_NAMES and not self.is_boolean:
            self.base = "big" if name.startswith("big") else "little"
            self.width = int(name.removeprefix(self.base)) // 8
        elif name not in DECIMAL_NAMES and not self.is_boolean:
            raise LayoutError(
                f"%{verb}{{}} is empty; omit the braces or name a number format"
                if not name
                else f"number format {name!r} of %{verb} is not supported for input; expected digits, ascii, number, bool, byte, hex4, or hexN, bigN or littleN with N of 64, 32, 16 or 8"
            )

    def parse(self, field: bytes) -> int:
        """Return the number in `field`, which is `width` bytes long. Raises ValueError."""
        if self.base == "hex":
            if not field.isalnum():
                raise ValueError(field)
            return int(field, 16)
        if self.base is None:
            return int(field)
        return int.from_bytes(field, self.base)
