"""`rpk cluster partitions balance`."""

from rpk.client import admin
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster partitions balance", "for example, after adding a broker"),
    ("rpk cluster partitions move-status", "check progress"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command() -> None:
    """Rebalance replicas across brokers.

    Returns immediately. The moves run in the background, a limited number at a time.
    """
    run = current()
    with admin.connect(run) as client:
        client.partitions.rebalance()
    run.out.done("Successfully triggered on-demand partition balancing.")
