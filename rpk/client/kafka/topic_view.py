"""Topic rows and tables shared by `rpk topic` and `rpk cluster info`."""

from collections.abc import Mapping, Sequence

from rpk.client.kafka.model import Topic
from rpk.out.tables import Column, Table, View

Row = dict[str, object]
INDENT = 6

TOPIC_COLUMNS = (Column("NAME", "name"), Column("PARTITIONS", "partitions"), Column("REPLICAS", "replicas"))


def topic_row(topic: Topic) -> Row:
    return {
        "name": topic.name,
        "partitions": len(topic.partitions),
        "replicas": topic.replication_factor,
    }


def partition_rows(topic: Topic) -> list[Row]:
    """Return one row per partition, in index order."""
    return [
        {
            "partition": partition.index,
            "leader": partition.leader,
            "epoch": partition.leader_epoch,
            "replicas": list(partition.replicas),
            "offline_replicas": list(partition.offline),
            "load_error": partition.error.name if partition.error is not None else None,
        }
        for partition in topic.partitions
    ]


def partition_columns(rows: Sequence[Mapping[str, object]]) -> list[Column]:
    """Return the partition table's columns. OFFLINE-REPLICAS and LOAD-ERROR appear only if a row has a value."""
    columns = [
        Column("PARTITION", "partition"),
        Column("LEADER", "leader"),
        Column("EPOCH", "epoch"),
        Column("REPLICAS", "replicas"),
    ]
    if any(row["offline_replicas"] for row in rows):
        columns.append(Column("OFFLINE-REPLICAS", "offline_replicas"))
    if any(row["load_error"] for row in rows):
        columns.append(Column("LOAD-ERROR", "load_error"))
    return columns


def summary_pairs(topic: Topic) -> list[tuple[str, object]]:
    """Return the label-value pairs of a topic's summary."""
    pairs: list[tuple[str, object]] = [("NAME", topic.name)]
    if topic.internal:
        pairs.append(("INTERNAL", True))
    pairs.append(("PARTITIONS", len(topic.partitions)))
    if topic.partitions:
        pairs.append(("REPLICAS", topic.replication_factor))
    return pairs


def detailed_views(topic: Topic) -> list[View]:
    """Return a topic's summary line followed by its indented partition table."""
    rows = partition_rows(topic)
    action = "internal, " if topic.internal else ""
    head = f"{topic.name}, {action}{len(rows)} partitions, {topic.replication_factor} replicas"
    return [Table(partition_columns(rows), rows, caption=head, indent=INDENT, about={"NAME": topic.name})]
