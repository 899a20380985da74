"""The display form of keys and values, which the console and `rpk topic consume --display` show and search.

It is meant for reading: unlike the JSON of `SchemaRecords.decode`, it may not encode to the same data again.
"""

import re
import struct
from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple
from uuid import UUID

from engine.model.schema_tag import split_tag, tag_header
from rpk.client.json_escapes import unescaped
from rpk.out.errors import NotFound, OperationFailed, RpkError, TransientError, UsageError

if TYPE_CHECKING:
    from engine.model.schema_tag import Headers
    from rpk.client.record_schemas import SchemaRecords

AUTO = "auto"
SUBJECT = "subject:"
UNKNOWN_SCHEMAS_MAX = 20
UNKNOWN_SCHEMAS_IN_NUMBERS_MAX = 5
_NUMBER_SIZES = (8, 16)
"""Sizes of the 64-bit integers and UUIDs that are common as keys. A leading zero byte makes them resemble a schema ID."""
_NUMERIC_KEY = "numeric key"
_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f]")
_CONTROL_PICTURES = {code: 0x2400 + code for code in range(0x20) if _CONTROL.match(chr(code))}
_FIXED_SIZE: dict[str, tuple[int, Callable[[bytes], object]]] = {
    "int32": (4, lambda data: int.from_bytes(data, signed=True)),
    "int64": (8, lambda data: int.from_bytes(data, signed=True)),
    "float64": (8, lambda data: struct.unpack(">d", data)[0]),
    "uuid": (16, lambda data: UUID(bytes=data)),
}
DECODERS = (AUTO, "text", "hex", *_FIXED_SIZE)


class Field(NamedTuple):
    """A key or value, and its display form `shown`.

    schema: the schema that decoded it. error: why decoding failed. decoder: the decoder that produced `shown`, or None
    if that is the stored data, apart from JSON escapes.
    """

    raw: bytes
    shown: bytes
    schema: int | UUID | None = None
    error: str | None = None
    decoder: str | None = None


def plain_field(data: bytes, error: str | None = None) -> Field:
    """Return the field for data that is not decoded."""
    return Field(data, unescaped(data), error=error)


