"""Encodes and decodes the records of the controller log.

A log record's key is the kind, its value one version byte and compact JSON::

    key    ASCII name of the kind, e.g. ``topic_created``
    value  u8 version | UTF-8 JSON object

The log batch around it has the checksum. A kind or version that this release does not know raises `UnknownRecord`:
skipping it would make the brokers' states differ silently, so an older release refuses to start on a newer log.
"""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Protocol, TypeAlias
from uuid import UUID

from msgspec import Struct, ValidationError, convert, to_builtins

from engine.config.property import PropertyValue
from engine.controller.errors import UnknownRecord

Json: TypeAlias = "bool | int | float | str | list[Json] | dict[str, Json] | None"


def as_json(values: Mapping[str, PropertyValue]) -> dict[str, Json]:
    """Convert typed property values to the JSON values of the controller log."""
    return {name: list(value) if isinstance(value, list) else value for name, value in values.items()}


class CustomRecord(Protocol):
    """A record that converts itself, because its stored layout differs from its fields."""

    def to_json(self) -> dict[str, Json]: ...

    @classmethod
    def from_json(cls, body: dict[str, object]) -> CustomRecord:
        """Decode a body. Raises KeyError, TypeError or ValueError if it is invalid."""
        ...


Record: TypeAlias = Struct | CustomRecord
"""One record of the controller log. A `Struct` is stored field by field: UUIDs in hex, bytes in base64."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordKind:
    """How one type of record is written and read."""

    name: str
    version: int
    """The version that is written, and the highest that is read; 1 to 255."""
    type: type[Record]


class RecordCodec:
    """The encoder and decoder for a set of record kinds."""

    def __init__(self, kinds: Iterable[RecordKind]) -> None:
        self._by_name: Mapping[str, RecordKind] = {kind.name: kind for kind in kinds}
        self._by_type = {kind.type: kind for kind in self._by_name.values()}

    def encode(self, record: Record) -> tuple[bytes, bytes]:
        """Encode a record as (key, value)."""
        kind = self._by_type[type(record)]
        if isinstance(record, Struct):
            values = to_builtins(
                record, builtin_types=(UUID,), enc_hook=dict
            )  # The hook is for other mappings.
        else:
            values = record.to_json()
        # Unlike msgspec's encoder, json keeps infinite floats and writes exponents as earlier releases do.
        body = json.dumps(values, separators=(",", ":"), ensure_ascii=False, default=lambda uuid: uuid.hex)
        return kind.name.encode(), bytes((kind.version,)) + body.encode()

    def decode(self, key: bytes | None, value: bytes | None) -> Record:
        """Decode a record from its key and value. Raises `UnknownRecord`."""
        name = bytes(key or b"")[:64].decode("ascii", "backslashreplace")
        kind = self._by_name.get(name)
        if kind is None or not value:
            raise UnknownRecord(
                f"the controller log holds a record of kind {name!r} that this release does not know; "
                "a newer release wrote it: start that release"
            )
        if not 1 <= value[0] <= kind.version:
            raise UnknownRecord(
                f"the controller log holds a {name} record of version {value[0]}, this release reads up to "
                f"{kind.version}; a newer release wrote it: start that release"
            )
        try:
            body = json.loads(value[1:])
            if not isinstance(body, dict):
                raise TypeError("not an object")
            return convert(body, kind.type) if issubclass(kind.type, Struct) else kind.type.from_json(body)
        except (ValidationError, ValueError, KeyError, TypeError) as error:
            raise UnknownRecord(f"the controller log holds a damaged {name} record: {error!r}") from error


def integer(value: object) -> int:
    """Return `value` if it is an int and not a bool; otherwise raise TypeError."""
    if type(value) is not int:
        raise TypeError(f"{value!r} is not an integer")
    return value


def boolean(value: object) -> bool:
    if not isinstance(value, bool):
        raise TypeError(f"{value!r} is not a boolean")
    return value


def string(value: object) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{value!r} is not a string")
    return value


def integers(value: object) -> tuple[int, ...]:
    if not isinstance(value, list):
        raise TypeError(f"{value!r} is not a list")
    return tuple(integer(item) for item in value)


def strings(value: object) -> dict[str, str]:
    """Return `value` if it is a JSON object of strings; otherwise raise TypeError."""
    if not isinstance(value, dict):
        raise TypeError(f"{value!r} is not an object")
    return {string(name): string(item) for name, item in value.items()}


def items(value: object) -> list[object]:
    """Return `value` if it is a JSON list; otherwise raise TypeError."""
    if not isinstance(value, list):
        raise TypeError(f"{value!r} is not a list")
    return value
