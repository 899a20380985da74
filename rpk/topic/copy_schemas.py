"""A check that the schema ids in copied records refer to the same schemas in the destination topic, whose cluster or
schema context may differ.

A key or value counts as having a schema if it starts with a zero byte and an id that the source's Schema
Registry knows, or if a record header has its id or GUID.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from uuid import UUID

from engine.model.schema_tag import HEADERS, TAG_BYTES_MAX, split_tag, tag_header
from engine.model.topic_config import SCHEMA_CONTEXT
from rpk.client.net.broken_connection import WireError
from rpk.client.records.raw_records import RawRecord, key_and_value, payload_fields
from rpk.client.registry import RegistryClient, connect
from rpk.client.schema_contexts import TopicContexts
from rpk.client.schema_definitions import comparable, schema_of, unformatted
from rpk.config.address_sources import REGISTRY
from rpk.config.run import Run
from rpk.config.settings import Settings
from rpk.out.errors import AuthError, NotFound, OperationFailed, RpkError

LOOKUPS_MAX = 1_000
"""Binary data can resemble any number of ids. After this many, only those that the source lists are looked up."""
_PREFIX_BYTES = 5
_HEADER_SUFFIX = b"_schema_id"
_SKIP = "--skip-schema-check copies the records without this check"


def moving_steps(section: str, destination: Settings) -> str:
    """Return the advice that moves a section of a cluster file from the current cluster to another."""
    file = f"{section}.yaml"
    return (
        f"to move the {section}, run rpk cluster export --only {section} -f {file}; remove its cluster_id line; "
        f"then run {destination.selection.command('cluster', 'apply', '-f', file)}"
    )


class SchemaCheck:
    """Compares each schema id once for each pair of contexts. `verified` has the matching ids, without GUIDs."""

    def __init__(self, source: TopicContexts, destination: TopicContexts, alternative: str = _SKIP) -> None:
        """Within one cluster, `source` is `destination`. alternative: for hints, how to proceed without the check."""
        self.source = source
        self.destination = destination
        self._alternative = alternative
        self._seen: defaultdict[tuple[str, str], set[int | UUID]] = defaultdict(set)
        """The ids that need no further check, by source and destination topic."""
        self._compared: set[tuple[str, str, int | UUID]] = set()
        self.verified: set[int] = set()
        self._listed: set[int | UUID] | None = None

    def check(self, source: str, destination: str, records: Iterable[RawRecord]) -> None:
        """Raise OperationFailed if a schema of these records is missing or different for the destination topic.

        Raises RpkError if a request fails.
        """
        seen = self._seen[source, destination]
        for _, _, payload in records:
            try:
                tags = _tags(payload)
            except IndexError, ValueError, WireError:
                continue  # a malformed record has no id, and the destination refuses it
            for tag in tags:
                if tag and tag[0] <= 1 and (tagged := split_tag(tag)) and tagged[0] not in seen:
                    self.check_id(source, destination, tagged[0])

    def check_id(self, source: str, destination: str, number: int | UUID) -> None:
        """Like `check`, for one id or GUID."""
        if isinstance(number, int) and not 0 < number < 2**31:
            return
        if self.source is self.destination and source == destination:
            return
        if len(self._compared) >= LOOKUPS_MAX:
            if self._listed is None:
                with self._explaining_errors("source", number):
                    self._listed = _listed_ids(self.source.run)
            if number not in self._listed:
                return
        try:
            contexts = self.source.to_read(source, number), self.destination.to_write(destination, number)
        except RpkError as error:
            # Hidden contexts need the registry. A cluster that has none has no contexts to compare either.
            if self._lacks_registry(error, source, destination):
                return
            raise
        if self.source is self.destination and contexts[0] == contexts[1]:
            return
        if (*contexts, number) not in self._compared:
            self._compare(*contexts, number)
            self._compared.add((*contexts, number))
        self._seen[source, destination].add(number)

    def check_again(self) -> None:
        """Check the ids of earlier calls in the contexts that their topics have now. Raises like `check`."""
        for (source, destination), numbers in self._seen.items():
            for number in tuple(numbers):
                self.check_id(source, destination, number)

    def _lacks_registry(self, error: RpkError, *topics: str) -> bool:
        return (
            error.name == "CONNECTION_REFUSED"
            and self.source is self.destination
            and self.source.run.settings.is_default(REGISTRY.key)
            and None in map(self.source.of, topics)
        )

    def _compare(self, source_context: str, destination_context: str, number: int | UUID) -> None:
        with self._explaining_errors("source", number), connect(self.source.run, source_context) as registry:
            if (at_source := _schema(registry, number)) is None:
                return
        with (
            self._explaining_errors("destination", number),
            connect(self.destination.run, destination_context) as registry,
        ):
            at_destination = _schema(registry, number)
        if at_destination != at_source:
            found = "no schema" if at_destination is None else "a different schema"
            cause = f"the destination Schema Registry has {found} with that ID"
            settings = self.destination.run.settings
            if source_context != destination_context:
                cause += f" in the topic's context '{destination_context}'"
                remedy = f"use a destination topic with {SCHEMA_CONTEXT}={source_context}"
            elif not isinstance(number, int):
                # A GUID is a digest of the stored text, which an import may format differently.
                remedy = "copy the topic _schemas first, which keeps the GUIDs"
            elif at_destination is None:
                remedy = moving_steps("schemas", settings)
            else:
                produce = settings.selection.command(
                    "topic", "produce", "DEST", "-f", "json", "--schema-id", "topic"
                )
                remedy = (
                    "an ID cannot be reassigned, so register the schema in the destination and encode the records "
                    f"again: rpk topic consume SOURCE -o :end --use-schema-registry=value -f json | {produce}"
                )
            raise OperationFailed(
                f"records use schema ID {number}, which consumers of the destination could not decode correctly",
                cause=cause,
                hint=f"{remedy}; {self._alternative}",
                name="SCHEMA_MISMATCH",
            )
        if isinstance(number, int):
            self.verified.add(number)

    @contextmanager
    def _explaining_errors(self, side: str, number: int | UUID) -> Iterator[None]:
        """Add the schema ID and the side of the copy to a registry's error."""
        try:
            yield
        except RpkError as error:
            error.message = f"cannot check schema ID {number} at the {side}: {error.message}"
            if isinstance(error, AuthError) and error.hint:
                (self.source if side == "source" else self.destination).run.settings.selection.apply_to_error(
                    error
                )
                raise
            error.hint = f"check that registry, and registry.hosts in the {side} profile; if the records have no schemas, {self._alternative}"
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


def _schema(registry: RegistryClient, number: int | UUID) -> object:
    """Return a schema in a form that is independent of the registry's formatting, or None if it does not exist."""
    try:
        definition = schema_of(registry, number)
    except NotFound:
        return None
    if isinstance(number, int):
        return comparable(registry, definition)
    # A GUID may belong to any context, so its references are compared by name.
    kind = definition.get("schemaType") or "AVRO"
    references = sorted(
        (each["name"], each["subject"], each["version"]) for each in definition.get("references") or ()
    )
    return kind, unformatted(kind, definition.get("schema", "")), references
