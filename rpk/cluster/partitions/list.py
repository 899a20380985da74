"""`rpk cluster partitions list`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.cluster.partitions.names import parse_topic
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster partitions list orders", "one topic"),
    ("rpk cluster partitions list --all --node-ids 1", "partitions with a replica on broker 1"),
)
OUTPUT = {
    "ns": "string",
    "topic": "string",
    "partition_id": "integer",
    "leader_id": "integer or null",
    "replicas": "list of {node_id, core}",
    "disabled": "boolean",
}


def command(
    topics: Annotated[list[str] | None, Argument(help="Topic names, or NAMESPACE/TOPIC.")] = None,
    everything: Annotated[bool, Option("--all", "-a", help="All topics.")] = False,
    disabled_only: Annotated[bool, Option("--disabled-only", help="Only disabled partitions.")] = False,
    partitions: Annotated[
        list[str] | None, Option("--partition", "-p", metavar="LIST", help="Only these partitions.")
    ] = None,
    nodes: Annotated[
        list[str] | None,
        Option(
            "--node-ids", "-n", metavar="LIST", help="Only partitions with a replica on all of these brokers."
        ),
    ] = None,
) -> None:
    """List partitions with leaders and replicas.

    Uses the Admin API. The leader is shown as `-` if a partition has none.
    """
    run = current()
    if not topics and not everything:
        raise UsageError("no topics specified", hint="specify topics, or use --all")
    selected = parse_numbers("--partition", partitions)
    on = parse_numbers("--node-ids", nodes)
    listed = []
    with admin.connect(run) as client:
        if everything:
            listed = client.partitions.all(disabled_only=disabled_only)
        else:
            for text in topics or ():
                listed += client.partitions.of_topic(*parse_topic(text), disabled_only=disabled_only)
    rows = []
    for each in sorted(listed, key=lambda row: (row["ns"], row["topic"], row["partition_id"])):
        replicas = each.get("replicas") or []
        if selected and each["partition_id"] not in selected:
            continue
        if on and not on <= {replica["node_id"] for replica in replicas}:
            continue
        shown = [f"{replica['node_id']}-{replica['core']}" for replica in replicas]
        rows.append({"leader_id": None, **each, "replica_core": shown})
    run.out.table(
        (
            Column("NAMESPACE", "ns"),
            Column("TOPIC", "topic"),
            Column("PARTITION", "partition_id"),
            Column("LEADER-ID", "leader_id"),
            Column("REPLICA-CORE", "replica_core"),
            Column("DISABLED", "disabled"),
        ),
        rows,
    )


def parse_numbers(flag: str, texts: list[str] | None) -> set[int]:
    """Parse the numbers of a repeatable, comma-separated flag."""
    tokens = comma_separated(texts)
    for word in tokens:
        if not word.isascii() or not word.isdigit():
            raise UsageError(f"{flag} {word}: not a number")
    return {int(word) for word in tokens}
