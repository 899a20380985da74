"""The CPU layout of a host: which CPUs run shards, and which handle network and disk interrupts.

The layout depends only on the CPUs and the parameters, so it is the same whichever tuners run.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from rpk.tune.irq.masks import format_list
from rpk.tune.irq.modes import (
    allowed_cpus,
    compute_placement,
    disk_mode,
    interrupt_cpus,
    near_device,
    nic_mode,
)
from rpk.tune.irq.topology import distribute_single, restrict

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.tune.facts.block_device import Disk
    from rpk.tune.facts.cpu import CpuFacts
    from rpk.tune.irq.modes import Placement
    from rpk.tune.parameters import Parameters


def cpu_layout(cpu: CpuFacts, parameters: Parameters) -> Placement:
    """Divide the host's CPUs between shards and interrupts. Raises PlacementError if either would get none."""
    return compute_placement(nic_mode(cpu, parameters), cpu, parameters)


def confines_broker(layout: Placement, parameters: Parameters) -> bool:
    """Return whether tuning passes `layout.compute` to the broker, which otherwise keeps its inherited affinity."""
    if parameters.cpu_set is not None:
        return True
    # The automatic shard count leaves room for dedicated CPUs only if the net tuner is enabled.
    return layout.mode != "mq" and (parameters.mode is not None or "net" in parameters.enabled)


def disk_affinities(cpu: CpuFacts, disks: Sequence[Disk], parameters: Parameters) -> dict[int, int]:
    """Map each IRQ of the disks to a mask of one CPU, preferring the disk's NUMA node. Raises PlacementError."""
    shared = compute_placement(disk_mode(cpu, disks, parameters), cpu, parameters).interrupts
    affinities: dict[int, int] = {}
    for nvme, mask in ((True, interrupt_cpus(cpu, parameters)), (False, shared)):
        # Distribute per NUMA node, so that disks on different nodes do not compete for the same CPUs.
        groups: dict[int | None, set[int]] = {}
        for disk in disks:
            if disk.nvme is nvme:
                groups.setdefault(disk.numa_node, set()).update(disk.irqs)
        for node, numbers in groups.items():
            irqs = sorted(numbers - affinities.keys())
            near = restrict(cpu.tree, near_device(cpu, mask, node, len(irqs)))
            affinities.update(zip(irqs, distribute_single(near, len(irqs)), strict=True))
    return affinities


def ban_notes(cpu: CpuFacts, parameters: Parameters) -> tuple[str, ...]:
    """Return a note if irqbalance bans all allowed CPUs, so that either the ban or --cpu-set is overridden."""
    allowed = allowed_cpus(cpu, parameters)
    if allowed & ~cpu.irq_banned:
        return ()
    used = format_list(interrupt_cpus(cpu, parameters))
    return (f"irqbalance bans all allowed CPUs ({format_list(allowed)}); interrupts may use CPUs {used}",)
