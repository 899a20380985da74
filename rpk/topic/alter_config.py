"""`rpk topic alter-config`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.config_changes import changes, report
from rpk.client.kafka.data_loss import confirm_losses, topic_losses
from rpk.config.known_names import topic_configs, topic_settings
from rpk.config.parameters import NAMES
from rpk.config.run import current
from rpk.out.errors import RpkError, result_or_raise
from rpk.out.output import ITEM_FIELDS

EXAMPLES = (
    ("rpk topic alter-config orders --set retention.ms=3600000", "keep records for one hour"),
    ("rpk topic alter-config orders clicks --delete retention.ms", "revert to the cluster default"),
    ("rpk topic alter-config orders --set replication.factor=3", "change the replication factor online"),
    (
        "rpk topic alter-config orders --set cleanup.policy=compact --dry-run",
        "preview the old and new values",
    ),
)
OUTPUT = {
    **ITEM_FIELDS,
    "topic": "string, the topic name",
    "status": "string, OK or the error",
    "changes": "list of {key, old, new}",
}
COMPLETIONS = {
    "set_": topic_settings,
    "delete": topic_configs,
    "append": topic_settings,
    "subtract": topic_settings,
}


def command(
    topics: Annotated[list[str], Argument(help="Topic names.")],
    set_: Annotated[
        list[str] | None, Option("--set", "-s", metavar="KEY=VALUE", help="Set a config.")
    ] = None,
    delete: Annotated[
        list[str] | None,
        Option("--delete", "-d", metavar="KEY", help="Revert a config to its default."),
        NAMES,
    ] = None,
    append: Annotated[
        list[str] | None, Option("--append", metavar="KEY=VALUE", help="Append a value to a list config.")
    ] = None,
    subtract: Annotated[
        list[str] | None, Option("--subtract", metavar="KEY=VALUE", help="Remove a value from a list config.")
    ] = None,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the old and new values without applying them.")
    ] = False,
) -> None:
    """Change topic configs.

    Changes are incremental: other configs keep their values. With --dry-run the cluster validates the change, and
    rpk prints the old and new value of each key. If a change deletes records, as a shorter retention does, rpk
    states that first, and on a terminal asks for confirmation unless --yes is given.

    After a change of replication.factor, the brokers add or remove replicas in the background. Follow their
    progress with rpk cluster partitions move-status.
    """
    run = current()
    requested = changes(set_ or (), delete or (), append or (), subtract or (), names=topics)
    with connect(run) as client:
        from rpk.client.kafka.configs import TOPIC

        described = client.find_topics(topics)
        errors: dict[str, RpkError | None] = {
            name: topic for name, topic in described.items() if isinstance(topic, RpkError)
        }
        known = [name for name in described if name not in errors]
        before = client.configs.describe(TOPIC, known, synonyms=True)
        losses = {}
        for name, configs in before.items():
            topic, current_configs = (
                result_or_raise(described[name]),
                [] if isinstance(configs, RpkError) else configs,
            )
            losses[name] = topic_losses(client, topic, current_configs, requested)
            client.renew(run.timeout_s())
        if dry_run or any(losses.values()):
            errors.update(client.configs.alter(TOPIC, dict.fromkeys(known, requested), validate_only=True))
        valid = [name for name in known if errors.get(name) is None]
        statements = [f"topic {name}: {loss}" for name in valid for loss in losses.get(name, ())]
        confirm_losses(run.out, statements, dry_run=dry_run)
        if not dry_run:
            if statements:
                client.renew(run.timeout_s())  # the prompt may have outlasted the deadline
            errors.update(client.configs.alter(TOPIC, dict.fromkeys(valid, requested)))
    for line in dict.fromkeys(client.broker_warnings):
        run.out.notice(line)
    report(
        run.out, "topic", {name: errors.get(name) for name in described}, before, requested, dry_run=dry_run
    )
