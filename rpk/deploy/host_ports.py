"""The ports that a host of a deployment listens on. Pure."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from rpk.deploy import host_config
from rpk.deploy.addresses import is_loopback
from rpk.deploy.options import Options
from rpk.deploy.servers import Server
from rpk.redpanda.config_bootstrap import bind_address, is_ip_address, listener_host
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PORTS, PROXY, REGISTRY, RPC
from rpk.redpanda.ports import shard_ports
from rpk.redpanda.shard_count import AUTO_MAX

LISTED_MAX = 4


class HostPorts(NamedTuple):
    """The ports of all shards. `http` has those of the Schema Registry and the HTTP Proxy."""

    kafka: Sequence[int]
    admin: Sequence[int]
    rpc: Sequence[int]
    http: Sequence[int]

    @property
    def all(self) -> set[int]:
        """Every port."""
        return {port for ports in self for port in ports}


def ports_of(server: Server, options: Options) -> HostPorts:
    """Return the ports that the host has or may get."""
    shards = host_config.chosen_shards(server, options) or min(server.cores, AUTO_MAX)
    first = {key: host_config.ports(server, key, default)[0] for key, default in PORTS.items()}
    return HostPorts(
        shard_ports(first[KAFKA], shards),
        shard_ports(first[ADMIN], shards),
        shard_ports(first[RPC], shards),
        [first[key] for key in (REGISTRY, PROXY) if key not in host_config.disabled_services(server)],
    )


def endpoints_of(completed: Server, ports: HostPorts) -> list[tuple[str, int]]:
    """Return the IP addresses on which a host's completed redpanda.yaml has these ports, sorted by port.

    A listener on a host name or on loopback is replaced by the address for brokers.
    """
    default = bind_address(completed.address, completed.resolved)
    shards = {KAFKA: ports.kafka, ADMIN: ports.admin, RPC: ports.rpc}
    endpoints = set()
    for key, usual in PORTS.items():
        numbers = host_config.ports(completed, key, usual)
        listeners = zip(map(listener_host, host_config.listeners(completed, key)), numbers, strict=False)
        addresses = {each for each, port in listeners if port == numbers[0] and is_ip_address(each)}
        usable = {each for each in addresses if not (is_loopback(each) or completed.lacks(each))}
        for port in shards.get(key) or set(ports.http).intersection(numbers[:1]):
            endpoints |= {(address, port) for address in usable or {default}}
    return sorted(endpoints, key=lambda each: each[::-1])


def spans(ports: Collection[int]) -> list[str]:
    """Return a few ports of one listener individually, and more as one range."""
    return [*map(str, sorted(ports))] if len(ports) <= LISTED_MAX else [f"{min(ports)}-{max(ports)}"]
