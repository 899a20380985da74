"""`rpk cluster txn describe`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.cluster.txn.output import format_timestamp, incomplete_list_error
from rpk.config.run import current
from rpk.out.errors import RpkError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster txn describe billing", "state, producer and topics of one transactional id"),
    ("rpk cluster txn describe --print-partitions", "all transactions, one row per partition"),
)
OUTPUT = {
    "coordinator": "integer",
    "transaction_id": "string",
    "producer_id": "integer",
    "producer_epoch": "integer",
    "state": "string",
    "start_timestamp": "string, UTC: when the last transaction began; null if none did",
    "timeout": "integer, milliseconds",
    "topics": "list of strings; replaced by topic and partition with --print-partitions",
    "topic": "string, with --print-partitions",
    "partition": "integer, with --print-partitions",
}
COLUMNS = (
    Column("COORDINATOR", "coordinator"),
    Column("TRANSACTIONAL-ID", "transaction_id"),
    Column("PRODUCER-ID", "producer_id"),
    Column("PRODUCER-EPOCH", "producer_epoch"),
    Column("STATE", "state"),
    Column("START-TIMESTAMP", "start_timestamp"),
    Column("TIMEOUT", "timeout"),
)


def command(
    transactional_ids: Annotated[
        list[str] | None, Argument(metavar="[TXN-IDS]...", help="Transactional IDs; defaults to all.")
    ] = None,
    print_partitions: Annotated[
        bool, Option("--print-partitions", "-p", help="Print one row per partition of a transaction.")
    ] = False,
) -> None:
    """Show the state, producer, start time and topics of transactions.

    While a transaction is committing or aborting, only topics that have not yet received its marker are
    listed.
    """
    run = current()
    with connect(run) as client:
        names, brokers = list(dict.fromkeys(transactional_ids or ())), 0
        errors: dict[int, RpkError] = {}
        if not names:
            listed, errors = client.transactions.list()
            names, brokers = [transaction.transactional_id for transaction in listed], len(client.brokers())
        described = client.transactions.describe(names)
    compatible = run.out.compatible
    as_data = run.out.format in ("json", "yaml")
    print_partitions = print_partitions or (compatible and as_data)
    by_topic = compatible and run.out.format == "wide"
    rows: list[dict[str, object]] = []
    for transaction in described:
        if transaction.error is not None:
            continue
        row = {
            "coordinator": transaction.coordinator,
            "transaction_id": transaction.transactional_id,
            "producer_id": transaction.producer_id,
            "producer_epoch": transaction.producer_epoch,
            "state": transaction.state,
            "start_timestamp": format_timestamp(transaction.started_ms),
            "timeout": transaction.timeout_ms,
        }
        if compatible and as_data:
            row |= {"coordinator_id": transaction.coordinator, "start_timestamp": str(transaction.started_ms)}
        elif compatible:
            row["timeout"] = _go_duration(transaction.timeout_ms)
        topics = sorted({topic for topic, _ in transaction.partitions})
        if print_partitions:
            keys = transaction.partitions or ((None, None),)
            rows += [{**row, "topic": topic, "partition": index} for topic, index in keys]
        elif by_topic:
            rows += [{**row, "topic": topic} for topic in topics or [""]]
        else:
            rows.append({**row, "topics": ",".join(topics) if compatible else topics})
    last = (
        (Column("TOPIC", "topic"), Column("PARTITION", "partition"))
        if print_partitions
        else (Column("TOPIC", "topic") if by_topic else Column("TOPICS", "topics"),)
    )
    run.out.table((*COLUMNS, *last), rows)
    failed = [
        ItemResult(transaction.transactional_id, transaction.error)
        for transaction in described
        if transaction.error is not None
    ]
    if failed:
        raise items_failed("transactional id", failed, len(described))
    if errors:
        raise incomplete_list_error(errors, brokers)


def _go_duration(ms: int) -> str:
    """Format a duration as Go does: 500ms, 45s, 1m0s, 1h0m1.5s."""
    if 0 < ms < 1000:
        return f"{ms}ms"
    minutes, rest_ms = divmod(ms, 60_000)
    hours, minutes = divmod(minutes, 60)
    return (f"{hours}h{minutes}m" if hours else f"{minutes}m" if minutes else "") + f"{rest_ms / 1000:g}s"
