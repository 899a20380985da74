"""Keys, values and headers as the page shows them: always as text, so that the browser parses and rounds nothing."""

import base64
import re
from typing import Literal, NamedTuple, NotRequired, TypedDict

import msgspec

from engine.model.schema_tag import Headers, split_tag
from rpk.client.json_escapes import unescaped
from rpk.client.record_display import AUTO, Display, Field, as_text, plain_field
from rpk.client.record_schemas import SchemaRecords, TopicSchemas
from rpk.client.records.header_names import check_header_name, text_header_names
from rpk.client.records.source import Record
from rpk.client.schema_contexts import TopicContexts
from rpk.config.run import Run
from rpk.console.records.filters import RecordsParams
from rpk.out.errors import OperationFailed
from rpk.out.records.view import headers_of

__all__ = [
    "Decoder",
    "Details",
    "Row",
    "as_text",
    "details",
    "exact_headers",
    "indented",
    "readable_headers",
    "row",
]

PREVIEW_CHARS = 300
DETAIL_BYTES_MAX = 2 << 20
INDENTED_DEPTH_MAX = 200
_LINE_START = re.compile(rb"\n {%d}" % (2 * INDENTED_DEPTH_MAX))

Kind = Literal["binary", "text", "schema"]


class Preview(TypedDict):
    """The start of a key or value in its display form; binary data is in hex. `size` is the stored size."""

    kind: Kind
    size: int
    error: str | None
    text: str


class FullField(TypedDict):
    """A key, value or header value.

    `text` is the input for `record.produce`: JSON if `kind` is `schema`, and otherwise the stored text. `lossless`
    is true if encoding `text` reproduces the data. `display` is the display form; `display_encodable` is true if
    encoding it reproduces the stored payload, so the editor can start from it. `message` is the Protobuf message
    name, and `error` describes a decoding failure.
    """

    kind: Kind
    size: int
    error: str | None
    text: str | None
    indented: str | None
    lossless: bool
    display: str | None
    display_indented: str | None
    display_encodable: bool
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
    """A record in the record panel. `transaction_error` is set if the lookup of its transaction state failed."""

    key: FullField | None
    value: FullField | None
    headers: list[Header]
    headers_error: str | None
    transaction_error: str | None


class SchemaJson(NamedTuple):
    """A field as the JSON that its schema encodes. `is_lossless`: whether that results in the same data."""

    data: bytes
    is_lossless: bool


class Decoder:
    """Converts the keys and values of one topic in one request to their display form."""

    def __init__(self, schemas: SchemaRecords, *, enabled: bool, key: str = AUTO, value: str = AUTO) -> None:
        """enabled: whether `auto` decodes fields that have a schema ID. Raises RpkError for an unusable decoder."""
        self.enabled = enabled
        self.chosen = {side: name for side, name in (("key", key), ("value", value)) if name != AUTO}
        """The decoders other than `auto`, by side."""
        self._schemas = schemas
        self._display = Display(self._schemas, limit_lookups=True)
        for name in self.chosen.values():
            self._display.check(name)

    @classmethod
    def for_request(cls, run: Run, params: RecordsParams) -> Decoder:
        schemas = TopicSchemas(TopicContexts(run))[params.topic]
        return cls(schemas, enabled=params.decode, key=params.key_decoder, value=params.value_decoder)

    def field(self, data: bytes, headers: Headers | None, side: str) -> Field:
        """Decode a key or a value, as `side` says."""
        if side in self.chosen:
            return self._display.chosen(data, self.chosen[side])
        return self._display.detected(data, headers, side) if self.enabled else plain_field(data)

    def fields(self, record: Record, headers: Headers | None) -> tuple[Field | None, Field | None]:
        """Return a record's key and value; None is null."""
        key, value = record.key(), record.value()
        return (
            None if key is None else self.field(key, headers, "key"),
            None if value is None else self.field(value, headers, "value"),
        )

    def message_name(self, field: Field, headers: Headers | None, side: str) -> str | None:
        """Return the Protobuf message of a decoded field, which an edited copy must use too."""
        return self._schemas.message_name(field.raw, headers, side) if _is_tagged(field) else None

    def schema_json(self, field: Field, headers: Headers | None, side: str) -> SchemaJson | None:
        """Return the encodable JSON of a field that was decoded with the schema that it names, or else None."""
        tagged = split_tag(field.raw, headers, side) if _is_tagged(field) else None
        if tagged is None:
            return None
        codec, payload = self._schemas.codec(tagged[0]), tagged[1]
        data = codec.decode(payload)
        # Protobuf's printer escapes all non-ASCII characters. The escapes in a JSON Schema record are stored data.
        if self.message_name(field, headers, side):
            data = unescaped(data)
        return SchemaJson(data, codec.is_lossless(payload))

    def is_display_encodable(self, field: Field, headers: Headers | None, side: str) -> bool:
        """Return whether the schema that a field names encodes its display form to exactly its payload."""
        tagged = split_tag(field.raw, headers, side) if _is_tagged(field) else None
        if tagged is None:
            return False
        codec = self._schemas.codec(tagged[0], self.message_name(field, headers, side))
        try:
            return codec.encode(field.shown) == tagged[1]
        except ValueError:
            return False


