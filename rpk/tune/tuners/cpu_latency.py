"""The tuner that prevents deep CPU sleep states, through the kernel's PM QoS latency limits."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Comparison
from rpk.tune.facts.cpu import CPU
from rpk.tune.irq.masks import cpus
from rpk.tune.parameters import BROKER_UNIT
from rpk.tune.plan import Proposal, Setting
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.system.host import HostReader
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

DEVICE = "/dev/cpu_dma_latency"
LATENCY_US = 1
CPU_LIMIT = CPU + "/cpu{}/power/pm_qos_resume_latency_us"
NO_LATENCY = "n/a"
"""The strictest value of CPU_LIMIT, in which 0 means no limit."""


def probed_files(host: HostReader) -> tuple[str, ...]:
    """Return the files that `plan` needs in the host's facts."""
    numbers = (name.removeprefix("cpu") for name in host.names(CPU))
    return (BROKER_UNIT, *(CPU_LIMIT.format(number) for number in numbers if number.isdecimal()))


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose a limit for each CPU. Unlike a request to DEVICE, it needs no privileged process to hold it."""
    del parameters
    settings = tuple(
        Setting(
            path=path,
            comparison=Comparison.NUMBER,
            current=file.text.strip(),
            desired=NO_LATENCY if file.text.strip() == NO_LATENCY else str(LATENCY_US),
            why="keeps the CPU out of deep sleep states",
        )
        for path in map(CPU_LIMIT.format, cpus(facts.cpu.online))
        if (file := facts.files.get(path)) is not None
    )
    return Proposal(settings=settings) if settings else _plan_device(facts)


def _plan_device(facts: HostFacts) -> Proposal:
    """Propose that the broker hold DEVICE open, on a kernel without per-CPU limits."""
    if DEVICE not in facts.present:
        return Proposal(unsupported=f"{DEVICE} does not exist")
    unit = facts.files.get(BROKER_UNIT)
    if unit and any(line.startswith("User=") and line != "User=root" for line in unit.text.splitlines()):
        return Proposal(
            unsupported=f"the kernel has no per-CPU latency limits, and the service's user cannot open {DEVICE}"
        )
    return Proposal(
        broker_settings={"cpu_dma_latency_us": LATENCY_US},
        notes=("the kernel has no per-CPU latency limits: the limit applies once a broker starts as root",),
    )


TUNER = Tuner(
    name="cpu_latency",
    key="tune_cpu_latency",
    summary="Prevent deep CPU sleep states.",
    what="Sets power/pm_qos_resume_latency_us of every CPU to 1 microsecond. On a kernel without these files, rpk "
    "redpanda start holds /dev/cpu_dma_latency instead, which requires a broker that runs as root.",
    why="Leaving a deep sleep state can take hundreds of microseconds. This tuner needs no boot options or reboot.",
    risk="More power use and heat, also while the broker is stopped.",
    undo="Run rpk redpanda tune revert. If the broker holds /dev/cpu_dma_latency, restart it.",
    prod="keep",
    paths=(DEVICE,),
    plan=plan,
)
