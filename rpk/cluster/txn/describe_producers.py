"""`rpk cluster txn describe-producers`."""

from typing import Annotated

from typer import Option

from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.model import TopicPartition
from rpk.cluster.partitions.list import parse_numbers
from rpk.cluster.txn.output import format_timestamp
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster txn describe-producers -t orders", "the producers of one topic"),
    ("rpk cluster txn describe-producers -t orders -p 0,1", "the producers of two partitions"),
)
OUTPUT = {
    "leader": "integer",
    "topic": "string",
    "partition": "integer",
    "producer_id": "integer",
    "producer_epoch": "integer",
    "last_sequence": "integer",
    "last_timestamp": "string, UTC",
    "coordinator_epoch": "integer, -1 without transactions",
    "transaction_start_offset": "integer, -1 without an open transaction",
    "error": "string, empty if there is none",
}


def command(
    topics: Annotated[list[str] | None, Option("--topics", "-t", metavar="LIST", help="Topics.")] = None,
    partitions: Annotated[
        list[str] | None, Option("--partitions", "-p", metavar="LIST", help="Only these partitions.")
    ] = None,
    everything: Annotated[bool, Option("--all", "-a", help="All topics.")] = False,
) -> None:
    """Show the idempotent and transactional producers that partition leaders track.

    TXN-START-OFFSET is the first offset of the producer's open transaction, or -1. read_committed consumers
    cannot read past the lowest such offset.
    """
    run = current()
    with connect(run) as client:
        keys = select_partitions(
            client, topics, parse_numbers("--partitions", partitions), everything=everything
        )
        results = client.transactions.producers(keys)
    rows, failed = [], []
    for (topic, index), producers in sorted(results.items()):
        if isinstance(producers, RpkError):
            failed.append(ItemResult(f"{topic}/{index}", producers))
            rows.append({"topic": topic, "partition": index, "error": failed[-1].status})
            continue
        rows += [
            {
                "leader": producer.leader,
                "topic": topic,
                "partition": index,
                "producer_id": producer.producer_id,
                "producer_epoch": producer.producer_epoch,
                "last_sequence": producer.last_sequence,
                "last_timestamp": format_timestamp(producer.last_timestamp_ms),
                "coordinator_epoch": producer.coordinator_epoch,
                "transaction_start_offset": producer.transaction_start,
                "error": "",
            }
            for producer in producers
        ]
    columns = [
        Column("LEADER", "leader"),
        Column("TOPIC", "topic"),
        Column("PARTITION", "partition"),
        Column("PRODUCER-ID", "producer_id"),
        Column("PRODUCER-EPOCH", "producer_epoch"),
        Column("LAST-SEQUENCE", "last_sequence"),
        Column("LAST-TIMESTAMP", "last_timestamp"),
        Column("COORDINATOR-EPOCH", "coordinator_epoch"),
        Column("TXN-START-OFFSET", "transaction_start_offset"),
        Column("ERROR", "error"),
    ]
    run.out.table(columns, [dict.fromkeys(OUTPUT) | row for row in rows])
    if failed:
        raise items_failed("partition", failed, len(results))


def select_partitions(
    client: KafkaClient, texts: list[str] | None, indexes: set[int], *, everything: bool
) -> list[TopicPartition]:
    """Return the partitions that the flags select. Raises RpkError."""
    names = comma_separated(texts)
    if bool(names) == everything:
        raise UsageError("no topics specified", hint="use --topics or --all")
    topics = client.metadata().topics if everything else client.named_topics(names)
    return [
        (topic.name, partition.index)
        for topic in topics
        for partition in topic.partitions
        if not indexes or partition.index in indexes
    ]
