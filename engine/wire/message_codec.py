"""Readers and writers generated from a message's schema, one pair per version. Compiled if there is a C
compiler.

A structure has a reader and a writer for each field. Malformed input raises `DecodeError`.
Lengths and counts are checked against the remaining bytes before any allocation, and a message may have at
most `ELEMENTS_MAX` array elements.
"""

import struct
import sys
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from operator import attrgetter, index
from typing import TYPE_CHECKING, Any, SupportsIndex
from uuid import UUID

import engine.wire.buffers as buffers
from engine.base.threads import allow_thread_switch
from engine.wire.errors import DecodeError, EncodeError
from engine.wire.message_schema import NO_VERSION, Field, MessageSchema
from engine.wire.varint import read_uvarint, skip_tagged_fields

ELEMENTS_MAX = 25_000
"""Maximum total array elements in one message. At this size, the most expensive requests (CreateTopics,
OffsetFetch) take 0.3 s of the event loop.
"""
STORED_ELEMENTS_MAX = 1 << 20
"""The element limit for data written by brokers, equal to the maximum size in bytes of a state topic's record."""
ELEMENTS_PER_SWITCH = 64
"""Array elements between thread switches, so that coding a large message in a thread does not block the event loop."""

_INTEGER_BYTES = {"int16": 2, "int32": 4, "int64": 8}
_OTHER_NUMBERS = {
    "int8": struct.Struct(">b"),
    "uint16": struct.Struct(">H"),
    "uint32": struct.Struct(">I"),
    "float64": struct.Struct(">d"),
    "bool": struct.Struct(">?"),
}
_INITIAL_OUTPUT = bytes(256)
_MISSING = object()
_ZERO_UUID_BYTES = bytes(16)


class Message:
    """A decoded structure: Kafka's field names as attributes.

    Fields that the version does not have read as their defaults. Values are int, float, bool, str,
    bytes, UUID, None, tuples and further messages.
    """

    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any: ...  # noqa: ANN401 — the fields come from the schema

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Message) and self.__dict__ == other.__dict__

    __hash__ = None  # type: ignore[assignment]  # equal by value, and its dict can change

    def __repr__(self) -> str:
        return f"{type(self).__name__}({', '.join(f'{k}={v!r}' for k, v in self.__dict__.items())})"


class MessageCodec:
    """The codec for one version of one message.

    The reader and writer are built on first use. Those of all messages would take 5 MB, and a broker rarely
    reads responses or writes requests.
    """

    __slots__ = ("_elements_max", "_name", "_read", "_schema", "_version", "_write")

    def __init__(self, schema: MessageSchema, version: int, elements_max: int = ELEMENTS_MAX) -> None:
        self._elements_max = elements_max
        self._name = schema.name
        self._schema = schema
        self._version = version
        self._read: _Reader | None = None
        self._write: _Writer | None = None

    def decode(self, buf: bytes | bytearray | memoryview, at: int = 0) -> Message:
        """Decode the body at `at`, ignoring trailing bytes. Raises `DecodeError` if it is malformed."""
        reader = self._read
        if reader is None:
            reader = self._read = self._make_reader()
        try:
            message: Message = reader.read(_Input(buf, at, self._elements_max))
        except (struct.error, IndexError):
            raise DecodeError(f"{self._name} is cut short") from None
        except UnicodeDecodeError:
            raise DecodeError(f"{self._name}: a string is not UTF-8") from None
        return message

    def encode(self, body: object) -> bytes:
        """Encode a body. Raises `EncodeError` for an unknown field, or a value that does not fit its type."""
        return self._encode(body, sys.maxsize)

    def encode_if_small(self, body: object, elements_max: int) -> bytes | None:
        """Like `encode`, but return None as soon as the body proves to have more than `elements_max` array elements."""
        try:
            return self._encode(body, elements_max)
        except _TooManyElements:
            return None

    def _encode(self, body: object, elements_max: int) -> bytes:
        writer = self._write
        if writer is None:
            writer = self._write = self._make_writer()
        out = _Output(elements_max)
        try:
            writer.write(out, body)
        except (struct.error, AttributeError, OverflowError, TypeError, ValueError) as error:
            raise EncodeError(f"{self._name}: {error}") from error
        return out.content()

    def _make_reader(self) -> "_Reader":
        schema, version = self._schema, self._version
        return _StructReader(schema.name, schema.fields, version, flexible=schema.is_flexible(version))

    def _make_writer(self) -> "_Writer":
        schema, version = self._schema, self._version
        return _StructWriter(schema.name, schema.fields, version, flexible=schema.is_flexible(version))


