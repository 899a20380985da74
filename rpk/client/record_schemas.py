"""Conversion between JSON and records in the Schema Registry wire format (`engine.model.schema_tag`)."""

from contextlib import suppress
from http import HTTPStatus
from typing import TYPE_CHECKING, Protocol
from uuid import UUID

from engine.model.schema_tag import HEADERS, split_tag, tag_header
from rpk.client.registry import SUBJECT_UNKNOWN, connect
from rpk.client.schema_contexts import ContextHidden
from rpk.client.schema_definitions import schema_of, source_of, split_subject
from rpk.out.errors import NotFound, OperationFailed, RpkError, UsageError

if TYPE_CHECKING:
    from engine.model.schema_tag import Headers
    from engine.schemas.cell_types import ColumnTypes
    from rpk.client.schema_contexts import TopicContexts
    from rpk.config.run import Run

BY_TOPIC = "topic"
"""The schema argument that selects the latest schema of the topic's subject."""


class Records(Protocol):
    """A codec for one schema. Its methods raise ValueError for invalid input."""

    @property
    def column_types(self) -> ColumnTypes:
        """The types of the top-level fields."""

    def encode(self, text: bytes) -> bytes:
        """Encode JSON text in the schema's binary format."""

    def decode(self, data: bytes) -> bytes:
        """Decode a payload to JSON text."""

    def display(self, data: bytes, *, bare: bool = False) -> bytes:
        """Decode a payload to JSON text for reading. A `bare` payload has no Protobuf message indexes."""

    def is_lossless(self, data: bytes) -> bool:
        """Return whether the JSON text from `decode` encodes to the same record."""


class TopicSchemas(dict[str, "SchemaRecords"]):
    """The `SchemaRecords` of each topic, created on first use. They share the schemas that they fetch."""

    def __init__(self, contexts: TopicContexts) -> None:
        super().__init__()
        self.contexts = contexts
        self._cache = _SchemaCache(contexts.run)

    def __missing__(self, topic: str) -> SchemaRecords:
        records = self[topic] = SchemaRecords(self.contexts, topic, self._cache)
        return records


class SchemaRecords:
    """Encodes and decodes the records of one topic in its context."""

    def __init__(self, contexts: TopicContexts, topic: str, cache: _SchemaCache) -> None:
        self._contexts = contexts
        self._topic = topic
        self._cache = cache
        self.outage: RpkError | None = None
        """The last failure to fetch a schema that says nothing about the record, unlike an unknown schema ID."""

    def raise_outage(self, action: str) -> None:
        """Raise `outage`, if there is one, as the reason why `action` failed."""
        if self.outage is not None:
            self.outage.message = f"{action}: {self.outage.message}"
            self.outage.hint = self.outage.hint or "check the Schema Registry address (registry.hosts)"
            raise self.outage

    def encode(self, schema: str, subject: str, message: str | None, text: bytes) -> bytes:
        """Encode JSON text as a record with a schema prefix.

        schema: an id, a GUID, or `BY_TOPIC` for the latest schema of `subject`. message: the Protobuf message
        name. Raises ValueError if the text does not match the schema, and RpkError if the schema is
        unavailable.
        """
        tag: int | UUID
        if schema != BY_TOPIC and not schema.isdecimal():
            tag = UUID(schema)
            prefix = b"\1" + tag.bytes
        else:
            tag = self.latest_id(subject) if schema == BY_TOPIC else int(schema)
            prefix = b"\0" + tag.to_bytes(4, "big")
        context = self._contexts.to_write(self._topic, tag)
        return prefix + _usable(self._cache.codec(context, tag, message)).encode(text)

    def decode(self, data: bytes, headers: Headers | None = None, side: str = "value") -> bytes:
        """Decode a record's key or value, selected by `side`, to JSON. Raises ValueError and RpkError."""
        tagged = split_tag(data, headers, side)
        if tagged is None:
            raise ValueError(
                "the data does not start with a schema id"
                if tag_header(headers, side) is None
                else f"the header {HEADERS[side]} is neither a schema id nor a GUID"
            )
        schema, payload = tagged
        return self.codec(schema).decode(payload)

    def message_name(self, data: bytes, headers: Headers | None, side: str) -> str | None:
        """Return the Protobuf message name of a key or value that `decode` accepted, or None for other schema types."""
        tagged = split_tag(data, headers, side)
        locate = tagged and getattr(self.codec(tagged[0]), "locate", None)
        return str(locate(tagged[1])[0]) if tagged and locate else None

    def codec(self, schema: int | UUID, message: str | None = None) -> Records:
        """Return the codec of a schema. `message` is the Protobuf message that it encodes. Raises RpkError."""
        try:
            codec = self._cache.codec(self._contexts.to_read(self._topic, schema), schema, message)
        except RpkError as error:
            self.outage = error
            raise
        if not isinstance(codec, RpkError):
            return codec
        if codec.code == HTTPStatus.NOT_FOUND:  # a registry has its own codes, so this is another server
            self.outage = codec
        return _usable(codec)

    def is_json(self, schema: int | UUID) -> bool:
        """Return whether a schema is a JSON Schema. Raises RpkError."""
        from engine.schemas.json_records import JsonRecords

        return isinstance(self.codec(schema), JsonRecords)

    def may_encode_keys(self, schema: int) -> bool:
        """Return False if the registry reports that a schema is registered only for values."""
        try:
            return self._cache.may_encode_keys(self._contexts.to_read(self._topic, schema), schema)
        except RpkError:
            return True

    def latest_id(self, subject: str) -> int:
        """Return the ID of a subject's latest schema. Raises RpkError, also for a subject of another context."""
        context = split_subject(subject)[0] or self._contexts.to_write(self._topic, subject)
        schema_id = self._cache.latest_id(context, subject)
        if not self._is_own(context, schema_id):
            raise UsageError(
                f"subject {subject} is not in the schema context of topic {self._topic}",
                cause=f"consumers would look up its ID in the context '{self._contexts.of(self._topic)}'",
                hint="register the schema in that context, and use that subject",
            )
        return schema_id

    def latest_codec(self, subject: str) -> tuple[Records, int | None]:
        """Return the codec of any subject's latest schema, and its ID if it is in the topic's context. Raises RpkError."""
        context = split_subject(subject)[0] or self._contexts.to_read(self._topic, subject)
        schema_id = self._cache.latest_id(context, subject)
        codec = _usable(self._cache.codec(context, schema_id, None))
        with suppress(ContextHidden):
            if self._is_own(context, schema_id):
                return codec, schema_id
        return codec, None

    def _is_own(self, context: str, schema_id: int) -> bool:
        """Return whether the topic's records can name this schema by its ID. Raises ContextHidden."""
        # With a hidden context, `to_write` succeeds only if all contexts agree on the ID.
        own = self._contexts.to_write(self._topic, schema_id)
        return own == context or self._contexts.of(self._topic) is None


