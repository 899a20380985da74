"""`rpk registry schema list`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import connect
from rpk.config.run import current
from rpk.out.errors import RpkError
from rpk.out.output import ItemResult
from rpk.out.tables import Column
from rpk.registry import rows

EXAMPLES = (
    ("rpk registry schema list", "of all subjects"),
    ("rpk registry schema list orders-value --deleted", "include soft-deleted versions"),
)
OUTPUT = {"name": "string, the subject", "ok": "boolean", "error": "object or null", **rows.OUTPUT}


def command(
    subjects: Annotated[list[str] | None, Argument(help="Subjects to list. Default: all.")] = None,
    deleted: Annotated[bool, Option("--deleted", help="Include soft-deleted versions.")] = False,
) -> None:
    """List the schemas of subjects, one row per version."""
    run = current()
    results: list[ItemResult] = []
    with connect(run) as registry:
        for subject in subjects or registry.subjects(deleted=deleted):
            try:
                for version in registry.versions(subject, deleted=deleted):
                    fields = rows.row(registry.version(subject, version, deleted=deleted))
                    results.append(ItemResult(subject, **fields))
            except RpkError as error:
                results.append(ItemResult(subject, error, **dict.fromkeys(("version", "id", "type"), "")))
    columns = (Column("SUBJECT", "name"), *rows.COLUMNS[1:], Column("ERROR", "error"))
    run.out.results("subject", results, columns)