# Reading


class _Input:
    """The decoder's state: the buffer, the read position, and the remaining budget of array elements."""

    __slots__ = ("at", "buf", "remaining", "size")

    def __init__(self, buf: bytes | bytearray | memoryview, at: int, elements_max: int) -> None:
        self.buf = buf
        self.at = at
        self.size = len(buf)
        self.remaining = elements_max

    def compact_length(self) -> int:
        """Read a compact (flexible version) length. Return -1 for null."""
        if self.at < self.size:
            first = buffers.read_u8(self.buf, self.at)
            if first < 0x80:
                self.at += 1
                return first - 1
        length, self.at = read_uvarint(self.buf, self.at)
        return length - 1


class _Reader:
    """Base class of field readers. `bytes_min` is the field's minimum encoded size."""

    __slots__ = ("bytes_min", "name")

    def __init__(self, name: str, bytes_min: int) -> None:
        self.name = sys.intern(name)
        self.bytes_min = bytes_min

    def read(self, source: _Input) -> Any:  # noqa: ANN401 — a field of any type
        raise NotImplementedError


class _IntegerReader(_Reader):
    """Reads an int16, int32 or int64."""

    __slots__ = ()

    def read(self, source: _Input) -> object:
        at = source.at
        source.at += self.bytes_min
        if self.bytes_min == 2:
            return buffers.read_i16(source.buf, at)
        if self.bytes_min == 4:
            return buffers.read_i32(source.buf, at)
        return buffers.read_i64(source.buf, at)


class _NumberReader(_Reader):
    """Reads a number of one of the less common types."""

    __slots__ = ("_unpack_from",)

    def __init__(self, name: str, layout: struct.Struct) -> None:
        super().__init__(name, layout.size)
        self._unpack_from = layout.unpack_from

    def read(self, source: _Input) -> object:
        number = self._unpack_from(source.buf, source.at)[0]
        source.at += self.bytes_min
        return number


class _BoolReader(_Reader):
    __slots__ = ()

    def read(self, source: _Input) -> object:
        source.at += 1
        return buffers.read_u8(source.buf, source.at - 1) != 0


class _UuidReader(_Reader):
    __slots__ = ()

    def read(self, source: _Input) -> object:
        end = source.at + 16
        if end > source.size:
            raise DecodeError("a uuid runs past the end")
        data = bytes(source.buf[source.at : end])
        source.at = end
        return _uuid(data)


@lru_cache(maxsize=1024)
def _uuid(data: bytes) -> UUID | None:
    """Return the uuid, or None for zero. Cached, because clients repeat topic ids and the constructor is slow."""
    return None if data == _ZERO_UUID_BYTES else UUID(bytes=data)


class _BytesReader(_Reader):
    """The codec of a bytes or string field."""

    __slots__ = ("_flexible", "_is_string", "_nullable")

    def __init__(self, field: Field, *, flexible: bool, nullable: bool) -> None:
        self._is_string = field.kind == "string"
        self._flexible = flexible
        self._nullable = nullable
        super().__init__(field.name, 1 if flexible else 2 if self._is_string else 4)

    def read(self, source: _Input) -> object:
        if self._flexible:
            length = source.compact_length()
        elif self._is_string:
            length = buffers.read_i16(source.buf, source.at)
            source.at += 2
        else:
            length = buffers.read_i32(source.buf, source.at)
            source.at += 4
        if length < 0:
            if self._nullable and length == -1:
                return None
            raise DecodeError(f"{self.name} may not be null")
        at = source.at
        if length > source.size - at:
            raise DecodeError(f"{self.name} of {length} bytes runs past the end")
        source.at = at + length
        if self._is_string:
            return buffers.read_text(source.buf, at, source.at)
        return bytes(memoryview(source.buf)[at : source.at])


class _ArrayReader(_Reader):
    __slots__ = ("_element", "_flexible", "_nullable", "_until_switch")

    def __init__(self, element: _Reader, *, flexible: bool, nullable: bool) -> None:
        super().__init__(element.name, 1 if flexible else 4)
        self._element = element
        self._flexible = flexible
        self._nullable = nullable
        self._until_switch = 0

    def read(self, source: _Input) -> object:
        if self._flexible:
            count = source.compact_length()
        else:
            count = buffers.read_i32(source.buf, source.at)
            source.at += 4
        if count < 0:
            if self._nullable and count == -1:
                return None
            raise DecodeError(f"{self.name} may not be null")
        source.remaining -= count
        if count * max(1, self._element.bytes_min) > source.size - source.at or source.remaining < 0:
            raise DecodeError(f"{count} {self.name} in {source.size - source.at} bytes")
        elements = []
        for _ in range(count):
            elements.append(self._element.read(source))
            self._until_switch -= 1
            if self._until_switch <= 0:
                self._until_switch = ELEMENTS_PER_SWITCH
                allow_thread_switch()
        return tuple(elements)