class Display:
    """Converts the keys and values of one topic to their display form."""

    def __init__(self, schemas: SchemaRecords, *, limit_lookups: bool, exact: bool = False) -> None:
        """limit_lookups: stop requesting new schemas after repeated failures, because binary data can resemble a
        schema ID by chance. Keys and values have separate limits, and numeric keys always have one.

        exact: `detected` returns the JSON of `SchemaRecords.decode`, and leaves other data unchanged.
        """
        self._schemas = schemas
        self._limit_lookups = limit_lookups
        self._exact = exact
        self._has_numeric_keys = False
        self._loaded: set[int | UUID] = set()
        self._failed: dict[int | UUID, str] = {}
        self._failures: Counter[str] = Counter()
        self._stopped: dict[str, str] = {}
        """The reason why lookups have stopped, for each of `key`, `value` and `_NUMERIC_KEY`."""

    def check(self, decoder: str) -> None:
        """Raise UsageError for an unknown decoder, and RpkError if the schema of its subject is unavailable."""
        if decoder.startswith(SUBJECT) and decoder != SUBJECT:
            self._schemas.latest_codec(decoder.removeprefix(SUBJECT))
        elif decoder not in DECODERS:
            raise UsageError(
                f"unknown decoder {decoder!r}", hint=f"use {', '.join(DECODERS)} or {SUBJECT}NAME"
            )

    def chosen(self, data: bytes, decoder: str) -> Field:
        """Decode data with a decoder other than `AUTO` that has passed `check`."""
        if decoder == "hex":
            return Field(data, data.hex(" ").encode(), decoder=decoder)
        if decoder == "text":
            shown = data.decode(errors="replace").translate(_CONTROL_PICTURES).encode()
            return Field(data, shown, decoder=None if shown == data else decoder)
        if decoder in _FIXED_SIZE:
            size, convert = _FIXED_SIZE[decoder]
            if len(data) != size:
                return plain_field(data, f"{decoder} needs {size} bytes, but it has {len(data)}")
            return Field(data, str(convert(data)).encode(), decoder=decoder)
        subject = decoder.removeprefix(SUBJECT)
        codec, schema = self._schemas.latest_codec(subject)
        try:
            shown = codec.display(data, bare=True)
        except ValueError as error:
            return plain_field(data, f"it does not match the latest schema of {subject}: {error}")
        return Field(data, unescaped(shown), schema, decoder=decoder)

    def detected(self, data: bytes, headers: Headers | None, side: str) -> Field:
        """Decode a field if it has a schema ID. `side` is "key" or "value"."""
        tagged = split_tag(data, headers, side)
        if tagged is None:
            return self._plain(data)
        schema, payload = tagged
        may_be_number = side == "key" and len(data) in _NUMBER_SIZES and tag_header(headers, side) is None
        if may_be_number and isinstance(schema, int):
            return self._key_or_number(data, schema, payload)
        if schema == 0:
            return self._plain(data)
        error = self._load(schema, side)
        return self._decoded(data, schema, payload) if error is None else self._plain(data, error)

    def _plain(self, data: bytes, error: str | None = None) -> Field:
        return Field(data, data, error=error) if self._exact else plain_field(data, error)

    def _key_or_number(self, data: bytes, schema: int, payload: bytes) -> Field:
        """Decode a key that has the size of a number, if it matches the schema that it seems to name."""
        if schema != 0:
            if (error := self._load(schema, _NUMERIC_KEY)) is not None:
                if self._exact and self._schemas.outage is not None:
                    return self._plain(data, error)
            # Keys can be produced with a value's schema, so the exact form doubts one only among numbers.
            elif (self._exact and not self._has_numeric_keys) or self._schemas.may_encode_keys(schema):
                field = self._decoded(data, schema, payload)
                if field.error is None:
                    return field
        self._has_numeric_keys = True
        return self._plain(data)

    def _decoded(self, data: bytes, schema: int | UUID, payload: bytes) -> Field:
        if self._exact:
            try:
                return Field(data, self._schemas.codec(schema).decode(payload), schema, decoder=AUTO)
            except ValueError as error:
                return self._plain(data, str(error))
        try:
            return Field(data, unescaped(self._schemas.codec(schema).display(payload)), schema, decoder=AUTO)
        except ValueError as error:
            reason = f"it does not match schema {schema}: {error}"
        # JSON that violates its schema is still readable without the prefix.
        if payload != data and self._schemas.is_json(schema) and as_text(payload):
            return Field(data, unescaped(payload), error=reason, decoder=AUTO)
        return plain_field(data, reason)

    def _load(self, schema: int | UUID, source: str) -> str | None:
        """Fetch a schema unless lookups for `source` have stopped. Return the reason if it is unavailable."""
        if schema in self._loaded:
            return None
        if reason := self._failed.get(schema) or self._stopped.get(source):
            return reason
        try:
            self._schemas.codec(schema)
        except RpkError as error:
            reason = f"schema {schema}: {error.message}"
            if self._exact and error is self._schemas.outage:
                return reason  # the data may be valid despite an outage
            if self._limit_lookups:
                self._failed[schema] = reason
            if self._limit_lookups or source == _NUMERIC_KEY:
                self._count_failure(error, source)
            return reason
        self._loaded.add(schema)
        return None

    def _count_failure(self, error: RpkError, source: str) -> None:
        self._failures[source] += 1
        limit = UNKNOWN_SCHEMAS_IN_NUMBERS_MAX if source == _NUMERIC_KEY else UNKNOWN_SCHEMAS_MAX
        if isinstance(error, TransientError) and self._limit_lookups:
            self._stopped = dict.fromkeys(("key", "value", _NUMERIC_KEY), error.message)
        elif not isinstance(error, NotFound | OperationFailed):
            self._stopped[source] = error.message
        elif self._failures[source] >= limit:
            self._stopped[source] = f"too many {source}s name schemas that do not exist"


def as_text(data: bytes) -> str | None:
    """Return the text, or None for binary data."""
    try:
        text = data.decode()
    except UnicodeDecodeError:
        return None
    return None if _CONTROL.search(text) else text
