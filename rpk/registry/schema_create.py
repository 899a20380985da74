"""`rpk registry schema create`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import connect
from rpk.config.run import current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.tables import Table
from rpk.registry import rows
from rpk.registry.schema_check import checked
from rpk.registry.schema_file import References, SchemaType, schema_body

EXAMPLES = (
    (
        "rpk registry schema create orders-value --schema order.avsc",
        "the schema of the values in topic orders",
    ),
    (
        "rpk registry schema create user-value --schema user.avsc --references Address:address-value:1",
        "a schema with a reference",
    ),
)
OUTPUT = rows.OUTPUT
DRY_RUN = True


def command(
    subject: Annotated[
        str, Argument(help="The subject; serializers use TOPIC-value or TOPIC-key by default.")
    ],
    schema: Annotated[str, Option("--schema", metavar="FILE", help="The schema.")],
    type: SchemaType = None,
    references: References = None,
    schema_id: Annotated[int, Option("--id", help="Schema id to assign; requires IMPORT mode.")] = -1,
    schema_version: Annotated[
        int, Option("--schema-version", help="Version to assign; requires IMPORT mode.")
    ] = -1,
    metadata_properties: Annotated[
        list[str] | None,
        Option(
            "--metadata-properties",
            "-p",
            metavar="KEY=VALUE",
            help="Metadata to store with the schema; repeatable.",
        ),
    ] = None,
) -> None:
    """Register a schema.

    If the subject already has the schema, the existing version is shown. A schema that violates the subject's compatibility
    level is rejected with the reasons.
    """
    run = current()
    body = schema_body(schema, type, references)
    for name, number in (("id", schema_id), ("version", schema_version)):
        if number >= 0:
            body[name] = number
    if metadata_properties:
        body["metadata"] = {"properties": dict(_property(text) for text in metadata_properties)}
    with connect(run) as registry:
        if registry.dry_run:
            status, messages = checked(registry, subject, {**body, "id": None, "version": None})
            if status in ("incompatible", "invalid"):
                raise OperationFailed(f"{schema} is {status}", cause="; ".join(messages))
            run.out.done(f"Would register {schema} under {subject}.", subject=subject)
            return
        new_id = registry.register(subject, body)
        registered = {"id": new_id, **registry.lookup(subject, {**body, "id": None, "version": None})}
    row = rows.row(registered)
    run.out.emit(row, Table(rows.COLUMNS, [row]))


def _property(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals or not key:
        raise UsageError(f"--metadata-properties {text}: not KEY=VALUE", hint="for example -p owner=billing")
    return key, value
