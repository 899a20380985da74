"""Checks that a production broker uses more than one of many cores."""

from collections.abc import Mapping
from typing import Any

from rpk.tune.checks.row import Row, boolean
from rpk.tune.facts.host import HostFacts
from rpk.tune.parameters import Parameters

NAME = "shards"
MANY_CORES = 4


def check_shards(facts: HostFacts, parameters: Parameters, config: Mapping[str, Any] | None) -> list[Row]:
    """Return no row unless the bundled broker is configured for production on many cores. Any chosen count passes."""
    allowed = facts.memory.allowed_cpus & facts.cpu.online or facts.cpu.online
    cores = sum(1 for core in facts.cpu.cores if core & allowed)
    if config is None or not parameters.bundled_engine or cores < MANY_CORES:
        return []
    if (config.get("redpanda") or {}).get("developer_mode") is True:
        return []
    flags = str((config.get("rpk") or {}).get("additional_start_flags"))
    is_chosen = parameters.smp is not None or "--smp" in flags
    return [
        boolean(
            NAME,
            "Shard count set",
            is_chosen,
            "run rpk redpanda config set rpk.smp N, with up to one shard per core, and open the ports of each shard; "
            "set it to 1 to keep one",
            current=None if is_chosen else f"one shard on {cores} cores",
            failure="The broker uses only one core",
        )
    ]
