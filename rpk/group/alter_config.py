"""`rpk group alter-config`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.config_changes import changes, report
from rpk.config.known_names import group_configs, group_settings
from rpk.config.parameters import NAMES
from rpk.config.run import current
from rpk.out.output import ITEM_FIELDS

EXAMPLES = (
    (
        "rpk group alter-config billing --set consumer.session.timeout.ms=10000",
        "detect failed members sooner",
    ),
    (
        "rpk group alter-config billing audit --delete consumer.session.timeout.ms",
        "revert to the cluster default",
    ),
    (
        "rpk group alter-config billing --set consumer.heartbeat.interval.ms=1000 --dry-run",
        "preview the old and new values",
    ),
)
OUTPUT = {
    **ITEM_FIELDS,
    "group": "string, the group name",
    "status": "string, OK or the error",
    "changes": "list of {key, old, new}",
}
COMPLETIONS = {"set_": group_settings, "delete": group_configs}


def command(
    groups: Annotated[list[str], Argument(help="Group names; the groups need not exist yet.")],
    set_: Annotated[
        list[str] | None, Option("--set", "-s", metavar="KEY=VALUE", help="Set a config.")
    ] = None,
    delete: Annotated[
        list[str] | None,
        Option("--delete", "-d", metavar="KEY", help="Revert a config to the cluster default."),
        NAMES,
    ] = None,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the old and new values without applying them.")
    ] = False,
) -> None:
    """Change group configs.

    Other configs keep their values. The consumer.* configs apply to groups that use group.protocol=consumer, and
    the share.* configs to share groups. Members of classic groups set their own timeouts. Show the current values
    with rpk group describe-config.
    """
    run = current()
    requested = changes(set_ or (), delete or (), (), (), names=groups)
    names = list(dict.fromkeys(groups))
    with connect(run) as client:
        from rpk.client.kafka.configs import GROUP

        before = client.configs.describe(GROUP, names)
        errors = client.configs.alter(GROUP, dict.fromkeys(names, requested), validate_only=dry_run)
    report(run.out, "group", {name: errors.get(name) for name in names}, before, requested, dry_run=dry_run)
