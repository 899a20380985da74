"""`rpk cluster partitions enable`."""

from typing import Annotated

from typer import Argument, Option

from rpk.cluster.partitions import disabled as partitions_disabled

EXAMPLES = (
    ("rpk cluster partitions enable orders --all", "the whole topic"),
    ("rpk cluster partitions enable orders -p 0,2 -p bills/1", "some partitions of two topics"),
)
OUTPUT = partitions_disabled.OUTPUT
DRY_RUN = True


def command(
    topic: Annotated[str | None, Argument(help="Topic name, or NAMESPACE/TOPIC.")] = None,
    partitions: partitions_disabled.Partitions = None,
    everything: Annotated[bool, Option("--all", "-a", help="Every partition of the topic.")] = False,
) -> None:
    """Enable disabled partitions.

    The replicas reopen their logs and elect a leader. Partitions that are already enabled are not affected.
    """
    partitions_disabled.set_disabled(topic, partitions or (), everything=everything, disabled=False)
