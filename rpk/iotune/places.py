"""Finds the mounts to benchmark and the properties of their disks."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from rpk.out.errors import NotFound, OperationFailed
from rpk.system.mounts import IN_MEMORY, mount_of, parse_mounts

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.system.host import HostReader

DEPTH_MAX = 128
DEPTH_DEFAULT = 64
FREE_BYTES_LOW = 10 * 10**9
FREE_BYTES_MIN = 64 << 20


@dataclass(frozen=True, slots=True, kw_only=True)
class TargetMount:
    """A mount to benchmark, in the first requested directory on it. `device` is `major:minor` followed by the
    disk names.
    """

    mountpoint: str
    directory: str
    device: str
    free_bytes: int
    block_bytes: int
    """The size of a random request: the smallest write that needs no read-modify-write."""
    depth: int
    warnings: tuple[str, ...] = ()


def find_target_mounts(host: HostReader, directories: Sequence[str]) -> list[TargetMount]:
    """Return the mounts of these directories. Raises NotFound or OperationFailed if one cannot be benchmarked."""
    mounts = parse_mounts(host.read("/proc/self/mountinfo") or "")
    targets: dict[str, TargetMount] = {}
    for directory in directories:
        if not host.is_directory(directory):
            raise NotFound(
                f"directory {directory} does not exist",
                hint="create it, or specify another with --directories",
            )
        real = host.resolve(directory)
        mount = mount_of(mounts, real)
        space = host.space(real)
        if mount is None or space is None:
            raise OperationFailed(f"cannot find the mount point of {directory}")
        if mount.filesystem in IN_MEMORY:
            raise OperationFailed(
                f"{directory} is in memory ({mount.filesystem})",
                hint="specify a directory on a disk with --directories",
            )
        if mount.point in targets:
            continue
        if space.free_bytes < FREE_BYTES_MIN:
            raise OperationFailed(f"{mount.point} is full", cause=f"only {space.free_bytes} bytes are free")
        targets[mount.point] = _probe_mount(host, mount.point, real, mount.device, space.free_bytes)
    return list(targets.values())


def _probe_mount(host: HostReader, point: str, directory: str, device: str, free_bytes: int) -> TargetMount:
    path = host.resolve(f"/sys/dev/block/{device}")
    queues = leaf_queues(host, path)
    minimum = max(512, *(host.number(f"{queue}/minimum_io_size") or 512 for queue in queues or [""]))
    requests = sum(host.number(f"{queue}/nr_requests") or 0 for queue in queues)
    warnings = []
    if free_bytes < FREE_BYTES_LOW:
        warnings.append(f"{point} has less than 10 GB free; caching may inflate the results")
    for queue in queues:
        name = queue.split("/")[-2]
        scheduler = host.read(f"{queue}/scheduler") or "none"
        active = scheduler.partition("[")[2].partition("]")[0] if "[" in scheduler else scheduler
        if active not in ("none", "noop"):
            warnings.append(
                f"{name}: scheduler is {active}, expected none; run rpk redpanda tune disk_scheduler first"
            )
        if (host.read(f"{queue}/nomerges") or "2") != "2":
            warnings.append(f"{name}: nomerges is not 2; run rpk redpanda tune disk_nomerges first")
        if host.read(f"{queue}/write_cache") == "write back":
            warnings.append(f"{name}: the write-back cache may inflate the write results")
    return TargetMount(
        mountpoint=point,
        directory=directory,
        device=f"{device} {'+'.join(queue.split('/')[-2] for queue in queues)}".strip(),
        free_bytes=free_bytes,
        block_bytes=min(minimum, 1 << 20),
        depth=max(1, min(requests or DEPTH_DEFAULT, DEPTH_MAX)),
        warnings=tuple(warnings),
    )


def leaf_queues(host: HostReader, path: str) -> list[str]:
    """Return the sysfs queue directories of a block device's underlying disks, resolving partitions, md and dm."""
    slaves = host.names(f"{path}/slaves")
    if slaves:
        queues = [
            queue for name in slaves for queue in leaf_queues(host, host.resolve(f"{path}/slaves/{name}"))
        ]
        return list(dict.fromkeys(queues))
    at = path
    while at.count("/") > 3:
        if host.is_directory(f"{at}/queue"):
            return [f"{at}/queue"]
        at = at.rpartition("/")[0]
    return []
