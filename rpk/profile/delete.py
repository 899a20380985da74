"""`rpk profile delete`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import named_or_selected, open_file

EXAMPLES = (
    ("rpk profile delete staging", "ask for confirmation, then delete"),
    ("rpk profile delete staging --yes", "without one"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(name: Annotated[str, Argument(metavar="NAME", help="Profile to delete.")]) -> None:
    """Delete a profile. Deleting the selected profile leaves none selected."""
    run = current()
    file = open_file(run, must_exist=True)
    profile = named_or_selected(run, file, name)
    if not run.out.confirm(f'Delete profile "{name}"?'):
        run.out.notice("canceled")
        return
    file.profiles.remove(profile)
    was_selected = file.current_profile == name
    if was_selected:
        file.data["current_profile"] = ""
    if file.data.get("previous_profile") == name:
        file.data["previous_profile"] = ""
    file.save()
    more = " No profile is selected now." if was_selected else ""
    run.out.done(f'Deleted profile "{name}".{more}', name=name)
