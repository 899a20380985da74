"""`rpk registry context list`."""

from rpk.client.registry import connect
from rpk.config.run import current
from rpk.out.tables import Column, Table

EXAMPLES = (
    ("rpk registry context list", "all contexts with their settings"),
    ("rpk registry subject list --schema-context .staging", "the subjects of one context"),
)
OUTPUT = {"name": "string, . is the default one", "mode": "string", "compatibility": "string"}


def command() -> None:
    """List contexts, with the mode and the compatibility level that their subjects inherit.

    A context exists while it has schemas. Select one in other rpk registry commands with --schema-context NAME.
    """
    run = current()
    rows = []
    with connect(run) as registry:
        for name in registry.contexts():
            scope = None if name == "." else f":{name}:"
            mode, level = registry.mode(scope), registry.level(scope)
            rows.append({"name": name, "mode": mode, "compatibility": level})
    columns = (Column("CONTEXT", "name"), Column("MODE", "mode"), Column("COMPATIBILITY", "compatibility"))
    run.out.emit(rows, Table(columns, rows))
