"""Collects `HostFacts`, the immutable snapshot of a host from which tuners plan."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from rpk.system.host import HostReader
from rpk.system.mounts import Mount, mount_of, parse_mounts
from rpk.tune.facts.block_device import (
    Disk,
    DiskTarget,
    controllers_of,
    device_of_directory,
    device_of_name,
    parity_raid_members,
    probe_disk,
    resolve_disks,
)
from rpk.tune.facts.clock import ClockFacts, probe_clock
from rpk.tune.facts.cpu import CpuFacts, probe_cpu
from rpk.tune.facts.device_irqs import irqs_of
from rpk.tune.facts.files import FileText, LargeFile, probe_large_file, snapshot
from rpk.tune.facts.interrupts import (
    Interrupt,
    Irqbalance,
    probe_interrupts,
    probe_irqbalance,
    process_names,
)
from rpk.tune.facts.machine import MachineFacts, probe_machine
from rpk.tune.facts.memory import MemoryFacts, probe_memory
from rpk.tune.facts.nic import Nic, hardware_below, machine_addresses, probe_nics, resolve_listener
from rpk.tune.facts.tuned import TunedProfile, probe_tuned

DISKLESS = ("zfs", "tmpfs", "ramfs", "overlay", "ceph", "cifs", "virtiofs", "9p")
SYSCTLS = (
    "/proc/sys/fs/aio-max-nr",
    "/proc/sys/fs/aio-nr",
    "/proc/sys/vm/swappiness",
    "/proc/sys/kernel/core_pattern",
    "/proc/sys/net/core/somaxconn",
    "/proc/sys/net/core/rps_sock_flow_entries",
    "/proc/sys/net/ipv4/tcp_max_syn_backlog",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeRequest:
    """The devices and files to probe.

    use_existing_ancestor: use the nearest existing ancestor of a missing directory. nics: None selects the interfaces with a
    `listen` address, or all that are up if addresses are unknown. files: the files to snapshot. present: the
    paths to test for existence.
    """

    directories: tuple[str, ...] = ()
    disks: tuple[str, ...] = ()
    use_existing_ancestor: bool = False
    nics: tuple[str, ...] | None = None
    listen: tuple[str, ...] = ("0.0.0.0",)
    files: tuple[str, ...] = ()
    conf_directories: tuple[str, ...] = ()
    """Directories whose *.conf and *.cfg files are read too."""
    present: tuple[str, ...] = ()
    ballast_path: str = ""
    ballast_bytes: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class HostFacts:
    """A snapshot of one host. Paths are absolute within the probed tree."""

    machine: MachineFacts
    cpu: CpuFacts
    interrupts: Mapping[int, Interrupt]
    irqbalance: Irqbalance
    memory: MemoryFacts
    clock: ClockFacts
    sysctls: Mapping[str, str | None]
    mounts: tuple[Mount, ...] = ()
    targets: tuple[DiskTarget, ...] = ()
    disks: Mapping[str, Disk] = field(default_factory=dict)
    """The targets' underlying disks, by name."""
    queue_disks: tuple[str, ...] = ()
    irq_disks: tuple[str, ...] = ()
    parity_raid_members: frozenset[str] = frozenset()
    nics: Mapping[str, Nic] = field(default_factory=dict)
    nic_targets: tuple[str, ...] = ()
    """Hardware interfaces to tune."""
    nic_problems: tuple[str, ...] = ()
    files: Mapping[str, FileText | None] = field(default_factory=dict)
    present: frozenset[str] = frozenset()
    """The paths of `ProbeRequest.present` that exist."""
    links: Mapping[str, str] = field(default_factory=dict)
    ballast: LargeFile | None = None
    tuned: TunedProfile | None = None


def probe_host(host: HostReader, request: ProbeRequest) -> HostFacts:
    """Probe the host without writing to it."""
    mounts = parse_mounts(host.read("/proc/self/mountinfo") or "")
    interrupts = probe_interrupts(host)
    labels = {number: each.label for number, each in interrupts.items()}
    targets, disks, queues, irq_devices = _disks(host, request, mounts, labels)
    nics = probe_nics(host, labels, _addresses(host))
    nic_targets, problems = _nics(nics, request)
    conf_files = [
        f"{directory}/{name}"
        for directory in request.conf_directories
        for name in host.names(directory)
        if name.endswith((".conf", ".cfg"))
    ]
    processes = process_names(host)
    return HostFacts(
        machine=probe_machine(host, mounts),
        cpu=probe_cpu(host),
        interrupts=interrupts,
        irqbalance=probe_irqbalance(host, processes),
        tuned=probe_tuned(host, processes),
        memory=probe_memory(host),
        clock=probe_clock(host),
        sysctls={path: host.read(path) for path in SYSCTLS},
        mounts=mounts,
        targets=targets,
        disks=disks,
        queue_disks=queues,
        irq_disks=irq_devices,
        parity_raid_members=parity_raid_members(host, mounts),
        nics=nics,
        nic_targets=nic_targets,
        nic_problems=problems,
        files={path: snapshot(host, path) for path in (*request.files, *conf_files)},
        present=frozenset(path for path in request.present if host.exists(path)),
        links={path: text for path in request.present if (text := host.link(path)) is not None},
        ballast=probe_large_file(host, request.ballast_path, request.ballast_bytes)
        if request.ballast_path
        else None,
    )


