"""`rpk profile print`."""

from rpk.config import yaml_file
from rpk.config.redact import without_secrets
from rpk.config.run import current
from rpk.profile.store import ProfileName, named_or_selected, open_file

EXAMPLES = (
    ("rpk profile print", "the selected profile"),
    ("rpk profile print staging --format json", "a named profile, as JSON"),
)
OUTPUT = {
    "schema_version": "integer",
    "name": "string",
    "description": "string",
    "prompt": "string",
    "from_cloud": "boolean",
    "kafka_api": "object",
    "admin_api": "object",
    "schema_registry": "object",
}

EMPTY: dict[str, object] = {
    "name": "",
    "description": "",
    "prompt": "",
    "from_cloud": False,
    "kafka_api": {},
    "admin_api": {},
    "schema_registry": {},
}
"""Fields that are always shown, so that a script finds them."""


def command(
    name: ProfileName = None,
) -> None:
    """Print a profile as YAML, without its password."""
    run = current()
    file = open_file(run, must_exist=True)
    shown = without_secrets({**EMPTY, **named_or_selected(run, file, name)})
    if run.out.structured:
        run.out.document(shown)
    else:
        run.out.raw(yaml_file.dump(shown))
