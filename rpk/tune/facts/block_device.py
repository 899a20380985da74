"""Resolves a directory or device name to the disks that have request queues and interrupts.

A partition resolves to its disk; md, dm, loop and multipath devices resolve to their underlying devices.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from rpk.system.host import HostReader
from rpk.system.mounts import Mount, mount_of

DEPTH_MAX = 16
BLOCK = "/sys/class/block"
PARITY_LEVELS = ("raid4", "raid5", "raid6")
_LVM_RAID_IMAGE = re.compile(r"_rimage_\d+$")


@dataclass(frozen=True, slots=True, kw_only=True)
class Disk:
    """A block device with the contents of its queue files, which are None where a file is missing.

    controllers: the sysfs directories of the PCI devices that raise its interrupts; empty for a virtual
    device.
    """

    name: str
    path: str
    scheduler: str | None
    nomerges: str | None
    write_cache: str | None
    nr_requests: str | None
    controllers: tuple[str, ...]
    irqs: tuple[int, ...]
    numa_node: int | None
    model: str = ""

    @property
    def nvme(self) -> bool:
        """Whether this is an NVMe disk."""
        return self.name.startswith("nvme")

    def queue(self, name: str) -> str:
        """Return the path of one of the disk's queue files."""
        return f"{self.path}/queue/{name}"


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskTarget:
    """A requested directory or device with its underlying disks, or the `problem` that prevented finding them."""

    source: str
    disks: tuple[str, ...]
    problem: str | None = None
    filesystem: str = ""
    diskless: bool = False
    """The file system (ZFS, NFS, tmpfs) has no block device, so there is nothing to tune."""


def device_of_name(host: HostReader, name: str) -> str | None:
    """Return the sysfs path of a block device: a kernel name, a device mapper name, or a device node or a link to one."""
    node = host.resolve(name if name.startswith("/") else f"/dev/{name}").removeprefix("/dev/")
    path = f"{BLOCK}/{node.replace('/', '!')}"
    if host.exists(path):
        return host.resolve(path)
    # Without udev, the files in /dev/mapper are device nodes instead of links.
    for device in host.names(BLOCK):
        if host.read(f"{BLOCK}/{device}/dm/name") == node.removeprefix("mapper/"):
            return host.resolve(f"{BLOCK}/{device}")
    return None


def device_of_directory(host: HostReader, directory: str, mounts: Sequence[Mount]) -> tuple[str | None, str]:
    """Return the sysfs path of a directory's block device, or None and the reason."""
    mount = mount_of(mounts, host.resolve(directory))
    if mount is None:
        return None, f"cannot find the mount point of {directory}"
    path = f"/sys/dev/block/{mount.device}"
    if host.exists(path):
        return host.resolve(path), ""
    # btrfs and zfs have anonymous device numbers; the source still names a device for the former.
    if mount.source.startswith("/dev/") and (device := device_of_name(host, mount.source)):
        return device, ""
    return (
        None,
        f"{directory} is on {mount.filesystem} ({mount.source}), which has no block device",
    )


def resolve_disks(
    host: HostReader, path: str, mounts: Sequence[Mount], depth: int = 0
) -> tuple[list[str], list[str]]:
    """Return the sysfs paths of a block device's underlying devices: (those with request queues, those with
    interrupts).
    """
    path = _whole_disk(host, path)
    if depth > DEPTH_MAX or "/virtual/" not in path:
        return [path], [path]
    slaves = host.names(f"{path}/slaves")
    queues: list[str] = []
    irq_devices: list[str] = []
    for name in slaves:
        below = resolve_disks(host, host.resolve(f"{path}/slaves/{name}"), mounts, depth + 1)
        queues += [each for each in below[0] if each not in queues]
        irq_devices += [each for each in below[1] if each not in irq_devices]
    if slaves:
        # dm-multipath queues and schedules requests itself; other targets pass them through.
        multipath = (host.read(f"{path}/dm/uuid") or "").startswith("mpath-")
        return [path, *queues] if multipath else queues, irq_devices
    if paths := _nvme_paths(host, path):
        return paths, [path]
    backing = host.read(f"{path}/loop/backing_file")
    if backing:
        device, _ = device_of_directory(host, backing.rpartition("/")[0] or "/", mounts)
        if device is not None:
            below = resolve_disks(host, device, mounts, depth + 1)
            return [path, *below[0]], below[1]
    return [path], [path]


