"""Checks of memory and swap."""

from __future__ import annotations

from rpk.tune.actions import Comparison, canonical
from rpk.tune.checks.row import Row, at_least, boolean, tuner_fix
from rpk.tune.facts.host import HostFacts

MIB = 1 << 20
MIB_PER_CPU_MIN = 2048


def check_memory(facts: HostFacts) -> list[Row]:
    """Check the memory per CPU within the cgroup's limits, swap, and transparent huge pages."""
    memory = facts.memory
    cpus = (memory.allowed_cpus & facts.cpu.online or facts.cpu.online).bit_count()
    thp = canonical(Comparison.WORD, memory.thp) if memory.thp is not None else None
    return [
        at_least(
            "memory",
            "Free memory per CPU [MB]",
            memory.usable_bytes / cpus / MIB if memory.usable_bytes else None,
            MIB_PER_CPU_MIN,
            "provide 2 GiB of memory per CPU, or run the broker with fewer shards (--smp)",
            required=f"{MIB_PER_CPU_MIN} per CPU",
        ),
        boolean(
            "swap",
            "Swap enabled",
            memory.swap_bytes > 0,
            "add a swap file; with swappiness 1 it is used only to avoid out-of-memory kills",
            failure="Swap is disabled",
        ),
        boolean(
            "transparent_hugepages",
            "Transparent huge pages active",
            None if thp is None else thp != "never",
            tuner_fix("transparent_hugepages"),
            failure="Transparent huge pages are disabled",
            current=None if thp is None else f"{'true' if thp != 'never' else 'false'} ({thp})",
        ),
    ]
