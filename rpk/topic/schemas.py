"""Schema Registry support for `produce` and `consume`: an encoding reader and a record decoder."""

from codecs import BOM_UTF8
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from engine.model.schema_tag import HEADERS, split_tag, tag_header
from engine.schemas.cell_types import typed_row
from rpk.client.record_display import Display
from rpk.client.record_schemas import BY_TOPIC, SchemaRecords, TopicSchemas
from rpk.client.records.header_names import text_header_names
from rpk.client.schema_contexts import TopicContexts
from rpk.config.lists import comma_separated
from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.out.records.errors import InputError
from rpk.out.records.view import RecordProxy, headers_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from rpk.config.run import Run
    from rpk.out.records.incoming import InputRecord, Reader
    from rpk.out.records.view import Headers, RecordView

WARNINGS_MAX = 100
"""The maximum number of decoding errors reported individually."""


class SelectedSchema(NamedTuple):
    """The schema that the command line selects for keys or for values."""

    side: str
    """``key`` or ``value``."""
    schema: str
    message: str | None = None
    to_row: Callable[[bytes], Mapping[str, str]] | None = None
    """For table input: returns the cells of a key or value, which the schema then types."""
    decimal_marks: set[str] | None = None
    """For table input: the state that `typed_row` keeps between rows."""

    def encode(self, records: SchemaRecords, topic: str, text: bytes) -> bytes:
        """Encode JSON text with this schema; the subject is `TOPIC-key` or `TOPIC-value`."""
        subject = f"{topic}-{self.side}"
        if self.to_row is not None:
            schema_id = records.latest_id(subject) if self.schema == BY_TOPIC else int(self.schema)
            columns = records.codec(schema_id, self.message).column_types
            text = typed_row(self.to_row(text), columns, self.decimal_marks)
        return records.encode(self.schema, subject, self.message, text)


def selected_schema(side: str, schema: str | None, message: str | None) -> SelectedSchema | None:
    """Parse the schema flags for keys or values, or return None if there are none. Raises UsageError."""
    flag = "schema" if side == "value" else "schema-key"
    if schema is None:
        if message is not None:
            raise UsageError(
                f"--{flag}-type requires --{flag}-id",
                hint=f"--{flag}-id topic uses the topic's latest schema",
            )
        return None
    if schema != BY_TOPIC and not (schema.isascii() and schema.isdecimal() and 0 < int(schema) < 2**31):
        raise UsageError(
            f"--{flag}-id {schema} is not a schema ID",
            hint="use a number, or 'topic' for the topic's latest schema",
        )
    return SelectedSchema(side, schema, message)


def encoding_reader(
    run: Run,
    reader: Reader,
    selected: Sequence[SelectedSchema | None],
    topic_of: Callable[[InputRecord], str | None],
    key: bytes | None,
    *,
    empty_is_null: bool = False,
    creates_topics: bool = False,
) -> Reader:
    """Wrap `reader` in an `EncodingReader` for the selected schemas."""
    sides = [side for side in selected if side is not None]
    schemas = TopicSchemas(TopicContexts(run, creates_topics=creates_topics))
    return EncodingReader(reader, schemas, sides, topic_of, key, empty_is_null=empty_is_null)


