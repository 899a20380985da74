"""`rpk cluster storage list-mount`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.storage.mounts import OUTPUT, STATES, columns, read
from rpk.config.run import current
from rpk.out.errors import UsageError

__all__ = ["EXAMPLES", "OUTPUT", "command"]

EXAMPLES = (
    ("rpk cluster storage list-mount", "active and recently completed operations"),
    ("rpk cluster storage list-mount --filter executing", "only operations in one state"),
)


def command(
    state: Annotated[
        str,
        Option(
            "--filter",
            "-f",
            metavar="STATE",
            help="Only operations in this state, such as executing or finished, or all.",
        ),
    ] = "all",
) -> None:
    """List active and recent mount and unmount operations."""
    if state not in ("all", *STATES):
        raise UsageError(f"--filter {state}: unknown state", hint=f"use one of all, {', '.join(STATES)}")
    run = current()
    with admin.connect(run) as client:
        rows = [each for each in read(client) if state in ("all", each["state"])]
    run.out.table(columns(rows), rows)
