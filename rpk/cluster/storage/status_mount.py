"""`rpk cluster storage status-mount`."""

from typing import Annotated

from typer import Argument

from rpk.client import admin
from rpk.cluster.storage.mounts import OUTPUT, columns, mount_id, read
from rpk.config.run import current

__all__ = ["EXAMPLES", "OUTPUT", "command"]

EXAMPLES = (
    ("rpk cluster storage status-mount 1", "show the state and the pending step"),
    ("rpk cluster storage status-unmount 1 --format json", "JSON output for scripts"),
)


def command(
    number: Annotated[str, Argument(metavar="ID", help="Migration ID, as printed by mount or unmount.")],
) -> None:
    """Show the status of a mount or unmount."""
    run = current()
    with admin.connect(run) as client:
        rows = read(client, mount_id(number))
    run.out.table(columns(rows), rows)
