"""`rpk profile use`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.out.errors import NotFound
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import named_or_selected, open_file, select

EXAMPLES = (
    ("rpk profile use staging", "select a profile"),
    ("rpk profile use -", "select the previous profile"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(
    name: Annotated[str, Argument(metavar="NAME", help="Profile to select; - for the previous one.")],
) -> None:
    """Select the profile that later commands use, unless --profile or RPK_PROFILE overrides it."""
    run = current()
    file = open_file(run, must_exist=True)
    profile_name = name
    if name == "-":
        profile_name = str(file.data.get("previous_profile") or "")
        if not profile_name:
            raise NotFound("no previous profile", hint="rpk profile list", name="NO_PROFILE")
    named_or_selected(run, file, profile_name)
    select(file, profile_name)
    file.save()
    shadow = run.environment.get("RPK_PROFILE")
    if shadow and shadow != profile_name:
        run.out.warning(f"RPK_PROFILE={shadow} is set and overrides this selection")
    run.out.done(f'Selected profile "{profile_name}".', name=profile_name)
