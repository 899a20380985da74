"""Probes the machine's environment: container, cloud, systemd and read-only kernel trees."""

from dataclasses import dataclass

from rpk.system.host import HostReader
from rpk.system.mounts import Mount, mount_of

QUERY_TIMEOUT_S = 30.0
KERNEL_TREES = ("/proc/sys", "/proc/irq", "/sys")
"""The trees that container runtimes mount read-only."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Unit:
    """The state of a systemd unit."""

    loaded: bool
    active: bool
    enabled: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineFacts:
    """The machine's environment. `container` is the runtime's name, or empty on a host; `read_only` is a
    subset of KERNEL_TREES.
    """

    boot_id: str
    kernel: str
    container: str
    read_only: tuple[str, ...]
    systemd: bool
    cloud: str
    """gcp, aws, azure or empty. It is detected from the DMI tables, without a network request."""
    programs: tuple[str, ...]
    """The paths of the installed programs among fstrim, update-grub, grub2-mkconfig, grub-mkconfig and systemctl."""
    fstrim_timer: Unit
    rpk_fstrim_timer: Unit


def probe_machine(host: HostReader, mounts: tuple[Mount, ...]) -> MachineFacts:
    """Read the machine facts from files, and query systemd with a short timeout if it is running."""
    systemd = host.is_directory("/run/systemd/system")
    programs = (
        host.program(name)
        for name in ("fstrim", "update-grub", "grub2-mkconfig", "grub-mkconfig", "systemctl")
    )
    return MachineFacts(
        boot_id=host.read("/proc/sys/kernel/random/boot_id") or "",
        kernel=host.read("/proc/sys/kernel/osrelease") or "",
        container=_container(host, mounts),
        read_only=tuple(path for path in KERNEL_TREES if _read_only(host, path, mounts)),
        systemd=systemd,
        cloud=_cloud(host),
        programs=tuple(path for path in programs if path is not None),
        fstrim_timer=_unit(host, "fstrim.timer", systemd=systemd),
        rpk_fstrim_timer=_unit(host, "redpanda-fstrim.timer", systemd=systemd),
    )


def _read_only(host: HostReader, path: str, mounts: tuple[Mount, ...]) -> bool:
    if host.is_machine:
        return host.read_only(path)
    mount = mount_of(mounts, path)
    return mount is not None and mount.read_only


def _container(host: HostReader, mounts: tuple[Mount, ...]) -> str:
    # The marker files survive in machine images made from container images: the root must be layered too.
    layered = any(mount.point == "/" and "overlay" in mount.filesystem for mount in mounts)
    if layered and host.exists("/run/.containerenv"):
        return "podman"
    if layered and host.exists("/.dockerenv"):
        return "docker"
    variables = (host.read("/proc/1/environ") or "").split("\0")
    named = [text.partition("=")[2] for text in variables if text.startswith("container=")]
    if named:
        return named[0] or "container"
    if any(text.startswith("KUBERNETES_SERVICE_HOST=") for text in variables):
        return "kubernetes"
    return ""


def _cloud(host: HostReader) -> str:
    dmi = " ".join(
        host.read(f"/sys/class/dmi/id/{name}") or "" for name in ("sys_vendor", "product_name", "bios_vendor")
    )
    if "Google" in dmi:
        return "gcp"
    if "Amazon" in dmi:
        return "aws"
    # Azure's own chassis tag; "Microsoft Corporation" alone may be any Hyper-V.
    if host.read("/sys/class/dmi/id/chassis_asset_tag") == "7783-7084-3265-9085-8269-3286-77":
        return "azure"
    return ""


def _unit(host: HostReader, name: str, *, systemd: bool) -> Unit:
    loaded = any(
        host.exists(f"{directory}/{name}")
        for directory in ("/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system")
    )
    enabled = host.link(f"/etc/systemd/system/timers.target.wants/{name}") is not None
    active = False
    if systemd and loaded:
        active = host.run_read_only(("systemctl", "is-active", name), timeout_s=QUERY_TIMEOUT_S).status == 0
    return Unit(loaded=loaded, active=active, enabled=enabled)
