"""`rpk cluster config set`."""

from collections.abc import Sequence
from typing import Annotated

from typer import Argument

from rpk.client import admin
from rpk.cluster.config import properties
from rpk.cluster.config.retention import confirm_retention
from rpk.config.known_names import cluster_properties
from rpk.config.parameters import VERBATIM
from rpk.config.run import current
from rpk.out.errors import UsageError

EXAMPLES = (
    ("rpk cluster config set default_topic_replications 3", "one property"),
    ("rpk cluster config set log_retention_ms=86400000 superusers='[admin]'", "several properties"),
)
OUTPUT = properties.CHANGE_OUTPUT
COMPLETIONS = {"words": cluster_properties}
DRY_RUN = True


def command(
    words: Annotated[
        list[str],
        Argument(metavar="PROPERTY VALUE | PROPERTY=VALUE...", help="Properties and their values."),
        VERBATIM,
    ],
) -> None:
    """Set one or more properties.

    An empty value resets a property to its default (a string property becomes empty), and `null` unsets a
    nullable property. Write lists as a,b or as YAML, durations as 7d and sizes as 1GiB. The update is atomic.
    rpk validates the names and the cluster validates the values. On a terminal, a change that deletes records,
    such as a shorter log_retention_ms, needs confirmation or --yes.
    """
    run = current()
    pairs = parse_pairs(words)
    with admin.connect(run) as client:
        known = client.config.schema()
        names = properties.aliases(known)
        upserts: dict[str, object] = {}
        removes: list[str] = []
        for name, text in pairs:
            if name not in names:
                raise properties.unknown_property_error(name, list(names))
            value, reset = properties.parse(known[names[name]], name, text)
            if reset:
                removes.append(names[name])
            else:
                upserts[names[name]] = value
        before = client.config.values()
        removes = [name for name in removes if name in before]
        confirm_retention(run, client, known, upserts, removes, before)
        properties.apply_and_report(run, client, known, upserts, removes, before)


def parse_pairs(args: Sequence[str]) -> list[tuple[str, str]]:
    """Parse `KEY VALUE` or `KEY=VALUE…` arguments into pairs."""
    if len(args) == 2 and "=" not in args[0]:
        return [(args[0], args[1])]
    pairs = []
    for arg in args:
        name, equals, text = arg.partition("=")
        if not equals or not name:
            raise UsageError(
                f"{arg}: expected PROPERTY=VALUE",
                hint="to set one property, run rpk cluster config set PROPERTY VALUE",
            )
        pairs.append((name, text))
    return pairs
