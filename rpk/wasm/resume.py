"""`rpk transform resume`."""

from typing import Annotated

from typer import Argument

from rpk.client.admin import connect, connect_to
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.output import DONE_FIELDS
from rpk.wasm.deployed import find_transform, partition_errors

EXAMPLES = (
    ("rpk transform resume mask", "on all partitions"),
    ("rpk transform resume mask --dry-run", "only check that it exists"),
    ("rpk transform resume mask --yes", "skip deleted input without a prompt"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(name: Annotated[str, Argument(metavar="NAME", help="The transform's name.")]) -> None:
    """Resume a data transform.

    It continues from the offsets at which it was paused. If it has stopped at input that was deleted unread, the
    command names those offsets and prompts for confirmation before it skips them.
    """
    run = current()
    gaps: list[str] = []
    with connect(run) as admin:
        has_stopped = bool(partition_errors(find_transform(admin, name)))
    if has_stopped:
        with connect_to(run, run.settings.admin_addresses, run.timeout_s(), dry_run=True) as admin:
            gaps, _ = admin.transforms.resume(name)
    if gaps and not run.out.confirm(f"Skip the deleted {', '.join(gaps)}?"):
        raise OperationFailed(f"transform {name} stays stopped", name="CANCELED")
    with connect(run) as admin:
        gaps, warnings = admin.transforms.resume(name, skip_deleted_input=bool(gaps))
    for warning in *(f"the transform skips {gap}, which were deleted" for gap in gaps), *warnings:
        run.out.warning(warning)
    run.out.done(f'transform "{name}" resumed.', name=name)
