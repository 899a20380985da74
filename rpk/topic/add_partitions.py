"""`rpk topic add-partitions`."""

from typing import Annotated

from typer import Option

from rpk.config.run import current
from rpk.topic import set_partitions
from rpk.topic.set_partitions import DryRun, Force, Topics, grow

EXAMPLES = (
    ("rpk topic add-partitions orders -n 3", "add three partitions"),
    ("rpk topic add-partitions orders clicks -n 1 --dry-run", "validate the change without applying it"),
)
OUTPUT = set_partitions.OUTPUT


def command(
    topics: Topics,
    num: Annotated[int, Option("--num", "-n", min=1, help="Number of partitions to add to each topic.")],
    force: Force = False,
    dry_run: DryRun = False,
) -> None:
    """Add partitions to topics.

    Adding partitions changes which partition a key hashes to, and cannot be undone. Use set-partitions for an
    idempotent change to a given total.
    """
    grow(current(), topics, lambda count: count + num, force=force, dry_run=dry_run)
