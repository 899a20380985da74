"""Checks of memory and swap."""

from rpk.tune.checks.row import Row, at_least, boolean
from rpk.tune.facts.host import HostFacts
from rpk.tune.parameters import Parameters

MIB = 1 << 20
MIB_PER_SHARD_MIN = 2048


def check_memory(facts: HostFacts, parameters: Parameters) -> list[Row]:
    """Check the memory per shard within the cgroup's limits, and swap."""
    memory = facts.memory
    cpus = (memory.allowed_cpus & facts.cpu.online or facts.cpu.online).bit_count()
    # Without rpk.smp, the bundled broker runs one shard, and Redpanda one per CPU.
    shards = parameters.smp or (1 if parameters.bundled_engine else cpus)
    return [
        at_least(
            "memory",
            "Free memory per CPU [MB]",
            memory.usable_bytes / shards / MIB if memory.usable_bytes else None,
            MIB_PER_SHARD_MIN,
            "provide 2 GiB of memory per shard, or run the broker with fewer shards (rpk.smp)",
            required=f"{MIB_PER_SHARD_MIN} per CPU",
        ),
        boolean(
            "swap",
            "Swap enabled",
            memory.swap_bytes > 0,
            "add a swap file; with swappiness 1 it is used only to avoid out-of-memory kills",
            failure="Swap is disabled",
        ),
    ]
