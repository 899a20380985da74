"""`rpk group describe-config`."""

from typing import Annotated

from typer import Argument

from rpk.client.kafka.client import connect
from rpk.config.run import current
from rpk.out.errors import RpkError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk group describe-config billing", "show each config and its source"),
    ("rpk group describe-config billing audit --format json", "for scripts"),
)
OUTPUT = {
    "group": "string, the group name",
    "key": "string",
    "value": "string or null",
    "source": "string, DYNAMIC_GROUP_CONFIG if set on the group",
}


def command(
    groups: Annotated[list[str], Argument(help="Group names; the groups need not exist yet.")],
) -> None:
    """Show group configs.

    A config that is not set on the group has the cluster default. Change configs with rpk group alter-config.
    """
    run = current()
    with connect(run) as client:
        from rpk.client.kafka.configs import GROUP

        results = client.configs.describe(GROUP, list(dict.fromkeys(groups)))
    rows = [
        {"group": name, "key": config.name, "value": config.value, "source": config.source}
        for name, configs in results.items()
        if not isinstance(configs, RpkError)
        for config in configs
    ]
    columns = (
        Column("GROUP", "group"),
        Column("KEY", "key"),
        Column("VALUE", "value"),
        Column("SOURCE", "source"),
    )
    errors = {name: each for name, each in results.items() if isinstance(each, RpkError)}
    if len(errors) == len(results) == 1:
        raise next(iter(errors.values()))
    run.out.table(columns, rows)
    if errors:
        raise items_failed("group", [ItemResult(name, error) for name, error in errors.items()], len(results))
