"""`rpk profile print-globals`."""

from rpk.config import yaml_file
from rpk.config.keys import KEYS
from rpk.config.run import current
from rpk.profile.store import open_file

EXAMPLES = (
    ("rpk profile print-globals", "as YAML"),
    ("rpk profile print-globals --format json", "as JSON"),
)
OUTPUT = {
    "schema_version": "integer",
    "prompt": "string",
    "no_default_cluster": "boolean",
    "command_timeout": "string",
    "dial_timeout": "string",
    "request_timeout_overhead": "string",
    "retry_timeout": "string",
    "fetch_max_wait": "string",
    "kafka_protocol_request_client_id": "string",
}


def command() -> None:
    """Print the global settings of rpk.yaml, which apply unless a profile overrides them.

    Settings that the file omits are shown with their defaults.
    """
    run = current()
    file = open_file(run)
    _, values = file.globals_layer()
    shown: dict[str, object] = {
        key.path[1]: values.get(key.name, key.default) for key in KEYS if key.path[0] == "globals"
    }
    shown["no_default_cluster"] = shown["no_default_cluster"] == "true"
    shown.update({name: value for name, value in file.globals.items() if name not in shown})
    if run.out.structured:
        run.out.document(shown)
    else:
        run.out.raw(yaml_file.dump(shown))
