"""Fetches a schema with its references, and makes schemas of different contexts or registries comparable."""

from typing import TYPE_CHECKING

from engine.base.nesting import parse_json

if TYPE_CHECKING:
    from uuid import UUID

    from engine.schemas.source import Source
    from rpk.client.registry import RegistryClient, Schema


def split_subject(subject: str) -> tuple[str | None, str]:
    """Split ``:.staging:orders-value`` into its context and name. The context of an unqualified subject is None."""
    context, colon, name = subject[1:].partition(":")
    return (context, name) if subject.startswith(":.") and colon else (None, subject)


def schema_of(registry: RegistryClient, schema: int | UUID) -> Schema:
    """Return the schema with this id or GUID. Raises NotFound."""
    definition: Schema = (
        registry.schema_by_id(schema) if isinstance(schema, int) else registry.schema_by_guid(str(schema))
    )
    return definition


def source_of(registry: RegistryClient, definition: Schema) -> Source:
    """Return the schema with its transitive references, dependencies first."""
    from engine.schemas.source import Reference, Source

    used: dict[str, str] = {}

    def add(schema: Schema, context: str | None) -> None:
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


def comparable(registry: RegistryClient, definition: Schema) -> object:
    """Return a value that is equal for equal schemas. It includes the text of the references, because the same
    subject and version can hold another schema in another context or registry.
    """
    kind = definition.get("schemaType") or "AVRO"
    references = {name: unformatted(kind, text) for name, text in source_of(registry, definition).references}
    return kind, unformatted(kind, definition["schema"]), references


def unformatted(kind: str, text: str) -> object:
    """Return a schema's text in a form that is independent of the registry's formatting."""
    try:
        return text.split() if kind == "PROTOBUF" else parse_json(text)
    except ValueError:
        return text
