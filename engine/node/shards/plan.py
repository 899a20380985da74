"""Assigns each shard of a host its ports, data directory, CPU and memory.

A shard is an independent broker that shares nothing with the others. Shard k's settings derive from
redpanda.yaml:

    every port           + k × stride (--shard-port-stride, default 10), advertised ports too; 0 stays 0
    data_directory       unchanged for shard 0, so that adding shards moves no data; ``shards/k`` in it for shard k
    node_id              applies to shard 0; the cluster assigns the others
    seed_servers         apply to shard 0; the others try shard 0 first, then these
    pandaproxy, schema_registry   the first shard that is not decommissioned
    memory, CPUs         an equal share of memory; one CPU each
"""

import logging
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed
from engine.config.address import UNSPECIFIED, Address, Listener
from engine.config.node_config import NodeConfig
from engine.node.arguments import MEMORY_BYTES_MIN, Arguments
from engine.node.shards.directories import is_decommissioned, required_count, shard_directory

logger = logging.getLogger(__name__)

PORT_MAX = 65_535
MEBIBYTE = 2**20
ALL_DECOMMISSIONED = (
    "every shard of this host was decommissioned. To let this host join as a new broker, start with an empty "
    "data_directory and without node_id, or with an unused one"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ShardPlan:
    """The configuration and resources of one shard."""

    index: int
    host_shards: tuple[int, ...]
    """The indices of all planned shards."""
    config: NodeConfig
    memory_bytes: int
    cpu: int | None
    """None if the shard is not pinned."""
    helper_cpus: tuple[int, ...] = ()
    """All CPUs of the host's broker, for the helper processes of a pinned shard."""


def plan_shards(
    config: NodeConfig, arguments: Arguments, *, cpus: Sequence[int], available_bytes: int
) -> list[ShardPlan]:
    """Plan `arguments.smp` shards, less the decommissioned ones. Raises `StartFailed`.

    `cpus` lists the usable CPUs in order of preference.
    """
    count, root = arguments.smp, config.data_directory
    indices = tuple(index for index in range(count) if not is_decommissioned(shard_directory(root, index)))
    if not indices:
        raise StartFailed(ALL_DECOMMISSIONED)
    shared = arguments.overprovisioned or arguments.mode == "dev-container"
    if len(indices) > len(cpus) and not shared:
        required = required_count(root)
        if not cpus or indices[-1] >= required:
            raise _usage_error(
                count,
                f"the process may run on {len(cpus)} CPU(s) ({_format_cpus(cpus)}): "
                f"use --smp {max(len(cpus), required)}, or --overprovisioned to share them",
            )
        logger.warning(
            "%d shards hold data, so they share the %d CPU(s) without pinning", len(indices), len(cpus)
        )
        shared = True
    memory_bytes = (arguments.memory_bytes or available_bytes) // len(indices)
    if memory_bytes < MEMORY_BYTES_MIN:
        min_mib = MEMORY_BYTES_MIN // MEBIBYTE
        raise _usage_error(
            count,
            f"{memory_bytes // MEBIBYTE}M of memory per shard, and each needs {min_mib}M: use fewer shards "
            f"or --memory {min_mib * count}M",
        )
    plans = [
        ShardPlan(
            index=index,
            host_shards=indices,
            config=shard_config(config, index, arguments.port_stride, is_first=not position),
            memory_bytes=memory_bytes,
            cpu=None if shared else cpus[position],
            helper_cpus=() if shared else tuple(cpus),
        )
        for position, index in enumerate(indices)
    ]
    _check_ports(plans, arguments.port_stride)
    return plans


def shard_config(config: NodeConfig, index: int, stride: int, *, is_first: bool = False) -> NodeConfig:
    """Derive the configuration of shard `index` from the host's. The first shard runs the HTTP services."""
    if not index:
        return config
    offset = index * stride
    own, first = _shift_port(config.advertised_rpc_api, offset), config.advertised_rpc_api
    return replace(
        config,
        data_directory=shard_directory(config.data_directory, index),
        node_id=None,
        seed_servers=(first, *(seed for seed in config.seed_servers if seed not in {first, own})),
        rpc_server=_shift_port(config.rpc_server, offset),
        advertised_rpc_api=own,
        kafka_api=_shift_ports(config.kafka_api, offset),
        advertised_kafka_api=_shift_ports(config.advertised_kafka_api, offset),
        admin=_shift_ports(config.admin, offset),
        schema_registry=config.schema_registry if is_first else None,
        pandaproxy=config.pandaproxy if is_first else None,
        services=config.services if is_first else {},
    )


def _shift_port(address: Address, offset: int) -> Address:
    return replace(address, port=address.port + offset) if address.port else address


def _shift_ports(listeners: Sequence[Listener], offset: int) -> tuple[Listener, ...]:
    return tuple(replace(entry, address=_shift_port(entry.address, offset)) for entry in listeners)


def listening(config: NodeConfig) -> Iterator[tuple[str, Address]]:
    """Yield (description, address) for each listener of a shard."""
    for kind, listeners in (("kafka", config.kafka_api), ("admin", config.admin)):
        for entry in listeners:
            yield f"{kind} {entry.name}".rstrip(), entry.address
    if config.schema_registry is not None:
        for entry in config.schema_registry.api:
            yield f"schema registry {entry.name}".rstrip(), entry.address
    if config.pandaproxy is not None:
        for entry in config.pandaproxy.api:
            yield f"HTTP proxy {entry.name}".rstrip(), entry.address
    yield "rpc", config.rpc_server


def _check_ports(plans: Sequence[ShardPlan], stride: int) -> None:
    count = plans[-1].index + 1
    if not plans[0].config.rpc_server.port:
        raise _usage_error(
            count, "shards reach each other by rpc: set redpanda.rpc_server.port to a fixed port"
        )
    used_ports: dict[int, list[tuple[str, str]]] = {}
    for plan in plans:
        for description, address in listening(plan.config):
            if not address.port:
                continue
            label = f"shard {plan.index}'s {description} port"
            if address.port > PORT_MAX:
                raise _usage_error(
                    count, f"{label} would be {address.port}: use lower ports or --shard-port-stride"
                )
            for host, other in used_ports.setdefault(address.port, []):
                if host == address.host or host in UNSPECIFIED or address.host in UNSPECIFIED:
                    raise _usage_error(
                        count,
                        f"{label} is {address.port}, which is {other} too (port + shard × {stride}): "
                        "change the port, or use --shard-port-stride",
                    )
            used_ports[address.port].append((address.host, label))


def _usage_error(count: int, description: str) -> StartFailed:
    return StartFailed(f"--smp {count}: {description}", ExitCode.USAGE)


def _format_cpus(cpus: Sequence[int]) -> str:
    return ",".join(map(str, sorted(cpus)))
