"""The redpanda.yaml of a host that is not yet a member: its own keys, and a default for each absent one. Pure."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from rpk.config.node_check import WILDCARD_ADDRESSES, entries, mappings
from rpk.config.scalars import as_bool, as_int
from rpk.deploy.addresses import listener_changes, moved_private_listeners, with_public_listeners
from rpk.deploy.options import Options
from rpk.deploy.servers import Server
from rpk.redpanda.config_bootstrap import bind_address, listener_host
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PORTS, PROXY, REGISTRY, RPC
from rpk.redpanda.shard_count import AUTO
from rpk.tune.tuners.table import TUNERS

SHARDS = "rpk.smp"
SEEDS = "redpanda.seed_servers"
ADVERTISED_RPC = "redpanda.advertised_rpc_api"
ADVERTISED_KAFKA = "redpanda.advertised_kafka_api"
ADVERTISED_PROXY = "pandaproxy.advertised_pandaproxy_api"
SERVICES = {REGISTRY: "Schema Registry", PROXY: "HTTP Proxy"}


def changes(server: Server, seeds: Sequence[str], options: Options) -> dict[str, object]:
    """Return the keys to write. `SHARDS` is `AUTO` if the host must count its cores."""
    # Public listeners come last, because the defaults would follow Kafka's and leave the private address.
    values = {**options.settings(server), **moved_private_listeners(server)}
    values["redpanda.empty_seed_starts_cluster"] = False
    if set(server.seeds) != set(seeds):
        values[SEEDS] = seed_entries(seeds)
    chosen = with_changes(server, values)
    values |= {
        key: value
        for key, value in _defaults(chosen, options).items()
        if chosen.setting(key) in (None, [], {})
    }
    for key, bound in ((ADVERTISED_KAFKA, KAFKA), (ADVERTISED_PROXY, PROXY)):
        if missing := _unadvertised(with_changes(server, values), key, bound):
            values[key] = [*entries(chosen.setting(key)), *missing]
    values |= with_public_listeners(server, with_changes(server, values).setting)
    return {key: value for key, value in values.items() if value != server.setting(key)}


def with_changes(server: Server, values: Mapping[str, object]) -> Server:
    """Return the host as it is once the keys are written. A section that is not a mapping stays as it is."""
    config = dict(server.config or {})
    for key, value in values.items():
        section, _, name = key.partition(".")
        if isinstance(config.get(section), dict | None):
            config[section] = {**(config.get(section) or {}), name: value}
    return replace(server, config=config)


def planned(server: Server, seeds: Sequence[str], options: Options) -> Server:
    """Return the host with the redpanda.yaml that it has after the deployment."""
    return with_changes(
        server, listener_changes(server) if server.is_member else changes(server, seeds, options)
    )


def chosen_shards(server: Server, options: Options) -> int | None:
    """Return the host's number of shards; None if rpk will choose it there, with at most one per core."""
    if options.shards and not server.is_member:
        return options.shards
    start_flags = " ".join(map(str, entries(server.setting("rpk.additional_start_flags"))))
    if flag := re.search(r"--smp[= ](\d+)", start_flags):
        return int(flag[1])
    # The files of a broker that an unfinished bootstrap started hold no records.
    has_records = server.is_member or (server.has_data and not server.is_unfinished)
    configured = server.setting(SHARDS)
    return None if configured is None and not has_records else as_int(configured) or 1


def disabled_services(server: Server) -> list[str]:
    """Return the listener keys of the HTTP services that a file with its own Kafka listeners leaves out."""
    if not (server.is_member or listeners(server, KAFKA)):
        return []
    return [key for key in SERVICES if key.partition(".")[0] not in (server.config or {})]


def describe_disabled(server: Server) -> list[str]:
    """Return a line for each of the `disabled_services`."""
    return [
        f"leave the {SERVICES[key]} off: the file has kafka_api, and no {key.partition('.')[0]} section"
        for key in disabled_services(server)
    ]


def is_development(server: Server) -> bool:
    """Return whether the host's file is in development mode."""
    return bool(as_bool(server.setting("redpanda.developer_mode")))


def seed_entries(addresses: Sequence[str]) -> list[dict[str, object]]:
    """Return the value of `seed_servers` for these hosts."""
    return [{"host": {"address": address, "port": PORTS[RPC]}} for address in addresses]


def listeners(server: Server, key: str) -> list[dict[str, Any]]:
    """Return the listeners at a key, which may hold one or a list."""
    return mappings(server.setting(key))


def ports(server: Server, key: str, default: int) -> list[int]:
    """Return the ports of the listeners at a key, or only the default if it has none."""
    return [as_int(each.get("port")) or default for each in listeners(server, key)] or [default]


def _defaults(server: Server, options: Options) -> dict[str, object]:
    bind = bind_address(server.address, server.resolved)
    # Clients reach every API at one address, which may be on another interface than that of the brokers.
    bound = map(listener_host, (*listeners(server, KAFKA), server.setting(RPC)))
    usable = (each for each in bound if each == server.client_address or each in WILDCARD_ADDRESSES)
    client_bind = next(usable, bind)
    apis = (key for key in (KAFKA, ADMIN, REGISTRY, PROXY) if key not in disabled_services(server))
    # Development mode disables the tuners by removing their keys.
    tuners = () if is_development(server) else TUNERS.values()
    return {
        "redpanda.data_directory": server.data_directory,
        RPC: {"address": bind, "port": PORTS[RPC]},
        ADVERTISED_RPC: {"address": server.address, "port": ports(server, RPC, PORTS[RPC])[0]},
        **{key: [{"address": client_bind, "port": PORTS[key]}] for key in apis},
        SHARDS: chosen_shards(server, options) or AUTO,
        "rpk.allow_dedicated_interrupt_mode": True,
        **{f"rpk.{each.key}": True for each in tuners if each.prod == "on"},
    }


def _unadvertised(server: Server, key: str, bound: str) -> list[dict[str, object]]:
    """Return an entry of `key` for each listener that lacks one and that clients reach at the host's address."""
    names = [each.get("name") or "" for each in listeners(server, key)]
    own = (*WILDCARD_ADDRESSES, server.address, server.client_address)
    return [
        {
            **({"name": each["name"]} if each.get("name") else {}),
            "address": server.client_address,
            "port": each.get("port") or PORTS[bound],
        }
        for each in listeners(server, bound)
        if (each.get("name") or "") not in names and listener_host(each) in own
    ]
