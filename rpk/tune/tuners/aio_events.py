"""The tuner for the kernel's limit on asynchronous I/O requests."""

from typing import TYPE_CHECKING

from rpk.tune.plan import Proposal
from rpk.tune.tuners.record import Tuner, number_setting

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

PATH = "/proc/sys/fs/aio-max-nr"
IN_USE = "/proc/sys/fs/aio-nr"
EVENTS = 1_048_576
EVENTS_PER_CPU = 11_026
"""The most requests that one Redpanda shard reserves."""


def desired_events(facts: HostFacts) -> int:
    """Return the desired limit: 1048576, or current usage plus the broker's requirement if that is higher."""
    try:
        in_use = int(facts.sysctls.get(IN_USE) or 0)
    except ValueError:
        in_use = 0
    return max(EVENTS, in_use + EVENTS_PER_CPU * facts.cpu.online.bit_count())


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Raise the limit; never lower it."""
    current = facts.sysctls.get(PATH)
    if current is None:
        return Proposal(unsupported=f"{PATH} does not exist")
    # Keep a limit that is already high enough: the broker's own usage is no reason to raise it.
    floor = EVENTS if current.isdigit() and int(current) >= desired_events(facts) else desired_events(facts)
    why = (
        "for other programs; this broker uses no AIO"
        if parameters.bundled_engine
        else "Redpanda reserves AIO requests at startup"
    )
    setting = number_setting(facts, PATH, floor, why)
    return Proposal(settings=(setting,) if setting else ())


TUNER = Tuner(
    name="aio_events",
    key="tune_aio_events",
    summary="Raise the kernel's limit on asynchronous I/O requests.",
    what="Raises fs.aio-max-nr to 1048576, or to current usage plus Redpanda's requirement if that is higher. Never lowers it.",
    why="Each shard of Redpanda (rpk.engine: redpanda) reserves its requests at startup, and can fail to start with the "
    "default of 65536. The bundled broker uses no AIO, so there the tuner benefits only other programs.",
    risk="None known: raising the limit does not allocate memory.",
    plan=plan,
)
