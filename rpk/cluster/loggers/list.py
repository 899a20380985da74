"""`rpk cluster loggers list`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.client.members import call_members, incomplete_error
from rpk.cluster.loggers import levels as loggers
from rpk.config.run import current

EXAMPLES = (
    ("rpk cluster loggers list", "the loggers of every broker, with their levels"),
    ("rpk cluster loggers list --node-id 1", "the loggers of one broker"),
)
OUTPUT = {key: loggers.OUTPUT[key] for key in ("node_id", "name", "level")}


def command(
    node_id: Annotated[int, Option("--node-id", help="Only this broker; -1 for all brokers.")] = loggers.ALL,
) -> None:
    """List the loggers of the brokers, with their levels.

    If a broker does not respond, the loggers of the others are listed and the command fails.
    """
    run = current()
    with admin.connect(run) as client:
        by_broker, errors = call_members(
            loggers.select_brokers(client, node_id),
            lambda member: client.brokers.loggers(member.address, levels=True),
        )
    if not by_broker:
        raise next(iter(errors.values()))
    rows = [{"node_id": node, **each} for node, listed in by_broker.items() for each in listed]
    run.out.table(loggers.COLUMNS, rows)
    if errors:
        raise incomplete_error("the list is incomplete", errors)