class EncodingReader:
    """A `Reader` that encodes records with their schemas. It skips blank lines and stops at the first mismatch."""

    def __init__(
        self,
        reader: Reader,
        schemas: Mapping[str, SchemaRecords],
        selected: Sequence[SelectedSchema],
        topic_of: Callable[[InputRecord], str | None],
        key: bytes | None,
        *,
        empty_is_null: bool = False,
    ) -> None:
        """topic_of: returns a record's topic. key: the default key. empty_is_null: the ``-Z`` flag."""
        self._empty_is_null = empty_is_null
        self._reader = reader
        self._schemas = schemas
        self._selected = selected
        self._topic_of = topic_of
        self._key = key
        self._read = 0
        self._after_mismatch: list[InputRecord] | None = None
        self.fields = reader.fields
        self.error: InputError | None = None

    def feed(self, data: bytes) -> list[InputRecord]:
        return self._encoded(self._reader.feed(data))

    def finish(self) -> list[InputRecord]:
        return self._encoded(self._reader.finish())

    def resume(self) -> list[InputRecord] | None:
        """Skip a record that does not match its schema or its format."""
        records, self._after_mismatch = self._after_mismatch, None
        if records is None and (records := self._reader.resume()) is None:
            return None
        self._read += 1
        return self._encoded(records)

    def _encoded(self, records: list[InputRecord]) -> list[InputRecord]:
        encoded = []
        for at, record in enumerate(records):
            if self._is_blank_line(record):
                continue
            try:
                for side in self._selected:
                    self._encode(record, side)
                encoded.append(record)
            except ValueError as error:
                reason = f"the {side.side} does not match its schema: {error}"
                self.error = InputError(reason, self._read + at + 1, line=record.get("line", 0))
                self._read += at
                self._after_mismatch = records[at + 1 :]
                return encoded
        self._read += len(records)
        self.error = self._reader.error
        return encoded

    def _is_blank_line(self, record: InputRecord) -> bool:
        """Whether the format has one field, which needs a schema and is blank. With ``-Z`` a blank value is a tombstone."""
        if len(self.fields) > 1:
            return False
        fields = cast("dict[str, Any]", record)
        return any(
            side in self.fields
            and not _content(fields[side])
            and not (side == "value" and self._empty_is_null)
            for side, *_ in self._selected
        )

    def _encode(self, record: InputRecord, selected: SelectedSchema) -> None:
        fields = cast("dict[str, Any]", record)
        text = fields.get(selected.side)
        if selected.side == "key" and not text:  # in a layout, an empty key means no key
            text = self._key or None
        if text is not None and not (text := _content(text)):
            if selected.side == "key" or not self._empty_is_null:
                raise ValueError(
                    "the input is blank"
                    + ("; use -Z to produce a tombstone" if selected.side == "value" else "")
                )
            text = None
        topic = self._topic_of(record)
        if topic is not None:
            fields[selected.side] = (
                None if text is None else selected.encode(self._schemas[topic], topic, text)
            )
            if "headers" in record:
                # Consumers would prefer such a header, which `consume` printed, to the prefix written here.
                record["headers"] = [each for each in record["headers"] if each[0] != HEADERS[selected.side]]


def _content(text: bytes) -> bytes:
    """Strip a byte order mark and surrounding white space, such as the CR of a Windows line ending."""
    return text.removeprefix(BOM_UTF8).strip(b" \t\r\n")


class DecodedRecord(RecordProxy):
    """A record decoded to JSON. `value_error` is the reason why decoding failed, or None. `needs_schema` means
    that the part that failed has a schema ID, and is not merely a key that resembles one.
    """

    __slots__ = ("_headers", "_value", "needs_schema", "value_error")

    def __init__(
        self,
        record: RecordView,
        key: bytes | None,
        value: bytes | None,
        error: str | None,
        headers: Headers | OperationFailed | None,
        needs_schema: bool = False,
    ) -> None:
        """headers: the headers, or the error from reading them."""
        super().__init__(record)
        self.key = lambda: key
        self._value = value
        self.value_error = error
        self.needs_schema = needs_schema
        self._headers = headers

    def headers(self) -> Headers | None:
        if isinstance(self._headers, OperationFailed):
            raise self._headers
        return self._headers

    def value(self) -> bytes | None:
        return self._value

    def __getattr__(self, name: str) -> object:
        return getattr(self._record, name)


