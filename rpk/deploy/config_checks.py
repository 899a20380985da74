"""Rejects the redpanda.yaml files with which a cluster cannot form, before any host is changed. Pure."""

from collections.abc import Sequence

from rpk.config.node_check import first_problem
from rpk.config.scalars import as_bool, as_int
from rpk.deploy.addresses import is_loopback
from rpk.deploy.host_config import ADVERTISED_KAFKA, ADVERTISED_RPC, SEEDS, listeners, ports
from rpk.deploy.servers import CONFIG, Server, seed_host
from rpk.out.errors import OperationFailed
from rpk.redpanda.config_bootstrap import listener_host
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PORTS, RPC

NODE_ID = "redpanda.node_id"
RECOVERY = "redpanda.recovery_mode_enabled"


def check(new: Sequence[Server], members: Sequence[Server], *, is_open: bool) -> None:
    """Raise OperationFailed for the first unusable key. The `new` hosts have their completed files."""
    owners = {node_id: each.name for each in members for node_id in each.node_ids}
    for server in new:
        if error := first_problem(server.config or {}, CONFIG):
            raise _unusable(server, error.key, error.problem, error.fix)
        _check_addresses(server)
        node_id = as_int(server.setting(NODE_ID))
        if node_id is not None and owners.setdefault(node_id, server.name) != server.name:
            raise _unusable(server, NODE_ID, f"{owners[node_id]} has ID {node_id} too")
    if new and not members:
        _check_new_cluster(new, is_open=is_open)


def _check_addresses(server: Server) -> None:
    for key in PORTS:
        for address in map(listener_host, listeners(server, key)):
            if server.lacks(address):
                raise _unusable(server, key, f"{address} is not an address of this host")
    _require_reachable(server, RPC, server.address)
    _require_reachable(server, KAFKA, server.client_address)


def _require_reachable(server: Server, key: str, address: str) -> None:
    bound = [listener_host(each) for each in listeners(server, key)]
    if all(map(is_loopback, bound)) and not is_loopback(address):
        raise _unusable(server, key, f"it listens only on {bound[0]}, but must be reachable at {address}")


def _check_new_cluster(hosts: Sequence[Server], *, is_open: bool) -> None:
    for server in hosts:
        if as_bool(server.setting(RECOVERY)):
            raise _unusable(server, RECOVERY, "a broker in recovery mode accepts no records")
        _require_reachable(server, ADMIN, server.client_address)
        (rpc_port,) = ports(server, ADVERTISED_RPC, PORTS[RPC])
        if expected := _seed_ports(hosts, server.address) - {rpc_port}:
            raise _unusable(server, RPC, f"its port is {rpc_port}, but the seeds have {min(expected)}")
        # Securing a cluster derives each broker's Admin API port from its RPC port.
        admin_port = PORTS[ADMIN] + rpc_port - PORTS[RPC]
        if not is_open and admin_port not in ports(server, ADMIN, PORTS[ADMIN]):
            key = ADMIN if rpc_port == PORTS[RPC] else RPC
            raise _unusable(server, key, f"bootstrap needs a listener on port {PORTS[key]}")
    for key, *others in ((KAFKA, ADVERTISED_KAFKA), (ADMIN,)):
        port = PORTS[key]
        if not any(port in ports(server, each, port) for server in hosts for each in (key, *others)):
            raise _unusable(hosts[0], key, f"bootstrap needs a listener on port {port}")


def _seed_ports(hosts: Sequence[Server], address: str) -> set[int]:
    """Return the ports at which the hosts look for the seed with this address."""
    seeds = (seed.get("host", seed) for server in hosts for seed in listeners(server, SEEDS))
    return {
        as_int(seed.get("port")) or PORTS[RPC]
        for seed in seeds
        if isinstance(seed, dict) and seed_host(seed) == address
    }


def _unusable(server: Server, key: str, cause: str, fix: str = "") -> OperationFailed:
    return OperationFailed(
        f"cannot deploy {server.name} with {key} of its {CONFIG}",
        cause=cause,
        hint=fix or "correct that key, or remove it to get the default",
        name="PREFLIGHT_FAILED",
    )
