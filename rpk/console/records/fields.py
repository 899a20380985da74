"""Keys, values and headers as the page shows them: always as text, so that the browser parses and rounds nothing."""

import base64
import json
import re
from collections.abc import Sequence
from typing import Literal, NamedTuple, NotRequired, TypedDict
from uuid import UUID

import msgspec

from engine.model.schema_tag import Headers, split_tag
from rpk.client.record_schemas import SchemaRecords
from rpk.client.records.header_names import check_header_name, text_header_names
from rpk.config.run import Run
from rpk.console.call import Json
from rpk.console.records.filters import RecordsParams
from rpk.console.records.reader import Record
from rpk.out.errors import NotFound, OperationFailed, RpkError

PREVIEW_CHARS = 300
DETAIL_BYTES_MAX = 2 << 20
INDENTED_DEPTH_MAX = 200
UNKNOWN_SCHEMAS_MAX = 20
_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f]")
_LINE_START = re.compile(rb"\n {%d}" % (2 * INDENTED_DEPTH_MAX))


class Preview(TypedDict):
    """The start of a key or value in its display form; binary data is in hex. `size` is the stored size."""

    kind: Literal["binary", "text", "schema"]
    size: int
    error: str | None
    text: str


class FullField(TypedDict):
    """A key, value or header value. `text` and `indented` are the display form, and `editable` is the text that
    encodes to the same data again, if there is one. `message` is the Protobuf message name.
    """

    kind: Literal["binary", "text", "schema"]
    size: int
    error: str | None
    text: str | None
    indented: str | None
    editable: str | None
    base64: str
    schema: str | None
    message: str | None
    cut: bool


class Header(TypedDict):
    name: str
    value: FullField | None


class Summary(TypedDict):
    """A record's position, its size with headers, and the state of its transaction unless that is committed."""

    partition: int
    offset: str
    timestamp: str
    size: int
    aborted: NotRequired[bool]
    open: NotRequired[bool]


class Row(Summary):
    """A record in the table."""

    key: Preview | None
    value: Preview | None


class Details(Summary):
    """A record in the record panel."""

    key: FullField | None
    value: FullField | None
    headers: list[Header]
    headers_error: str | None


class Field(NamedTuple):
    """A record's key or value. If `schema` is set, `shown` is the decoded JSON; `error` is why decoding with
    its schema failed.
    """

    raw: bytes
    shown: bytes
    schema: int | UUID | None = None
    error: str | None = None


class Decoder:
    """Decodes the fields that name a schema, if `enabled`.

    Binary data may resemble a schema id by chance, so the registry is not asked about new ids after repeated failures.
    """

    def __init__(self, run: Run, *, enabled: bool) -> None:
        self.enabled = enabled
        self._schemas = SchemaRecords(run)
        self._known: set[int | UUID] = set()
        self._failed: dict[int | UUID, str] = {}
        self._lookup_error = ""

    @classmethod
    def for_request(cls, run: Run, params: RecordsParams) -> "Decoder":
        return cls(run, enabled=params.decode)

    def field(self, data: bytes, headers: Headers | None, side: str) -> Field:
        """Decode a key or a value, as `side` says."""
        tagged = split_tag(data, headers, side) if self.enabled else None
        if tagged is None or tagged[0] == 0:
            return Field(data, data)
        schema = tagged[0]
        if schema in self._failed or (self._lookup_error and schema not in self._known):
            return Field(data, data, error=self._failed.get(schema, self._lookup_error))
        try:
            decoded = self._schemas.decode(data, headers, side)
        except ValueError as error:
            self._known.add(schema)
            return Field(data, data, error=f"it does not match schema {schema}: {error}")
        except RpkError as error:
            self._failed[schema] = f"schema {schema}: {error.message}"
            if not isinstance(error, NotFound | OperationFailed):
                self._lookup_error = error.message
            elif len(self._failed) >= UNKNOWN_SCHEMAS_MAX:
                self._lookup_error = "too many records name schemas that do not exist"
            return Field(data, data, error=self._failed[schema])
        self._known.add(schema)
        # Protobuf's printer escapes all but ASCII. It uses `json` too, so nothing else changes.
        if b"\\u" in decoded and self._schemas.message_name(data, headers, side):
            decoded = json.dumps(json.loads(decoded), ensure_ascii=False).encode()
        return Field(data, decoded, schema)

    def fields(self, record: Record, headers: Headers | None) -> tuple[Field | None, Field | None]:
        """Return a record's key and value; None is null."""
        key, value = record.key(), record.value()
        return (
            None if key is None else self.field(key, headers, "key"),
            None if value is None else self.field(value, headers, "value"),
        )

    def message_name(self, field: Field, headers: Headers | None, side: str) -> str | None:
        """Return the Protobuf message of a decoded field, which an edited copy must use too."""
        return None if field.schema is None else self._schemas.message_name(field.raw, headers, side)


