"""`rpk cluster config import`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.config import properties
from rpk.cluster.config.retention import confirm_retention
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.system import files

EXAMPLES = (
    ("rpk cluster config import -f cluster.yaml", "apply an edited export"),
    ("rpk cluster config import -f cluster.yaml --all", "also reset tunables that are missing from the file"),
)
OUTPUT = properties.CHANGE_OUTPUT
DRY_RUN = True


def command(
    filename: Annotated[
        str,
        Option(
            "--filename", "-f", metavar="FILE", help="YAML file in the format of rpk cluster config export."
        ),
    ] = "",
    everything: Annotated[bool, Option("--all", help="Include tunable properties.")] = False,
) -> None:
    """Import properties from a YAML file.

    Properties missing from the file are reset to their defaults (tunables only with --all). The cluster ID
    and secrets shown as [secret] are ignored. Exits 0 if there are no changes.
    """
    run = current()
    if not filename:
        raise UsageError("missing --filename", hint="rpk cluster config import -f FILE")
    text = files.read_required(filename)
    desired = properties.read_yaml(text, filename)
    with admin.connect(run) as client:
        schema = client.config.schema()
        desired = properties.convert_types(desired, schema, text, filename)
        current_values = client.config.values()
        overridden = client.config.values(defaults=False)
        upserts, removes = properties.difference(
            desired, current_values, schema, tunables=everything, exported=properties.exported_unknown(text)
        )
        removes = [name for name in removes if name in overridden]
        if not upserts and not removes:
            run.out.done("No changes were made.", changes=[])
            return
        confirm_retention(run, client, schema, upserts, removes, current_values)
        properties.apply_and_report(run, client, schema, upserts, removes, current_values)
