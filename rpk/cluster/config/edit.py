"""`rpk cluster config edit`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.config import properties
from rpk.cluster.config.retention import confirm_retention
from rpk.config.run import current
from rpk.system import editor

EXAMPLES = (
    ("rpk cluster config edit", "edit in $EDITOR and apply on exit"),
    ("EDITOR='code --wait' rpk cluster config edit --all", "use another editor and include tunables"),
)
OUTPUT = properties.CHANGE_OUTPUT
DRY_RUN = True
SOURCE = "the edited file"


def command(
    everything: Annotated[bool, Option("--all", help="Include tunable properties.")] = False,
) -> None:
    """Edit the properties in your editor.

    Opens the exported properties in VISUAL, EDITOR, nano or vi, and applies the changes when the editor
    exits.
    """
    from engine.config.list_edits import ITEM_KEYS, ListEdit

    run = current()
    with admin.connect(run) as client:
        schema = client.config.schema()
        current_values = client.config.values()
    text = properties.as_yaml(properties.exportable(current_values, schema, tunables=everything), schema)
    instead = "rpk cluster config set"
    with editor.edited(text, run.environment, no_input=run.options.no_input, instead=instead) as edited:
        if edited == text:
            run.out.done("No changes were made.", changes=[])
            return
        desired = properties.convert_types(properties.read_yaml(edited, SOURCE), schema, edited, SOURCE)
        with admin.connect(run) as client:
            overridden = client.config.values(defaults=False)
            upserts, removes = properties.difference(desired, current_values, schema, tunables=everything)
            removes = [name for name in removes if name in overridden]
            if not upserts and not removes:
                run.out.done("No changes were made.", changes=[])
                return
            # Items that others changed while the editor was open must survive.
            edits = [
                ListEdit.between(name, current_values.get(name), upserts.pop(name))
                for name in ITEM_KEYS
                if isinstance(upserts.get(name), list)
            ]
            confirm_retention(run, client, schema, upserts, removes, current_values)
            properties.apply_and_report(run, client, schema, upserts, removes, current_values, edits)
