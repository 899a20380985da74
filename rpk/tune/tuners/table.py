"""The table of all tuners, in execution order: prerequisites come first."""

from rpk.tune.tuners import (
    aio_events,
    ballast_file,
    clocksource,
    coredump,
    cpu,
    cpu_latency,
    disk_irq,
    disk_nomerges,
    disk_scheduler,
    disk_write_cache,
    fstrim,
    net,
    swappiness,
    transparent_hugepages,
)
from rpk.tune.tuners.record import Tuner

ORDER: tuple[Tuner, ...] = (
    cpu.TUNER,
    clocksource.TUNER,
    aio_events.TUNER,
    swappiness.TUNER,
    transparent_hugepages.TUNER,
    disk_scheduler.TUNER,
    disk_nomerges.TUNER,
    disk_write_cache.TUNER,
    fstrim.TUNER,
    ballast_file.TUNER,
    coredump.TUNER,
    disk_irq.TUNER,
    net.TUNER,
    cpu_latency.TUNER,
)
TUNERS: dict[str, Tuner] = {tuner.name: tuner for tuner in sorted(ORDER, key=lambda tuner: tuner.name)}
"""The tuners by name, in alphabetical order for display."""
IRQ_TUNERS = frozenset(tuner.name for tuner in ORDER if tuner.places_irqs)
"""The tuners that share the host's CPU layout."""
