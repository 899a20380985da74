"""`rpk cluster txn hanging`."""

from typing import Annotated

from typer import Option

from rpk.client.kafka.client import connect
from rpk.cluster.txn.hanging_transactions import OLDER_THAN, find_hanging
from rpk.cluster.txn.output import format_timestamp
from rpk.config.run import current
from rpk.out.errors import DifferencesFound
from rpk.out.output import items_failed
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster txn hanging", "check every partition"),
    (
        "rpk cluster txn hanging -t orders --older-than 1h",
        "one topic; transactions idle for at least an hour",
    ),
)
OUTPUT = {
    "topic": "string",
    "partition": "integer",
    "producer_id": "integer",
    "producer_epoch": "integer",
    "transaction_start_offset": "integer",
    "last_timestamp": "string, UTC",
    "transaction_id": "string or null: the current owner of this producer ID",
}


def command(
    topics: Annotated[
        list[str] | None, Option("--topics", "-t", metavar="LIST", help="Only these topics.")
    ] = None,
    older_than: Annotated[
        str, Option("--older-than", metavar="DURATION", help="Minimum time since the last record.")
    ] = OLDER_THAN,
) -> None:
    """Find transactions that are open in a partition but unknown to any coordinator.

    Hanging transactions block read_committed consumers. Exits 11 if any are found. Abort them with `rpk
    cluster txn abort --hanging`.
    """
    run = current()
    with connect(run) as client:
        result = find_hanging(client, topics, older_than)
    rows = [
        {
            "topic": hanging.key[0],
            "partition": hanging.key[1],
            "producer_id": hanging.producer.producer_id,
            "producer_epoch": hanging.producer.producer_epoch,
            "transaction_start_offset": hanging.producer.transaction_start,
            "last_timestamp": format_timestamp(hanging.producer.last_timestamp_ms),
            "transaction_id": hanging.owner.transactional_id if hanging.owner else None,
        }
        for hanging in result.transactions
    ]
    run.out.table(
        (
            Column("TOPIC", "topic"),
            Column("PARTITION", "partition"),
            Column("PRODUCER-ID", "producer_id"),
            Column("PRODUCER-EPOCH", "producer_epoch"),
            Column("TXN-START-OFFSET", "transaction_start_offset"),
            Column("LAST-TIMESTAMP", "last_timestamp"),
            Column("TRANSACTIONAL-ID", "transaction_id"),
        ),
        rows,
    )
    if result.failed:
        raise items_failed("partition", result.failed, result.queried)
    if rows:
        raise DifferencesFound(
            f"{len(rows)} hanging transactions",
            name="HANGING_TRANSACTIONS",
            hint="abort them with rpk cluster txn abort --hanging",
        )