def exact_headers(record: Record) -> Headers:
    """Return a record's headers. Raises OperationFailed if a name is not UTF-8."""
    with text_header_names():
        headers: Headers = record.headers() or ()
    for name, _ in headers:
        check_header_name(name)
    return headers


def readable_headers(record: Record) -> Headers:
    """Return a record's headers, or none if a name is not UTF-8; the record's details then show the error."""
    try:
        return record.headers() or ()
    except SystemError:
        return ()


def as_text(data: bytes) -> str | None:
    """Return the text, or None for binary data."""
    try:
        text = data.decode()
    except UnicodeDecodeError:
        return None
    return None if _CONTROL.search(text) else text


def indented(text: str) -> str | None:
    """Indent a JSON object or array without reinterpreting its numbers or strings; None for any other text."""
    # Indentation grows with the square of the depth.
    if not text.lstrip().startswith(("{", "[")) or "[" * INDENTED_DEPTH_MAX in text:
        return None
    try:
        formatted = msgspec.json.format(text.encode(), indent=2)
    except (msgspec.DecodeError, RecursionError):
        return None
    return None if _LINE_START.search(formatted) else formatted.decode()


def row(record: Record, decoder: Decoder) -> Row:
    """Return a record as a row of the table, with the start of its key and value."""
    key, value = decoder.fields(record, readable_headers(record))
    return {**_position(record), "key": _preview(key), "value": _preview(value)}


def details(record: Record, decoder: Decoder) -> Details:
    """Return a whole record, up to `DETAIL_BYTES_MAX` for each field."""
    headers: Sequence[tuple[str, bytes | None]] = ()
    headers_error = None
    try:
        headers = exact_headers(record)
    except OperationFailed as error:
        headers_error = error.message
    result = _position(record)
    for side, field in zip(("key", "value"), decoder.fields(record, headers), strict=True):
        result[side] = field and {**_full_value(field), "message": decoder.message_name(field, headers, side)}
    return {
        **result,
        "headers": [
            {"name": name, "value": None if value is None else _full_value(Field(value, value))}
            for name, value in headers
        ],
        "headers_error": headers_error,
    }


def _position(record: Record) -> Json:
    return {
        "partition": record.partition(),
        "offset": str(record.offset()),
        "timestamp": str(record.timestamp()[1]),
    }


def _describe_field(field: Field, text: str | None) -> Json:
    kind = "binary" if text is None else "text" if field.schema is None else "schema"
    return {"kind": kind, "size": len(field.raw), "error": field.error}


def _preview(field: Field | None) -> Json | None:
    if field is None:
        return None
    text = as_text(field.shown)
    start = field.raw[: PREVIEW_CHARS // 3].hex(" ") if text is None else text[:PREVIEW_CHARS]
    return {**_describe_field(field, text), "text": start}


def _full_value(field: Field) -> Json:
    text = as_text(field.shown)
    is_cut = max(len(field.raw), len(field.shown)) > DETAIL_BYTES_MAX
    return {
        **_describe_field(field, text),
        "text": text and text[:DETAIL_BYTES_MAX],
        "indented": None if text is None or is_cut else indented(text),
        "base64": base64.b64encode(field.raw[:DETAIL_BYTES_MAX]).decode(),
        "schema": None if field.schema is None else str(field.schema),
        "cut": is_cut,
    }
