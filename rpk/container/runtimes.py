"""The runtimes that can run local brokers, selected by `--runtime`."""

from typing import TYPE_CHECKING

from rpk.container.brokers import START_S, ProcessRuntime
from rpk.out.errors import UsageError
from rpk.system.platform import require_broker_support

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Protocol

    from rpk.container.brokers import State
    from rpk.container.cluster import Cluster, Node

    class Runtime(Protocol):
        """The interface that the process, Docker and Podman runtimes implement."""

        def start(
            self, cluster: Cluster, environment: Mapping[str, str], notice: Callable[[str], None]
        ) -> Cluster:
            """Start the brokers that are not running, and return the updated cluster. Undoes its work on
            OperationFailed.
            """

        def state(self, cluster: Cluster, node: Node) -> State:
            """Return the broker's observed state."""

        def stop(self, cluster: Cluster) -> tuple[Cluster, list[tuple[Node, bool]]]:
            """Stop all brokers. Return the updated cluster and whether each running broker exited gracefully."""

        def remove(self, cluster: Cluster) -> None:
            """End the brokers and delete their containers and networks, without writing to the disk."""

        def kill(self, cluster: Cluster, node: Node) -> bool:
            """Kill a broker to simulate a crash. Return whether it was running."""

        def pause(self, cluster: Cluster, node: Node) -> bool:
            """Suspend a broker with its connections open. Return whether it was running."""

        def resume(self, cluster: Cluster, node: Node) -> bool:
            """Resume a suspended broker. Return whether it is running."""


NAMES = ("process", "docker", "podman")


def runtime(name: str, image: str | None = None, start_s: float = START_S) -> Runtime:
    """Return the named runtime, or raise UsageError. `start_s` is the startup timeout of the process runtime."""
    if name == "process":
        require_broker_support()
        return ProcessRuntime(start_s)
    if name not in NAMES:
        raise UsageError(f"unknown --runtime {name}; use one of {', '.join(NAMES)}")
    from rpk.container.oci import IMAGE, OciRuntime

    return OciRuntime(name, image or IMAGE)
