"""Finds all hosts of a cluster that may be down, or partly removed already."""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from rpk.client.fan_out import fan_out
from rpk.config.address_sources import ADMIN, KAFKA, addresses_of, overriding
from rpk.config.run import Run
from rpk.config.scalars import as_int
from rpk.config.settings import split_address
from rpk.deploy import inventory, privileges, recorded_clusters, rolling
from rpk.deploy.inventory import Inventory
from rpk.deploy.servers import Server
from rpk.out.errors import ConfigError, NotFound, OperationFailed, RpkError
from rpk.out.fix import shell_fix
from rpk.redpanda.ports import RPC_PORT
from rpk.system.remote import LOCAL, Local, Remote, remotes

_LISTENERS = {ADMIN: ("admin",), KAFKA: ("kafka_api", "advertised_kafka_api")}


class ClusterHosts(NamedTuple):
    """The hosts of one cluster."""

    cluster: str
    """The UUID; empty if the hosts have no data of a cluster."""
    servers: Sequence[Server]
    errors: Mapping[Remote, RpkError]
    """Why the other hosts could not be inspected."""
    remotes: Sequence[Remote]
    """All of them."""
    vacated: Collection[str] = ()
    """The addresses of former hosts that were seen to have nothing of the cluster."""


def find(run: Run, names: Sequence[str] | None, ssh_config: str | None) -> ClusterHosts:
    """Inspect the named hosts, or else those of the selected cluster. Changes nothing."""
    if names:
        return _named(run, names, ssh_config)
    cluster, failure = "", None
    try:
        cluster = rolling.cluster_uuid(run)
        listed = rolling.host_addresses(run)
    except RpkError as error:
        cluster, listed, failure = recorded_clusters.instead_of(run, error, cluster), {}, error
    else:
        _check_other_removals(run, cluster, listed)
    known = inventory.load(run, cluster)
    if known.is_removed and not listed:
        return ClusterHosts(cluster, (), {}, ())
    results = _inspect(run, known.connect({each: each for each in known.pending} | listed, ssh_config))
    addresses = {host.address for host in results}
    own: dict[Remote, Server | RpkError] = {}
    vacated = []
    for host, found in results.items():
        if listed and host.address not in listed and not _has_trace(found, cluster):
            if isinstance(found, RpkError):
                run.out.warning(f"{found.message}; that host had left the cluster, and is skipped")
        elif isinstance(found, Server) and (
            _is_foreign(found, cluster, addresses) or _is_founding_another(found, cluster)
        ):
            if listed:
                raise _not_installed(found)
            if found.cluster == cluster.replace("-", ""):
                own[host] = _not_installed(found)  # it keeps the cluster's data, so the removal is incomplete
            else:
                run.out.warning(f"{host.name} has another broker by now, and is skipped")
                vacated.append(host.address)
        else:
            if host.address in listed and not known.is_removing and _is_another_machine(found, host):
                raise _not_installed(host)
            own[host] = found
    hosts = _collect(cluster, own)._replace(vacated=vacated)
    if failure:
        if not known.is_removing and not _has_selected_ports(run, hosts.servers):
            raise recorded_clusters.with_hosts_hint(run, failure, [cluster])
        # Another administrator may have added hosts.
        _require_seeds(
            hosts, known, addresses, ssh_config, "the cluster is down, and this machine does not know"
        )
    return hosts


def _check_other_removals(run: Run, cluster: str, listed: Mapping[str, str]) -> None:
    """Warn if the cluster took over hosts of an unfinished removal. Raise if the addresses also name what is left."""
    members = {*listed, *listed.values()}
    for other, known in recorded_clusters.unfinished(run).items():
        left = {address: name or LOCAL for address, name in known.pending.items() if address not in members}
        if other == cluster or not left or members.isdisjoint(known.hosts):
            continue
        problem = f"this selects cluster {cluster}, not cluster {other}, whose removal is unfinished"
        command = recorded_clusters.removal_command(run, left.values(), known.ssh_config, delete_data=True)
        named = recorded_clusters.hosts_of(run.settings.admin_addresses) - members
        if named & {*left, *known.client_addresses}:
            hint = shell_fix("finish that with {}, or give only the addresses of the new cluster", command)
            raise ConfigError(problem, hint=hint, name="OTHER_CLUSTER")
        run.out.warning(f"{problem}; finish that with {command}")


def _has_selected_ports(run: Run, found: Sequence[Server]) -> bool:
    """Return whether the settings have the brokers' ports. Another cluster on the same hosts has others."""
    configured = [each for each in found if each.config is not None]
    if not configured or (recorded_clusters.selected(run) and _is_from_profile(run)):
        return True
    for api in (ADMIN, *(each for each in overriding(run.settings, ADMIN) if each == KAFKA)):
        ports = {
            port
            for server in configured
            for port in [port for key in _LISTENERS[api] for port in _ports(server, key)] or [api.port]
        }
        if ports.isdisjoint(split_address(each)[1] for each in addresses_of(run.settings, api)):
            return False
    return True


def _is_from_profile(run: Run) -> bool:
    sources = {run.settings.values[api.key].source for api in (ADMIN, KAFKA)}
    return sources <= {f"profile {run.settings.profile}", "default"}


