"""`rpk redpanda admin brokers decommission-status`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.client.admin import Json
from rpk.cluster.decommission import decommission_status
from rpk.cluster.partitions.blockers import query_blockers
from rpk.cluster.targets import BrokerOrHost, find_target, remaining_shards
from rpk.config.run import current
from rpk.config.shared_flags import HumanReadable
from rpk.out.sizes import human_size
from rpk.out.tables import Column, Table, Text, View

EXAMPLES = (
    ("rpk redpanda admin brokers decommission-status 4", "the partitions that remain to be moved"),
    ("rpk redpanda admin brokers decommission-status 4 -d -H", "include bytes moved and remaining"),
)
OUTPUT = {
    "finished": "boolean",
    "replicas_left": "integer",
    "allocation_failures": "list of strings",
    "disabled_partitions": "list of strings; these block the decommission until they are enabled",
    "partitions": "list of objects",
}


def command(
    broker: BrokerOrHost,
    detailed: Annotated[bool, Option("--detailed", "-d", help="Include bytes moved and remaining.")] = False,
    human_readable: HumanReadable = False,
) -> None:
    """Show the progress of a decommission.

    The decommission is complete when the broker has left the cluster. Disabled partitions cannot be moved:
    they are listed, and block the decommission until you run `rpk cluster partitions enable`.
    """
    run = current()
    with admin.connect(run) as client:
        brokers = client.brokers.all()
        target = find_target(brokers, broker)
        status = decommission_status(client, target)
        for blocker in () if status["finished"] else query_blockers(client):
            run.out.warning(blocker)
    if remaining := remaining_shards(brokers, target, leaving=True):
        run.out.warning(remaining)
    data = _redpanda_shape(status, detailed=detailed) if run.out.compatible else status
    if status["finished"]:
        name = target.title if target.host else f"Node {target.node}"
        run.out.document(data, Text(f"{name} is decommissioned successfully."))
        return
    shown = human_size if human_readable else int
    rows = []
    for each in status.get("partitions") or ():
        size, moved = int(each["partition_size"]), int(each["bytes_moved"])
        rows.append(
            {
                "name": f"{each['ns']}/{each['topic']}",
                "partition": each["partition"],
                "path": _path(each),
                "to": each["moving_to"]["node_id"],
                "percent": _percent(each),
                "size": shown(size),
                "moved": shown(moved),
                "left": shown(int(each["bytes_left_to_move"])),
            }
        )
    more = (Column("BYTES-MOVED", "moved"), Column("BYTES-REMAINING", "left")) if detailed else ()
    partition_columns = [Column("NAMESPACE-TOPIC", "name"), Column("PARTITION", "partition")]
    if run.out.compatible and run.command.startswith("rpk cluster "):  # the newer name has newer columns
        partition_columns = [Column("PARTITION", "path")]
    views: list[View] = []
    if status.get("allocation_failures"):
        views.append(Text(*status["allocation_failures"], title="ALLOCATION FAILURES"))
    if disabled := status.get("disabled_partitions"):
        hint = "These partitions block the decommission until you run `rpk cluster partitions enable`."
        views.append(Text(*disabled, hint, title="DISABLED PARTITIONS"))
    views.append(
        Table(
            (
                *partition_columns,
                Column("MOVING-TO", "to"),
                Column("COMPLETION-%", "percent"),
                Column("PARTITION-SIZE", "size"),
                *more,
            ),
            rows,
            title="DECOMMISSION PROGRESS",
        )
    )
    run.out.document(data, *views)


def _path(move: Json) -> str:
    return f"{move['ns']}/{move['topic']}/{move['partition']}"


def _percent(move: Json) -> int:
    size = int(move["partition_size"])
    return 100 * int(move["bytes_moved"]) // size if size else 0


def _redpanda_shape(status: Json, *, detailed: bool) -> dict[str, object]:
    partitions = []
    for each in status.get("partitions") or ():
        row = {
            "partition": _path(each),
            "moving_to": each["moving_to"]["node_id"],
            "completion_percent": _percent(each),
            "partition_size": each["partition_size"],
        }
        if detailed:
            row |= {"bytes_moved": each["bytes_moved"], "bytes_remaining": each["bytes_left_to_move"]}
        partitions.append(row)
    return {**status, "partitions": partitions}
