"""Converts records between JSON and Protobuf, including the message indexes that precede each payload."""

import json
from collections.abc import Sequence
from functools import cached_property
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.message import DecodeError, EncodeError

from engine.schemas.cell_types import ColumnTypes
from engine.schemas.json_text import read_record
from engine.schemas.protobuf_json import check_message, in_schema_order
from engine.schemas.protobuf_schemas import compiled
from engine.schemas.protobuf_text import message_index_paths
from engine.schemas.source import Source


class ProtobufRecords:
    """The record codec of one Protobuf schema."""

    def __init__(
        self,
        source: Source,
        name: str | None = None,
        *,
        files: Sequence[descriptor_pb2.FileDescriptorProto] = (),
    ) -> None:
        """`name` is the message to encode, by default the first. Raises `InvalidSchema`, ValueError."""
        files = files or compiled(source)
        self._pool = descriptor_pool.DescriptorPool()
        for file in files:
            self._pool.Add(descriptor_pb2.FileDescriptorProto.FromString(file.SerializeToString()))
        main = files[-1]
        prefix = f"{main.package}." if main.package else ""
        self._indexes_by_name = dict(message_index_paths(main))
        self._names = {indexes: name for name, indexes in self._indexes_by_name.items()}
        if not self._indexes_by_name:
            raise ValueError("the schema has no message")
        self._name = name or next(iter(self._indexes_by_name))
        if self._name not in self._indexes_by_name and f"{prefix}{self._name}" in self._indexes_by_name:
            self._name = f"{prefix}{self._name}"
        if self._name not in self._indexes_by_name:
            raise ValueError(f"the schema has no message {name!r}; it has {', '.join(self._indexes_by_name)}")

    @cached_property
    def column_types(self) -> ColumnTypes:
        """The types of the top-level fields."""
        fields = self._type(self._name).DESCRIPTOR.fields
        return {name: _json_types(field) for field in fields for name in (field.name, field.json_name)}

    def encode(self, text: bytes) -> bytes:
        """Encode a JSON record as message indexes followed by the message. Raises ValueError."""
        message = self._type(self._name)()
        try:
            check_message(message.DESCRIPTOR, read_record(text, exact=True))
            json_format.Parse(text, message, descriptor_pool=self._pool)
            data = bytes(message.SerializeToString())
        except (json_format.ParseError, EncodeError, ValueError, RecursionError) as error:
            raise ValueError(f"it does not fit the message {self._name}: {error}") from None
        indexes = self._indexes_by_name[self._name]
        written = b"\0" if indexes == (0,) else b"".join(_zigzag(each) for each in (len(indexes), *indexes))
        return written + data

    def decode(self, data: bytes) -> bytes:
        """Decode message indexes and a message to JSON. Raises ValueError."""
        return self._json(self.read(data))

    def display(self, data: bytes, *, bare: bool = False) -> bytes:
        """Decode a message to JSON for reading, in schema order and including fields with default values.

        With `bare`, the data has no message indexes. Raises ValueError.
        """
        message = self.read_bare(data) if bare else self.read(data)
        fields = self._fields(message, always_print_fields_with_no_presence=True)
        return json.dumps(in_schema_order(message.DESCRIPTOR, fields), ensure_ascii=False).encode()

    def is_lossless(self, data: bytes) -> bool:
        """Return whether the JSON from `decode` encodes to the same message; unknown fields are not in it."""
        message = self.read(data)
        try:
            copy = json_format.Parse(self._json(message), type(message)(), descriptor_pool=self._pool)
        except json_format.ParseError, ValueError:
            return False
        original, copied = (each.SerializePartialToString(deterministic=True) for each in (message, copy))
        return bool(original == copied)

    def _json(self, message: Any) -> bytes:  # noqa: ANN401 - a class made from the schema
        return json.dumps(self._fields(message)).encode()

    def _fields(self, message: Any, **options: Any) -> Any:  # noqa: ANN401 - a class made from the schema
        try:
            return json_format.MessageToDict(message, descriptor_pool=self._pool, **options)
        except (json_format.Error, DecodeError, TypeError) as error:  # TypeError: an Any of an unknown type
            raise ValueError(f"the message has no JSON form: {error}") from None

    def read(self, data: bytes) -> Any:  # noqa: ANN401 - a class made from the schema
        """Decode message indexes and a message. Raises ValueError."""
        name, at = self.locate(data)
        return self._parsed(name, data[at:])

    def locate(self, data: bytes) -> tuple[str, int]:
        """Return the name of the message that the indexes select, and its start position. Raises ValueError."""
        indexes, at = _read_indexes(data)
        name = self._names.get(indexes)
        if name is None:
            raise ValueError(
                f"its schema has no message at the indexes {list(indexes)}; register the .proto file of its producer"
            )
        return name, at

    def read_bare(self, data: bytes) -> Any:  # noqa: ANN401 - a class made from the schema
        """Decode a message that has no message indexes. Raises ValueError."""
        return self._parsed(self._name, data)

    def _parsed(self, name: str, data: bytes) -> Any:  # noqa: ANN401 - a class made from the schema
        message = self._type(name)()
        try:
            message.ParseFromString(data)
        except DecodeError as error:
            raise ValueError(f"it is not a valid {name} message: {error}") from None
        return message

    def _type(self, name: str) -> Any:  # noqa: ANN401 - a class made from the schema
        return message_factory.GetMessageClass(self._pool.FindMessageTypeByName(name))


def _zigzag(number: int) -> bytes:
    left, written = number << 1, bytearray()
    while left > 0x7F:
        written.append(left & 0x7F | 0x80)
        left >>= 7
    written.append(left)
    return bytes(written)


def _read_indexes(data: bytes) -> tuple[tuple[int, ...], int]:
    """Return the message indexes and the start position of the message."""
    numbers: list[int] = []
    at = 0
    while not numbers or len(numbers) <= numbers[0]:
        value = shift = 0
        while True:
            if at >= len(data) or shift > 35:
                raise ValueError("its message indexes are truncated")
            byte = data[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                break
        if value & 1:
            raise ValueError("its message indexes are negative, or not zigzag-encoded")
        numbers.append(value >> 1)
    return tuple(numbers[1:]) or (0,), at


def _json_types(field: Any) -> set[str]:  # noqa: ANN401 - a FieldDescriptor
    if field.default_value == []:  # repeated; protobuf's releases differ in their attribute for that
        return {"array", "object"}
    if (message := field.message_type) is None:
        scalars = {
            field.CPPTYPE_BOOL: {"boolean"},
            field.CPPTYPE_STRING: {"string"},
            field.CPPTYPE_ENUM: {"token"},
            field.CPPTYPE_FLOAT: {"number", "non-finite"},
            field.CPPTYPE_DOUBLE: {"number", "non-finite"},
        }
        return scalars.get(field.cpp_type, {"integer"}) | {"null"}
    if message.file.name == "google/protobuf/wrappers.proto":
        return _json_types(message.fields[0])
    if message.full_name == "google.protobuf.Timestamp":
        return {"timestamp"}
    return {"object", "token"} if message.file.package == "google.protobuf" else {"object"}
