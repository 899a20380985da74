"""`rpk cluster partitions move-cancel`."""

from typing import Annotated, Any

from typer import Option

from rpk.client import admin
from rpk.client.admin import AdminClient
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster partitions move-cancel --no-confirm", "cancel all moves"),
    ("rpk cluster partitions move-cancel --node 2", "cancel moves to or from broker 2"),
)
OUTPUT = {**ITEM_FIELDS, "ns": "string", "topic": "string", "partition": "integer", "result": "string"}
DRY_RUN = True


def command(
    node: Annotated[
        int, Option("--node", help="Only moves to or from this broker; -1 for all brokers.")
    ] = -1,
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
) -> None:
    """Cancel partition moves.

    Each partition returns to its previous replicas. Exits 0 if there is nothing to cancel.
    """
    run = current()
    subject = "all partition moves" if node < 0 else f"the partition moves of broker {node}"
    if not run.out.confirm(f"Cancel {subject}?", flag="--no-confirm", assume_yes=no_confirm):
        raise OperationFailed("not confirmed: nothing was cancelled")
    with admin.connect(run) as client:
        moves_to_cancel = (
            preview_cancellation(client, node)
            if client.dry_run
            else client.partitions.cancel_moves(None if node < 0 else node)
        )
    if not moves_to_cancel:
        run.out.notice("there are no ongoing partition movements to cancel")
    run.out.results(
        "partition",
        [
            ItemResult(
                f"{row['ns']}/{row['topic']}/{row['partition']}",
                None if row["result"] == "success" else OperationFailed(row["result"]),
                **row,
            )
            for row in moves_to_cancel
        ],
        (
            Column("NAMESPACE", "ns"),
            Column("TOPIC", "topic"),
            Column("PARTITION", "partition"),
            Column("RESULT", "result" if run.out.compatible else "status"),
        ),
    )


def preview_cancellation(client: AdminClient, node: int) -> list[dict[str, Any]]:
    """Simulate the cancel response for a dry run: the moves to or from the broker, or all moves."""
    moves_to_cancel = []
    for row in client.partitions.moves():
        replicas = [*(row.get("previous_replicas") or ()), *(row.get("current_replicas") or ())]
        if node < 0 or any(each["node_id"] == node for each in replicas):
            moves_to_cancel.append(
                {**{key: row[key] for key in ("ns", "topic", "partition")}, "result": "success"}
            )
    return moves_to_cancel
