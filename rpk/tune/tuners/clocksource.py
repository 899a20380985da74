"""The tuner for the kernel's clock source."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Comparison
from rpk.tune.facts.clock import SOURCE
from rpk.tune.plan import Proposal, Setting
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

PATH = f"{SOURCE}/current_clocksource"
DESIRED = "tsc"
FAST_SOURCES = (
    "tsc",
    "kvm-clock",
    "hyperv_clocksource_tsc_page",
    "hyperv_clocksource_vdso_clock",
    "arch_sys_counter",
)
"""Clock sources that need no system call, and so are nearly as fast as tsc."""
NOT_X86 = "Clocksource setting not available for this architecture"


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose `tsc` on x86, if the kernel offers it."""
    del parameters
    if facts.cpu.architecture != "x86":
        return Proposal(unsupported=NOT_X86)
    clock = facts.clock
    if clock.current is None:
        return Proposal(unsupported=f"{PATH} does not exist")
    if DESIRED not in clock.available:
        offers = ", ".join(clock.available) or "nothing"
        return Proposal(unsupported=f"preferred clocksource {DESIRED} not available (available: {offers})")
    setting = Setting(
        path=PATH,
        comparison=Comparison.TEXT,
        current=clock.current,
        desired=DESIRED,
        why="the fastest clock source to read",
    )
    return Proposal(settings=(setting,))


TUNER = Tuner(
    name="clocksource",
    key="tune_clocksource",
    summary="Use the CPU's time stamp counter (TSC) as the clock source.",
    what="Sets the kernel's clock source to tsc if available (x86 only) and verifies it, because the kernel silently ignores "
    "an unavailable source.",
    why="The broker reads the clock many times per request, and some clock sources need a system call for each read.",
    risk="The TSC may jump when a virtual machine migrates between hosts without TSC scaling; the kernel then marks it "
    "unavailable.",
    is_optional=True,
    plan=plan,
)
