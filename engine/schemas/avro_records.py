"""Converts records between JSON and Avro binary (Avro specification 1.12).

Encoding a record's JSON either reproduces the value or fails. A union value is plain if that identifies its
branch, and is otherwise wrapped in the branch's name. Bytes are Latin-1 strings. Logical types use their
underlying types (a date is a number of days); a decimal may also be a number, and a date, time or timestamp
ISO 8601 text.
"""

from __future__ import annotations

import json
import struct
from collections.abc import Iterator
from functools import cached_property
from typing import Any

from avro.schema import Schema

from engine.schemas.avro_display import display_bytes, display_decimal, display_float, display_number
from engine.schemas.avro_encoder import RECORDS, UNIONS, Encoder
from engine.schemas.avro_scalars import (
    INT,
    LOGICAL_TYPE,
    LONG,
    SchemaMismatch,
    binary_as_json,
    decimal_type,
    is_big_decimal,
)
from engine.schemas.avro_schemas import load, read
from engine.schemas.avro_times import is_temporal
from engine.schemas.cell_types import WHOLE, ColumnTypes
from engine.schemas.json_text import read_record, write_record
from engine.schemas.source import Reference, Source

EMPTY_ITEMS_MAX = 1_000
"""Maximum number of zero-length array items, such as nulls, in one record."""


class AvroRecords:
    """The record codec of one Avro schema."""

    def __init__(self, source: Source) -> None:
        """Load the schema. Raises `InvalidSchema`."""
        references = (Reference(name, _without_logical_types(text)) for name, text in source.references)
        self._schema = load(Source(_without_logical_types(source.text), tuple(references)), lenient=True)

    @cached_property
    def column_types(self) -> ColumnTypes:
        """The types of the top-level fields."""
        if self._schema.type != "record":
            return {WHOLE: _json_types(self._schema)}
        return {field.name: _json_types(field.type) for field in self._schema.fields}

    def encode(self, text: bytes) -> bytes:
        """Encode a JSON record. Raises ValueError."""
        try:
            value = read_record(text, exact=True)
            try:
                return Encoder().encode(self._schema, value, "").data
            except SchemaMismatch:
                # ISO 8601 comes second, so that it never takes a value from a union branch that holds text.
                return Encoder(iso_times=True).encode(self._schema, value, "").data
        except RecursionError:
            raise SchemaMismatch("it is nested too deeply") from None

    def decode(self, data: bytes) -> bytes:
        """Decode a record to JSON. Raises ValueError, which names the invalid field."""
        return write_record(self._read(_Decoder(data, Encoder()))).encode()

    def display(self, data: bytes, *, bare: bool = False) -> bytes:
        """Decode a record to JSON for reading, with logical types applied and unions unwrapped. Raises ValueError."""
        return write_record(self._read(_DisplayDecoder(data, None))).encode()

    def is_lossless(self, data: bytes) -> bool:
        """Return whether the JSON from `decode` encodes to the same record."""
        try:
            self.encode(self.decode(data))
        except ValueError:
            return False
        return True

    def read(self, data: bytes) -> object:
        """Decode a record to Python values, with unions unwrapped. Raises ValueError."""
        return self._read(_Decoder(data, None))

    def _read(self, decoder: _Decoder) -> object:
        try:
            decoded = decoder.value(self._schema, "")
        except RecursionError:
            raise SchemaMismatch("it is nested too deeply") from None
        if left := decoder.bytes_left():
            raise SchemaMismatch(f"{left} bytes remain after the last field")
        return decoded


