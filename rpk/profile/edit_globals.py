"""`rpk profile edit-globals`."""

from rpk.config import rpk_yaml
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.profile.editor import edited
from rpk.profile.store import open_file

EXAMPLES = (
    ("rpk profile edit-globals", "in your editor"),
    ("rpk profile set-globals command_timeout=30s", "one field without an editor"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command() -> None:
    """Edit the global settings as YAML in your editor (VISUAL, EDITOR, or else nano or vi)."""
    run = current()
    file = open_file(run)
    with edited(run, file.globals) as content:
        if content is None:
            run.out.done("The globals are unchanged.")
            return
        rpk_yaml.settings_of({"globals": content}, file.path)
        rpk_yaml.warn_unknown(content, rpk_yaml.SCHEMA["globals"], file.path, "globals.", run.out.warning)
        file.data["globals"] = content
        file.save()
    run.out.done("Saved the globals.")
