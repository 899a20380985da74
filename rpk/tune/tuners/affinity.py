"""Helpers of the IRQ tuners: affinity settings, and the CPU sets passed to the broker."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Comparison
from rpk.tune.irq.masks import format_list, format_mask
from rpk.tune.plan import Setting

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.tune.facts.host import HostFacts
    from rpk.tune.layout import CpuLayout


def affinity_settings(facts: HostFacts, desired: Sequence[tuple[int, int]], why: str) -> list[Setting]:
    """Return one setting per (IRQ, mask) pair. A kernel-managed IRQ is compared by its effective affinity."""
    settings = []
    for irq, mask in desired:
        interrupt = facts.interrupts[irq]
        if interrupt.affinity is None:
            continue
        current = interrupt.affinity
        if not interrupt.changeable and interrupt.effective is not None:
            current = interrupt.effective
        settings.append(
            Setting(
                path=interrupt.path,
                comparison=Comparison.MASK,
                current=format_mask(current),
                desired=format_mask(mask),
                why=f"{why}: {interrupt.label.rpartition(' ')[2] or interrupt.label}",
                changeable=interrupt.changeable,
            )
        )
    return settings


def broker_settings(layout: CpuLayout) -> Mapping[str, object]:
    """Return the state file entries for the host's layout. The broker pins its shards to `redpanda_cpuset`."""
    if not layout.confines_broker:
        return {"cpusets": {}}
    return {
        "cpusets": {
            "irq_mode": layout.mode,
            "redpanda_cpuset": format_list(layout.compute),
            "redpanda_cpuset_size": layout.compute.bit_count(),
            "interrupts_cpuset": format_list(layout.interrupts),
            "interrupts_cpuset_size": layout.interrupts.bit_count(),
        }
    }
