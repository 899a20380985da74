"""Finds all hosts of a cluster that may be down, or partly removed already."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from rpk.client.fan_out import fan_out
from rpk.config.run import Run
from rpk.config.scalars import as_int
from rpk.config.settings import split_address
from rpk.deploy import inventory, privileges, rolling, saved_addresses
from rpk.deploy.servers import Server
from rpk.out.errors import NotFound, OperationFailed, RpkError
from rpk.redpanda.ports import RPC_PORT
from rpk.security.rollout import begin
from rpk.system.remote import LOCAL, Local, Remote, remotes


class ClusterHosts(NamedTuple):
    """The hosts of one cluster."""

    cluster: str
    """The UUID; empty if the hosts have no data of a cluster."""
    servers: Sequence[Server]
    errors: Sequence[RpkError]
    """Why the other hosts could not be inspected."""
    remotes: Sequence[Remote]
    """All of them."""


def find(run: Run, names: Sequence[str] | None, ssh_config: str | None) -> ClusterHosts:
    """Inspect the named hosts, or else those of the selected cluster. Changes nothing."""
    if names:
        return _named(run, names, ssh_config)
    try:
        cluster, listed = rolling.cluster_uuid(run), rolling.host_addresses(run)
    except RpkError as error:
        cluster, listed = _recorded_cluster(run, error), {}
    known = inventory.load(run, cluster)
    if known.is_removed and not listed:
        return ClusterHosts(cluster, (), (), ())
    results = _inspect(run, known.connect({each: each for each in known.hosts} | listed, ssh_config))
    addresses = {host.address for host in results}
    own: dict[Remote, Server | RpkError] = {}
    for host, found in results.items():
        if listed and host.address not in listed and not _has_trace(found, cluster):
            if isinstance(found, RpkError):
                run.out.warning(f"{found.message}; that host had left the cluster, and is skipped")
        elif isinstance(found, Server) and _is_foreign(found, cluster, addresses):
            if listed:
                raise _not_installed(found)
            if found.cluster == cluster.replace("-", ""):
                own[host] = _not_installed(found)  # it keeps the cluster's data, so the removal is incomplete
            else:
                run.out.warning(f"{host.name} has another broker by now, and is skipped")
        else:
            own[host] = found
            if isinstance(found, Server) and not listed:  # another administrator may have added hosts
                _require_seeds(found, addresses, "the cluster is down, and this machine does not know")
    return _collect(cluster, own)


def _named(run: Run, names: Sequence[str], ssh_config: str | None) -> ClusterHosts:
    words = [word.strip() for each in names for word in each.split(",")]
    local = [Local(LOCAL)] if LOCAL in words else []
    results = _inspect(run, [*local, *remotes([word for word in words if word != LOCAL], ssh_config)])
    found = _collect("", results)
    clusters = {each.cluster for each in found.servers if each.cluster}
    if len(clusters) > 1:
        raise OperationFailed("the hosts belong to different clusters", hint="name the hosts of one cluster")
    cluster, addresses = next(iter(clusters), ""), {host.address for host in found.remotes}
    for server in found.servers:
        if _is_foreign(server, cluster, addresses):
            raise _not_installed(server)
        _require_seeds(server, addresses, "--hosts does not include")
    recorded = (each for each in inventory.clusters(run) if each.replace("-", "") == cluster)
    # A bootstrap that failed has recorded nothing, and the hosts store the UUID without hyphens.
    return found._replace(cluster=next(recorded, cluster))


def _require_seeds(server: Server, addresses: set[str], problem: str) -> None:
    if server.is_member and not server.was_removed and (missing := set(server.seeds) - addresses):
        raise OperationFailed(
            f"{problem} {', '.join(sorted(missing))}, in the seed_servers of {server.name}",
            hint="list every host in --hosts, as HOST=ADDRESS; to remove only one host, omit --all",
        )


def _inspect(run: Run, hosts: Sequence[Remote]) -> dict[Remote, Server | RpkError]:
    privileges.authenticate(run, hosts)
    return fan_out(hosts, rolling.inspect_member)


def _collect(cluster: str, results: dict[Remote, Server | RpkError]) -> ClusterHosts:
    return ClusterHosts(
        cluster,
        [each for each in results.values() if isinstance(each, Server)],
        [each for each in results.values() if isinstance(each, RpkError)],
        [found.remote if isinstance(found, Server) else host for host, found in results.items()],
    )


def _has_trace(found: Server | RpkError, cluster: str) -> bool:
    """Return whether a former host still has the cluster's data, or only its programs."""
    return isinstance(found, Server) and (
        found.cluster == cluster.replace("-", "") or (found.config is None and not found.service_program)
    )


def _is_foreign(server: Server, cluster: str, addresses: set[str]) -> bool:
    """Return whether the host has a broker that is not rpk's, or not this cluster's."""
    if server.foreign_unit or server.cluster not in ("", cluster.replace("-", "")):
        return True
    if server.was_removed or server.config is None:
        return False
    if server.cluster and server.service_program is None:
        # Its service was removed by hand. A broker that runs without one could not be stopped.
        rpc = server.setting("redpanda.rpc_server")
        port = as_int(rpc.get("port")) if isinstance(rpc, dict) else None
        return any(each.port == (port or RPC_PORT) for each in server.listeners)
    is_deployed = server.service_program is not None or server.is_unfinished
    return not is_deployed or (
        not server.cluster and bool(server.seeds) and addresses.isdisjoint(server.seeds)
    )


def _not_installed(server: Server) -> NotFound:
    return NotFound(
        f"{server.name} has no broker of this cluster that rpk installed as a service",
        hint="check the selected profile and --hosts; a broker that was set up by hand must be removed by hand",
    )


def _recorded_cluster(run: Run, error: RpkError) -> str:
    """Return the recorded cluster that the settings point to. Never guesses: the caller may delete its data."""
    known = {cluster: inventory.load(run, cluster) for cluster in inventory.clusters(run)}
    selected = {split_address(each)[0].strip("[]") for each in run.settings.admin_addresses}
    matching = [cluster for cluster in known if selected & _addresses(run, cluster, known[cluster])]
    # Removing a cluster deletes its profile, so a repeated command has no addresses.
    if not matching and run.settings.is_default("admin.hosts") and run.settings.is_default("brokers"):
        matching = list(known) if all(each.is_removed for each in known.values()) else []
    remaining = [cluster for cluster in matching if not known[cluster].is_removed]
    if matching and len(remaining) <= 1:
        return (remaining or matching)[0]
    lists = (
        ",".join(sorted(name or LOCAL for name in each.hosts.values()))
        for each in known.values()
        if not each.is_removed
    )
    error.hint = (
        f"name all hosts of the cluster, as in --hosts {' or '.join(dict.fromkeys(lists)) or 'a,b,c'}"
    )
    raise error


def _addresses(run: Run, cluster: str, known: inventory.Inventory) -> set[str]:
    journals = saved_addresses.journals(begin.directory_of(run), cluster)
    brokers = (apis["admin"] for each in journals for apis in each.data.get("brokers", {}).values())
    return {
        *known.hosts,
        *known.client_addresses,
        *(split_address(address)[0].strip("[]") for address in brokers),
    }
