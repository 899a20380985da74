"""Chooses each host's address for brokers and its address for clients. Pure."""

import ipaddress
from collections.abc import Sequence
from dataclasses import replace

from rpk.config.node_check import mappings
from rpk.config.node_profile import EVERY_ADDRESS
from rpk.deploy import public_listeners
from rpk.deploy.options import Options
from rpk.deploy.servers import Server
from rpk.out.errors import OperationFailed
from rpk.redpanda.config_bootstrap import bind_address, is_ip_address, listener_host, moved_listeners
from rpk.redpanda.default_addresses import PROXY, REGISTRY


def resolve(inspected: Sequence[Server], options: Options) -> list[Server]:
    """Return the hosts with their final addresses. Raises OperationFailed if a host cannot use them."""
    resolved: list[Server] = []
    for server in inspected:
        private, public = _kept(server) if _keeps_addresses(server, options) else _requested(server, options)
        for other in resolved:
            if other.address == private or other.client_address == public:
                raise OperationFailed(
                    f"{other.name} and {server.name} both have the address {private if other.address == private else public}",
                    hint="give each host its own, with --hosts HOST=ADDRESS or --public-addresses HOST=ADDRESS",
                )
        resolved.append(replace(server, remote=server.remote.at(private), public_address=public))
    return resolved


def ignored(server: Server, options: Options) -> list[str]:
    """Return a warning for each address in the command that the host does not adopt."""
    if not _keeps_addresses(server, options):
        return []
    given = (server.remote.is_explicit and server.address, options.public_addresses.get(server.name))
    return [
        f"{server.name} keeps its address {kept}; to move it to {new}, run rpk cluster bootstrap with --change-address {server.name}"
        for new, kept in zip(given, server.configured, strict=True)
        if new and new != kept
    ]


def has_changed(server: Server) -> bool:
    """Return whether a resolved host has other addresses than its redpanda.yaml."""
    return _has_addresses(server) and server.configured != (server.address, server.client_address)


def has_lost_address(server: Server) -> bool:
    """Return whether the host no longer has the address that its broker binds."""
    return server.lacks(listener_host(server.setting("redpanda.rpc_server")))


def listener_changes(server: Server) -> dict[str, object]:
    """Return the keys that move a member's redpanda.yaml to its resolved addresses."""
    if server.configured == (server.address, server.client_address):
        return {}
    values = moved_private_listeners(server)
    values |= with_public_listeners(server, lambda key: values.get(key, server.setting(key)))
    return {key: value for key, value in values.items() if value != server.setting(key)}


def moved_private_listeners(server: Server) -> dict[str, object]:
    """Return the keys that move a host's listeners to its resolved addresses, and remove its public ones."""
    if server.configured == (server.address, server.client_address):
        return {}
    bind = bind_address(server.address, server.resolved)
    values = public_listeners.removed(server.setting)

    def setting(key: str) -> object:
        return values.get(key, server.setting(key))

    return values | moved_listeners(setting, bind, server.address, server.client_address)


def with_public_listeners(server: Server, setting: public_listeners.Setting) -> dict[str, object]:
    """Return the keys with which the client APIs also listen on a public address that the host itself has."""
    bind, own = bind_address(server.address, server.resolved), server.client_ip_addresses
    if not own or bind in own:
        return {}
    used = {each.port for each in server.listeners if each.address == own[0]}
    return public_listeners.added(
        setting,
        bind,
        own[0],
        used - public_listeners.ports_at(server.setting, own[0]),
        bound_privately(server),
    )


def bound_privately(server: Server) -> list[str]:
    """Return the listener keys of the HTTP services to which the host's file gives one private address.

    Loopback is no choice of the user: packaged files have it. Nor do the Kafka and Admin APIs count, because the
    deployment itself must reach them at the address for clients.
    """
    public = (*EVERY_ADDRESS, server.client_address, *server.client_ip_addresses)
    bound = {key: [*map(listener_host, mappings(server.setting(key)))] for key in (REGISTRY, PROXY)}
    return [
        key
        for key, each in bound.items()
        if len(each) == 1 and each[0] not in public and not is_loopback(each[0])
    ]


def preset(server: Server) -> tuple[str, str]:
    """Return the addresses for brokers and for clients that the user put in redpanda.yaml; empty where there is none."""
    rpc, kafka = (
        "" if each in EVERY_ADDRESS or is_loopback(each) else each
        for each in (server.preset_addresses if server.is_unfinished else server.configured)
    )
    return rpc, kafka


def is_loopback(address: str) -> bool:
    """Return whether only the host itself can reach the address."""
    return ipaddress.ip_address(address).is_loopback if is_ip_address(address) else address == "localhost"


def _has_addresses(server: Server) -> bool:
    return not any(each in EVERY_ADDRESS for each in server.configured)


def _keeps_addresses(server: Server, options: Options) -> bool:
    if server.name in options.moving or not _has_addresses(server):
        return False
    # A packaged redpanda.yaml has loopback addresses, and an unfinished one may have wrong ones.
    return server.is_member or not (server.is_unfinished or is_loopback(server.configured[0]))


def _kept(server: Server) -> tuple[str, str]:
    if has_lost_address(server):
        raise OperationFailed(
            f"{server.name} no longer has its address {server.configured[0]}",
            hint=f"restore it, or run rpk cluster bootstrap with --change-address {server.name} to use the current one",
        )
    return server.configured


def _requested(server: Server, options: Options) -> tuple[str, str]:
    private = public = server.address
    # A name that the user chose for the brokers stays: the preflight checks test whether it routes back to the host.
    is_public_name = (
        not server.remote.is_explicit and server.resolved and all(map(server.lacks, server.resolved))
    )
    if server.lacks(private) or (is_public_name and server.main_ip_address):
        if server.remote.is_explicit or not server.main_ip_address:
            raise OperationFailed(
                f"{private} is not an address of {server.name}",
                cause=f"it has {', '.join(each for each in server.ip_addresses if not is_loopback(each))}",
                hint=f"behind NAT, use --hosts {server.name}={server.main_ip_address or 'PRIVATE'} "
                f"--public-addresses {server.name}={private}",
            )
        private = server.main_ip_address  # ssh reached the host through NAT
    elif server.is_member and _has_addresses(server) and len(set(server.configured)) == 2:
        public = server.configured[1]
    if not server.is_member and server.name not in options.moving:
        # A file may set only one of the two addresses. Those of the command take precedence.
        rpc, kafka = preset(server)
        if rpc and not server.remote.is_explicit and not server.lacks(rpc):
            private, public = rpc, rpc if public == private else public
        # Behind NAT, the address that the Kafka API binds is of no use to clients.
        if kafka not in ("", rpc, private):
            public = kafka
    return private, options.public_addresses.get(server.name, public)
