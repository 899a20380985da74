"""`rpk cluster config status`."""

from rpk.client import admin
from rpk.config.run import current
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster config status", "check that every broker has the latest change"),
    ("rpk cluster config status --format json", "JSON output for scripts"),
)
OUTPUT = {
    "node_id": "integer",
    "node": "integer, same as node_id",
    "config_version": "integer",
    "restart": "boolean",
    "needs_restart": "boolean, same as restart",
    "invalid": "list of strings",
    "unknown": "list of strings",
}


def command() -> None:
    """Show the configuration version of each broker.

    Also shows which brokers need a restart to apply a property, and which have invalid values.
    """
    run = current()
    with admin.connect(run) as client:
        statuses = client.config.status()
    rows = [{**row, "node": row["node_id"], "needs_restart": row.get("restart")} for row in statuses]
    run.out.table(
        (
            Column("NODE", "node_id"),
            Column("CONFIG-VERSION", "config_version"),
            Column("NEEDS-RESTART", "restart"),
            Column("INVALID", "invalid"),
            Column("UNKNOWN", "unknown"),
        ),
        sorted(rows, key=lambda row: int(str(row["node_id"]))),
    )
