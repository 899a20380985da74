"""`rpk registry schema references`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import connect
from rpk.config.run import current
from rpk.registry import rows
from rpk.registry.schema_file import version_text

EXAMPLES = (
    (
        "rpk registry schema references address-value --schema-version latest",
        "check for references before deleting",
    ),
    (
        "rpk registry schema references address-value --schema-version 1 --deleted",
        "include soft-deleted entries",
    ),
)
OUTPUT = rows.OUTPUT


def command(
    subject: Annotated[str, Argument(help="The subject.")],
    schema_version: Annotated[str, Option("--schema-version", help="A number, or latest.")],
    deleted: Annotated[bool, Option("--deleted", help="Include soft-deleted entries.")] = False,
) -> None:
    """List the schemas that reference a version of a subject."""
    run = current()
    version = version_text(schema_version)
    referrers = []
    with connect(run) as registry:
        for number in registry.referenced_by(subject, version, deleted=deleted):
            schema = registry.schema_by_id(number)
            versions = registry.versions_of_id(number, deleted=deleted)
            referrers += [rows.row({**schema, "id": number, **each}) for each in versions]
    run.out.table(rows.COLUMNS, referrers)
