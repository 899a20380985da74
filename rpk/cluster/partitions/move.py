"""`rpk cluster partitions move`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.client.admin import AdminClient, Json
from rpk.cluster.partitions import move_progress
from rpk.cluster.partitions.names import parse_partition
from rpk.config.run import current
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import ITEM_FIELDS, ItemResult, Output
from rpk.out.tables import ADDED, REMOVED, Column

EXAMPLES = (
    ("rpk cluster partitions move orders -p 0:2,1,0", "partition 0 of orders to brokers 2, 1 and 0"),
    ("rpk cluster partitions move -p orders/0:0,1,2 -p bills/4:1,2,0", "several topics at once"),
)
OUTPUT = {
    **ITEM_FIELDS,
    "ns": "string",
    "topic": "string",
    "partition_id": "integer",
    "old_replicas": "list of integers",
    "new_replicas": "list of integers",
}
DRY_RUN = True


def command(
    topics: Annotated[
        list[str] | None, Argument(help="Topics for partitions that are given without one.")
    ] = None,
    partitions: Annotated[
        list[str] | None,
        Option(
            "--partition",
            "-p",
            metavar="[[NS/]TOPIC/]P:NODE[-CORE],...",
            help="Partition and its new replicas.",
        ),
    ] = None,
    wait: Annotated[bool, Option("--wait", "-w", help="Wait until the replicas have moved.")] = False,
) -> None:
    """Move replicas to other brokers.

    The first broker becomes the preferred leader. Listing more or fewer brokers changes the partition's
    replica count; for a whole topic, use rpk topic alter-config --set replication.factor. The command returns
    once the moves have started; check progress with move-status. With --wait, it returns when they complete
    or --timeout expires.
    """
    run = current()
    if not partitions:
        raise UsageError("missing --partition", hint="-p orders/0:1,2,3")
    moves = [move for text in partitions for move in _moves(text, topics or [])]
    results = []
    with admin.connect(run) as client:
        for (namespace, topic, partition), nodes in moves:
            old: list[Json] = []
            error: RpkError | None = None
            try:
                old = start_move(client, (namespace, topic, partition), nodes)
            except RpkError as failure:
                error = failure
            results.append(
                ItemResult(
                    f"{namespace}/{topic}/{partition}",
                    error,
                    ns=namespace,
                    topic=topic,
                    partition_id=partition,
                    **_replica_fields(run.out, old, nodes),
                )
            )
    if wait and not run.options.dry_run:
        started = [(move, result) for move, result in zip(moves, results, strict=True) if result.ok]
        errors = move_progress.wait(run, dict(move for move, _ in started))
        for (where, _), result in started:
            result.error = errors.get(where)
    run.out.results(
        "partition",
        results,
        (
            Column("NAMESPACE", "ns"),
            Column("TOPIC", "topic"),
            Column("PARTITION", "partition_id"),
            Column("OLD-REPLICAS", "old_replicas", diff=REMOVED),
            Column("NEW-REPLICAS", "new_replicas", diff=ADDED),
            *(() if run.out.compatible else (Column("STATUS", "status"),)),
        ),
    )


def _replica_fields(out: Output, old: list[Json], nodes: list[int]) -> dict[str, object]:
    """Return the old and new replicas as node ids or, with RPK_COMPAT, as {node_id, core} objects (`[0-0,
    1-0]` in tables).
    """
    if not out.compatible:
        return {"old_replicas": [each["node_id"] for each in old], "new_replicas": nodes}
    fields = {"old_replicas": old, "new_replicas": _replicas(nodes)}
    if out.format in ("json", "yaml"):
        return dict(fields)
    return {
        name: "[" + ", ".join(f"{each['node_id']}-{each['core']}" for each in replicas) + "]"
        for name, replicas in fields.items()
    }


def _replicas(nodes: list[int]) -> list[Json]:
    return [{"node_id": node, "core": 0} for node in nodes]


def _moves(text: str, topics: list[str]) -> list[tuple[tuple[str, str, int], list[int]]]:
    """Parse one --partition value. A bare partition number applies to every topic."""
    if "/" in text or not topics:
        return [parse(text, topics)]
    return [parse(text, [topic]) for topic in dict.fromkeys(topics)]


def start_move(client: AdminClient, ntp: tuple[str, str, int], nodes: list[int]) -> list[Json]:
    """Start one move and return the previous replicas. Raises RpkError."""
    old = client.partitions.replicas(ntp)
    client.partitions.move(ntp, nodes)
    return old


def parse(text: str, topics: list[str]) -> tuple[tuple[str, str, int], list[int]]:
    """Parse `[[ns/]topic/]P:node[-core],…` into a partition and its new brokers."""
    before, colon, after = text.rpartition(":")
    tokens = [word.strip().partition("-")[0] for word in after.split(",")]
    if not colon or not all(word.isascii() and word.isdigit() for word in tokens):
        raise UsageError(f"{text}: expected PARTITION:NODE,NODE,...", hint="for example orders/0:1,2,3")
    return parse_partition(before, topics), [int(word) for word in tokens]
