"""`rpk cluster partitions transfer-leadership`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.cluster.partitions.names import node_id, parse_partition
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster partitions transfer-leadership orders -p 0:2", "partition 0 of orders to broker 2"),
    ("rpk cluster partitions transfer-leadership -p orders/0:2", "the same, with the topic in the flag"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command(
    topic: Annotated[str, Argument(help="Topic, if --partition does not include one.")] = "",
    partition: Annotated[
        str,
        Option(
            "--partition",
            "-p",
            metavar="[[NS/]TOPIC/]P:NODE",
            help="PARTITION:BROKER, or TOPIC/PARTITION:BROKER.",
        ),
    ] = "",
) -> None:
    """Transfer the leadership of a partition.

    The target broker must have a replica. Without :NODE, the cluster chooses one. Exits 1 if the transfer is
    rejected. The leader balancer then skips the partition for five minutes.
    """
    run = current()
    if not partition:
        raise UsageError("missing --partition", hint="-p orders/0:2")
    before, colon, after = partition.rpartition(":")
    chosen = parse_partition(before if colon else partition, [topic] if topic else [])
    target = node_id(after) if colon else None
    with admin.connect(run) as client:
        if client.dry_run:
            client.partitions.describe(chosen)
        client.partitions.transfer_leadership(chosen, target)
    to = f" to broker {after}" if colon else ""
    run.out.done(f"Successfully started the partition leadership transfer{to}.")