class Decoder:
    """Decodes keys, values or both. `failed` counts the reported records that failed to decode."""

    def __init__(
        self,
        schemas: TopicSchemas,
        sides: frozenset[str],
        warn: Callable[[str], None] = lambda _: None,
        *,
        display: bool = False,
    ) -> None:
        """display: decode to the display form, in which data without a schema ID is not an error."""
        self._schemas = schemas
        self._topics: dict[str, tuple[SchemaRecords, Display]] = {}
        self._is_display = display
        self._sides = sides
        self._warn = warn
        self.skip_hint: Callable[[RecordView], str] | None = None
        """Set for a read that commits or processes records, which stops at one that lacks its schema: returns how to
        skip that record.
        """
        self.failed = 0
        self.reason = ""
        """The first decoding error."""

    def decoded(self, record: RecordView) -> RecordView:
        """Return the record with its key and value decoded to JSON, where possible."""
        try:
            with text_header_names():
                headers = headers_of(record)
        except OperationFailed as fault:  # an error only where headers are shown
            return self._decoded(record, None, fault)
        return self._decoded(record, headers, None)

    def first_blocking(self, records: Sequence[DecodedRecord]) -> int | None:
        """Return the index of the first record that must not be committed or processed, because another registry may decode it."""
        if self.skip_hint is None:
            return None
        return next((at for at, record in enumerate(records) if record.needs_schema), None)

    def blocked(self, record: DecodedRecord) -> RpkError:
        """Return the error for the record that `first_blocking` found."""
        return OperationFailed(
            f"cannot decode {record.topic()}/{record.partition()} at offset {record.offset()}",
            cause=record.value_error,
            hint=f"check the Schema Registry address (registry.hosts); {self.skip_hint and self.skip_hint(record)}",
        )

    def report(self, records: Sequence[DecodedRecord]) -> None:
        """Count and report decoding failures. This is separate from decoding because a fetch may exceed the
        requested range.
        """
        for record in records:
            if record.value_error is not None:
                reason = (
                    f"{record.topic()}/{record.partition()} at offset {record.offset()}: {record.value_error}"
                )
                self.failed += 1
                self.reason = self.reason or reason
                if self.failed <= WARNINGS_MAX:
                    self._warn(f"cannot decode {reason}")
                elif self.failed == WARNINGS_MAX + 1:
                    self._warn("further decoding errors are counted but not shown")

    def _decoded(
        self, record: RecordView, headers: Headers | None, fault: OperationFailed | None
    ) -> DecodedRecord:
        """fault: the error from reading the headers."""
        topic = record.topic() or ""
        records, fields = self._topics.get(topic) or self._add_topic(topic)
        records.outage = None
        key, key_error = self._part(records, fields, record.key(), headers, "key")
        value, value_error = self._part(records, fields, record.value(), headers, "value")
        if not (key_error or value_error):
            return DecodedRecord(record, key, value, None, fault or headers)
        if self.skip_hint is not None:
            records.raise_outage(
                f"cannot decode {record.topic()}/{record.partition()} at offset {record.offset()}"
            )
        parts = (("key", record.key(), key_error), ("value", record.value(), value_error))
        needs_schema = any(
            error and self._names_schema(data or b"", headers, side) for side, data, error in parts
        )
        reason = value_error or f"the key: {key_error}"
        return DecodedRecord(record, key, value, reason, fault or headers, needs_schema)

    def _add_topic(self, topic: str) -> tuple[SchemaRecords, Display]:
        records = self._schemas[topic]
        self._topics[topic] = records, Display(records, limit_lookups=False, exact=not self._is_display)
        return self._topics[topic]

    def _may_be_binary(self, headers: Headers | None, side: str) -> bool:
        """Many topics have a schema only for values, so when decoding both, a key may hold any bytes."""
        return side == "key" and len(self._sides) > 1 and tag_header(headers, side) is None

    def _names_schema(self, data: bytes, headers: Headers | None, side: str) -> bool:
        tagged = split_tag(data, headers, side)
        return tagged is not None and tagged[0] != 0 and not self._may_be_binary(headers, side)

    def _part(
        self, records: SchemaRecords, fields: Display, data: bytes | None, headers: Headers | None, side: str
    ) -> tuple[bytes | None, str | None]:
        if data is None or side not in self._sides:
            return data, None
        may_be_binary = self._may_be_binary(headers, side)
        if self._is_display or (may_be_binary and data.startswith(b"\0")):
            field = fields.detected(data, headers, side)
            return field.shown, field.error
        if may_be_binary or (not data and tag_header(headers, side) is None):
            return data, None
        try:
            return records.decode(data, headers, side), None
        except (ValueError, RpkError) as fault:
            return data, str(fault)


def decoded_sides(flag_values: Sequence[str]) -> frozenset[str]:
    """Parse ``--use-schema-registry`` into a set of "key" and "value". Raises UsageError."""
    sides = set(comma_separated(flag_values))
    if not sides <= {"key", "value"}:
        raise UsageError(
            f"invalid --use-schema-registry={','.join(flag_values)}", hint="use key, value, or key,value"
        )
    return frozenset(sides or {"key", "value"})
