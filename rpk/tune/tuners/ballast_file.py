"""The tuner for the ballast file, which can be deleted to free space when the disk is full."""

from typing import TYPE_CHECKING

from rpk.system.mounts import mount_of
from rpk.tune.actions import Allocate, Directory
from rpk.tune.plan import Proposal, Refusal
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

FREE_SHARE_MAX = 0.5
"""The largest fraction of the free space that the ballast file may take."""


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose resizing the ballast file, unless that would truncate data or take over half of the free space."""
    file = facts.ballast
    desired = parameters.ballast_bytes
    if file is None:
        return Proposal(unsupported="the ballast file path is not set")
    if (mount := mount_of(facts.mounts, file.path)) is not None and mount.filesystem == "zfs":
        return Proposal(
            unsupported="a file reserves no space on ZFS; set a reservation on a spare dataset", excused=True
        )
    if file.size_bytes == desired:
        return Proposal()
    size = file.size_bytes or 0
    now = "absent" if file.size_bytes is None else f"{size} bytes"
    if size > desired and file.data_beyond:
        reason = f"{file.path} is larger than the ballast size and contains data; move it or set rpk.ballast_file_size"
        return Proposal(
            refused=(Refusal(target=file.path, now=now, desired=f"{desired} bytes", reason=reason),)
        )
    if desired - size > file.free_bytes * FREE_SHARE_MAX:
        reason = (
            f"only {file.free_bytes} bytes are free; the ballast file may use at most half of the free space"
        )
        return Proposal(
            refused=(Refusal(target=file.path, now=now, desired=f"{desired} bytes", reason=reason),)
        )
    return Proposal(
        actions=(
            *(Directory(path=path, why="directory for the ballast file") for path in file.missing),
            Allocate(
                path=file.path,
                old=file.size_bytes,
                new=desired,
                why="reserves space to free when the disk is full",
            ),
        )
    )


TUNER = Tuner(
    name="ballast_file",
    key="tune_ballast_file",
    summary="Reserve disk space that can be freed when the disk is full.",
    what="Allocates the file rpk.ballast_file_path (default: ballast in the data directory) with size rpk.ballast_file_size "
    "(default 1GiB; KB, MB, GB are decimal, KiB, MiB, GiB binary). An existing file is extended, or truncated if it has "
    "no data beyond the new size.",
    why="On a completely full disk even deleting records can fail. Removing this file frees enough space for the broker to recover.",
    risk="The space is not available to the broker until the file is deleted.",
    undo="rpk redpanda tune revert removes the file or restores its previous size.",
    plan=plan,
)
