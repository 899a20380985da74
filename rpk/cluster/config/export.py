"""`rpk cluster config export`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.config import properties
from rpk.config.run import current
from rpk.system import files

EXAMPLES = (
    ("rpk cluster config export -f cluster.yaml", "write a file with a comment above each property"),
    ("rpk cluster config export --all", "print to stdout, including tunables"),
)
OUTPUT = {"file": "string or null", "properties": "object"}


def command(
    filename: Annotated[str, Option("--filename", "-f", metavar="FILE", help="Output file.")] = "",
    everything: Annotated[bool, Option("--all", help="Include tunable properties.")] = False,
) -> None:
    """Write all properties to a YAML file.

    Without -f, prints to stdout. The cluster ID and deprecated properties are omitted. Secrets are written as
    [secret], which import ignores. So are credentials in URLs, for which import keeps the stored ones.
    """
    run = current()
    with admin.connect(run) as client:
        schema = client.config.schema()
        current_values = properties.exportable(client.config.values(), schema, tunables=everything)
    text = properties.as_yaml(current_values, schema)
    if not filename:
        run.out.raw(text)
        return
    files.update_text(filename, text)
    run.out.done(f"Wrote configuration to file {filename!r}.", file=filename, properties=current_values)
