"""`rpk redpanda admin partitions list`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.cluster.partitions.names import node_id
from rpk.config.run import current
from rpk.out.errors import NotFound
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk redpanda admin partitions list 1", "every replica on broker 1"),
    ("rpk redpanda admin partitions list 1 --leader-only", "only the partitions that broker 1 leads"),
)
OUTPUT = {"topic": "string", "partition": "integer", "is_leader": "boolean"}


def command(
    broker: Annotated[str, Argument(metavar="BROKER-ID", help="Broker ID.")],
    leader_only: Annotated[
        bool, Option("--leader-only", "-l", help="Only partitions that the broker leads.")
    ] = False,
) -> None:
    """List the replicas of a broker.

    Reads the cluster's metadata over the Kafka API.
    """
    run = current()
    node = node_id(broker)
    with connect(run) as client:
        metadata = client.metadata()
    if node not in {each.node_id for each in metadata.brokers}:
        raise NotFound(f"broker {node} does not exist")
    rows = [
        {"topic": topic.name, "partition": each.index, "is_leader": each.leader == node}
        for topic in metadata.topics
        for each in topic.partitions
        if node in each.replicas and (each.leader == node or not leader_only)
    ]
    run.out.table(
        (Column("TOPIC", "topic"), Column("PARTITION", "partition"), Column("IS-LEADER", "is_leader")), rows
    )
