"""`rpk container heal`."""

from rpk.config.run import current
from rpk.container import faults, selection
from rpk.container.cluster import DEFAULT_NAME, Cluster, Node
from rpk.container.runtimes import runtime
from rpk.out.errors import OperationFailed

EXAMPLES = (
    ("rpk container heal", "clear all faults on all brokers"),
    ("rpk container heal 1", "one broker"),
)
OUTPUT = selection.OUTPUT
COMPLETIONS = selection.COMPLETIONS
DRY_RUN = True


def command(
    brokers: selection.BrokerIds = None,
    name: selection.Name = DEFAULT_NAME,
) -> None:
    """Clear the faults from partition, slow-disk and pause.

    Has no effect on brokers without faults. To restart a killed broker, use rpk container start.
    """
    run = current()

    def heal(cluster: Cluster, node: Node) -> None:
        if not runtime(cluster.runtime).resume(cluster, node):
            if not brokers:
                return  # a stopped broker has no faults to clear
            raise OperationFailed("the broker is not running", hint=cluster.command("start"))
        faults.change(run, cluster, node, None)

    selection.do_each(run, name, brokers or ["all"], heal, "No injected faults remain on {brokers}.")