class _NullableReader(_Reader):
    """Reads a nullable struct, whose one-byte prefix is negative for null (KIP-893)."""

    __slots__ = ("_present",)

    def __init__(self, present: _Reader) -> None:
        super().__init__(present.name, 1)
        self._present = present

    def read(self, source: _Input) -> object:
        is_null = buffers.read_u8(source.buf, source.at) > 0x7F
        source.at += 1
        return None if is_null else self._present.read(source)


class _StructReader(_Reader):
    __slots__ = ("_flexible", "_message_type", "_readers", "_tagged")

    def __init__(self, name: str, fields: Sequence[Field], version: int, *, flexible: bool) -> None:
        untagged = _untagged(fields, version)
        # CPython reads an instance attribute faster if the class has no attribute of the same name.
        self._message_type = _message_type(name, [field for field in fields if field not in untagged])
        self._flexible = flexible
        self._readers = [_field_reader(field, version, flexible=flexible) for field in untagged]
        self._tagged = {
            field.tag: _field_reader(field, version, flexible=flexible) for field in _tagged(fields, version)
        }
        super().__init__(name, sum(reader.bytes_min for reader in self._readers) + flexible)

    def read(self, source: _Input) -> object:
        message = self._message_type()
        for reader in self._readers:
            setattr(message, reader.name, reader.read(source))
        if self._flexible:
            if buffers.read_u8(source.buf, source.at) == 0:
                source.at += 1
            else:
                self._read_tagged(source, message)
        return message

    def _read_tagged(self, source: _Input, message: Message) -> None:
        buf = source.buf
        end = skip_tagged_fields(buf, source.at)
        if self._tagged:
            count, at = read_uvarint(buf, source.at)
            for _ in range(count):
                tag, at = read_uvarint(buf, at)
                size, at = read_uvarint(buf, at)
                reader = self._tagged.get(tag)
                if reader is not None:
                    source.at = at
                    setattr(message, reader.name, reader.read(source))
                    if source.at > at + size:
                        raise DecodeError(f"tagged field {reader.name} is longer than its {size} bytes")
                at += size
        source.at = end


def _field_reader(field: Field, version: int, *, flexible: bool) -> _Reader:
    nullable = version in field.nullable
    is_value_nullable = nullable and not field.is_array
    reader: _Reader
    if field.kind == "uuid":
        reader = _UuidReader(field.name, 16)
    elif field.kind == "bool":
        reader = _BoolReader(field.name, 1)
    elif field.kind in _INTEGER_BYTES:
        reader = _IntegerReader(field.name, _INTEGER_BYTES[field.kind])
    elif field.kind in _OTHER_NUMBERS:
        reader = _NumberReader(field.name, _OTHER_NUMBERS[field.kind])
    elif field.kind:
        reader = _BytesReader(field, flexible=flexible, nullable=is_value_nullable)
    else:
        reader = _StructReader(field.name, field.fields, version, flexible=flexible)
        if is_value_nullable:
            reader = _NullableReader(reader)
    return _ArrayReader(reader, flexible=flexible, nullable=nullable) if field.is_array else reader


# Writing


class _TooManyElements(Exception):
    """The body has more array elements than the caller of `encode_if_small` allows."""


