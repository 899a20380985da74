"""What the commands for a running cluster share: finding its hosts, and restarting them one at a time."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Annotated, TypeAlias

from typer import Option

from rpk.client import admin
from rpk.client.admin import Json
from rpk.client.members import reachable_hosts
from rpk.cluster.health.command import fetch_overview
from rpk.cluster.health.hints import main_hint
from rpk.cluster.health.reasons import describe_reasons
from rpk.config.parameters import NAMES
from rpk.config.run import Run
from rpk.deploy import inventory, servers
from rpk.deploy.restart_checks import wait_in_sync, warn_about_risks
from rpk.deploy.servers import Server, run_on_all
from rpk.out.errors import NotFound, RpkError, Unhealthy
from rpk.system.polling import Polling
from rpk.system.remote import Local, Remote, remotes

Hosts: TypeAlias = Annotated[
    list[str] | None,
    Option(
        "--hosts",
        metavar="LIST",
        help="SSH hosts as [user@]host[=address]; defaults to those of rpk cluster bootstrap.",
    ),
    NAMES,
]
HEALTHY_S = 300.0
POLL_S = 0.5


def cluster_uuid(run: Run) -> str:
    """Return the UUID of the run's cluster."""
    with admin.connect(run) as client:
        return str(client.cluster.uuid()["cluster_uuid"])


def host_addresses(run: Run) -> dict[str, str]:
    """Map each host's RPC address to the one that this machine reaches it at.

    The controller's host comes last, so that a rolling restart moves its leadership only once.
    """
    with admin.connect(run) as client:
        listed = client.brokers.all()
        controller = client.cluster.health()["controller_id"]
        reachable = reachable_hosts(listed, client.addresses)
    last = {each["internal_rpc_address"] for each in listed if each["node_id"] == controller}
    listed.sort(key=lambda each: (each["internal_rpc_address"] in last, each["node_id"]))
    return {each["internal_rpc_address"]: reachable[each["node_id"]] for each in listed}


def find_hosts(run: Run, hosts: Sequence[str] | None, ssh_config: str | None) -> list[Remote]:
    """Return the hosts of --hosts, or else those that the cluster lists."""
    addresses, known = host_addresses(run), inventory.load(run, cluster_uuid(run))
    if not hosts:
        return known.connect(addresses, ssh_config)
    targets = remotes(hosts, ssh_config or known.ssh_config)
    named = {host.address for host in targets}
    local = [address for address, name in known.hosts.items() if name is None and address in addresses]
    return [*targets, *(Local(address) for address in local if address not in named)]


def inspect_member(host: Remote) -> Server:
    """Read the state of a host, with the broker address that it is configured with."""
    (server,) = servers.inspect_all([host])
    return replace(server, remote=host.at(server.configured[0] or host.address))


def inspect_members(run: Run, hosts: Sequence[Remote]) -> list[Server]:
    """Return the hosts in restart order. Raises NotFound unless they are exactly the cluster's, each with the service."""
    addresses, cluster = list(host_addresses(run)), cluster_uuid(run).replace("-", "")
    inspected = run_on_all(hosts, inspect_member)
    for server in inspected:
        if server.address not in addresses or server.cluster not in ("", cluster):
            raise NotFound(
                f"{server.name} ({server.address}) is not a broker of this cluster",
                hint="remove it from --hosts",
            )
        if server.service_program is None:
            raise NotFound(
                f"the broker on {server.name} was not installed as a service by rpk",
                hint="see docs/upgrading.md for the manual steps",
            )
    for address in addresses:
        if all(server.address != address for server in inspected):
            raise NotFound(f"--hosts does not include the broker at {address}", hint=f"add HOST={address}")
    return sorted(inspected, key=lambda server: addresses.index(server.address))


def prepare(run: Run, limit_s: float = 0) -> int:
    """Check that a host can be restarted, and return the number of brokers. Raises Unhealthy after `limit_s`."""
    overview = wait_healthy(run, 0, limit_s)
    wait_in_sync(run)
    warn_about_risks(run)
    return len(overview["all_nodes"])


def wait_healthy(run: Run, expected: int, limit_s: float) -> Json:
    """Wait until the cluster is healthy and return its overview; raise Unhealthy on timeout."""
    for _ in Polling(limit_s, POLL_S, run.is_out_of_time):
        try:
            overview = fetch_overview(run, expected)
            if overview["is_healthy"]:
                return overview
            reasons, hint = describe_reasons(overview), main_hint(overview)
        except RpkError as error:
            reasons, hint = error.message, error.hint
    raise Unhealthy("the cluster is not healthy", cause=reasons, hint=hint)
