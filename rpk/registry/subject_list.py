"""`rpk registry subject list`."""

from typing import Annotated

from typer import Option

from rpk.client.registry import connect
from rpk.config.run import current
from rpk.out.tables import Column, Table, Text

EXAMPLES = (
    ("rpk registry subject list", "one name per line"),
    ("rpk registry subject list --deleted", "include soft-deleted entries"),
)
OUTPUT = {"": "the list has strings, the names"}


def command(
    deleted: Annotated[bool, Option("--deleted", help="Include soft-deleted entries.")] = False,
) -> None:
    """List subjects, one name per line."""
    run = current()
    with connect(run) as registry:
        names = registry.subjects(deleted=deleted)
    table = Table((Column("VALUE", "name"),), [{"name": name} for name in names])
    run.out.emit(names, table if run.out.format == "csv" else Text(*names))
