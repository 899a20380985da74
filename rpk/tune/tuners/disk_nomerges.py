"""The tuner that disables the kernel's merging of I/O requests."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Comparison
from rpk.tune.plan import Proposal, Refusal, Setting
from rpk.tune.tuners.disk_targets import no_disks
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

DESIRED = "2"
MERGING = "0"


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose nomerges=2 for every disk, but 0 beneath parity RAID, where an earlier run may have set 2."""
    if (unsupported := no_disks(facts)) is not None:
        return unsupported
    settings, refused = [], []
    for name in facts.queue_disks:
        disk = facts.disks[name]
        path = disk.queue("nomerges")
        if name in facts.parity_raid_members:
            desired, why = MERGING, "parity RAID sends single pages, which need merging"
        elif parameters.bundled_engine:
            desired, why = DESIRED, "page cache writeback already batches adjacent pages"
        else:
            desired, why = DESIRED, "Redpanda's I/O requests are already large"
        if disk.nomerges is None:
            refused.append(
                Refusal(target=path, now="", desired=desired, reason=f"{name} has no queue/nomerges")
            )
            continue
        settings.append(
            Setting(
                path=path,
                comparison=Comparison.NUMBER,
                current=disk.nomerges,
                desired=desired,
                why=why,
                persist="queue",
            )
        )
    if not settings:
        return Proposal(unsupported="; ".join(each.reason for each in refused))
    return Proposal(settings=tuple(settings), refused=tuple(refused))


TUNER = Tuner(
    name="disk_nomerges",
    key="tune_disk_nomerges",
    summary="Disable I/O request merging on the broker's disks.",
    what="Sets queue/nomerges of every disk under the data directory to 2. Beneath md RAID 4, 5 or 6, which sends its "
    "disks one page at a time, and beneath any LVM RAID, it sets 0 to keep merging on.",
    why="Searching for requests to merge costs CPU time and gains little: the bundled broker writes through the page cache, "
    "which batches adjacent pages, and Redpanda writes large aligned blocks.",
    risk="Slows other programs that write many small adjacent blocks to the same disk.",
    device_kind="disk",
    plan=plan,
)
