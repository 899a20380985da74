"""The tuner for the I/O scheduler of the data directory's disks."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Companion, Comparison, canonical, parse_choices
from rpk.tune.plan import Proposal, Refusal, Setting
from rpk.tune.tuners.disk_targets import no_disks
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

DESIRED = ("none", "noop")
"""The schedulers in order of preference. Kernels before 5.0 call `none` `noop`."""


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose none or noop for each disk. A disk that supports neither is refused without affecting the others."""
    if (unsupported := no_disks(facts)) is not None:
        return unsupported
    settings, refused, notes = [], [], []
    for name in facts.queue_disks:
        disk = facts.disks[name]
        if disk.scheduler is None:
            refused.append(
                Refusal(
                    target=disk.queue("scheduler"),
                    now="",
                    desired=DESIRED[0],
                    reason=f"{name} has no scheduler",
                )
            )
            continue
        active = canonical(Comparison.WORD, disk.scheduler)
        desired = (
            active
            if active in DESIRED
            else next((each for each in DESIRED if each in parse_choices(disk.scheduler)), None)
        )
        if desired is None:
            refused.append(
                Refusal(
                    target=disk.queue("scheduler"), now=active, desired=DESIRED[0],
                    reason=f"{name} supports neither the none nor the noop scheduler",
                )
            )  # fmt: skip
            continue
        companions: tuple[Companion, ...] = ()
        if disk.nr_requests is not None:
            companions = (
                Companion(path=disk.queue("nr_requests"), comparison=Comparison.NUMBER, old=disk.nr_requests),
            )
        settings.append(
            Setting(
                path=disk.queue("scheduler"),
                comparison=Comparison.WORD,
                current=disk.scheduler,
                desired=desired,
                why="writes and flushes skip the scheduler's queue"
                if parameters.bundled_engine
                else "Redpanda orders its own I/O",
                companions=companions,
                persist="queue",
            )
        )
        if active != desired:
            notes = ["the kernel also changes nr_requests; revert restores it"]
    if not settings:
        return Proposal(unsupported="; ".join(each.reason for each in refused))
    return Proposal(settings=tuple(settings), refused=tuple(refused), notes=tuple(notes))


TUNER = Tuner(
    name="disk_scheduler",
    key="tune_disk_scheduler",
    summary="Disable kernel I/O scheduling on the broker's disks.",
    what="Sets queue/scheduler of every disk under the data directory to none (noop on kernels before 5.0). md, dm, loop "
    "and NVMe multipath devices are resolved to their underlying disks. The kernel also changes queue/nr_requests as a side effect.",
    why="A scheduler adds latency and lock contention to each request. The bundled broker appends sequentially, so there is "
    "little to reorder; Redpanda schedules its own I/O.",
    risk="Programs that share the disk are no longer scheduled fairly, and rotational disks lose request reordering.",
    device_kind="disk",
    plan=plan,
)
