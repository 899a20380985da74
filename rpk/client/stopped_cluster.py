"""A guard for the profile of a stopped local cluster, whose ports another cluster may have taken.

Every command with such a profile runs it, so it reads the few fields that it needs from the cluster's state file
without loading `rpk.container`. Nothing is sent while the process of one of its brokers is visible. The cluster ID
decides only for brokers that were left running in another PID namespace, because a copy of the cluster has the same ID.
"""

import os
from typing import TYPE_CHECKING, NamedTuple
from weakref import WeakSet

from rpk.client.cluster_ids import reports_id
from rpk.config.address_sources import ADMIN, KAFKA, REGISTRY, Api, endpoints
from rpk.out.errors import ConfigError

if TYPE_CHECKING:
    from rpk.config.settings import Settings

_HOST = "127.0.0.1"
_PORT_FIELDS = {KAFKA: "kafka", ADMIN: "admin", REGISTRY: "schema_registry"}

_recognized: WeakSet[Settings] = WeakSet()
"""The settings whose cluster has reported its ID, so that a command probes only once."""


class TakenAddress(NamedTuple):
    """The description of a stopped cluster's address on which something else listens."""

    problem: str
    cause: str
    hint: str


def check_profile(settings: Settings, api: Api) -> None:
    """Raise ConfigError if the profile's address of `api` was taken. A read would get wrong results and send the password."""
    if taken := taken_address(settings, api):
        raise ConfigError(taken.problem, cause=taken.cause, hint=taken.hint, name="LOCAL_CLUSTER_STOPPED")


def taken_address(settings: Settings, api: Api) -> TakenAddress | None:
    """Describe the first address of `api` that accepts connections although the profile's local cluster is stopped."""
    sources = {settings.values[each.key].source for each in (KAFKA, ADMIN, api)} - {"default"}
    if not settings.local_cluster or settings in _recognized or sources != {f"profile {settings.profile}"}:
        return None
    ports, cluster_id = _ports_to_probe(settings.local_cluster, api)
    if not ports:
        return None
    from rpk.system.ports import is_listening

    for host, port, _ in sorted(endpoints(settings, api)):
        if host == "localhost" and port in ports and is_listening(_HOST, port):
            if reports_id(settings, api, cluster_id):
                _recognized.add(settings)
                return None
            start = settings.selection.applied_to("rpk container start")
            return TakenAddress(
                f"the local cluster of profile {settings.profile} is stopped",
                f"another cluster or program responded at {_HOST}:{port}",
                f"start it with {start}, or select the other "
                f"cluster with its own profile, with -X {api.key}={_HOST}:{port}, or with rpk profile clear",
            )
    return None


def _ports_to_probe(directory: str, api: Api) -> tuple[set[int], str]:
    """Return the cluster's ports of `api`, and its ID if its brokers may run invisibly.

    There are no ports if one of its brokers runs or its state cannot be read.
    """
    import json

    from rpk.system.process import Identity, is_running, may_be_invisible

    try:
        with open(os.path.join(directory, "cluster.json"), "rb") as file:
            state = json.load(file)
        nodes = state["nodes"]
        if state["runtime"] == "process":
            is_up = any(is_running(Identity(node["pid"], node["started"])) for node in nodes)
        else:  # querying Docker or Podman would slow down every command
            is_up = any(node["wanted"] for node in nodes)
        ports = set() if is_up else {node["ports"][_PORT_FIELDS[api]] for node in nodes}
        may_run = any(node.get("wanted") and may_be_invisible(node.get("pid_namespace")) for node in nodes)
        return ports, state.get("cluster_id", "") if may_run else ""
    except OSError, ValueError, KeyError, TypeError:  # rpk container reports a corrupt file
        return set(), ""
