"""`rpk cluster storage reset-archive`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.config.run import current
from rpk.out.errors import NotFound, OperationFailed
from rpk.out.tables import Column, Table, Text

DESTRUCTIVE = True
EXAMPLES = (
    (
        "rpk cluster storage reset-archive --dry-run",
        "list partitions with lost objects and the affected offsets",
    ),
    ("rpk cluster storage reset-archive orders/3", "show the loss, confirm and upload the local data"),
)
OUTPUT = {
    "topic": "string",
    "partition": "integer",
    "lost_from": "integer: the first offset that was only in the bucket",
    "lost_upto": "integer: the first offset on local disk; equals the first lost offset if nothing is lost",
}
COLUMNS = (
    Column("TOPIC", "topic"),
    Column("PARTITION", "partition"),
    Column("LOST-FROM", "lost_from"),
    Column("LOST-UPTO", "lost_upto"),
)
DRY_RUN = True


def command(
    partitions: Annotated[
        list[str] | None,
        Argument(
            metavar="[TOPIC/PARTITION]...", help="Partitions to reset; defaults to all affected partitions."
        ),
    ] = None,
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
) -> None:
    """Upload partitions again after their objects were permanently lost.

    A partition whose manifest is missing from the bucket stops uploading, and its data fills the brokers'
    disks. This command abandons the remote data and uploads the local data. Records from LOST-FROM to
    LOST-UPTO existed only in the bucket and are lost.

    If the bucket is merely unmounted or misconfigured, or can be restored from a copy, fix that instead to
    avoid data loss.
    """
    run = current()
    with admin.connect(run) as client:
        rows = client.storage.lost_archives()
        names = {f"{row['topic']}/{row['partition']}": row for row in rows}
        if unaffected := [name for name in partitions or () if name not in names]:
            raise NotFound(
                f"no manifest is missing for {', '.join(unaffected)}",
                hint="list the affected partitions with rpk cluster storage reset-archive --dry-run",
            )
        chosen = {name: names[name] for name in partitions or names}
        if not chosen:
            run.out.notice("the bucket has the manifests of all partitions: nothing to reset")
        elif run.options.dry_run:
            client.storage.reset_archives(chosen)
        if run.options.dry_run or not chosen:
            run.out.table(COLUMNS, list(chosen.values()))
            return
        run.out.preview(Table(COLUMNS, list(chosen.values())))
        lost = sum(row["lost_upto"] > row["lost_from"] for row in chosen.values())
        question = f"Abandon the remote data of {len(chosen)} partition(s), {lost} of which lose records?"
        if not run.out.confirm(question, flag="--no-confirm", assume_yes=no_confirm):
            raise OperationFailed("not confirmed: nothing was changed")
        client.storage.reset_archives(chosen)
    run.out.document(
        {"ok": True, "partitions": list(chosen.values())},
        Text(f"{len(chosen)} partition(s) will be uploaded again."),
    )
