"""The CPU layout of a host: which CPUs run shards, and which handle network and disk interrupts.

The layout depends only on the CPUs and the parameters, so it is the same whichever tuners run.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from rpk.tune.irq.masks import format_list, union
from rpk.tune.irq.modes import (
    Placement,
    PlacementError,
    allowed_cpus,
    compute_placement,
    dedicated_cpus,
    default_cpus,
    disk_mode,
    interrupt_cpus,
    near_device,
)
from rpk.tune.irq.topology import distribute_single, restrict

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.tune.facts.block_device import Disk
    from rpk.tune.facts.cpu import CpuFacts
    from rpk.tune.parameters import Parameters

CONFLICT_ADVICE = "the broker ignores them until another --mode or --cpu-set leaves a CPU for each shard"


@dataclass(frozen=True, slots=True, kw_only=True)
class CpuLayout(Placement):
    """The placement of the whole host, and its effect on the broker."""

    confines_broker: bool
    """Whether tuning passes `compute` to the broker, which otherwise keeps its inherited affinity."""
    conflict: str | None
    """Why the broker will ignore `compute`."""
    broker: int
    """The CPUs on which the broker will run."""


def cpu_layout(cpu: CpuFacts, parameters: Parameters) -> CpuLayout:
    """Divide the host's CPUs between shards and interrupts. Raises PlacementError if either would get none.

    The broker gets the CPUs of all CPU sets, except those that the mode reserves in any of them.
    """
    cpu_sets = parameters.host_cpu_sets or (parameters.cpu_set,)
    has_cpu_set = any(each is not None for each in cpu_sets)
    mode = parameters.mode or ("mq" if has_cpu_set else _automatic_mode(cpu, parameters))
    placements = [compute_placement(mode, cpu, replace(parameters, cpu_set=each)) for each in cpu_sets]
    interrupts = union(each.interrupts for each in placements)
    compute = union(each.compute for each in placements) & ~(0 if mode == "mq" else interrupts)
    if not compute:
        raise PlacementError(
            f"mode {mode} leaves no CPU for the broker (allowed CPUs: {format_list(interrupts)})"
        )
    # The automatic shard count leaves room for dedicated CPUs only if the net tuner is enabled.
    confines = has_cpu_set or (mode != "mq" and (parameters.mode is not None or "net" in parameters.enabled))
    conflict = (
        shard_conflict(parameters.smp or 1, compute.bit_count(), format_list(compute)) if confines else None
    )
    return CpuLayout(
        mode=mode,
        compute=compute,
        interrupts=interrupts,
        confines_broker=confines,
        conflict=conflict,
        broker=compute if confines and not conflict else default_cpus(cpu),
    )


def shard_conflict(shards: int, usable: int, cpu_list: str) -> str | None:
    """Return why the shards do not fit the `usable` CPUs of a list, or None. A starting broker applies this rule too."""
    if shards <= usable:
        return None
    return f"the shard count is {shards}, but the broker can use only {usable} of the tuned CPUs ({cpu_list})"


def _automatic_mode(cpu: CpuFacts, parameters: Parameters) -> str:
    """Return dedicated if it is allowed, and the shards both use and fit the other CPUs; otherwise mq."""
    allowed = default_cpus(cpu)
    if not parameters.dedicated_allowed or allowed.bit_count() < parameters.dedicated_ratio:
        return "mq"
    reserved = dedicated_cpus(cpu, allowed, parameters.dedicated_ratio)
    rest = allowed & ~reserved
    # A broker that runs one shard per core leaves the sibling threads unused, but has not been scaled down.
    cores = sum(1 for core in cpu.cores if core & allowed)
    is_scaled_down = cores - (parameters.smp or cores) > reserved.bit_count()
    conflict = shard_conflict(parameters.smp or 1, rest.bit_count(), format_list(rest))
    return "mq" if is_scaled_down or conflict else "dedicated"


def device_placement(cpu: CpuFacts, parameters: Parameters, mode: str | None = None) -> Placement:
    """Return the part of the layout for the devices of `parameters.cpu_set`, by default in the host's mode."""
    layout = cpu_layout(cpu, parameters)
    if layout.mode != "mq" and parameters.cpu_set not in parameters.host_cpu_sets:
        return layout  # devices without a CPU set share the reserved CPUs
    return compute_placement(mode or layout.mode, cpu, parameters)


def disk_affinities(cpu: CpuFacts, disks: Sequence[Disk], parameters: Parameters) -> dict[int, int]:
    """Map each IRQ of the disks to a mask of one CPU, preferring the disk's NUMA node. Raises PlacementError."""
    mode = disk_mode(cpu_layout(cpu, parameters).mode, cpu, disks, parameters)
    shared = device_placement(cpu, parameters, mode).interrupts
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
