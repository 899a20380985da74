"""Avro's binary encoding: reads primitives, blocks or a whole value as JSON, and writes varints."""

import struct
from collections.abc import Callable, Iterator, Sequence
from typing import Any

_FLOAT, _DOUBLE = struct.Struct("<f"), struct.Struct("<d")
INT, LONG = 2**31, 2**63
RECORDS = ("record", "error")
UNIONS = ("union", "error_union")
EMPTY_ITEMS_MAX = 1_000
"""Maximum number of zero-length array items, such as nulls, in one record."""


class MalformedAvro(ValueError):
    """The bytes are not a value of the schema. Unlike the message, `summary` reveals nothing of the record."""

    def __init__(self, message: str, summary: str) -> None:
        super().__init__(message)
        self.summary = summary


class Input:
    """An encoded value and the current read position."""

    __slots__ = ("at", "data", "items_left")

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.at = 0
        self.items_left = len(data) + EMPTY_ITEMS_MAX


Read = Callable[[Input], Any]


def varint(number: int) -> bytes:
    """Encode an int or a long as a zigzag varint."""
    left, written = (number << 1) ^ (number >> 63), bytearray()
    while left > 0x7F:
        written.append(left & 0x7F | 0x80)
        left >>= 7
    written.append(left)
    return bytes(written)


def read_long(source: Input) -> int:
    """Read a zigzag-encoded integer."""
    data, at, value, shift = source.data, source.at, 0, 0
    while True:
        try:
            byte = data[at]
        except IndexError:
            raise _truncated(1, 0) from None
        at += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            source.at = at
            return (value >> 1) ^ -(value & 1)
        shift += 7
        if shift > 63:
            raise MalformedAvro("a number has more than ten bytes", "a varint is longer than ten bytes")


def take(source: Input, size: int) -> bytes:
    end = source.at + size
    if size < 0 or end > len(source.data):
        raise _truncated(size, len(source.data) - source.at)
    chunk, source.at = source.data[source.at : end], end
    return chunk


def _truncated(size: int, left: int) -> MalformedAvro:
    return MalformedAvro(f"{size} bytes expected, but {left} remain", "the value is truncated")


def read_bytes(source: Input) -> bytes:
    return take(source, read_long(source))


def _boolean(source: Input) -> bool:
    return take(source, 1) != b"\0"


def read_string(source: Input) -> str:
    return read_bytes(source).decode()


def items(source: Input) -> Iterator[int]:
    """Yield the item indexes of an array or map, across blocks. The caller must read each item before the next."""
    first = 0
    while count := read_long(source):
        if count < 0:
            read_long(source)  # the block's size in bytes, needed only for skipping
            count = -count
        source.items_left -= count
        if source.items_left < 0:
            raise MalformedAvro(
                f"{count} items in {len(source.data)} bytes",
                "an array or a map has more items than the value has bytes",
            )
        yield from range(first, first + count)
        first += count


PRIMITIVES: dict[str, Read] = {
    "null": lambda _: None,
    "boolean": _boolean,
    "int": read_long,
    "long": read_long,
    "float": lambda source: _FLOAT.unpack(take(source, 4))[0],
    "double": lambda source: _DOUBLE.unpack(take(source, 8))[0],
    "string": read_string,
    "bytes": read_bytes,
}


def read_array(source: Input, item: Read) -> list[object]:
    return [item(source) for _ in items(source)]


def read_map(source: Input, item: Read) -> dict[str, object]:
    return {read_string(source): item(source) for _ in items(source)}


def read_branch(source: Input, count: int) -> int:
    """Read the index of one of a union's `count` branches."""
    at = read_long(source)
    if not 0 <= at < count:
        raise MalformedAvro(f"the union has no number {at}", "the index of a union's branch is out of range")
    return at


def read_symbol(source: Input, symbols: Sequence[str], enum: str) -> str:
    at = read_long(source)
    if not 0 <= at < len(symbols):
        raise MalformedAvro(
            f"the enum {enum} has no number {at}", f"the index of a symbol of {enum} is out of range"
        )
    return symbols[at]


def read_json(source: Input, schema: Any) -> object:  # noqa: ANN401 - the library has no types
    """Read a value and return its Avro JSON encoding, which names union branches and uses one character per byte."""
    kind = schema.type
    if kind in RECORDS:
        return {field.name: read_json(source, field.type) for field in schema.fields}
    if kind in UNIONS:
        branch = schema.schemas[read_branch(source, len(schema.schemas))]
        if branch.type == "null":
            return None
        name = branch.fullname if branch.type in (*RECORDS, "enum", "fixed") else branch.type
        return {name: read_json(source, branch)}
    if kind == "array":
        return read_array(source, lambda _: read_json(source, schema.items))
    if kind == "map":
        return read_map(source, lambda _: read_json(source, schema.values))
    if kind == "enum":
        return read_symbol(source, schema.symbols, schema.fullname)
    value = take(source, schema.size) if kind == "fixed" else PRIMITIVES[kind](source)
    return value.decode("latin-1") if isinstance(value, bytes) else value
