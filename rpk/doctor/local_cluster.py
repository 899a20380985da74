"""The `rpk container` cluster that the settings refer to, and the state of its brokers' processes."""

import os
import time
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from rpk.config.settings import Settings, is_on_this_host, split_address
from rpk.container.brokers import RUNNING, STOPPED
from rpk.container.cluster import DEFAULT_NAME, Cluster, Node, home, load, names
from rpk.container.runtimes import runtime
from rpk.out.errors import RpkError
from rpk.out.escape import one_line

RESTART_S = 30.0
"""For this long after a clean shutdown or a start, a broker that is down counts as restarting."""


class Process(NamedTuple):
    """The state of a local broker's process."""

    is_running: bool
    is_paused: bool
    is_restarting: bool
    exit_reason: str


class LocalCluster:
    """A local cluster, as far as a diagnosis needs it."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def node_at(self, address: str) -> int | None:
        """Return the id of the broker whose Kafka API or Admin API has this address."""
        port = split_address(address)[1] if is_on_this_host(address) else None
        return next(
            (each.node_id for each in self._cluster.nodes if port in (each.ports.kafka, each.ports.admin)),
            None,
        )

    def processes(self) -> dict[int, Process]:
        """Return the state of each broker by id; empty if the container runtime cannot be queried."""
        try:
            return {node.node_id: self._process(node) for node in self._cluster.nodes}
        except RpkError:
            return {}

    def arguments(self, *command: str) -> tuple[str, ...]:
        """Return the arguments of an `rpk container` command for this cluster."""
        name = self._cluster.name
        return ("container", *command, *(() if name == DEFAULT_NAME else ("--name", name)))

    def _process(self, node: Node) -> Process:
        cluster = self._cluster
        state = runtime(cluster.runtime).state(cluster, node)
        if state.status == RUNNING:
            # The file is rewritten whenever a broker starts.
            is_restarting = not state.paused and _is_recent(os.path.join(cluster.directory, "cluster.json"))
        else:
            is_restarting = state.status == STOPPED and node.wanted and _is_recent(cluster.log_path(node))
        return Process(state.status == RUNNING, state.paused, is_restarting, one_line(state.reason))


def find_local_cluster(environment: Mapping[str, str], settings: Settings) -> LocalCluster | None:
    """Return this user's local cluster whose ports are in `brokers`, preferring one that is running, then the profile's."""
    try:
        seeds: Sequence[str] = settings.brokers
        stored = [load(home(environment, name)) for name in names(environment)]
    except RpkError:
        return None
    stored.sort(key=lambda each: each is None or each.directory != settings.local_cluster)
    clusters = [LocalCluster(each) for each in stored if each is not None]
    matching = [each for each in clusters if any(each.node_at(seed) is not None for seed in seeds)]
    if len(matching) > 1:
        matching.sort(key=lambda each: not any(process.is_running for process in each.processes().values()))
    return matching[0] if matching else None


def _is_recent(path: str) -> bool:
    try:
        return time.time() - os.path.getmtime(path) < RESTART_S
    except OSError:
        return False
