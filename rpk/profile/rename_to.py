"""`rpk profile rename-to`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import check_name, check_name_unused, named_or_selected, open_file

EXAMPLES = (
    ("rpk profile rename-to production", "the selected profile"),
    ("rpk profile rename-to production --profile staging", "another one"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(name: Annotated[str, Argument(metavar="NAME", help="The new name.")]) -> None:
    """Rename the selected profile; it stays selected."""
    run = current()
    file = open_file(run, must_exist=True)
    profile = named_or_selected(run, file, None)
    old = str(profile["name"])
    if old != name:
        check_name_unused(file, check_name(name))
        profile["name"] = name
        for field in ("current_profile", "previous_profile"):
            if file.data.get(field) == old:
                file.data[field] = name
        file.save()
    run.out.done(f'Renamed profile "{old}" to "{name}".', name=name)
