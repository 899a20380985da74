"""`rpk cluster storage cancel-mount`."""

from typing import Annotated

from typer import Argument

from rpk.client import admin
from rpk.cluster.storage.mounts import mount_id
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster storage cancel-mount 1", "cancel a mount"),
    ("rpk cluster storage cancel-unmount 1", "cancel an unmount; the topic accepts writes again"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command(
    number: Annotated[str, Argument(metavar="ID", help="Migration ID, as printed by mount or unmount.")],
) -> None:
    """Cancel a mount or unmount.

    Fails if the topic has already been mounted or unmounted.
    """
    run = current()
    with admin.connect(run) as client:
        client.storage.cancel_migration(mount_id(number))
    run.out.done(f"Cancelled {number}.")
