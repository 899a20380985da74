"""The ports that a host of a deployment listens on. Pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from rpk.deploy import host_config
from rpk.deploy.options import Options
from rpk.deploy.servers import Server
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


def spans(ports: Collection[int]) -> list[str]:
    """Return a few ports of one listener individually, and more as one range."""
    return [*map(str, sorted(ports))] if len(ports) <= LISTED_MAX else [f"{min(ports)}-{max(ports)}"]
