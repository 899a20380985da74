"""The tuner for disk IRQ affinity."""

from typing import TYPE_CHECKING

from rpk.tune.irq.irqbalance_file import banned
from rpk.tune.irq.modes import PlacementError, disk_mode
from rpk.tune.layout import ban_notes, cpu_layout, disk_affinities
from rpk.tune.plan import Proposal
from rpk.tune.tuners.affinity import affinity_settings, broker_settings
from rpk.tune.tuners.disk_targets import no_disks
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Spread NVMe IRQs over all allowed CPUs and other disks' IRQs by mode, preferring each device's NUMA node."""
    if (unsupported := no_disks(facts)) is not None:
        return unsupported
    disks = [facts.disks[name] for name in facts.irq_disks]
    if not any(disk.irqs for disk in disks):
        names = ", ".join(disk.name for disk in disks)
        own = "has no dedicated IRQs" if len(disks) == 1 else "have no dedicated IRQs"
        return Proposal(unsupported=f"{names} {own}", excused=True)
    try:
        layout = cpu_layout(facts.cpu, parameters)
        mode = disk_mode(layout.mode, facts.cpu, disks, parameters)
        affinities = disk_affinities(facts.cpu, disks, parameters)
    except PlacementError as error:
        return Proposal(unsupported=str(error))
    # A control IRQ keeps its share of the CPUs and an existing ban, so that a host where it was placed does not drift.
    queues = {irq: mask for irq, mask in affinities.items() if not facts.interrupts[irq].is_disk_control}
    already_banned = affinities.keys() & banned(facts.irqbalance.text, facts.irqbalance.key)
    notes = () if mode == "mq" else (f"mode {mode}: applies to the IRQs of non-NVMe disks",)
    return Proposal(
        settings=tuple(affinity_settings(facts, list(queues.items()), f"disk interrupts, mode {mode}")),
        ban_irqs=tuple(sorted(queues.keys() | already_banned)),
        broker_settings=broker_settings(layout),
        notes=(*notes, *ban_notes(facts.cpu, parameters)),
        warnings=tuple(
            f"found no IRQs of {disk.name}, so they are not placed; check that /proc/interrupts lists them"
            for disk in disks
            if disk.controllers and not disk.irqs
        ),
    )


TUNER = Tuner(
    name="disk_irq",
    key="tune_disk_irq",
    summary="Distribute disk IRQs across CPUs.",
    what="Sets smp_affinity for each I/O queue IRQ of the data directory's disks and bans those IRQs in irqbalance. NVMe IRQs "
    "use all allowed CPUs; others follow --mode or use the dedicated interrupt CPUs. Without either, the mode is mq with at "
    "most 4 CPUs, sq with at most 4 cores, otherwise sq-split. Kernel-managed IRQs stay where they are.",
    why="By default, one CPU may handle the I/O completions of all disks, which delays the shard on that CPU.",
    risk="The wrong mode concentrates IRQs on a few CPUs; compare latency before and after.",
    device_kind="disk",
    places_irqs=True,
    plan=plan,
)
