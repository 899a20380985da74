"""Conversion between JSON and records in the Schema Registry wire format (`engine.model.schema_tag`)."""

from __future__ import annotations

from http import HTTPStatus
from typing import TYPE_CHECKING, Protocol
from uuid import UUID

from engine.model.schema_tag import HEADERS, split_tag, tag_header
from rpk.client.registry import SUBJECT_UNKNOWN, connect
from rpk.client.schema_contexts import split_subject
from rpk.out.errors import NotFound, OperationFailed, RpkError, UsageError

if TYPE_CHECKING:
    from typing import Any

    from engine.model.schema_tag import Headers
    from engine.schemas.cell_types import ColumnTypes
    from engine.schemas.source import Source
    from rpk.client.registry import RegistryClient
    from rpk.client.schema_contexts import TopicContexts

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


_Codecs = dict[tuple[str, int | UUID, str | None], Records | RpkError]
"""Codecs, or why there is none, by context, schema and Protobuf message."""


class TopicSchemas(dict[str, "SchemaRecords"]):
    """The `SchemaRecords` of each topic, created on first use. Topics of one context share their codecs."""

    def __init__(self, contexts: TopicContexts) -> None:
        super().__init__()
        self.contexts = contexts
        self._codecs: _Codecs = {}

    def __missing__(self, topic: str) -> SchemaRecords:
        records = self[topic] = SchemaRecords(self.contexts, topic, self._codecs)
        return records


class SchemaRecords:
    """Encodes and decodes the records of one topic in its context, fetching each schema from the registry once."""

    def __init__(self, contexts: TopicContexts, topic: str, codecs: _Codecs) -> None:
        self._contexts = contexts
        self._topic = topic
        self._codecs = codecs
        self._known: dict[tuple[int | UUID, str | None], Records | RpkError] = {}
        self._latest: dict[str, tuple[str, int]] = {}
        self._latest_ids: dict[str, int] = {}
        self._key_schemas: dict[int, bool] = {}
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
        if schema != BY_TOPIC and not schema.isdecimal():
            guid = UUID(schema)
            return b"\1" + guid.bytes + self._records(guid, message).encode(text)
        schema_id = self.latest_id(subject) if schema == BY_TOPIC else int(schema)
        return b"\0" + schema_id.to_bytes(4, "big") + self._records(schema_id, message).encode(text)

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
        return self._records(schema, None).decode(payload)

    def message_name(self, data: bytes, headers: Headers | None, side: str) -> str | None:
        """Return the Protobuf message name of a key or value that `decode` accepted, or None for other schema types."""
        tagged = split_tag(data, headers, side)
        locate = tagged and getattr(self._records(tagged[0], None), "locate", None)
        return str(locate(tagged[1])[0]) if tagged and locate else None

    def codec(self, schema: int | UUID, message: str | None = None) -> Records:
        """Return the codec of a schema. `message` is the Protobuf message that it encodes. Raises RpkError."""
        return self._records(schema, message)

    def is_json(self, schema: int | UUID) -> bool:
        """Return whether a schema is a JSON Schema. Raises RpkError."""
        from engine.schemas.json_records import JsonRecords

        return isinstance(self.codec(schema), JsonRecords)

    def may_encode_keys(self, schema: int) -> bool:
        """Return False if the registry reports that a schema is registered only for values."""
        if schema not in self._key_schemas:
            try:
                with self._contexts.connect(self._topic) as registry:
                    subjects = [each["subject"] for each in registry.versions_of_id(schema)]
            except RpkError:
                subjects = []
            self._key_schemas[schema] = not subjects or not all(each.endswith("-value") for each in subjects)
        return self._key_schemas[schema]

    def latest_id(self, subject: str) -> int:
        """Return the ID of a subject's latest schema. Raises RpkError, also for a subject of another context."""
        if (schema_id := self._latest_ids.get(subject)) is not None:
            return schema_id
        context, schema_id = self._latest_version(subject)
        if context != (own := self._contexts.of(self._topic)):
            raise UsageError(
                f"subject {subject} is not in the schema context of topic {self._topic}",
                cause=f"consumers would look up its ID in the context '{own}'",
                hint="register the schema in that context, and use that subject",
            )
        self._latest_ids[subject] = schema_id
        return schema_id

    def latest_codec(self, subject: str) -> tuple[Records, int | None]:
        """Return the codec of any subject's latest schema, and its ID if it is in the topic's context. Raises RpkError."""
        context, schema_id = self._latest_version(subject)
        codec = self._shared_codec(context, schema_id, None)
        if isinstance(codec, RpkError):
            raise codec.with_traceback(None)
        return codec, schema_id if context == self._contexts.of(self._topic) else None

    def _latest_version(self, subject: str) -> tuple[str, int]:
        """Return the context and ID of a subject's latest schema. An unqualified subject is in the topic's context."""
        if subject not in self._latest:
            registry = self._contexts.connect(self._topic)
            try:
                definition = registry.version(subject, "latest")
            except NotFound as error:
                if error.code == SUBJECT_UNKNOWN:
                    name = registry.full_name(subject)
                    error.hint = f"register a schema with rpk registry schema create {name} --schema FILE"
                raise
            context = split_subject(subject)[0] or self._contexts.of(self._topic)
            self._latest[subject] = context, int(definition["id"])
        return self._latest[subject]

    def _shared_codec(self, context: str, schema_id: int | UUID, message: str | None) -> Records | RpkError:
        key = context, schema_id, message
        if key not in self._codecs:
            try:
                self._codecs[key] = self._build_codec(*key)
            except NotFound as error:  # cache the failure too
                self._codecs[key] = error
        return self._codecs[key]

    def _records(self, schema_id: int | UUID, message: str | None) -> Records:
        known = self._known.get((schema_id, message))
        if known is None:
            try:
                known = self._shared_codec(self._contexts.of(self._topic), schema_id, message)
            except RpkError as error:
                self.outage = error
                raise
            self._known[schema_id, message] = known
        if isinstance(known, RpkError):
            if known.code == HTTPStatus.NOT_FOUND:  # a registry has its own codes, so this is another server
                self.outage = known
            raise known.with_traceback(None)  # otherwise the traceback grows with each record
        return known

    def _build_codec(self, context: str, schema_id: int | UUID, message: str | None) -> Records | RpkError:
        from engine.schemas.source import InvalidSchema

        # A new deadline each time: consuming may last for hours.
        registry = connect(self._contexts.run, context)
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


def schema_of(registry: RegistryClient, schema: int | UUID) -> dict[str, Any]:
    """Return the schema with this id or GUID. Raises NotFound."""
    definition: dict[str, Any] = (
        registry.schema_by_id(schema) if isinstance(schema, int) else registry.schema_by_guid(str(schema))
    )
    return definition


def source_of(registry: RegistryClient, definition: dict[str, Any]) -> Source:
    """Return the schema with its transitive references, dependencies first."""
    from engine.schemas.source import Reference, Source

    used: dict[str, str] = {}

    def add(schema: dict[str, Any], context: str | None) -> None:
        """context: that of the schema's unqualified references, if it is not the client's."""
        for each in schema.get("references") or ():
            if each["name"] not in used:
                named, name = split_subject(each["subject"])
                inner_context = named or context
                subject = f":{inner_context}:{name}" if inner_context else name
                inner = registry.version(subject, each["version"], deleted=True)
                add(inner, inner_context)
                used.setdefault(each["name"], inner["schema"])

    add(definition, None)
    return Source(definition["schema"], tuple(Reference(*each) for each in used.items()))
