"""`rpk redpanda config init`."""

from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk redpanda config init", "no effect; kept for compatibility"),
    ("rpk redpanda config bootstrap --self 10.0.0.1 --open", "use this command instead"),
)
OUTPUT = DONE_FIELDS


def command() -> None:
    """Do nothing.

    Node ids and cluster ids are assigned by the cluster.
    """
    current().out.done("Nothing to do: ids are assigned when the broker starts.", silent=True)
