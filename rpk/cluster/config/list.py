"""`rpk cluster config list`."""

import re
from collections.abc import Mapping
from typing import Annotated

from typer import Option

from engine.config.url_credentials import mask_setting
from rpk.client import admin
from rpk.cluster.config import properties
from rpk.cluster.loggers import levels as loggers
from rpk.config.redact import without_secrets
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.output import Output
from rpk.out.tables import Column, Table

EXAMPLES = (
    ("rpk cluster config list", "all properties except tunables"),
    (
        "rpk cluster config list --filter retention --all",
        'properties that match "retention", including tunables',
    ),
)
OUTPUT = {
    "name": "string",
    "value": "any",
    "type": "string",
    "visibility": "string",
    "needs_restart": "boolean",
    "description": "string",
}


def command(
    word: Annotated[
        str, Option("--filter", metavar="REGEX", help="Only names that match this regular expression.")
    ] = "",
    everything: Annotated[bool, Option("--all", help="Include tunable properties.")] = False,
    node_id: Annotated[
        int | None, Option("--node-id", min=0, help="List the broker's node properties instead.")
    ] = None,
) -> None:
    """List the properties.

    Shows the name, value, type and description of each property. Deprecated properties are omitted.
    """
    run = current()
    try:
        pattern = re.compile(word)
    except re.error as error:
        raise UsageError(f"--filter {word} is not a valid regular expression", cause=str(error)) from error
    with admin.connect(run) as client:
        if node_id is not None:
            (broker,) = loggers.select_brokers(client, node_id)
            settings = client.brokers.node_config(broker.address)
            _print_values(run.out, without_secrets(settings), pattern)
            return
        schema = client.config.schema()
        current_values = {name: mask_setting(value) for name, value in client.config.values().items()}
    if run.out.compatible:
        _print_values(run.out, current_values, pattern)
        return
    rows = [
        {
            "name": name,
            "value": value,
            "type": schema.get(name, {}).get("type", "unknown"),
            "visibility": schema.get(name, {}).get("visibility", "unknown"),
            "needs_restart": bool(schema.get(name, {}).get("needs_restart")),
            "description": schema.get(name, {}).get("description", ""),
        }
        for name, value in properties.exportable(current_values, schema, tunables=everything).items()
        if pattern.search(name)
    ]
    run.out.table(
        (
            Column("PROPERTY", "name"),
            Column("VALUE", "value"),
            Column("TYPE", "type", wide=True),
            Column("NEEDS-RESTART", "needs_restart", wide=True),
            Column("DESCRIPTION", "description"),
        ),
        rows,
    )


def _print_values(out: Output, values: Mapping[str, object], pattern: re.Pattern[str]) -> None:
    """Print only the names and values of the matching properties; in JSON, as one object."""
    matches = {name: values[name] for name in sorted(values) if pattern.search(name)}
    rows = [{"name": name, "value": value} for name, value in matches.items()]
    out.emit(matches, Table((Column("PROPERTY", "name"), Column("VALUE", "value")), rows))