class _Decoder:
    """A decoding cursor over one record."""

    def __init__(self, data: bytes, encoder: Encoder | None) -> None:
        """With an `encoder`, values are returned as JSON that it would encode to the same record."""
        self._data = data
        self._encoder = encoder
        self._items_left = len(data) + EMPTY_ITEMS_MAX
        self.at = 0

    def bytes_left(self) -> int:
        return len(self._data) - self.at

    def value(self, schema: Schema, path: str) -> Any:  # noqa: ANN401 - any JSON
        """Decode the next value. Raises `SchemaMismatch`."""
        kind = schema.type
        if kind in RECORDS:
            return {
                field.name: self.value(field.type, f"{path}.{field.name}".lstrip("."))
                for field in schema.fields
            }
        if kind in UNIONS:
            number = self._read_choice(range(len(schema.schemas)), path, "union")
            decoded = self.value(schema.schemas[number], path)
            return (
                decoded if self._encoder is None else self._encoder.unambiguous(schema, number, decoded, path)
            )
        if kind == "enum":
            return self._read_choice(schema.symbols, path, f"enum {schema.fullname}")
        if kind == "array":
            return [self.value(schema.items, f"{path}[{at}]") for at in self._items(path)]
        if kind == "map":
            return {self._text(path): self.value(schema.values, f"{path}[{at}]") for at in self._items(path)}
        if kind in ("bytes", "fixed"):
            data = self._bytes(schema.size if kind == "fixed" else self._varint(path), path)
            return data.decode("latin-1") if self._encoder is None else binary_as_json(schema, data)
        return self._primitive(kind, path)

    def _primitive(self, kind: str, path: str) -> Any:  # noqa: ANN401 - any JSON
        if kind == "null":
            return None
        if kind == "boolean":
            byte = self._bytes(1, path)[0]
            if byte > 1:
                raise SchemaMismatch.at(path, f"the byte {byte} is not a boolean")
            return byte == 1
        if kind in ("int", "long"):
            number = self._varint(path)
            if not -(limit := INT if kind == "int" else LONG) <= number < limit:
                raise SchemaMismatch.at(path, f"the number is out of the range of {kind}")
            return number
        if kind in ("float", "double"):
            layout = "<f" if kind == "float" else "<d"
            return struct.unpack(layout, self._bytes(struct.calcsize(layout), path))[0]
        return self._text(path)

    def _read_choice(self, choices: Any, path: str, description: str) -> Any:  # noqa: ANN401 - branches or symbols
        number = self._varint(path)
        if not 0 <= number < len(choices):
            raise SchemaMismatch.at(path, f"the {description} has no number {number}")
        return choices[number]

    def _items(self, path: str) -> Iterator[int]:
        """Yield the item indexes of an array or map, across blocks. The caller must read each item before the next."""
        at = 0
        while count := self._varint(path):
            if count < 0:  # the block's size in bytes follows
                count = -count
                self._varint(path)
            self._items_left -= count
            if self._items_left < 0:  # bounds the count of zero-length items
                raise SchemaMismatch.at(path, f"{count} items in {len(self._data)} bytes")
            for _ in range(count):
                yield at
                at += 1

    def _text(self, path: str) -> str:
        data = self._bytes(self._varint(path), path)
        try:
            return data.decode()
        except UnicodeDecodeError:
            raise SchemaMismatch.at(path, "the string is not UTF-8") from None

    def _bytes(self, size: int, path: str) -> bytes:
        end = self.at + size
        if size < 0 or end > len(self._data):
            raise SchemaMismatch.at(path, f"{size} bytes expected, but {len(self._data) - self.at} remain")
        chunk, self.at = self._data[self.at : end], end
        return chunk

    def _varint(self, path: str) -> int:
        value = shift = 0
        while True:
            byte = self._bytes(1, path)[0]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return (value >> 1) ^ -(value & 1)
            shift += 7
            if shift > 63:
                raise SchemaMismatch.at(path, "a number has more than ten bytes")


class _DisplayDecoder(_Decoder):
    """A decoding cursor that converts scalars to their display form."""

    def value(self, schema: Schema, path: str) -> Any:  # noqa: ANN401 - any JSON
        value = super().value(schema, path)
        if schema.type in ("int", "long"):
            return display_number(schema, value)
        if schema.type in ("float", "double"):
            return display_float(schema, value)
        if schema.type not in ("bytes", "fixed"):
            return value
        data = value.encode("latin-1")
        if schema.get_prop(LOGICAL_TYPE) == "big-decimal" and is_big_decimal(data):
            parts = _Decoder(data, None)
            return display_decimal(parts._bytes(parts._varint(path), path), parts._varint(path))
        return display_bytes(schema, data)


def _without_logical_types(text: str) -> str:
    """Return the schema with ``logicalType`` renamed to `LOGICAL_TYPE`."""

    def renamed(node: Any) -> Any:  # noqa: ANN401 - any part of a schema
        if isinstance(node, list):
            return [renamed(each) for each in node]
        if isinstance(node, dict):
            return {
                LOGICAL_TYPE if name == "logicalType" else name: value
                if name == "default"
                else renamed(value)
                for name, value in node.items()
            }
        return node

    return json.dumps(renamed(read(text)))


def _json_types(schema: Schema) -> set[str]:
    match schema.type:
        case "union":
            return {each for branch in schema.schemas for each in _json_types(branch)}
        case "int" | "long" | "float" | "double":
            return {"number", "time"} if is_temporal(schema) else {"number"}
        case "bytes" | "fixed" | "enum":
            return {"number" if decimal_type(schema) else "string"}
        case "record" | "map":
            return {"object"}
    return {schema.type}
