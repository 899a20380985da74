"""`rpk cluster partitions move-status`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.cluster.partitions.blockers import query_blockers
from rpk.cluster.partitions.list import parse_numbers
from rpk.cluster.partitions.names import parse_topic
from rpk.config.run import current
from rpk.config.shared_flags import HumanReadable
from rpk.out.errors import UsageError
from rpk.out.sizes import human_size
from rpk.out.tables import Column, Table

EXAMPLES = (
    ("rpk cluster partitions move-status", "every partition that is being moved"),
    ("rpk cluster partitions move-status orders -H", "one topic, human-readable sizes"),
)
OUTPUT = {
    "ns": "string",
    "topic": "string",
    "partition": "integer",
    "moving_from": "list of integers",
    "moving_to": "list of integers",
    "completion_percent": "integer",
    "partition_size": "integer",
    "bytes_moved": "integer",
    "bytes_left_to_move": "integer",
}


def command(
    topics: Annotated[list[str] | None, Argument(help="Topic names, or NAMESPACE/TOPIC.")] = None,
    print_all: Annotated[bool, Option("--print-all", "-a", hidden=True)] = False,
    human_readable: HumanReadable = False,
    partitions: Annotated[
        list[str] | None, Option("--partition", "-p", metavar="LIST", help="Only these partitions.")
    ] = None,
) -> None:
    """Show the progress of partition moves.

    If no moves are in progress, prints a notice on stderr and an empty table, and exits 0.
    """
    run = current()
    if print_all:
        run.out.no_effect("--print-all", "reconciliation statuses are not reported")
    if partitions and not topics:
        raise UsageError("--partition requires a topic")
    selected, named = parse_numbers("--partition", partitions), {parse_topic(text) for text in topics or ()}
    with admin.connect(run) as client:
        reassignments = client.partitions.moves()
        for blocker in query_blockers(client) if reassignments else ():
            run.out.warning(blocker)
    rows = []
    for each in reassignments:
        if named and (each["ns"], each["topic"]) not in named:
            continue
        if selected and each["partition"] not in selected:
            continue
        size, moved = int(each["partition_size"]), int(each["bytes_moved"])
        shown = human_size if human_readable else int
        rows.append(
            {
                "ns": each["ns"],
                "topic": each["topic"],
                "partition": each["partition"],
                "moving_from": [replica["node_id"] for replica in each.get("previous_replicas") or ()],
                "moving_to": [replica["node_id"] for replica in each.get("current_replicas") or ()],
                "completion_percent": 100 * moved // size if size else 0,
                "partition_size": size,
                "bytes_moved": moved,
                "bytes_left_to_move": int(each["bytes_left_to_move"]),
                "_name": f"{each['ns']}/{each['topic']}",
                "_size": shown(size),
                "_moved": shown(moved),
                "_left": shown(int(each["bytes_left_to_move"])),
            }
        )
    if not rows:
        run.out.notice("there are no ongoing partition movements")
    columns = (
        Column("NAMESPACE-TOPIC", "_name"),
        Column("PARTITION", "partition"),
        Column("MOVING-FROM", "moving_from"),
        Column("MOVING-TO", "moving_to"),
        Column("COMPLETION-%", "completion_percent"),
        Column("PARTITION-SIZE", "_size"),
        Column("BYTES-MOVED", "_moved"),
        Column("BYTES-REMAINING", "_left"),
    )
    data = [{key: value for key, value in row.items() if not key.startswith("_")} for row in rows]
    table = Table(columns, rows, title="PARTITION MOVEMENTS")
    if run.out.compatible:
        for item, row in zip(data, rows, strict=True):
            item.update(namespace_topic=row["_name"], bytes_remaining=row["bytes_left_to_move"])
    run.out.emit({"movements": data} if run.out.compatible else data, table)
