"""`rpk transform resume`."""

from __future__ import annotations

from typing import Annotated

from typer import Argument, Option

from rpk.client.admin import connect
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.wasm.deployed import find_transform

EXAMPLES = (
    ("rpk transform resume mask", "on all partitions"),
    ("rpk transform resume mask --dry-run", "only check that it exists"),
    ("rpk transform resume mask --force", "also skip input that was deleted unread"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(
    name: Annotated[str, Argument(metavar="NAME", help="The transform's name.")],
    force: Annotated[
        bool, Option("--force", help="Skip records that were deleted before the transform read them.")
    ] = False,
) -> None:
    """Resume a data transform.

    It continues from the offsets at which it was paused. Where its unprocessed input was deleted, it stays stopped
    unless --force is given; a warning then names the skipped offsets.
    """
    run = current()
    with connect(run) as admin:
        find_transform(admin, name)
        if force:
            for warning in admin.transforms.resume_after_deleted_input(name):
                run.out.warning(warning)
        else:
            admin.transforms.set_paused(name, paused=False)
    run.out.done(f'transform "{name}" resumed.', name=name)
