"""A check that the schema ids in copied records refer to the same schemas in the destination cluster.

A key or value counts as having a schema if it starts with a zero byte and an id that the source's Schema
Registry knows, or if a record header has its id or GUID.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any
from uuid import UUID

from engine.model.schema_tag import HEADERS, TAG_BYTES_MAX, split_tag, tag_header
from rpk.client.net.broken_connection import WireError
from rpk.client.record_schemas import schema_of
from rpk.client.records.raw_records import RawRecord, key_and_value, payload_fields
from rpk.client.registry import connect
from rpk.config.run import Run
from rpk.out.errors import NotFound, OperationFailed, RpkError

LOOKUPS_MAX = 1_000
"""Binary data can resemble any number of ids. After this many, only those that the source lists are looked up."""
_PREFIX_BYTES = 5
_HEADER_SUFFIX = b"_schema_id"
_SKIP = "--skip-schema-check copies the records without this check"


class SchemaCheck:
    """Compares each schema id once. `verified` lists the matching ids, without GUIDs."""

    def __init__(self, source: Run, destination: Run) -> None:
        self._source = source
        self._destination = destination
        self._seen: set[int | UUID] = set()
        self.verified: list[int] = []
        self._listed: set[int | UUID] | None = None

    def check(self, records: Iterable[RawRecord]) -> None:
        """Raise OperationFailed if a schema of these records is missing or different in the destination's registry.

        Raises RpkError if a request to either registry fails.
        """
        for _, _, payload in records:
            try:
                tags = _tags(payload)
            except (IndexError, ValueError, WireError):
                continue  # a malformed record has no id, and the destination refuses it
            for tag in tags:
                if tag and tag[0] <= 1 and (tagged := split_tag(tag)) and tagged[0] not in self._seen:
                    self._compare(tagged[0])

    def _compare(self, number: int | UUID) -> None:
        if isinstance(number, int) and not 0 < number < 2**31:
            return
        with _explaining_errors("source", number):
            if len(self._seen) >= LOOKUPS_MAX:
                if self._listed is None:
                    self._listed = _listed_ids(self._source)
                if number not in self._listed:
                    return
            self._seen.add(number)
            if (at_source := _schema(self._source, number)) is None:
                return
        with _explaining_errors("destination", number):
            at_destination = _schema(self._destination, number)
        if at_destination != at_source:
            # A GUID is a digest of the stored text, which an import may format differently.
            remedy = (
                f"import the schema with its ID (rpk registry mode set --mode IMPORT, then rpk registry schema create --id {number})"
                if isinstance(number, int)
                else "copy the topic _schemas first, which keeps the GUIDs"
            )
            raise OperationFailed(
                f"records use schema ID {number}, which consumers of the destination could not decode correctly",
                cause="the destination Schema Registry has "
                + ("no schema" if at_destination is None else "a different schema")
                + " with that ID",
                hint=f"{remedy}; {_SKIP}",
                name="SCHEMA_MISMATCH",
            )
        if isinstance(number, int):
            self.verified.append(number)


@contextmanager
def _explaining_errors(side: str, number: int | UUID) -> Iterator[None]:
    """Add the schema ID and the side of the copy to a registry's error."""
    try:
        yield
    except RpkError as error:
        error.message = f"cannot check schema ID {number} at the {side}: {error.message}"
        error.hint = f"check that registry, and registry.hosts in the {side} profile; if the records have no schemas, {_SKIP}"
        raise


def _listed_ids(run: Run) -> set[int | UUID]:
    """Return the ids and GUIDs of a registry's schemas, in all contexts."""
    with connect(run) as registry:
        versions = registry.get_all("/schemas", deleted=True, subjectPrefix=":*:")
    return {each["id"] for each in versions} | {UUID(each["guid"]) for each in versions if each.get("guid")}


def _tags(payload: bytes) -> Iterable[bytes]:
    """Return the possible schema tags of the key and value: a header, which may hold a GUID, or else the
    5-byte prefix.
    """
    prefixes = key_and_value(payload, _PREFIX_BYTES)
    if _HEADER_SUFFIX not in payload:  # fast path: most records' headers need not be decoded
        return prefixes
    headers = payload_fields(payload)[2]
    return [
        (tag_header(headers, side) or prefix)[:TAG_BYTES_MAX]
        for side, prefix in zip(HEADERS, prefixes, strict=True)
    ]


def _schema(run: Run, number: int | UUID) -> tuple[Any, ...] | None:
    """Return a schema in a form that is independent of the registry's formatting, or None if it does not exist."""
    try:
        definition = schema_of(connect(run), number)
    except NotFound:
        return None
    kind, text = definition.get("schemaType") or "AVRO", definition.get("schema", "")
    references = sorted(
        (each["name"], each["subject"], each["version"]) for each in definition.get("references") or ()
    )
    try:
        return kind, text.split() if kind == "PROTOBUF" else json.loads(text), references
    except ValueError:
        return kind, text, references
