"""`rpk registry schema get`."""

from typing import Annotated, Any

from typer import Argument, Option

from rpk.client.registry import RegistryClient, connect
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.tables import Table
from rpk.registry import rows
from rpk.registry.schema_file import schema_body, version_text

EXAMPLES = (
    ("rpk registry schema get orders-value --schema-version latest", "show the id of the latest version"),
    ("rpk registry schema get --id 1 --print-schema", "print the schema for an id"),
    ("rpk registry schema get orders-value --schema order.avsc", "find the version that matches a file"),
)
OUTPUT = rows.OUTPUT


def command(
    subject: Annotated[str | None, Argument(help="The subject; not needed with --id.")] = None,
    schema_version: Annotated[str | None, Option("--schema-version", help="A number, or latest.")] = None,
    schema_id: Annotated[int, Option("--id", help="The schema's id.")] = 0,
    schema: Annotated[
        str | None, Option("--schema", metavar="FILE", help="A schema file to look up.")
    ] = None,
    type: Annotated[str | None, Option("--type", help="avro, protobuf or json, for --schema.")] = None,
    deleted: Annotated[bool, Option("--deleted", help="Include soft-deleted entries.")] = False,
    print_metadata: Annotated[
        bool, Option("--print-metadata", help="Print the schema's metadata as JSON.")
    ] = False,
    print_schema: Annotated[bool, Option("--print-schema", help="Print only the schema text.")] = False,
) -> None:
    """Show a schema by its version, its id or its text."""
    run = current()
    if sum((schema_version is not None, schema_id > 0, schema is not None)) != 1:
        raise UsageError("give one of --schema-version, --id and --schema")
    if subject is None and schema_id <= 0:
        raise UsageError("missing SUBJECT", hint="a subject is required unless --id is given")
    if print_schema and print_metadata:
        raise UsageError("--print-schema cannot be combined with --print-metadata")
    if print_schema and run.out.structured:
        raise UsageError("--print-schema prints text", hint="omit either --format or --print-schema")
    with connect(run) as registry:
        if schema_id > 0:
            schemas = _by_id(
                registry, schema_id, subject, deleted=deleted, text=print_schema or print_metadata
            )
        elif schema is not None:
            body = schema_body(schema, type, None)
            schemas = [registry.lookup(subject or "", body, deleted=deleted)]
        else:
            schemas = [registry.version(subject or "", version_text(schema_version or ""), deleted=deleted)]
    if print_schema:
        run.out.raw(_shown(schemas[0]))
        return
    if print_metadata:
        import json

        run.out.raw(json.dumps(schemas[0].get("metadata") or {}, indent=2, ensure_ascii=False) + "\n")
        return
    listed = [rows.row(each) for each in schemas]
    run.out.emit(listed, Table(rows.COLUMNS, listed))


def _by_id(
    registry: RegistryClient, number: int, subject: str | None, *, deleted: bool, text: bool
) -> list[dict[str, Any]]:
    """Return the schema once for each subject version that has this id. With `text`, return just the schema."""
    definition = registry.schema_by_id(number)
    if text:
        return [definition]
    versions = registry.versions_of_id(number, deleted=deleted)
    full_subject = None if subject is None else registry.full_name(subject)
    return [
        {**definition, "id": number, **each}
        for each in versions
        if full_subject is None or each["subject"] == full_subject
    ]


def _shown(definition: dict[str, Any]) -> str:
    text = str(definition["schema"])
    if definition.get("schemaType", "AVRO") in ("AVRO", "JSON"):
        import json

        text = json.dumps(json.loads(text), indent=2, ensure_ascii=False)
    return text if text.endswith("\n") else f"{text}\n"
