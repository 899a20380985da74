"""The IRQ modes (mq, sq, sq-split, dedicated), which divide the CPUs between interrupts and the broker."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from rpk.tune.irq.masks import cpus, format_list, highest, lowest, union
from rpk.tune.irq.topology import distribute, restrict

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.tune.facts.block_device import Disk
    from rpk.tune.facts.cpu import CpuFacts
    from rpk.tune.parameters import Parameters

MODES = ("mq", "sq", "sq-split", "dedicated")
_MODE_ALIASES = {"sq_split": "sq-split"}
CORES_FEW = 4


@dataclass(frozen=True, slots=True, kw_only=True)
class Placement:
    """The CPU masks of the broker and of interrupts under a mode. In mq they overlap."""

    mode: str
    compute: int
    interrupts: int


class PlacementError(ValueError):
    """The mode leaves no CPU for the broker or for interrupts."""


def parse_mode(text: str) -> str | None:
    """Parse a mode name, returning None for automatic selection. Raises ValueError if it is unknown."""
    if text in ("", "auto", "def", "default"):
        return None
    mode = _MODE_ALIASES.get(text, text)
    if mode not in MODES:
        raise ValueError(f"{text!r} is not a valid mode; use one of {', '.join(MODES)}")
    return mode


def default_cpus(cpu: CpuFacts) -> int:
    """Return the CPUs of a process without an affinity: those that are not isolated."""
    return cpu.online & ~cpu.isolated or cpu.online


def allowed_cpus(cpu: CpuFacts, parameters: Parameters) -> int:
    """Return the CPUs of --cpu-set, by default those that are not isolated. PlacementError if none is online."""
    if parameters.cpu_set is None:
        return default_cpus(cpu)
    allowed = cpu.online & parameters.cpu_set
    if not allowed:
        raise PlacementError(
            f"none of the CPUs {format_list(parameters.cpu_set)} is online (online CPUs: {format_list(cpu.online)})"
        )
    return allowed


def interrupt_cpus(cpu: CpuFacts, parameters: Parameters) -> int:
    """Return the CPUs that may handle interrupts: the allowed ones that irqbalance does not ban, preferably not isolated.

    If all allowed CPUs are banned, the host's other CPUs take the interrupts. A ban that leaves none is ignored.
    """
    allowed = allowed_cpus(cpu, parameters)
    usable = allowed & ~cpu.irq_banned or cpu.online & ~cpu.isolated & ~cpu.irq_banned or allowed
    return usable & ~cpu.isolated or usable


def compute_placement(mode: str, cpu: CpuFacts, parameters: Parameters) -> Placement:
    """Compute the placement for a mode. Raises PlacementError if either CPU set would be empty."""
    base = allowed_cpus(cpu, parameters)
    candidates = interrupt_cpus(cpu, parameters)
    if mode == "mq":
        return Placement(mode=mode, compute=base, interrupts=candidates)
    if mode == "sq":
        interrupts = lowest(candidates)
    elif mode == "sq-split":
        interrupts = cpu.core_of(candidates) & candidates
    else:
        preferred = dedicated_cpus(cpu, base & ~cpu.isolated or base, parameters.dedicated_ratio)
        interrupts = _moved_into(cpu, preferred, candidates)
    compute = base & ~interrupts
    if not compute or not interrupts:
        raise PlacementError(
            f"mode {mode} leaves no CPU for {'interrupts' if not interrupts else 'the broker'} (allowed CPUs: {format_list(base)})"
        )
    return Placement(mode=mode, compute=compute, interrupts=interrupts)


def dedicated_cpus(cpu: CpuFacts, base: int, ratio: int) -> int:
    """Select one interrupt CPU per `ratio` CPUs, spread over the topology with the same number on each NUMA node."""
    count = -(-base.bit_count() // max(ratio, 1))
    nodes = sum(1 for mask in cpu.nodes.values() if mask & base)
    if nodes > 1:
        count = -(-count // nodes) * nodes
    return union(highest(share) for share in distribute(restrict(cpu.tree, base), count))


def _moved_into(cpu: CpuFacts, preferred: int, candidates: int) -> int:
    """Replace each preferred CPU that is not a candidate with the nearest one, so that a ban keeps the shard count."""
    chosen = preferred & candidates
    for number in cpus(preferred & ~candidates):
        unused = candidates & ~chosen
        on_free_cores = unused & ~union(core for core in cpu.cores if core & (chosen | preferred))
        node = union(mask for mask in cpu.nodes.values() if mask >> number & 1)
        chosen |= highest(unused & cpu.core_of(1 << number) or on_free_cores & node or on_free_cores)
    return chosen


def disk_mode(mode: str, cpu: CpuFacts, disks: Sequence[Disk], parameters: Parameters) -> str:
    """Return the IRQ mode for non-NVMe disks, which is the host's `mode` if that is explicit or reserves CPUs.

    Otherwise every CPU may run a shard, and a larger host keeps these interrupts on its first CPU or core.
    """
    if parameters.mode is not None or mode != "mq":
        return mode
    if all(disk.nvme for disk in disks) or (cpu.online & ~cpu.isolated).bit_count() <= CORES_FEW:
        return "mq"
    return "sq" if len(cpu.cores) <= CORES_FEW else "sq-split"


def near_device(cpu: CpuFacts, mask: int, node: int | None, count: int) -> int:
    """Return the CPUs of `mask` on the device's own NUMA node when they are enough for `count` interrupts, else all."""
    local = mask & cpu.nodes.get(node, 0) if node is not None and len(cpu.nodes) > 1 else 0
    return local if local and count <= local.bit_count() else mask
