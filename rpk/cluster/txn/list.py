"""`rpk cluster txn list`."""

from rpk.client.kafka.client import connect
from rpk.client.kafka.leaders import NO_COORDINATOR
from rpk.cluster.txn.output import incomplete_list_error
from rpk.config.run import current
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster txn list", "every transactional id, with the broker that coordinates it"),
    ("rpk cluster txn list --format json", "JSON output for scripts"),
)
OUTPUT = {
    "broker": "integer, the coordinator",
    "transaction_id": "string",
    "producer_id": "integer",
    "state": "string: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort",
}


def command() -> None:
    """List transactional ids.

    Queries every transaction coordinator. If a broker is unreachable, the results of the others are shown and
    the command fails.
    """
    run = current()
    with connect(run) as client:
        listed, errors = client.transactions.list()
        brokers = len(client.brokers())
    if errors and len(errors.keys() - {NO_COORDINATOR}) == brokers:
        raise next(iter(errors.values()))
    run.out.table(
        (
            Column("COORDINATOR", "broker"),
            Column("TRANSACTIONAL-ID", "transaction_id"),
            Column("PRODUCER-ID", "producer_id"),
            Column("STATE", "state"),
        ),
        [
            {
                "broker": transaction.coordinator,
                "transaction_id": transaction.transactional_id,
                "producer_id": transaction.producer_id,
                "state": transaction.state,
            }
            for transaction in listed
        ],
    )
    if errors:
        raise incomplete_list_error(errors, brokers)
