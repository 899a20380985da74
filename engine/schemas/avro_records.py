"""Converts records between JSON and Avro binary (Avro specification 1.12).

Encoding a record's JSON either reproduces the value or fails. A union value is plain if that identifies its
branch, and is otherwise wrapped in the branch's name. Bytes are Latin-1 strings, and decimals are exact numbers.
Other logical types use their underlying types (a date is a number of days); a date, time or timestamp may also be
ISO 8601 text.
"""

import json
from decimal import Decimal
from functools import cached_property
from typing import Any

from avro.schema import Schema

from engine.schemas import avro_binary
from engine.schemas.avro_binary import INT, LONG, PRIMITIVES, RECORDS, UNIONS, Input, MalformedAvro, items
from engine.schemas.avro_decimals import LOGICAL_TYPE, decimal_type, survives_as_float
from engine.schemas.avro_display import display_bytes, display_float, display_number
from engine.schemas.avro_encoder import Encoder
from engine.schemas.avro_scalars import SchemaMismatch
from engine.schemas.avro_schemas import load, read
from engine.schemas.avro_times import is_temporal, time_kind
from engine.schemas.cell_types import WHOLE, ColumnTypes
from engine.schemas.json_text import read_record, write_record
from engine.schemas.source import Reference, Source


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

    def decode_for_scripts(self, data: bytes) -> bytes:
        """Like `decode`, but a decimal that a double would round is text, which JSON parsers leave intact."""
        return write_record(self._read(_ScriptDecoder(data, Encoder()))).encode()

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
        if left := len(decoder.data) - decoder.at:
            raise SchemaMismatch(f"{left} bytes remain after the last field")
        return decoded


class _Decoder(Input):
    """A decoding cursor over one record."""

    def __init__(self, data: bytes, encoder: Encoder | None) -> None:
        """With an `encoder`, values are returned as JSON that it would encode to the same record."""
        super().__init__(data)
        self._encoder = encoder

    def value(self, schema: Schema, path: str) -> Any:  # noqa: ANN401 - any JSON
        """Decode the next value. Raises `SchemaMismatch`."""
        kind = schema.type
        try:
            if kind in RECORDS:
                return {
                    field.name: self.value(field.type, f"{path}.{field.name}".lstrip("."))
                    for field in schema.fields
                }
            if kind in UNIONS:
                number = avro_binary.read_branch(self, len(schema.schemas))
                decoded = self.value(schema.schemas[number], path)
                return (
                    decoded
                    if self._encoder is None
                    else self._encoder.unambiguous(schema, number, decoded, path)
                )
            if kind == "array":
                return [self.value(schema.items, f"{path}[{at}]") for at in items(self)]
            if kind == "map":
                return {
                    avro_binary.read_string(self): self.value(schema.values, f"{path}[{at}]")
                    for at in items(self)
                }
            return self._scalar(schema, kind, path)
        except MalformedAvro as error:
            raise SchemaMismatch.at(path, str(error)) from None
        except UnicodeDecodeError:
            raise SchemaMismatch.at(path, "the string is not UTF-8") from None

    def _scalar(self, schema: Schema, kind: str, path: str) -> object:
        if kind == "enum":
            return avro_binary.read_symbol(self, schema.symbols, schema.fullname)
        value: Any = avro_binary.take(self, schema.size) if kind == "fixed" else PRIMITIVES[kind](self)
        if kind in ("bytes", "fixed"):
            return self._binary(schema, value)
        if kind == "boolean" and (byte := self.data[self.at - 1]) > 1:
            raise SchemaMismatch.at(path, f"the byte {byte} is not a boolean")
        if kind in ("int", "long") and not -(limit := INT if kind == "int" else LONG) <= value < limit:
            raise SchemaMismatch.at(path, f"the number is out of the range of {kind}")
        return value

    def _binary(self, schema: Schema, data: bytes) -> object:
        decimal = None if self._encoder is None else decimal_type(schema)
        number = None if decimal is None else decimal.number(data)
        return data.decode("latin-1") if number is None else number


class _ScriptDecoder(_Decoder):
    """A decoding cursor for readers that parse fractions as doubles."""

    def _binary(self, schema: Schema, data: bytes) -> object:
        value = super()._binary(schema, data)
        return str(value) if isinstance(value, Decimal) and not survives_as_float(value) else value


class _DisplayDecoder(_Decoder):
    """A decoding cursor that converts scalars to their display form."""

    def value(self, schema: Schema, path: str) -> Any:  # noqa: ANN401 - any JSON
        value = super().value(schema, path)
        if schema.type in ("int", "long"):
            return display_number(schema, value)
        if schema.type in ("float", "double"):
            return display_float(schema, value)
        return value

    def _binary(self, schema: Schema, data: bytes) -> object:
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
        case "int" | "long":
            kind = time_kind(schema) if is_temporal(schema) else "integer"
            return {kind, "integer"}
        case "float" | "double":
            return {"number", "non-finite"}
        case "enum":
            return {"token"}
        case "bytes" | "fixed":
            return {"number" if decimal_type(schema) else "string"}
        case "record" | "map":
            return {"object"}
    return {schema.type}
