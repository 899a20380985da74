"""Warnings about effects of a tuning run that its command line does not show."""

from collections.abc import Iterator
from dataclasses import replace

from rpk.tune.facts.cpu import probe_cpu
from rpk.tune.facts.host import probe_host
from rpk.tune.facts.state_file import broker_cpus
from rpk.tune.intent import TuneFlags, cpu_mask
from rpk.tune.irq.masks import format_list
from rpk.tune.irq.modes import default_cpus
from rpk.tune.layout import CONFLICT_ADVICE
from rpk.tune.plan import Plan
from rpk.tune.session import Session, state_of
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS


def run_warnings(session: Session, plan: Plan, given: TuneFlags) -> Iterator[str]:
    """Yield the warnings for a plan that has not been applied yet."""
    for tuner in (each for each in plan if each.enabled and each.name in TUNERS):
        # Stored disks add to the default ones, so only NICs can be left out.
        if TUNERS[tuner.name].device_kind == "nic" and not session.flags.nics:
            yield from _omitted_nics(session, tuner.name)
    if any(each.enabled and each.name in IRQ_TUNERS and not each.unsupported for each in plan):
        yield from _broker_cpus(session, given.cpu_set)


def _omitted_nics(session: Session, tuner: str) -> Iterator[str]:
    selections = [each for each in session.selections([tuner]) if each.tuner == tuner]
    if not all(each.names_devices for each in selections):
        return
    stored = tuple(name for each in selections for name in each.nics)
    default, tuned = (
        probe_host(session.host, replace(session.request, nics=nics)).nic_targets for nics in (None, stored)
    )
    if omitted := ",".join(name for name in default if name not in tuned):
        yield (
            f"{tuner}: not tuning {omitted}, because the stored --nic replaces the default interfaces; "
            f"to add to it, run rpk redpanda tune {tuner} --nic {omitted}"
        )


def _broker_cpus(session: Session, cpu_set: str) -> Iterator[str]:
    layout = session.cpu_layout()
    if layout is None or not layout.confines_broker:
        return
    before = broker_cpus(state_of(session.host, session.parameters.state_file)) or default_cpus(
        probe_cpu(session.host)
    )
    if layout.conflict:
        yield f"{layout.conflict}; {CONFLICT_ADVICE}"
        return
    if taken := before & ~layout.broker:
        yield (
            f"this tuning takes CPUs {format_list(taken)} from the broker, which starts on CPUs "
            f"{format_list(layout.broker)}; to undo that, run rpk redpanda tune net,disk_irq --mode mq --cpu-set all"
        )
    if kept := layout.broker & ~(cpu_mask(cpu_set) or layout.broker):
        yield (
            f"the broker keeps CPUs {format_list(kept)} outside --cpu-set {cpu_set}, because other devices have them; "
            f"to move those too, run rpk redpanda tune {','.join(sorted(IRQ_TUNERS & session.parameters.enabled))} "
            f"--cpu-set {cpu_set}"
        )
