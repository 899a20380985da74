"""`rpk group list`."""

from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.client.kafka.client import connect
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import Column

if TYPE_CHECKING:
    from collections.abc import Iterable

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupListing

EXAMPLES = (
    ("rpk group list", "list all groups with their coordinators"),
    ("rpk group list --states Empty,Dead", "list the groups without members"),
    ("rpk group list --topic orders", "list the groups that read a topic, with their lag on it"),
    ("while rpk group list --topic orders; do sleep 5; done", "watch the lag until Ctrl-C"),
)
OUTPUT = {
    "broker": "integer",
    "group": "string",
    "state": "string",
    "protocol_type": "string",
    "type": "string",
    "lag": "integer, null if unknown; only with --topic",
}
STATES = (
    "Unknown", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady",
)  # fmt: skip
COLUMNS = (
    Column("BROKER", "broker"),
    Column("GROUP", "group"),
    Column("STATE", "state"),
    Column("PROTOCOL-TYPE", "protocol_type", wide=True),
    Column("TYPE", "type", wide=True),
)
LAG = Column("LAG", "lag")


def command(
    states: Annotated[
        list[str] | None, Option("--states", "-s", metavar="LIST", help="List only groups in these states.")
    ] = None,
    topic: Annotated[
        str | None,
        Option(
            "--topic", metavar="NAME", help="List only groups that read this topic, with their lag on it."
        ),
    ] = None,
) -> None:
    """List groups.

    Queries every broker for the groups that it coordinates. If a broker does not respond, the other brokers' groups
    are listed and the command fails.

    A group reads a topic if a member subscribes to it, or the group has committed offsets for it. The lag is that of
    rpk group describe -t. If a partition is unavailable, the lag is a dash and the command fails.
    """
    run = current()
    selected = parse_states(states or [])
    unchecked: dict[str, RpkError] = {}
    with connect(run) as client:
        from rpk.client.kafka.leaders import NO_COORDINATOR

        if topic is not None:
            client.named_topics([topic])  # a misspelt name must not look like a topic that nobody reads
        listings, errors = client.groups.list(states=selected)
        brokers = len(client.brokers())
        if errors and len(errors.keys() - {NO_COORDINATOR}) == brokers:
            raise next(iter(errors.values()))
        if topic is None:
            rows = [_row(each) for each in listings]
        else:
            client.renew(run.timeout_s())  # listing may have waited for a dead broker
            rows, unchecked = _readers(client, listings, topic)
    run.out.table(COLUMNS if topic is None else (*COLUMNS, LAG), rows)
    if errors:
        results = [
            ItemResult(f"broker {node}" if node != NO_COORDINATOR else error.message, error)
            for node, error in errors.items()
        ]
        failure = items_failed("broker", results, brokers)
        failure.cause = "; ".join(f"{each.name}: {each.status}" for each in results)
        raise failure
    if unchecked:
        name, error = next(iter(unchecked.items()))
        others = f" and {len(unchecked) - 1} more" if len(unchecked) > 1 else ""
        raise OperationFailed(
            f"the lag on topic {topic} is unknown for group {name}{others}",
            cause=str(error.as_json()["message"]),
            hint=error.fix or "check for down brokers with rpk cluster health",
        )


def _row(listing: GroupListing) -> dict[str, object]:
    return {
        "broker": listing.broker,
        "group": listing.name,
        "state": listing.state,
        "protocol_type": listing.protocol_type,
        "type": listing.type,
    }


def _readers(
    client: KafkaClient, listings: Iterable[GroupListing], topic: str
) -> tuple[list[dict[str, object]], dict[str, RpkError]]:
    """Return the rows of the groups that read the topic, and the error of each group whose lag is unknown."""
    from rpk.group.lag import readers_of

    by_name = {each.name: each for each in listings}  # two brokers list a group while it moves
    readers, errors = readers_of(client, list(by_name), topic)
    rows = []
    for group, result in readers:
        lag = None
        if isinstance(result, RpkError):
            errors[group.name] = result
        elif failed := next((each for each in result if each.error), None):
            errors[group.name] = failed.unavailable or OperationFailed(
                f"cannot read the offsets of {topic}/{failed.partition}", cause=failed.error
            )
        elif result and all(each.lag is not None for each in result):
            lag = sum(each.lag or 0 for each in result)
        rows.append({**_row(by_name[group.name]), "lag": lag})
    return rows, errors


def parse_states(texts: list[str]) -> list[str]:
    """Convert state names such as `empty,stable` to the protocol's capitalization. Raises UsageError for an
    unknown one.
    """
    known = {state.lower(): state for state in STATES}
    names = comma_separated(texts)
    for word in names:
        if word.lower() not in known:
            raise UsageError(f"--states: unknown state {word!r}", hint=f"use one of {', '.join(STATES[1:])}")
    return [known[word.lower()] for word in names]
