"""`rpk transform pause`."""

from typing import Annotated

from typer import Argument

from rpk.client.admin import connect
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.wasm.deployed import find_transform

EXAMPLES = (
    ("rpk transform pause mask", "on all partitions"),
    ("rpk transform pause mask --dry-run", "only check that it exists"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(
    name: Annotated[str, Argument(metavar="NAME", help="The transform's name.")],
) -> None:
    """Pause a data transform.

    Its offsets are kept: records produced in the meantime are transformed after rpk transform resume.
    Retention and compaction of its input topic wait for it.
    """
    run = current()
    with connect(run) as admin:
        find_transform(admin, name)
        admin.transforms.set_paused(name, paused=True)
    run.out.done(f'transform "{name}" paused.', name=name)
