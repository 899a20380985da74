"""`rpk cluster logdirs describe`."""

from collections.abc import Mapping, Sequence
from typing import Annotated

from typer import Option

from rpk.client.kafka.client import KafkaClient, connect
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.config.shared_flags import HumanReadable
from rpk.out.errors import ItemsFailed, NotFound, UsageError
from rpk.out.sizes import human_size
from rpk.out.tables import Column, Table

EXAMPLES = (
    ("rpk cluster logdirs describe", "every replica on every broker"),
    ("rpk cluster logdirs describe --aggregate-into topic --sort-by-size -H", "the largest topics first"),
)
OUTPUT = {
    "broker": "integer",
    "dir": "string",
    "topic": "string",
    "partition": "integer",
    "size_bytes": "integer",
    "error": "string or null",
}
LEVELS = ("broker", "dir", "topic", "partition")
HEADERS = {"broker": "BROKER", "dir": "DIR", "topic": "TOPIC", "partition": "PARTITION"}


def command(
    broker: Annotated[int, Option("--broker", "-b", help="Only this broker; -1 for all brokers.")] = -1,
    topics: Annotated[list[str] | None, Option("--topics", metavar="LIST", help="Only these topics.")] = None,
    aggregate_into: Annotated[
        str | None, Option("--aggregate-into", help="Aggregate by broker, dir, topic or partition.")
    ] = None,
    sort_by_size: Annotated[bool, Option("--sort-by-size", help="Sort by size, largest first.")] = False,
    human_readable: HumanReadable = False,
) -> None:
    """Show the disk usage of each replica.

    Queries every broker. An unreadable directory, or a broker that is down or does not respond, is shown as a row
    with an error, and the command fails.
    """
    run = current()
    compatible = run.out.compatible
    level = (aggregate_into or "partition").lower()
    if level not in LEVELS:
        raise UsageError(f"--aggregate-into {aggregate_into}: expected one of {', '.join(LEVELS)}")
    names = comma_separated(topics)
    with connect(run) as client:
        rows, hint = collect(client, broker, names)
    cause = next((f"broker {row['broker']}: {row['error']}" for row in rows if row["error"]), None)
    # Redpanda's rpk sums a topic for each broker and directory.
    group_by = ("topic",) if level == "topic" and not compatible else LEVELS[: LEVELS.index(level) + 1]
    rows = aggregate(rows, group_by)
    if sort_by_size:
        rows.sort(key=lambda row: -int(str(row["size_bytes"])))
    columns = [
        Column(HEADERS[name], name) for name in group_by if compatible or any(name in row for row in rows)
    ]
    columns.append(Column("SIZE", "size"))
    if any(row["error"] for row in rows):
        columns.append(Column("ERROR", "error"))
    shown = [
        {**row, "size": human_size(int(str(row["size_bytes"]))) if human_readable else row["size_bytes"]}
        for row in rows
    ]
    run.out.emit([_redpanda_shape(row) for row in rows] if compatible else rows, Table(columns, shown))
    if failed := [row for row in rows if row["error"]]:
        raise ItemsFailed(f"{len(failed)} log directories could not be read", cause=cause, hint=hint)


def _redpanda_shape(row: Mapping[str, object]) -> dict[str, object]:
    return {**{key: value for key, value in row.items() if value is not None}, "size": row["size_bytes"]}


def collect(
    client: KafkaClient, broker: int, names: Sequence[str]
) -> tuple[list[dict[str, object]], str | None]:
    """Return a row per replica and the first error's hint. Raises NotFound for an unknown broker or topic."""
    topics = client.named_topics(names) if names else client.metadata().topics
    requested = {topic.name: [each.index for each in topic.partitions] for topic in topics} if names else None
    with_replicas = {node for topic in topics for each in topic.partitions for node in each.replicas}
    if broker >= 0 and broker not in {*client.brokers(), *with_replicas}:
        raise NotFound(f"broker {broker} does not exist", hint="list the brokers with rpk cluster info -b")
    directories = []
    if broker < 0 or broker in client.brokers():
        directories = client.log_dirs.describe(brokers=[broker] if broker >= 0 else None, topics=requested)
    # Metadata omits a broker that is down, but still lists its replicas.
    down = with_replicas - {*client.brokers(), *(each.broker for each in directories)}
    rows: list[dict[str, object]] = []
    hint = None
    for directory in directories:
        location: dict[str, object] = {"broker": directory.broker, "dir": directory.directory}
        if directory.error is not None:
            hint = hint or directory.error.hint
            error = directory.error.cause or directory.error.message
            rows.append({**location, "size_bytes": 0, "error": error})
        rows += [
            {
                **location,
                "topic": each.topic,
                "partition": each.partition,
                "size_bytes": each.size_bytes,
                "error": None,
            }
            for each in sorted(directory.replicas, key=lambda each: (each.topic, each.partition))
        ]
    for node in sorted(down):
        if broker < 0 or broker == node:
            hint = hint or "check its state with rpk cluster health"
            rows.append({"broker": node, "dir": "", "size_bytes": 0, "error": "the broker is down"})
    return rows, hint


def aggregate(rows: Sequence[Mapping[str, object]], group_by: Sequence[str]) -> list[dict[str, object]]:
    """Sum the sizes, grouped by the `group_by` columns. Errors remain separate rows."""
    sums: dict[tuple[object, ...], dict[str, object]] = {}
    for row in rows:
        columns = {name: row[name] for name in group_by if name in row}
        key = (*columns.items(), row["error"])
        entry = sums.setdefault(key, {**columns, "size_bytes": 0, "error": row["error"]})
        entry["size_bytes"] = int(str(entry["size_bytes"])) + int(str(row["size_bytes"]))
    return list(sums.values())
