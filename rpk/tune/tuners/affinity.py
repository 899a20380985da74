"""Helpers of the IRQ tuners: affinity settings, and the CPU sets passed to the broker."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rpk.tune.actions import Comparison
from rpk.tune.irq.masks import format_list, format_mask
from rpk.tune.layout import confines_broker
from rpk.tune.plan import Setting

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.tune.facts.host import HostFacts
    from rpk.tune.irq.modes import Placement
    from rpk.tune.parameters import Parameters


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


def broker_settings(placement: Placement, parameters: Parameters) -> Mapping[str, object]:
    """Return the state file entries for the host's layout. The broker pins its shards to `redpanda_cpuset`."""
    if not confines_broker(placement, parameters):
        return {"cpusets": {}}
    return {
        "cpusets": {
            "irq_mode": placement.mode,
            "redpanda_cpuset": format_list(placement.compute),
            "redpanda_cpuset_size": placement.compute.bit_count(),
            "interrupts_cpuset": format_list(placement.interrupts),
            "interrupts_cpuset_size": placement.interrupts.bit_count(),
        }
    }
