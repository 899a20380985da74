"""The ports that a host of a deployment listens on. Pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from rpk.config.scalars import as_int
from rpk.deploy.options import Options
from rpk.deploy.servers import Server
from rpk.redpanda.ports import ADMIN_PORT, KAFKA_PORT, PROXY_PORT, REGISTRY_PORT, RPC_PORT, shard_ports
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


def chosen_shards(server: Server, options: Options) -> int | None:
    """Return the host's number of shards; None if rpk will choose it there, with at most one per core."""
    if options.shards and not server.is_member:
        return options.shards
    return None if server.config is None else as_int(server.setting("rpk.smp")) or 1


def ports_of(server: Server, options: Options) -> HostPorts:
    """Return the ports that the host has or may get."""
    shards = chosen_shards(server, options) or min(server.cores, AUTO_MAX)
    services = (("schema_registry", REGISTRY_PORT), ("pandaproxy", PROXY_PORT))
    return HostPorts(
        shard_ports(_port(server, "redpanda.kafka_api", KAFKA_PORT), shards),
        shard_ports(_port(server, "redpanda.admin", ADMIN_PORT), shards),
        shard_ports(_port(server, "redpanda.rpc_server", RPC_PORT), shards),
        [
            _port(server, f"{name}.{name}_api", port)
            for name, port in services
            if server.config is None or name in server.config
        ],
    )


def spans(ports: Collection[int]) -> list[str]:
    """Return a few ports of one listener individually, and more as one range."""
    return [*map(str, sorted(ports))] if len(ports) <= LISTED_MAX else [f"{min(ports)}-{max(ports)}"]


def _port(server: Server, key: str, default: int) -> int:
    match server.setting(key):
        case [{"port": port}, *_] | {"port": port}:
            return as_int(port) or default
    return default
