"""The subjects of the schema that a record names by ID or GUID."""

from typing import Annotated, TypedDict

import msgspec

from rpk.client import registry
from rpk.client.schema_contexts import DEFAULT_CONTEXT, TopicContexts
from rpk.console.call import Call, Name, Params

VERSIONS_MAX = 1000


class SchemaIdParams(Params, frozen=True):
    """A schema's ID or GUID, as in a record's details, and that record's topic."""

    schema: Annotated[str, msgspec.Meta(pattern=r"\A([0-9]{1,10}|[0-9a-f-]{36})\Z")]
    topic: Name | None = None


class SubjectVersion(TypedDict):
    subject: str
    version: int


class SchemaVersions(TypedDict):
    versions: list[SubjectVersion]


def _ids(call: Call, schema: str, topic: str | None) -> list[tuple[str, int]]:
    """Return the contexts and IDs of a schema. If the topic's context is hidden, a GUID has those of all contexts."""
    contexts = TopicContexts(call.run)
    if schema.isdigit():
        return [(DEFAULT_CONTEXT if topic is None else contexts.to_read(topic, int(schema)), int(schema))]
    own = DEFAULT_CONTEXT if topic is None else contexts.of(topic)
    with registry.connect(call.run, DEFAULT_CONTEXT) as client:
        entries = client.get(f"/schemas/guids/{registry.segment(schema)}/ids")
    return [(each["context"], each["id"]) for each in entries if own in (None, each["context"])]


def versions(call: Call, params: SchemaIdParams) -> SchemaVersions:
    """Return the subject versions that have this schema, in the topic's context or else the default one."""
    registered = []
    for context, schema_id in _ids(call, params.schema, params.topic):
        with registry.connect(call.run, context) as client:
            registered += client.versions_of_id(schema_id)
    return {
        "versions": [
            {"subject": each["subject"], "version": each["version"]} for each in registered[:VERSIONS_MAX]
        ]
    }
