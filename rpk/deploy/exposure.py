"""Tells which ports a deployment opens on a host's public interface, and which it leaves private. Pure."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from rpk.config.node_check import WILDCARD_ADDRESSES
from rpk.config.scalars import as_int
from rpk.deploy import addresses, host_config
from rpk.deploy.host_ports import ports_of, spans
from rpk.deploy.options import Options
from rpk.deploy.public_listeners import ADVERTISED
from rpk.deploy.servers import CONFIG, Server
from rpk.redpanda.config_bootstrap import listener_host
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PORTS, PROXY, REGISTRY
from rpk.redpanda.ports import shard_ports

_NAMES = {KAFKA: "Kafka API", ADMIN: "Admin API", **host_config.SERVICES}


class Exposure(NamedTuple):
    """What changes on the public interface of one host. The ports are by listener key."""

    server: Server
    opened: dict[str, list[int]]
    kept: dict[str, list[int]]
    """The HTTP services that stay on the private address that the file gives them."""

    def steps(self) -> Iterator[str]:
        """Yield the rows of the plan."""
        if self.opened:
            yield f"make {_listed(self.opened)} public at {self.server.client_address}; {self._keeping_private()}"
        if self.kept:
            yield f"keep {_listed(self.kept)} on the private address"

    def warnings(self) -> Iterator[str]:
        """Yield a warning for the opened ports, and one for those that clients may miss."""
        name, public = self.server.name, self.server.client_address
        if self.opened:
            yield f"{name} makes {_listed(self.opened)} public at {public}; {self._keeping_private()}"
        if self.kept:
            yield (
                f"{name} keeps {_listed(self.kept)} on the private address that its {CONFIG} sets; "
                f"to serve clients at {public} too, add a named listener on that address to {' and '.join(self.kept)}"
            )

    def _keeping_private(self) -> str:
        advertised = " and ".join(ADVERTISED[key] for key in self.opened if key in ADVERTISED)
        text = (
            f"to keep an API private, give it only a named listener on {self.server.address} in {CONFIG} "
            f"({', '.join(self.opened)}), {f'remove its unnamed entry from {advertised}, ' if advertised else ''}"
            "and restart the broker if it runs"
        )
        needed = " and the ".join(_NAMES[key] for key in (KAFKA, ADMIN) if key in self.opened)
        return f"{text}; rpk then needs the {needed} forwarded from the public address" if needed else text


def of(server: Server, seeds: Sequence[str], options: Options) -> Exposure:
    """Compare a resolved host's file with the one that it gets."""
    exposure = Exposure(server, {}, {})
    own = server.client_ip_addresses
    has_public_interface = own and {server.address, *server.resolved}.isdisjoint(own)
    if not has_public_interface or (server.is_member and not addresses.has_changed(server)):
        return exposure
    planned, shards = host_config.planned(server, seeds, options), len(ports_of(server, options).kafka)
    # An unfinished bootstrap wrote listeners that the user did not choose.
    is_own_file = server.is_member or not server.is_unfinished
    for key in _NAMES:
        public = _public_ports(planned, key)
        if new := public - (_public_ports(server, key) if is_own_file else set()):
            count = 1 if key in (REGISTRY, PROXY) else shards
            exposure.opened[key] = sorted(port for first in new for port in shard_ports(first, count))
        elif not public and key in addresses.bound_privately(server):
            exposure.kept[key] = host_config.ports(planned, key, PORTS[key])
    return exposure


def _public_ports(server: Server, key: str) -> set[int]:
    public = (*WILDCARD_ADDRESSES, server.client_address, *server.client_ip_addresses)
    return {
        as_int(each.get("port")) or PORTS[key]
        for each in host_config.listeners(server, key)
        if listener_host(each) in public
    }


def _listed(ports: dict[str, list[int]]) -> str:
    return "TCP port " + ", ".join(f"{','.join(spans(each))} ({_NAMES[key]})" for key, each in ports.items())
