"""`rpk container partition`."""

from collections.abc import Sequence
from typing import Annotated

from typer import Argument, Option

from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.container import faults, selection
from rpk.container.cluster import DEFAULT_NAME, Cluster, Node, command_line
from rpk.out.errors import OperationFailed, UsageError

EXAMPLES = (
    ("rpk container partition 1", "isolate broker 1 from the other brokers, which elect new leaders"),
    (
        "rpk container partition 1 --from 2 --clients",
        "isolate broker 1 from broker 2 and from all clients",
    ),
    ("rpk container heal", "restore the network"),
)
OUTPUT = selection.OUTPUT
COMPLETIONS = selection.COMPLETIONS
DRY_RUN = True
NO_BROKERS = "none"


def command(
    brokers: Annotated[list[str], Argument(metavar="BROKER-ID... | all", help="Which brokers.")],
    others: Annotated[
        list[str] | None,
        Option(
            "--from",
            metavar="LIST",
            help="Isolate from these brokers only; none to isolate from clients only.",
        ),
    ] = None,
    clients: Annotated[bool, Option("--clients", help="Also isolate from Kafka clients.")] = False,
    name: selection.Name = DEFAULT_NAME,
) -> None:
    """Simulate a network partition between brokers of the local cluster.

    Traffic to and from the broker is silently dropped: requests time out and new connections get no response. --clients
    also drops Kafka client traffic. The Admin API stays reachable.

    The broker injects the fault itself, so root is not required. rpk container status shows the fault; rpk container heal
    or a restart clears it.
    """
    run = current()
    requested = comma_separated(others)
    if requested == [NO_BROKERS] and not clients:
        raise UsageError("--from none requires --clients", hint="add --clients, or omit --from")

    def cut(cluster: Cluster, node: Node) -> None:
        peers = peers_of(cluster, node, requested)
        if not peers and not clients:
            raise OperationFailed(
                "the local cluster has no other broker to isolate this one from",
                hint="use --clients to isolate it from clients",
            )
        if peers:
            faults.change(run, cluster, node, "partition", {"peers": peers})
        if clients:
            faults.change(run, cluster, node, "clients")

    peers = "the brokers in --from" if requested else "the other brokers"
    targets = "clients" if requested == [NO_BROKERS] else f"{peers} and from clients" if clients else peers
    summary = f"Isolated {{brokers}} from {targets}; undo with {command_line(name, 'heal')}."
    selection.do_each(run, name, brokers, cut, summary)


def peers_of(cluster: Cluster, node: Node, requested: Sequence[str]) -> list[int]:
    """Return the IDs of the brokers to isolate `node` from, by default all others. Raises RpkError."""
    if list(requested) == [NO_BROKERS]:
        return []
    peers = [
        each.node_id
        for each in (selection.select_brokers(cluster, requested) if requested else cluster.nodes)
    ]
    if requested and peers == [node.node_id]:
        raise UsageError(f"broker {node.node_id} cannot be isolated from itself")
    return [peer for peer in peers if peer != node.node_id]