def parity_raid_members(host: HostReader, mounts: Sequence[Mount]) -> frozenset[str]:
    """Return the names of the disks beneath any parity RAID of the host.

    Every LVM RAID counts: its level is only in the device mapper's table, which requires root to read.
    """
    return frozenset(
        disk.rpartition("/")[2]
        for name in host.names(BLOCK)
        if host.read(f"{BLOCK}/{name}/md/level") in PARITY_LEVELS
        or _LVM_RAID_IMAGE.search(host.read(f"{BLOCK}/{name}/dm/name") or "")
        for disk in resolve_disks(host, host.resolve(f"{BLOCK}/{name}"), mounts)[0]
    )


def _nvme_paths(host: HostReader, head: str) -> list[str]:
    """Return the hidden path devices (nvme0c1n1) of an NVMe multipath disk (nvme0n1), which hold its request queues."""
    name = re.fullmatch(r"(nvme\d+)(n\d+)", head.rpartition("/")[2])
    if name is None:
        return []
    pattern = re.compile(rf"{name[1]}c\d+{name[2]}")
    return [host.resolve(f"{BLOCK}/{each}") for each in host.names(BLOCK) if pattern.fullmatch(each)]


def _whole_disk(host: HostReader, path: str) -> str:
    """Return the disk that contains a partition: the nearest ancestor directory with a request queue."""
    at = path
    while at.count("/") > 3:
        if host.is_directory(f"{at}/queue"):
            return at
        at = at.rpartition("/")[0]
    return path


def controllers_of(host: HostReader, path: str) -> list[str]:
    """Return the directories of the PCI devices, or the Xen device, behind a disk.

    An NVMe multipath node is under /sys/devices/virtual; its controllers are linked from its subsystem. Those of NVMe over
    fabrics are virtual too: the interrupts are the network's, and the disk has no PCI device.
    """
    if (host.read(f"{path}/device/modalias") or "").startswith("xen:"):
        return [host.resolve(f"{path}/device")]
    device_paths = [path]
    if "/virtual/" in path and path.rpartition("/")[2].startswith("nvme"):
        subsystem = host.resolve(f"{path}/device")
        device_paths = [
            host.resolve(f"{subsystem}/{name}")
            for name in host.names(subsystem)
            if name.startswith("nvme") and name[4:].isdigit()
        ]
    return list(dict.fromkeys(device for device_path in device_paths for device in _pci_device(device_path)))


def _pci_device(path: str) -> list[str]:
    """Return the path of the device's own PCI function, after any bridges; empty for a virtual device."""
    parts = path.split("/")
    last = 0
    for at, part in enumerate(parts):
        if _is_pci_address(part):
            last = at
        elif last:
            break
    return ["/".join(parts[: last + 1])] if last else []


def _is_pci_address(text: str) -> bool:
    """Return whether `text` is a PCI address such as `0000:03:00.0` or `10000:01:00.0`."""
    domain, _, rest = text.partition(":")
    bus, _, device = rest.partition(":")
    return (
        4 <= len(domain) <= 8
        and len(bus) == 2
        and len(device) == 4
        and device[2] == "."
        and all(digit in "0123456789abcdef" for digit in domain + bus + device[:2] + device[3])
    )


def probe_disk(host: HostReader, path: str, irqs: Sequence[int]) -> Disk:
    """Read one disk; `irqs` are those of its controllers."""
    controllers = controllers_of(host, path)
    node = next((host.number(f"{each}/numa_node") for each in controllers), None)
    name = path.rpartition("/")[2]
    short = f"/sys/block/{name}"
    return Disk(
        name=name,
        path=short if host.resolve(short) == path else path,
        scheduler=host.read(f"{path}/queue/scheduler"),
        nomerges=host.read(f"{path}/queue/nomerges"),
        write_cache=host.read(f"{path}/queue/write_cache"),
        nr_requests=host.read(f"{path}/queue/nr_requests"),
        controllers=tuple(controllers),
        irqs=tuple(irqs),
        numa_node=node if node is not None and node >= 0 else None,
        model=(host.read(f"{path}/device/model") or "").strip(),
    )
