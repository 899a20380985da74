"""`rpk cluster info`."""

from typing import Annotated, Any

from typer import Argument, Option

from rpk.client.hosts import NO_HOSTS, Hosts, id_ranges
from rpk.client.kafka.client import connect
from rpk.client.kafka.model import Metadata, Topic
from rpk.client.kafka.topic_view import TOPIC_COLUMNS, detailed_views, partition_rows, topic_row
from rpk.cluster import broker_details
from rpk.cluster.host_lookup import look_up_hosts
from rpk.config.run import current
from rpk.out.tables import Column, Table, Text, View

EXAMPLES = (
    ("rpk cluster info", "brokers and topics"),
    ("rpk cluster info -b --format json", "only the brokers, as JSON"),
)
OUTPUT = {
    "cluster_name": "string or null",
    "controller_id": "integer",
    "brokers": "list of {id, host, port, node_id, rack}; node_id equals id, rack may be null. --detailed adds "
    "{cores, membership, is_alive, version, uuid, disk_space}",
    "topics": "list of {name, internal, partitions, replicas, partition_list}",
}


def command(
    topics: Annotated[list[str] | None, Argument(help="Only these topics.")] = None,
    print_cluster: Annotated[bool, Option("--print-cluster", "-c", help="Print the cluster.")] = False,
    print_brokers: Annotated[bool, Option("--print-brokers", "-b", help="Print the brokers.")] = False,
    print_topics: Annotated[bool, Option("--print-topics", "-t", help="Print the topics.")] = False,
    print_internal_topics: Annotated[
        bool, Option("--print-internal-topics", "-i", help="Include internal topics.")
    ] = False,
    print_detailed_topics: Annotated[
        bool, Option("--print-detailed-topics", "-d", help="Print every partition.")
    ] = False,
    detailed_brokers: Annotated[
        bool,
        Option("--detailed", help="Add each broker's state, version, UUID and disks, from the Admin API."),
    ] = False,
    include_decommissioned: Annotated[
        bool,
        Option(
            "--include-decommissioned",
            help="Like --detailed, and include the UUIDs of decommissioned brokers.",
        ),
    ] = False,
    shards: Annotated[bool, Option("--shards", help="Show each shard instead of each host.")] = False,
) -> None:
    """Show brokers and topics.

    The controller is marked with an asterisk. If no section is selected, all
    sections are shown, including internal topics.

    A host with several shards has one row if the Admin API is accessible. JSON, YAML and CSV list every shard.
    """
    run = current()
    with connect(run) as client:
        if topics:
            client.named_topics(topics)
        metadata = client.metadata(topics or None)
    has_selection = print_cluster or print_brokers or print_topics
    compatible = run.out.compatible
    internal = (
        print_internal_topics or not has_selection or (compatible and run.out.format in ("json", "yaml"))
    )
    brokers = broker_rows(metadata)
    with_details = detailed_brokers or include_decommissioned
    if with_details:
        brokers = broker_details.with_broker_details(run, brokers, decommissioned=include_decommissioned)
    detailed = print_detailed_topics
    shown = [topic for topic in metadata.topics if topics or internal or not topic.internal]
    sections: list[tuple[str, list[View]]] = []
    if print_cluster or not has_selection:
        sections.append(("CLUSTER", [Text(metadata.cluster_id or "-")]))
    if print_brokers or with_details or not has_selection:
        hosts = NO_HOSTS if shards or compatible or run.out.structured else look_up_hosts(run, metadata)
        rows = _host_rows(brokers, hosts, metadata.controller_id) if hosts else brokers
        table = brokers_table(rows, metadata.controller_id, as_csv=run.out.format == "csv")
        sections.append(("BROKERS", [table]))
        if with_details:
            table.columns = [*table.columns, *broker_details.COLUMNS]
        if hosts:
            table.columns = [*table.columns, Column("SHARDS-UP", "shards_up"), Column("NODES", "nodes")]
        if detailed_brokers:
            sections.append(("DISK SPACE", [broker_details.disks_table(rows)]))
    if print_topics or topics or print_internal_topics or detailed or not has_selection:
        sections.append(("TOPICS", topic_views(shown, detailed=detailed)))
    titled = len(sections) > 1
    if (
        compatible and has_selection and not detailed_brokers
    ):  # Redpanda's rpk does not count implied sections
        titled = print_cluster + print_brokers + print_topics > 1
    for title, views in sections:
        if titled and views:
            views[0].title = title
    data = {
        "cluster_name": metadata.cluster_id,
        "controller_id": metadata.controller_id,
        "brokers": brokers,
        "topics": [_redpanda_topic(topic) if compatible else _topic(topic) for topic in shown],
    }
    run.out.document(data, *(view for _, views in sections for view in views))


def _topic(topic: Topic) -> dict[str, object]:
    return {**topic_row(topic), "internal": topic.internal, "partition_list": partition_rows(topic)}


def _redpanda_topic(topic: Topic) -> dict[str, object]:
    partitions = partition_rows(topic)
    for row in partitions:
        row["leader_epoch"] = row.pop("epoch")
        if error := row.pop("load_error"):
            row["error"] = error
    return {
        "name": topic.name,
        "is_internal": topic.internal,
        "partition_count": len(partitions),
        "replicas_count": topic.replication_factor,
        "partitions": partitions,
    }


def broker_rows(metadata: Metadata) -> list[dict[str, object]]:
    """Convert the brokers to JSON rows."""
    return [
        {"id": each.node_id, "host": each.host, "port": each.port, "node_id": each.node_id, "rack": each.rack}
        for each in metadata.brokers
    ]


def _host_rows(brokers: list[dict[str, Any]], hosts: Hosts, controller_id: int) -> list[dict[str, object]]:
    """Return one row per host: that of the controller, or else of its first live shard."""
    rows = []
    for own in hosts.group(brokers, lambda row: row["id"]):
        live = [row for row in own if row["host"] is not None and row.get("is_alive", True)]
        shown = min(live or own, key=lambda row: (row["id"] != controller_id, row["id"]))
        host = hosts.of(shown["id"])
        nodes = host.nodes if host else (shown["id"],)
        row = {**shown, "shards_up": f"{len(live)}/{len(nodes)}", "nodes": id_ranges(nodes)}
        if host:
            row["host"] = shown["host"] or host.name
        if host and "cores" in shown:
            row["cores"] = sum(each["cores"] or 0 for each in own)
            row["membership"] = ",".join(sorted({each["membership"] for each in own}))
        rows.append(row)
    return rows


def brokers_table(brokers: list[dict[str, object]], controller_id: int, *, as_csv: bool) -> Table:
    """Return the broker table. The controller's id has an asterisk; CSV has a CONTROLLER column instead."""
    columns = [Column("ID", "id"), Column("HOST", "host"), Column("PORT", "port")]
    if any(row["rack"] for row in brokers):
        columns.append(Column("RACK", "rack"))
    if as_csv:
        rows = [{**row, "controller": row["id"] == controller_id} for row in brokers]
        return Table([*columns, Column("CONTROLLER", "controller")], rows)
    return Table(
        columns, [{**row, "id": f"{row['id']}*"} if row["id"] == controller_id else row for row in brokers]
    )


def topic_views(topics: list[Topic], *, detailed: bool) -> list[View]:
    """Return a table of the topics or, with `detailed`, a partition table for each."""
    if not detailed:
        return [Table(TOPIC_COLUMNS, [topic_row(topic) for topic in topics])]
    return [view for topic in topics for view in detailed_views(topic)]
