"""The tuner for vm.swappiness."""

from typing import TYPE_CHECKING

from rpk.tune.plan import Proposal
from rpk.tune.tuners.record import Tuner, number_setting

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

PATH = "/proc/sys/vm/swappiness"
DESIRED = 1


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose exactly 1; with 0 the kernel could kill processes instead of swapping."""
    del parameters
    setting = number_setting(facts, PATH, DESIRED, "swap only to avoid running out of memory", at_least=False)
    return Proposal(settings=(setting,)) if setting else Proposal(unsupported=f"{PATH} does not exist")


TUNER = Tuner(
    name="swappiness",
    key="tune_swappiness",
    summary="Swap only to avoid running out of memory.",
    what="Sets vm.swappiness to 1.",
    why="Accessing a swapped-out page takes milliseconds and delays every queued request.",
    risk="Other programs' idle memory stays in RAM longer, at the expense of the page cache.",
    plan=plan,
)
