"""The disk tuners' shared check that there are disks to tune."""

from typing import TYPE_CHECKING

from rpk.tune.plan import Proposal

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts


def no_disks(facts: HostFacts) -> Proposal | None:
    """Return the proposal of a disk tuner that cannot run, or None. A file system without a disk is not a failure."""
    errors = [target.problem for target in facts.targets if target.problem and not target.diskless]
    if errors:
        return Proposal(unsupported="; ".join(errors))
    if facts.disks:
        return None
    if not facts.targets:
        return Proposal(unsupported="no directories or disks were specified")
    problems = "; ".join(target.problem for target in facts.targets if target.problem)
    return Proposal(unsupported=f"{problems}; select disks with --disks", excused=True)
