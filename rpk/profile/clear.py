"""`rpk profile clear`."""

from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import open_file

EXAMPLES = (
    ("rpk profile clear", "use only flags, environment variables and redpanda.yaml"),
    ("rpk profile clear && rpk profile use -", "clear the selection, then restore it"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command() -> None:
    """Deselect the current profile without deleting it."""
    run = current()
    file = open_file(run)
    if file.exists and file.current_profile:
        file.data["previous_profile"] = file.current_profile
        file.data["current_profile"] = ""
        file.save()
    run.out.done("No profile is selected.", silent=True)
