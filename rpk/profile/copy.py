"""`rpk profile copy`."""

import copy
from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import check_name, check_name_unused, named_or_selected, open_file

EXAMPLES = (
    ("rpk profile copy staging staging-admin", "copy a profile"),
    ("rpk profile copy staging dr && rpk profile use dr", "copy it and select the copy"),
)
OUTPUT = {**DONE_FIELDS, "name": "string", "source": "string"}
DRY_RUN = True


def command(
    source: Annotated[str, Argument(metavar="FROM", help="Profile to copy.")],
    name: Annotated[str, Argument(metavar="TO", help="Name of the copy.")],
) -> None:
    """Copy a profile under a new name; the selected profile stays selected."""
    run = current()
    file = open_file(run, must_exist=True)
    original = named_or_selected(run, file, source)
    check_name_unused(file, check_name(name))
    file.profiles.append({**copy.deepcopy(original), "name": name})
    file.save()
    run.out.done(f'Copied profile "{source}" to "{name}".', name=name, source=source)
