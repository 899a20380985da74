"""`rpk transform resume`."""

from __future__ import annotations

from typing import Annotated

from typer import Argument

from rpk.client.admin import connect
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.wasm.deployed import find_transform

EXAMPLES = (
    ("rpk transform resume mask", "on all partitions"),
    ("rpk transform resume mask --dry-run", "only check that it exists"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(
    name: Annotated[str, Argument(metavar="NAME", help="The transform's name.")],
) -> None:
    """Resume a data transform.

    A paused transform continues from the offsets at which it was paused. One that is not paused, but has stopped
    because its input was deleted, continues without those records; a warning names their offsets.
    """
    run = current()
    with connect(run) as admin:
        find_transform(admin, name)
        warnings = admin.transforms.set_paused(name, paused=False)
    for warning in warnings:
        run.out.warning(warning)
    run.out.done(f'transform "{name}" resumed.', name=name)