def _addresses(host: HostReader) -> dict[str, tuple[str, ...]]:
    return machine_addresses() if host.is_machine else {}


def _disks(
    host: HostReader, request: ProbeRequest, mounts: Sequence[Mount], labels: Mapping[int, str]
) -> tuple[tuple[DiskTarget, ...], dict[str, Disk], tuple[str, ...], tuple[str, ...]]:
    targets: list[DiskTarget] = []
    disks: dict[str, Disk] = {}
    queues: list[str] = []
    irq_devices: list[str] = []
    for source, path, problem, filesystem in _sources(host, request, mounts):
        if path is None:
            diskless = filesystem in DISKLESS or filesystem.startswith(("nfs", "fuse"))
            targets.append(
                DiskTarget(source=source, disks=(), problem=problem, filesystem=filesystem, diskless=diskless)
            )
            continue
        on_queue, on_irq = resolve_disks(host, path, mounts)
        for each in (*on_queue, *on_irq):
            name = each.rpartition("/")[2]
            if name not in disks:
                numbers = sorted(
                    {
                        irq
                        for controller in controllers_of(host, each)
                        for irq in irqs_of(host, controller, labels, xen_word="blkif")
                    }
                )
                disks[name] = probe_disk(host, each, numbers)
        names = [each.rpartition("/")[2] for each in on_queue]
        queues += [name for name in names if name not in queues]
        irq_devices += [name for each in on_irq if (name := each.rpartition("/")[2]) not in irq_devices]
        targets.append(DiskTarget(source=source, disks=tuple(names), filesystem=filesystem))
    return tuple(targets), disks, tuple(queues), tuple(irq_devices)


def _sources(
    host: HostReader, request: ProbeRequest, mounts: Sequence[Mount]
) -> list[tuple[str, str | None, str, str]]:
    """Return (name, sysfs path or None, problem, file system) for each requested disk and directory."""
    sources: list[tuple[str, str | None, str, str]] = []
    for name in request.disks:
        path = device_of_name(host, name)
        sources.append((name, path, "" if path else f"disk {name} not found", ""))
    for directory in request.directories:
        at = directory
        while request.use_existing_ancestor and at != "/" and not host.exists(at):
            at = at.rpartition("/")[0] or "/"
        if not host.is_directory(at):
            sources.append((directory, None, f"directory {directory} does not exist", ""))
            continue
        device, problem = device_of_directory(host, at, mounts)
        mount = mount_of(mounts, host.resolve(at))
        sources.append((directory, device, problem, mount.filesystem if mount else ""))
    return sources


def _nics(nics: Mapping[str, Nic], request: ProbeRequest) -> tuple[tuple[str, ...], tuple[str, ...]]:
    problems: list[str] = []
    chosen: list[str] = []
    if request.nics is not None:
        for name in request.nics:
            if name not in nics:
                problems.append(f"network interface {name} not found")
            elif not (below := hardware_below(nics, name)):
                problems.append(f"{name} is not backed by a hardware device")
            else:
                chosen += below
        return tuple(dict.fromkeys(chosen)), tuple(problems)
    known = any(nic.addresses for nic in nics.values())
    addresses: set[str] = set()
    for listener in dict.fromkeys(request.listen) if known else ():
        try:
            addresses |= resolve_listener(listener)
        except OSError as error:
            problems.append(
                f"cannot resolve the listener address {listener} ({error.strerror or error}); select interfaces with --nic"
            )
    anywhere = not addresses.isdisjoint(("0.0.0.0", "::"))
    for name, nic in nics.items():
        listens = not addresses.isdisjoint(nic.addresses)
        if not known:
            listens = nic.up and not any(name in other.lower for other in nics.values())
        elif anywhere:
            listens = bool(nic.addresses)
        if listens:
            chosen += hardware_below(nics, name)
    return tuple(dict.fromkeys(chosen)), tuple(problems)