class _Output:
    """The encoder's state: the buffer, the write position, and the remaining budget of array elements.

    The buffer is longer than its content, because resizing it for each field costs more than writing the field.
    """

    __slots__ = ("at", "buf", "remaining")

    def __init__(self, elements_max: int) -> None:
        self.buf = buffers.copy(_INITIAL_OUTPUT, 0, len(_INITIAL_OUTPUT))
        self.at = 0
        self.remaining = elements_max

    def reserve(self, count: int) -> int:
        """Advance by `count` bytes, growing the buffer if necessary, and return their position."""
        at = self.at
        self.at += count
        if self.at > len(self.buf):
            self.buf += bytes(count + at // 2)
        return at

    def byte(self, value: int) -> None:
        at = self.reserve(1)
        self.buf[at] = value

    def int16(self, value: int) -> None:
        if not -0x8000 <= value <= 0x7FFF:
            raise OverflowError(f"{value} does not fit in an int16")
        at = self.reserve(2)
        self.buf[at] = value >> 8 & 0xFF
        self.buf[at + 1] = value & 0xFF

    def int32(self, value: int) -> None:
        buffers.write_i32(self.buf, self.reserve(4), value)

    def uvarint(self, value: int) -> None:
        while value > 0x7F:
            self.byte(value & 0x7F | 0x80)
            value >>= 7
        self.byte(value)

    def raw(self, data: bytes | bytearray | memoryview) -> None:
        count = len(data)
        if count:
            at = self.reserve(count)
            buffers.write_bytes(self.buf, at, data)

    def content(self) -> bytes:
        """Return the bytes written."""
        del self.buf[self.at :]
        return bytes(self.buf)


class _Writer:
    """Base class of field writers. `default` is written if the body lacks the field."""

    __slots__ = ("default", "name")

    def __init__(self, name: str, default: object) -> None:
        self.name = sys.intern(name)
        self.default = default

    def write(self, out: _Output, value: Any) -> None:  # noqa: ANN401 — a field of any type
        raise NotImplementedError


class _IntegerWriter(_Writer):
    """Writes an int16, int32 or int64."""

    __slots__ = ("_size",)

    def __init__(self, field: Field) -> None:
        super().__init__(field.name, field.default)
        self._size = _INTEGER_BYTES[field.kind]

    def write(self, out: _Output, value: SupportsIndex) -> None:
        number = value if isinstance(value, int) else index(value)  # C would truncate a float
        if self._size == 2:
            out.int16(number)
        elif self._size == 4:
            out.int32(number)
        else:
            buffers.write_i64(out.buf, out.reserve(8), number)


class _NumberWriter(_Writer):
    """Writes a number of one of the less common types."""

    __slots__ = ("_pack",)

    def __init__(self, field: Field) -> None:
        super().__init__(field.name, field.default)
        self._pack = _OTHER_NUMBERS[field.kind].pack

    def write(self, out: _Output, value: object) -> None:
        out.raw(self._pack(value))


class _UuidWriter(_Writer):
    __slots__ = ()

    def write(self, out: _Output, value: UUID | None) -> None:
        out.raw(_ZERO_UUID_BYTES if value is None else value.bytes)


class _BytesWriter(_Writer):
    """The codec of a bytes or string field."""

    __slots__ = ("_flexible", "_is_string", "_nullable")

    def __init__(self, field: Field, *, flexible: bool, nullable: bool) -> None:
        super().__init__(field.name, field.default)
        self._flexible = flexible
        self._is_string = field.kind == "string"
        self._nullable = nullable

    def write(self, out: _Output, value: str | bytes | bytearray | memoryview | None) -> None:
        if value is None:
            self._write_length(out, -1 if self._nullable else 0)
            return
        data = str.encode(value) if isinstance(value, str) else value
        self._write_length(out, len(data))
        out.raw(data)

    def _write_length(self, out: _Output, length: int) -> None:
        if self._flexible:
            out.uvarint(length + 1)
        elif self._is_string:
            out.int16(length)
        else:
            out.int32(length)


class _ArrayWriter(_Writer):
    __slots__ = ("_element", "_flexible", "_nullable", "_until_switch")

    def __init__(self, field: Field, element: _Writer, *, flexible: bool, nullable: bool) -> None:
        super().__init__(field.name, field.default)
        self._element = element
        self._flexible = flexible
        self._nullable = nullable
        self._until_switch = 0

    def write(self, out: _Output, value: Sequence[object] | None) -> None:
        if value is None:
            if self._nullable:
                out.raw(b"\0" if self._flexible else b"\xff\xff\xff\xff")
                return
            value = ()  # a superset's null, in a version that has no null
        count = len(value)
        out.remaining -= count
        if out.remaining < 0:
            raise _TooManyElements
        if self._flexible:
            out.uvarint(count + 1)
        else:
            out.int32(count)
        for element in value:
            self._element.write(out, element)
            self._until_switch -= 1
            if self._until_switch <= 0:
                self._until_switch = ELEMENTS_PER_SWITCH
                allow_thread_switch()


class _StructFieldWriter(_Writer):
    """Writes a nested struct. If the field is not nullable, None is written as the struct's defaults."""

    __slots__ = ("_nullable", "_present")

    def __init__(self, field: Field, present: _Writer, *, nullable: bool) -> None:
        super().__init__(field.name, field.default)
        self._present = present
        self._nullable = nullable

    def write(self, out: _Output, value: object) -> None:
        if not self._nullable:
            self._present.write(out, {} if value is None else value)
        elif value is None:
            out.byte(0xFF)
        else:
            out.byte(1)
            self._present.write(out, value)


class _StructWriter(_Writer):
    __slots__ = ("_flexible", "_known", "_names", "_positions", "_tagged", "_writers")

    def __init__(self, name: str, fields: Sequence[Field], version: int, *, flexible: bool) -> None:
        super().__init__(name, None)
        self._known = frozenset(sys.intern(field.name) for field in fields)
        self._names = [field.name for field in fields if version in field.versions]
        self._flexible = flexible
        self._writers = [
            _field_writer(field, version, flexible=flexible) for field in _untagged(fields, version)
        ]
        self._positions = [fields.index(field) for field in _untagged(fields, version)]
        self._tagged = [
            (field.tag or 0, _absent(field), _field_writer(field, version, flexible=flexible))
            for field in _tagged(fields, version)
        ]

    def write(self, out: _Output, value: object) -> None:
        if type(value) is tuple:
            self._write_tuple(out, value)
            return
        values = value if type(value) is dict else self._as_dict(value)
        unwritten = len(values)
        for writer in self._writers:
            field_value = values.get(writer.name, _MISSING)
            if field_value is _MISSING:
                field_value = writer.default
            else:
                unwritten -= 1
            writer.write(out, field_value)
        if unwritten:
            for name in values:
                if name not in self._known:
                    raise EncodeError(f"{self.name} has no field {name}")
        if self._flexible:
            if self._tagged:
                self._write_tagged(out, values)
            else:
                out.byte(0)

    def _write_tuple(self, out: _Output, values: tuple[object, ...]) -> None:
        if self._tagged or len(values) != len(self._known):
            raise EncodeError(f"{self.name} cannot be written from a tuple of {len(values)} values")
        for at, writer in enumerate(self._writers):
            writer.write(out, values[self._positions[at]])
        if self._flexible:
            out.byte(0)

    def _as_dict(self, body: object) -> dict[str, Any]:
        if isinstance(body, Mapping):
            return dict(body)
        return {name: getattr(body, name) for name in self._names if hasattr(body, name)}

    def _write_tagged(self, out: _Output, values: dict[str, Any]) -> None:
        present = []
        for tag, default, writer in self._tagged:
            value = values.get(writer.name)
            if value is None or value == default:
                continue
            data = _Output(out.remaining)
            writer.write(data, value)
            out.remaining = data.remaining
            present.append((tag, data.content()))
        out.uvarint(len(present))
        for tag, content in present:
            out.uvarint(tag)
            out.uvarint(len(content))
            out.raw(content)


def _field_writer(field: Field, version: int, *, flexible: bool) -> _Writer:
    nullable = version in field.nullable
    writer: _Writer
    if field.kind == "uuid":
        writer = _UuidWriter(field.name, field.default)
    elif field.kind in _INTEGER_BYTES:
        writer = _IntegerWriter(field)
    elif field.kind in _OTHER_NUMBERS:
        writer = _NumberWriter(field)
    elif field.kind:
        writer = _BytesWriter(field, flexible=flexible, nullable=nullable and not field.is_array)
    else:
        writer = _StructWriter(field.name, field.fields, version, flexible=flexible)
        if not field.is_array:
            writer = _StructFieldWriter(field, writer, nullable=nullable)
    return _ArrayWriter(field, writer, flexible=flexible, nullable=nullable) if field.is_array else writer


# Schemas


def _untagged(fields: Iterable[Field], version: int) -> list[Field]:
    """Return a version's untagged fields in wire order."""
    return [field for field in fields if version in field.versions and field.tag is None]


def _tagged(fields: Iterable[Field], version: int) -> list[Field]:
    """Return a version's tagged fields by tag."""
    tagged = [field for field in fields if version in field.versions and field.tag is not None]
    return sorted(tagged, key=attrgetter("tag"))


def _message_type(name: str, fields: Iterable[Field]) -> type[Message]:
    """Create a `Message` subclass whose class attributes are the fields' defaults."""
    return type(name, (Message,), {field.name: _absent(field) for field in fields})


def _absent(field: Field) -> object:
    """Return the value of a field that is absent on the wire. A non-nullable tagged structure gets its
    fields' defaults.
    """
    has_null = field.tag is None or field.nullable != NO_VERSION
    if field.kind or field.is_array or field.default is not None or has_null:
        return field.default
    return _message_type(field.name, field.fields)()