def _is_tagged(field: Field) -> bool:
    """Return whether the field was decoded with the schema that it names."""
    return field.decoder == AUTO and field.schema is not None


def exact_headers(record: Record) -> Headers:
    """Return a record's headers. Raises OperationFailed if a name is not UTF-8."""
    with text_header_names():
        headers: Headers = headers_of(record) or ()
    for name, _ in headers:
        check_header_name(name)
    return headers


def readable_headers(record: Record) -> Headers:
    """Return a record's headers, or none if a name is not UTF-8; the record's details then show the error."""
    try:
        return headers_of(record) or ()
    except SystemError:
        return ()


def indented(text: str) -> str | None:
    """Indent a JSON object or array without reinterpreting its numbers or strings; None for any other text."""
    # Indentation grows with the square of the depth.
    if not text.lstrip().startswith(("{", "[")) or "[" * INDENTED_DEPTH_MAX in text:
        return None
    try:
        formatted = msgspec.json.format(text.encode(), indent=2)
    except msgspec.DecodeError, RecursionError:
        return None
    return None if _LINE_START.search(formatted) else formatted.decode()


def row(record: Record, decoder: Decoder) -> Row:
    """Return a record as a row of the table, with the start of its key and value."""
    headers = readable_headers(record)
    key, value = decoder.fields(record, headers)
    return {**_summary(record, headers), "key": _preview(key), "value": _preview(value)}


def details(record: Record, decoder: Decoder) -> Details:
    """Return a whole record, up to `DETAIL_BYTES_MAX` for each field."""
    headers: Headers = ()
    headers_error = None
    try:
        headers = exact_headers(record)
    except OperationFailed as error:
        headers_error = error.message
    key, value = decoder.fields(record, headers)
    return {
        **_summary(record, headers),
        "key": None if key is None else _full_field(key, decoder, headers, "key"),
        "value": None if value is None else _full_field(value, decoder, headers, "value"),
        "headers": [
            {"name": name, "value": None if data is None else _full_field(plain_field(data), decoder, (), "")}
            for name, data in headers
        ],
        "headers_error": headers_error,
        "transaction_error": None,
    }


def _summary(record: Record, headers: Headers) -> Summary:
    header_bytes = sum(len(name.encode(errors="replace")) + len(data or b"") for name, data in headers)
    return {
        "partition": record.partition(),
        "offset": str(record.offset()),
        "timestamp": str(record.timestamp()[1]),
        "size": len(record.key() or b"") + len(record.value() or b"") + header_bytes,
    }


def _kind(text: str | None, *, has_schema: bool) -> Kind:
    if text is None:
        return "binary"
    return "schema" if has_schema else "text"


def _preview(field: Field | None) -> Preview | None:
    if field is None:
        return None
    text = as_text(field.shown)
    start = field.raw[: PREVIEW_CHARS // 3].hex(" ") if text is None else text[:PREVIEW_CHARS]
    kind = _kind(text, has_schema=field.schema is not None)
    return {"kind": kind, "size": len(field.raw), "error": field.error, "text": start}


def _full_field(field: Field, decoder: Decoder, headers: Headers, side: str) -> FullField:
    decoded = decoder.schema_json(field, headers, side)
    data = field.raw if decoded is None else decoded.data
    text, display = as_text(data), as_text(field.shown)
    is_cut = max(len(field.raw), len(data), len(field.shown)) > DETAIL_BYTES_MAX
    is_lossy = decoded is not None and not decoded.is_lossless
    message = decoder.message_name(field, headers, side)
    error = field.error
    if message is not None and is_lossy:
        error = f"fields that schema {field.schema} does not describe"
    return {
        "kind": _kind(text, has_schema=decoded is not None),
        "size": len(field.raw),
        "error": error,
        "text": text and text[:DETAIL_BYTES_MAX],
        "indented": None if text is None or is_cut else indented(text),
        "lossless": text is not None and not is_cut and not is_lossy,
        "display": display and display[:DETAIL_BYTES_MAX],
        "display_indented": None if display is None or is_cut else indented(display),
        "display_encodable": not is_cut and decoder.is_display_encodable(field, headers, side),
        "base64": base64.b64encode(field.raw[:DETAIL_BYTES_MAX]).decode(),
        "schema": None if field.schema is None else str(field.schema),
        "message": message,
        "cut": is_cut,
    }
