"""`rpk cluster loggers set`."""

from typing import Annotated, TypeAlias

from typer import Argument, Option

from rpk.client import admin
from rpk.client.members import Member, call_members, incomplete_error
from rpk.cluster.loggers import levels as loggers
from rpk.config.flag_values import duration_option
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import ItemResult
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster loggers set kafka --level debug", "every broker logs each request for five minutes"),
    ("rpk cluster loggers set raft,storage -l trace -e 30 --node-id 1", "two loggers of one broker"),
    ("rpk cluster loggers set --level warn --expiry-seconds 0", "all loggers, without expiry"),
)
OUTPUT = {
    **loggers.OUTPUT,
    "level": "string, or null if the level was not changed",
    "seconds_left": "integer or null, seconds until the previous level is restored; 0 for never",
    "ok": "boolean",
    "error": "object or null",
}
DRY_RUN = True
LEVELS = ("error", "warn", "info", "debug", "trace")

Names: TypeAlias = Annotated[
    list[str] | None, Argument(metavar="[LOGGER...]", help="Logger names; defaults to all loggers.")
]
Level: TypeAlias = Annotated[str, Option("--level", "-l", help="error, warn, info, debug or trace.")]
ExpirySeconds: TypeAlias = Annotated[
    int,
    Option(
        "--expiry-seconds",
        "-e",
        metavar="DURATION",
        parser=duration_option("--expiry-seconds", "s", minimum=0),
        help="Time until the previous level is restored; 0 for never.",
    ),
]


def command(
    names: Names = None,
    level: Level = "debug",
    expiry_seconds: ExpirySeconds = 300,
    node_id: Annotated[int, Option("--node-id", help="Only this broker; -1 for all brokers.")] = loggers.ALL,
) -> None:
    """Change the log levels of running brokers temporarily.

    List the logger names with rpk cluster loggers list. Changes do not survive a restart. If a broker does
    not respond, the others are changed and the command fails.
    """
    run = current()
    selected = parse_logger_names(names, level)
    with admin.connect(run) as client:
        by_broker, errors = call_members(
            loggers.select_brokers(client, node_id),
            lambda member: set_levels(client, member, selected, level, expiry_seconds),
        )
    if not by_broker:
        raise next(iter(errors.values()))
    results = [each for its_results in by_broker.values() for each in its_results]
    columns = (*loggers.COLUMNS, Column("SECONDS-LEFT", "seconds_left"), Column("STATUS", "status"))
    run.out.results("logger", results, columns)
    if errors:
        raise incomplete_error("the log levels of some brokers were not changed", errors)


def parse_logger_names(names: list[str] | None, level: str) -> list[str]:
    """Return the logger names, or [] for all. Raises UsageError for an unknown level, or a level among the names."""
    if level not in LEVELS:
        raise UsageError(f"invalid --level {level}", hint=f"use one of {', '.join(LEVELS)}")
    selected = comma_separated(names)
    for word in selected:
        if word in LEVELS:
            raise UsageError(f"{word} is a level, not a logger", hint=f"use --level {word}")
    return [] if "all" in selected else selected


def set_levels(
    client: admin.AdminClient, member: Member, names: list[str], level: str, expiry_seconds: int
) -> list[ItemResult]:
    """Set the level of these loggers of one broker, or of all its loggers without names."""
    logger_names = names or [each["name"] for each in client.brokers.loggers(member.address)]
    results = []
    for name in logger_names:
        error, response = None, None
        try:
            response = client.brokers.set_log_level(member.address, name, level, expiry_seconds)
        except RpkError as failure:
            error = failure
        unchanged = {"new_level": None, "expiration": None}
        outcome = unchanged if error else response or {"new_level": level, "expiration": expiry_seconds}
        fields = {"node_id": member.node_id, "level": outcome["new_level"]}
        results.append(ItemResult(name, error, **fields, seconds_left=outcome["expiration"]))
    return results
