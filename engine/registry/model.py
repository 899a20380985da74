"""The registry's data types, and helpers for context-qualified subject names."""

import json
from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple, TypeAlias


class SchemaType(StrEnum):
    AVRO = "AVRO"
    PROTOBUF = "PROTOBUF"
    JSON = "JSON"


class Level(StrEnum):
    """A subject's compatibility level."""

    NONE = "NONE"
    BACKWARD = "BACKWARD"
    """The new schema can read data written with the latest one."""
    BACKWARD_TRANSITIVE = "BACKWARD_TRANSITIVE"
    """The new schema can read data written with all earlier ones."""
    FORWARD = "FORWARD"
    """The latest schema can read data written with the new one."""
    FORWARD_TRANSITIVE = "FORWARD_TRANSITIVE"
    FULL = "FULL"
    """Both backward and forward."""
    FULL_TRANSITIVE = "FULL_TRANSITIVE"

    @property
    def transitive(self) -> bool:
        """Whether all earlier schemas are checked, not only the latest."""
        return self.value.endswith("_TRANSITIVE")

    @property
    def backward(self) -> bool:
        """Whether new schemas must read old data."""
        return self.value.startswith(("BACKWARD", "FULL"))

    @property
    def forward(self) -> bool:
        """Whether old schemas must read new data."""
        return self.value.startswith(("FORWARD", "FULL"))


class Mode(StrEnum):
    """The write mode of a subject, a context or the registry."""

    READWRITE = "READWRITE"
    READONLY = "READONLY"
    IMPORT = "IMPORT"
    """Schemas are registered with the ids and versions that they have in another registry."""


class SchemaReference(NamedTuple):
    """A reference to a version of another subject."""

    name: str
    """The name by which the referring schema imports it."""
    subject: str
    version: int


class Schema(NamedTuple):
    """A schema's content; equal schemas share an id."""

    type: SchemaType
    text: str
    references: tuple[SchemaReference, ...] = ()
    metadata: str | None = None
    """Client-defined metadata, as JSON."""
    rule_set: str | None = None
    """Rules that clients execute, as JSON."""


class Version(NamedTuple):
    """One version of a subject."""

    subject: str
    version: int
    id: int
    schema: Schema
    deleted: bool = False
    """Soft-deleted: the schema can still be read by its id."""


NORMALIZE, ALIAS, GROUP = "normalize", "alias", "compatibilityGroup"
OPTION_TYPES: Mapping[str, type[bool] | type[str]] = {NORMALIZE: bool, ALIAS: str, GROUP: str}
CONTRACT_OPTIONS = ("defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet")
"""Configs with which Confluent's registry adds metadata and rules to new schemas. Only a copied `_schemas` has them."""
Options: TypeAlias = Mapping[str, object]
"""The configs of a subject besides its compatibility level, by their names in the API."""

DEFAULT_CONTEXT = "."
LEVEL_DEFAULT = Level.BACKWARD
VERSION_MAX = 2**31 - 1
ID_MAX = 2**31 - 1


def with_metadata(schema: Schema, other: Schema) -> Schema:
    """Return `schema`, with missing metadata and rules inherited from `other`."""
    return schema._replace(
        metadata=other.metadata if schema.metadata is None else schema.metadata,
        rule_set=other.rule_set if schema.rule_set is None else schema.rule_set,
    )


def metadata_properties(schema: Schema) -> Mapping[str, object] | None:
    """Return the `properties` of the schema's metadata, if any."""
    metadata = json.loads(schema.metadata or "{}")
    properties = metadata.get("properties") if isinstance(metadata, dict) else None
    return properties if isinstance(properties, dict) else None


def context_of(subject: str) -> str:
    """Return a subject's context: `.staging` for ``:.staging:orders-value``, the default for an unqualified
    name.

    A context is a namespace with its own schema ids.
    """
    if subject.startswith(":."):
        context, colon, _ = subject[1:].partition(":")
        if colon:
            return context
    return DEFAULT_CONTEXT


def qualified(context: str, subject: str) -> str:
    """Qualify a subject with `context`, unless it is already qualified."""
    return subject if context == DEFAULT_CONTEXT or subject.startswith(":.") else f":{context}:{subject}"


def is_context(subject: str) -> bool:
    """Return whether the name denotes a whole context, such as ``:.staging:``."""
    return subject.startswith(":.") and subject.endswith(":") and subject.count(":") == 2


def plain(subject: str) -> str:
    """Remove the explicit prefix of the default context."""
    return subject.removeprefix(":.:") if subject.startswith(":.:") else subject


def topic_of(subject: str) -> str:
    """Return a subject's topic: `orders` for ``orders-value`` or ``orders-com.example.Order``, else its own name."""
    name = plain(subject)
    if name.startswith(":."):
        name = name[1:].partition(":")[2]
    topic, dash, record = name.rpartition("-")
    return topic if dash and topic and "/" not in record and not record.endswith(".proto") else name