def _usable(codec: Records | RpkError) -> Records:
    if isinstance(codec, RpkError):
        raise codec.with_traceback(None)  # otherwise the traceback grows with each record
    return codec


class _SchemaCache:
    """The registry's responses by context, each requested once. Methods raise RpkError."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._codecs: dict[tuple[str, int | UUID, str | None], Records | RpkError] = {}
        self._latest_ids: dict[tuple[str, str], int] = {}
        self._key_schemas: dict[tuple[str, int], bool] = {}

    def codec(self, context: str, schema: int | UUID, message: str | None) -> Records | RpkError:
        """Return the codec of a schema and Protobuf message, or the error if the schema is missing or invalid."""
        key = context, schema, message
        if (codec := self._codecs.get(key)) is None:
            try:
                codec = self._build_codec(*key)
            except NotFound as error:
                codec = error
            self._codecs[key] = codec
        return codec

    def latest_id(self, context: str, subject: str) -> int:
        """Return the ID of a subject's latest schema."""
        if (schema_id := self._latest_ids.get((context, subject))) is None:
            with connect(self._run, context) as registry:
                try:
                    schema_id = int(registry.version(subject, "latest")["id"])
                except NotFound as error:
                    if error.code == SUBJECT_UNKNOWN:
                        name = registry.full_name(subject)
                        error.hint = f"register a schema with rpk registry schema create {name} --schema FILE"
                    raise
            self._latest_ids[context, subject] = schema_id
        return schema_id

    def may_encode_keys(self, context: str, schema: int) -> bool:
        """Return False if the registry reports that a schema is registered only for values."""
        if (context, schema) not in self._key_schemas:
            try:
                with connect(self._run, context) as registry:
                    subjects = [each["subject"] for each in registry.versions_of_id(schema)]
            except RpkError:
                subjects = []
            only_values = subjects and all(each.endswith("-value") for each in subjects)
            self._key_schemas[context, schema] = not only_values
        return self._key_schemas[context, schema]

    def _build_codec(self, context: str, schema_id: int | UUID, message: str | None) -> Records | RpkError:
        from engine.schemas.source import InvalidSchema

        # A new deadline each time: consuming may last for hours.
        registry = connect(self._run, context)
        definition = schema_of(registry, schema_id)
        kind = definition.get("schemaType") or "AVRO"
        source = source_of(registry, definition)
        if message is not None and kind != "PROTOBUF":
            raise UsageError(
                f"schema {schema_id} is of type {kind}: only Protobuf schemas have several messages"
            )
        try:
            if kind == "PROTOBUF":
                from engine.schemas.protobuf_records import ProtobufRecords

                return ProtobufRecords(source, message)
            if kind == "JSON":
                from engine.schemas.json_records import JsonRecords

                return JsonRecords(source)
            from engine.schemas.avro_records import AvroRecords

            return AvroRecords(source)
        except (InvalidSchema, ValueError) as error:
            return OperationFailed(
                f"schema {schema_id} cannot be used", cause=str(error), name="INVALID_SCHEMA"
            )
