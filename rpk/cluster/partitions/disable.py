"""`rpk cluster partitions disable`."""

from typing import Annotated

from typer import Argument, Option

from rpk.cluster.partitions import disabled as partitions_disabled

EXAMPLES = (
    ("rpk cluster partitions disable orders --all", "the whole topic"),
    ("rpk cluster partitions disable orders -p 0,2 -p bills/1", "some partitions of two topics"),
)
OUTPUT = partitions_disabled.OUTPUT
DRY_RUN = True


def command(
    topic: Annotated[str | None, Argument(help="Topic name, or NAMESPACE/TOPIC.")] = None,
    partitions: partitions_disabled.Partitions = None,
    everything: Annotated[bool, Option("--all", "-a", help="Every partition of the topic.")] = False,
) -> None:
    """Disable partitions, keeping their data.

    Produce and fetch requests fail with REPLICA_NOT_AVAILABLE, and no data is written, deleted or compacted.
    Use this to isolate a partition that destabilizes a broker or must not be modified. Disabled partitions do
    not affect cluster health; list them with partitions list --disabled-only.
    """
    partitions_disabled.set_disabled(topic, partitions or (), everything=everything, disabled=True)
