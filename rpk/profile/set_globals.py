"""`rpk profile set-globals`."""

from typing import Annotated

from typer import Argument

from rpk.config.parameters import VERBATIM
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import open_file, parse_assignments, set_field

EXAMPLES = (
    ("rpk profile set-globals command_timeout=30s", "give slow clusters more time"),
    ("rpk profile set-globals globals.no_default_cluster=true", "never connect to localhost by default"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command(
    assignments: Annotated[list[str], Argument(metavar="KEY=VALUE", help="Fields to set."), VERBATIM],
) -> None:
    """Set global settings, which apply unless a profile overrides them."""
    run = current()
    file = open_file(run)
    for key, value in parse_assignments(assignments):
        set_field(file.globals, key, value, globals_only=True)
    changed = file.save()
    run.out.done("Globals saved." if changed else "The globals are unchanged.")