def _ports(server: Server, key: str) -> list[int]:
    value = server.setting(f"redpanda.{key}")
    listeners = value if isinstance(value, list) else [value]
    return [port for each in listeners if isinstance(each, dict) and (port := as_int(each.get("port")))]


def _named(run: Run, names: Sequence[str], ssh_config: str | None) -> ClusterHosts:
    words = [word.strip() for each in names for word in each.split(",")]
    local = [Local(LOCAL)] if LOCAL in words else []
    results = _inspect(run, [*local, *remotes([word for word in words if word != LOCAL], ssh_config)])
    if run.options.profile and any(each.cluster for each in _collect("", results).servers):
        results = _of_named_profile(run, results)
    found = _collect("", results)
    clusters = {each.name: each.cluster for each in found.servers if each.cluster}
    if len(set(clusters.values())) > 1:
        raise OperationFailed(
            "the hosts belong to different clusters",
            cause=", ".join(f"{name} to {cluster}" for name, cluster in clusters.items()),
            hint="name the hosts of one cluster",
        )
    cluster, addresses = next(iter(clusters.values()), ""), {host.address for host in found.remotes}
    for server in found.servers:
        if _is_foreign(server, cluster, addresses):
            raise _not_installed(server)
    recorded = (each for each in inventory.clusters(run) if each.replace("-", "") == cluster)
    # A bootstrap that failed has recorded nothing, and the hosts store the UUID without hyphens.
    found = found._replace(cluster=next(recorded, cluster))
    if not cluster:
        found = found._replace(cluster=_removal_that_awaits(run, {host.name for host in found.remotes}))
    known = inventory.load(run, found.cluster)
    vacated = _require_seeds(found, known, addresses, ssh_config, "--hosts does not include")
    return found._replace(vacated=vacated)


def _removal_that_awaits(run: Run, names: set[str]) -> str:
    """Return the cluster of hosts that no longer name it, because its removal was interrupted after their data."""
    clusters = [
        cluster
        for cluster, known in recorded_clusters.unfinished(run).items()
        if names <= {name or LOCAL for name in known.pending.values()}
    ]
    return clusters[0] if len(clusters) == 1 else ""


def _of_named_profile(run: Run, results: dict[Remote, Server | RpkError]) -> dict[Remote, Server | RpkError]:
    """Return the hosts without those that have left the cluster of --profile. Raise if the two flags disagree."""
    cluster = recorded_clusters.of_profile(run)
    others = [
        host
        for host, found in results.items()
        if cluster and isinstance(found, Server) and found.cluster not in ("", cluster.replace("-", ""))
    ]
    if others and (len(others) == len(results) or not inventory.load(run, cluster).is_removing):
        raise ConfigError(
            f"{others[0].name} belongs to a different cluster than profile {run.options.profile}",
            hint="omit either --profile or --hosts",
            name="OTHER_CLUSTER",
        )
    for host in others:
        run.out.warning(f"{host.name} has another broker by now, and is skipped")
    return {host: found for host, found in results.items() if host not in others}


def _require_seeds(
    found: ClusterHosts, known: Inventory, addresses: set[str], ssh_config: str | None, problem: str
) -> list[str]:
    """Raise if a seed outside `addresses` may still run the cluster. Return those that have nothing of it left."""
    missing = {
        seed: server
        for server in found.servers
        if server.is_member and not server.was_removed
        for seed in server.seeds
        if seed not in addresses and seed not in known.cleaned
    }
    others = fan_out(known.connect({each: each for each in missing}, ssh_config), rolling.inspect_member)
    vacated, members = [], []
    for host, other in others.items():
        if isinstance(other, RpkError):
            if not (known.is_removing and host.address in known.hosts):
                members.append(host.address)
        elif other.config is None or other.cluster not in ("", found.cluster.replace("-", "")):
            vacated.append(host.address)
        elif not other.was_removed:
            members.append(host.address)
    if members:
        raise OperationFailed(
            f"{problem} {', '.join(sorted(members))}, in the seed_servers of {missing[members[0]].name}",
            hint="list every host in --hosts, as HOST=ADDRESS; to remove only one host, omit --all",
        )
    return vacated


def _inspect(run: Run, hosts: Sequence[Remote]) -> dict[Remote, Server | RpkError]:
    privileges.authenticate(run, hosts)
    return fan_out(hosts, rolling.inspect_member)


def _collect(cluster: str, results: dict[Remote, Server | RpkError]) -> ClusterHosts:
    return ClusterHosts(
        cluster,
        [each for each in results.values() if isinstance(each, Server)],
        {host: found for host, found in results.items() if isinstance(found, RpkError)},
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


def _is_founding_another(server: Server, cluster: str) -> bool:
    """Return whether a bootstrap has prepared the host for a new cluster, which has no data yet."""
    return not server.cluster and server.first_cluster.replace("-", "") not in ("", cluster.replace("-", ""))


def _is_another_machine(found: Server | RpkError, host: Remote) -> bool:
    """Return whether a recorded SSH name leads to a host that has neither a broker nor the broker's address."""
    return isinstance(found, Server) and found.config is None and found.lacks(host.address)


def _not_installed(server: Server | Remote) -> NotFound:
    return NotFound(
        f"{server.name} has no broker of this cluster that rpk installed as a service",
        hint="check the selected profile and --hosts; a broker that was set up by hand must be removed by hand",
    )
