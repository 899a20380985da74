"""Injects and lists faults on local brokers, through each broker's own Admin API."""

from typing import TYPE_CHECKING

from rpk.container import secure
from rpk.container.addresses import HOST
from rpk.container.brokers import RUNNING
from rpk.container.runtimes import runtime
from rpk.out.errors import OperationFailed, RpkError

if TYPE_CHECKING:
    from rpk.client.admin import AdminClient, Json
    from rpk.config.run import Run
    from rpk.container.cluster import Cluster, Node

LIST_TIMEOUT_S = 3.0
"""The timeout for listing a broker's faults. It is short so that an unresponsive broker does not delay the
status table.
"""
CHANGE_TIMEOUT_S = 5.0


def change(run: Run, cluster: Cluster, node: Node, fault: str | None, parameters: Json = None) -> None:
    """Inject a fault into one broker, or with None clear its faults. Raises RpkError."""
    state = runtime(cluster.runtime).state(cluster, node)
    if state.paused:
        raise OperationFailed(
            "the broker is paused",
            hint="resume it with " + cluster.command(f"resume {node.node_id}"),
            name="PAUSED",
        )
    if state.status != RUNNING:
        raise OperationFailed("the broker is not running", hint=cluster.command("start"), name="NOT_RUNNING")
    with _connect(run, cluster, node, CHANGE_TIMEOUT_S) as client:
        if fault is None:
            client.diagnostics.clear_faults()
        else:
            client.diagnostics.inject_fault(fault, parameters)


def describe_faults(run: Run, cluster: Cluster, node: Node) -> list[str]:
    """Return descriptions of the broker's injected faults, or an empty list if it does not respond."""
    try:
        with _connect(run, cluster, node, LIST_TIMEOUT_S) as client:
            return [describe_fault(fault) for fault in client.diagnostics.faults()]
    except RpkError, KeyError, TypeError:
        return []


def describe_fault(fault: Json) -> str:
    """Return a short description of a fault from the Admin API."""
    kind = fault["type"]
    if kind == "partition":
        return f"cut off from {', '.join(map(str, fault['peers']))}"
    if kind == "clients":
        return "cut off from clients"
    if kind == "slow_disk":
        return f"disk {fault['delay_ms']} ms slower"
    return str(kind)


def _connect(run: Run, cluster: Cluster, node: Node, timeout_s: float) -> AdminClient:
    from rpk.client.admin import connect_to

    settings = secure.settings(run, secure.with_profile_credentials(cluster, run.environment))
    return connect_to(run, [f"{HOST}:{node.ports.admin}"], timeout_s, settings=settings, quiet=True)
