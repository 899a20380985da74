"""The subjects of the schema that a record names by ID or GUID."""

from __future__ import annotations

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


def versions(call: Call, params: SchemaIdParams) -> SchemaVersions:
    """Return the subject versions that have this schema, in the topic's context or else the default one."""
    context = DEFAULT_CONTEXT if params.topic is None else TopicContexts(call.run).of(params.topic)
    with registry.connect(call.run, context) as client:
        if params.schema.isdigit():
            ids = [int(params.schema)]
        else:
            entries = client.get(f"/schemas/guids/{registry.segment(params.schema)}/ids")
            ids = [entry["id"] for entry in entries if entry["context"] == context]
        registered = [each for schema_id in ids for each in client.versions_of_id(schema_id)]
    return {
        "versions": [
            {"subject": each["subject"], "version": each["version"]} for each in registered[:VERSIONS_MAX]
        ]
    }
