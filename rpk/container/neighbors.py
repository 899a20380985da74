"""The ports and subnets of the user's other local clusters, which a starting cluster avoids.

A stopped cluster keeps its ports: if another cluster took them, its profile would connect to the wrong brokers.
"""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress

from rpk.container import cluster as clusters
from rpk.container import local_profile
from rpk.container.addresses import DEFAULT_PORTS
from rpk.container.cluster import Cluster, Node
from rpk.out.errors import OperationFailed, RpkError


def other_clusters(directory: str, environment: Mapping[str, str]) -> list[Cluster]:
    """Return the readable clusters other than the one in `directory`: those in the state directory or with a profile."""
    directories = {clusters.home(environment, name) for name in clusters.names(environment)}
    with suppress(RpkError):  # reported when the profile is written
        directories |= local_profile.owner_directories(local_profile.load(environment))
    others = []
    for other in set(map(os.path.realpath, directories)) - {os.path.realpath(directory)}:
        with suppress(RpkError):  # reported by the commands that select that cluster
            if cluster := clusters.load(other):
                others.append(cluster)
    return others


def ports(nodes: Iterable[Node]) -> set[int]:
    """Return every port of these brokers."""
    return {getattr(node.ports, kind) for node in nodes for kind in DEFAULT_PORTS}


def free_subnet(others: Iterable[Cluster]) -> str:
    """Return the first subnet from the default upwards that none of these clusters uses."""
    used = {cluster.subnet for cluster in others if cluster.runtime != "process"}
    for number in range(1, 256):
        if (subnet := f"172.24.{number}.0/24") not in used:
            return subnet
    raise OperationFailed("no free subnet in 172.24.0.0/16", hint="choose one with --subnet")
