"""`rpk cluster txn abort`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import KafkaClient, connect
from rpk.cluster.txn.hanging_transactions import OLDER_THAN, find_hanging
from rpk.config.run import current
from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.out.output import ItemResult

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk cluster txn abort billing", "abort the open transaction and fence its producer"),
    ("rpk cluster txn abort billing --dry-run", "check for an open transaction"),
    ("rpk cluster txn abort --hanging", "abort the transactions that rpk cluster txn hanging reports"),
)
OUTPUT = {
    "name": "string, the transactional id; with --hanging the partition, as topic/0",
    "ok": "boolean",
    "error": "object or null",
    "state": "string: the transaction's previous state",
}


def command(
    transactional_ids: Annotated[
        list[str] | None, Argument(metavar="[TXN-IDS...]", help="Transactional ids.")
    ] = None,
    hanging: Annotated[
        bool,
        Option("--hanging", help="Abort hanging transactions, which no coordinator tracks."),
    ] = False,
    topics: Annotated[
        list[str] | None,
        Option("--topics", "-t", metavar="LIST", help="With --hanging: only these topics."),
    ] = None,
    older_than: Annotated[
        str,
        Option(
            "--older-than", metavar="DURATION", help="With --hanging: minimum time since the last record."
        ),
    ] = OLDER_THAN,
    dry_run: Annotated[bool, Option("--dry-run", help="Only show what would be aborted.")] = False,
) -> None:
    """Abort the open transactions of transactional IDs and fence their producers.

    A fenced producer fails with PRODUCER_FENCED. A new producer with the same ID can start immediately.

    With --hanging, aborts the transactions that `rpk cluster txn hanging` reports: those that are open in a
    partition but that no coordinator will complete. This unblocks read_committed consumers.
    """
    if hanging == bool(transactional_ids):
        raise UsageError("specify transactional IDs or --hanging")
    if topics and not hanging:
        raise UsageError("--topics requires --hanging: a transactional ID is aborted in all topics")
    with connect(current()) as client:
        if hanging:
            _abort_hanging(client, topics, older_than, is_dry=dry_run)
        else:
            _abort(client, transactional_ids or [], is_dry=dry_run)


def _abort(client: KafkaClient, transactional_ids: list[str], *, is_dry: bool) -> None:
    run = current()
    results = []
    described = client.transactions.describe(dict.fromkeys(transactional_ids))
    known = [transaction.transactional_id for transaction in described if transaction.error is None]
    if known and not is_dry:
        _confirm(f"Fence the producers of {', '.join(known)}?")
    for transaction in described:
        error = transaction.error
        if error is None and not is_dry:
            try:
                client.transactions.fence(transaction.transactional_id)
            except RpkError as failure:
                error = failure
        results.append(ItemResult(transaction.transactional_id, error, state=transaction.state))
    run.out.results("transactional id", results)


def _abort_hanging(client: KafkaClient, topics: list[str] | None, older_than: str, *, is_dry: bool) -> None:
    result = find_hanging(client, topics, older_than)
    if result.transactions and not is_dry:
        partitions = sorted({f"{topic}/{index}" for (topic, index), *_ in result.transactions})
        _confirm(f"Abort {len(result.transactions)} hanging transactions in {', '.join(partitions)}?")
    results = list(result.failed)
    for (topic, index), producer, _ in result.transactions:
        error = None
        if not is_dry:
            try:
                client.transactions.abort_in((topic, index), producer)
            except RpkError as failure:
                error = failure
        results.append(ItemResult(f"{topic}/{index}", error, state="Hanging"))
    current().out.results("partition", results)


def _confirm(question: str) -> None:
    if not current().out.confirm(question):
        raise OperationFailed("nothing was aborted", name="CANCELED")
