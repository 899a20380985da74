"""The tuner for the kernel's write cache setting of disks."""

import re
from typing import TYPE_CHECKING

from rpk.tune.actions import Comparison
from rpk.tune.plan import Proposal, Setting
from rpk.tune.tuners.disk_targets import no_disks
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.block_device import Disk
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

THROUGH, BACK = "write through", "write back"
NOT_GCP = "Disk write cache tuner is only supported in GCP"
_LOCAL_SSD = re.compile(r"nvme_card\d*|EphemeralDisk")
"""The NVMe and SCSI models of Local SSD. Persistent Disk and Hyperdisk are nvme_card-pd or PersistentDisk."""


def needs_no_flush(facts: HostFacts, disk: Disk) -> bool:
    """Return whether the disk is a Google Cloud Local SSD, the only kind for which Google advises disabling flushes."""
    return facts.machine.cloud == "gcp" and _LOCAL_SSD.fullmatch(disk.model) is not None


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose `write through` for Google Cloud's Local SSDs, or the value of --write-back-cache on any host."""
    chosen = parameters.write_back_cache
    if chosen is None and facts.machine.cloud != "gcp":
        return Proposal(unsupported=NOT_GCP)
    if (unsupported := no_disks(facts)) is not None:
        return unsupported
    desired = BACK if chosen else THROUGH
    settings = [
        Setting(
            path=disk.queue("write_cache"),
            comparison=Comparison.TEXT,
            current=disk.write_cache,
            desired=desired,
            why=(
                "Google advises disabling flushes on Local SSD"
                if chosen is None
                else "requested by --write-back-cache"
            )
            if desired == THROUGH
            else "sends flushes to the disk",
            persist="queue",
        )
        for name in facts.queue_disks
        if (disk := facts.disks[name]).write_cache is not None
        and (chosen is not None or needs_no_flush(facts, disk))
    ]
    if not settings:
        return Proposal(
            unsupported="no disk is a Local SSD" if chosen is None else "no disk has queue/write_cache"
        )
    return Proposal(settings=tuple(settings))


TUNER = Tuner(
    name="disk_write_cache",
    key="tune_disk_write_cache",
    summary="Disable cache flushes on Google Cloud's Local SSDs.",
    what="Sets queue/write_cache of each Local SSD under the data directory to write through. Google Cloud is detected from "
    "the firmware tables, and a Local SSD from its model. Other disks, including Persistent Disk and Hyperdisk, are changed "
    "only with --write-back-cache on or off.",
    why="Flushes are slow on Local SSD, and Google's performance guide advises disabling them. Its data may not survive a host "
    "failure either way, so replicate it.",
    risk="With write through, the kernel stops sending flushes, but the disk's cache stays enabled. If that cache is "
    "volatile, a power failure loses acknowledged records. Never force this setting on such a disk.",
    is_optional=True,
    device_kind="disk",
    plan=plan,
)
