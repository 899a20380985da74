"""Records that name their schema: encoded from JSON, decoded to it, by schemas from the registry.

`engine.model.schema_tag` has the wire format.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol
from uuid import UUID

from engine.model.schema_tag import HEADERS, split_tag, tag_header
from rpk.client.registry import SUBJECT_UNKNOWN, connect, segment
from rpk.out.errors import NotFound, OperationFailed, RpkError, UsageError

if TYPE_CHECKING:
    from typing import Any

    from engine.model.schema_tag import Headers
    from engine.schemas.source import Source
    from rpk.client.registry import RegistryClient
    from rpk.config.run import Run

BY_TOPIC = "topic"
"""In place of an id: the latest schema of the topic."""


class Records(Protocol):
    """Records of one schema; both calls raise ValueError."""

    def encode(self, text: bytes) -> bytes:
        """From JSON."""

    def decode(self, data: bytes) -> bytes:
        """To JSON."""


class SchemaRecords:
    """Schemas are asked for once."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._known: dict[tuple[int | UUID, str | None], Records | RpkError] = {}
        self._latest: dict[str, int] = {}

    def encode(self, schema: str, subject: str, message: str | None, text: bytes) -> bytes:
        """The record for its JSON.

        schema: an id, a GUID, or `BY_TOPIC` for the latest schema of `subject`. message: its name in a Protobuf schema. Raises ValueError for
        a record that does not fit, RpkError for a schema that cannot be had.
        """
        if schema != BY_TOPIC and not schema.isdecimal():
            guid = UUID(schema)
            return b"\1" + guid.bytes + self._records(guid, message).encode(text)
        number = self._latest_id(subject) if schema == BY_TOPIC else int(schema)
        return b"\0" + number.to_bytes(4, "big") + self._records(number, message).encode(text)

    def decode(self, data: bytes, headers: Headers | None = None, side: str = "value") -> bytes:
        """The JSON of a record's key or value, as `side` says. Raises ValueError, RpkError."""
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
        """The Protobuf message of a key or value that `decode` accepted; None for other schema types."""
        tagged = split_tag(data, headers, side)
        locate = tagged and getattr(self._records(tagged[0], None), "locate", None)
        return str(locate(tagged[1])[0]) if tagged and locate else None

    def _latest_id(self, subject: str) -> int:
        if subject not in self._latest:
            try:
                found = connect(self._run).get(f"/subjects/{segment(subject)}/versions/latest")
            except NotFound as error:
                if error.code == SUBJECT_UNKNOWN:
                    error.hint = f"register a schema with rpk registry schema create {subject} --schema FILE"
                raise
            self._latest[subject] = int(found["id"])
        return self._latest[subject]

    def _records(self, number: int | UUID, message: str | None) -> Records:
        known = self._known.get((number, message))
        if known is None:
            try:
                known = self._made(number, message)
            except NotFound as error:  # asked for once, too
                known = error
            self._known[number, message] = known
        if isinstance(known, RpkError):
            raise known.with_traceback(None)  # or it grows with each record
        return known

    def _made(self, number: int | UUID, message: str | None) -> Records | RpkError:
        from engine.schemas.source import InvalidSchema

        registry = connect(self._run)  # with time of its own: records may come for hours
        found = schema_of(registry, number)
        kind = found.get("schemaType") or "AVRO"
        source = _source(registry, found)
        if message is not None and kind != "PROTOBUF":
            raise UsageError(
                f"schema {number} is of type {kind}: only Protobuf schemas have several messages"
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
            return OperationFailed(f"schema {number} cannot be used", cause=str(error), name="INVALID_SCHEMA")


def schema_of(registry: RegistryClient, schema: int | UUID) -> dict[str, Any]:
    """The schema with this id or GUID. Raises `NotFound`."""
    found: dict[str, Any] = (
        registry.get(f"/schemas/ids/{schema}")
        if isinstance(schema, int)
        else registry.schema_by_guid(str(schema))
    )
    return found


def _source(registry: RegistryClient, found: dict[str, Any]) -> Source:
    """The schema with all that it refers to, each before its users."""
    from engine.schemas.source import Reference, Source

    used: dict[str, str] = {}

    def add(schema: dict[str, Any]) -> None:
        for each in schema.get("references") or ():
            if each["name"] not in used:
                path = f"/subjects/{segment(each['subject'])}/versions/{each['version']}"
                inner = registry.get(path, deleted=True)
                add(inner)
                used.setdefault(each["name"], inner["schema"])

    add(found)
    return Source(found["schema"], tuple(Reference(*each) for each in used.items()))
