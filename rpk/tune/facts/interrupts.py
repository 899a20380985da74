"""Probes interrupts, their CPU affinities, and irqbalance."""

import contextlib
import re
from collections.abc import Mapping
from dataclasses import dataclass

from rpk.system.host import HostReader
from rpk.tune.irq.masks import parse_mask

MANAGED_FILE = "/var/lib/rpk/tune/managed-irqs"
"""The interrupts whose affinity the kernel refused to change, as lines of `managed_line`. The journal writes it.

Before Linux 6.12, only a write shows that an interrupt is managed. Unlike the journal, the file is readable without root.
"""
_DISK_CONTROL = re.compile(r"(?<!,) (?:virtio\d+-(?:config|control|event)|nvme\d+q0)$", re.ASCII)
"""Does not match the label of a shared IRQ, whose names are separated by commas."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Interrupt:
    """One interrupt line.

    label: the text after the counts in /proc/interrupts. affinity: the requested CPU mask. effective: the
    actual mask, which changes only with the next interrupt. changeable: False if the kernel manages the
    affinity.
    """

    number: int
    label: str
    affinity: int | None
    effective: int | None
    changeable: bool

    @property
    def path(self) -> str:
        """The path of the interrupt's affinity file."""
        return f"/proc/irq/{self.number}/smp_affinity"

    @property
    def is_disk_control(self) -> bool:
        """Whether this IRQ of a disk completes no I/O requests, like that of the NVMe admin queue."""
        return _DISK_CONTROL.search(self.label) is not None


@dataclass(frozen=True, slots=True, kw_only=True)
class Irqbalance:
    """The state of the irqbalance daemon. `config` is the path of its options file, or None if there is none."""

    running: bool
    config: str | None = None
    key: str = ""
    text: str = ""
    mode: int = 0o644
    restart: tuple[str, ...] = ()
    stale_bans: frozenset[int] = frozenset()
    """IRQs that rpk banned earlier and has not moved in this boot, according to the journal."""


def parse_interrupts(text: str) -> dict[int, str]:
    """Map the IRQ numbers of /proc/interrupts to their labels, skipping named lines such as NMI and LOC."""
    lines = text.splitlines()
    columns = len(lines[0].split()) if lines else 0
    labels = {}
    for line in lines:
        name, colon, rest = line.strip().partition(":")
        if colon and name.isascii() and name.isdigit():
            words = rest.split()
            # Offline CPUs have no column, so the counts are the leading numbers, at most one per column.
            counts = 0
            while counts < min(columns, len(words)) and words[counts].isdigit():
                counts += 1
            labels[int(name)] = " ".join(words[counts:])
    return labels


def probe_interrupts(host: HostReader) -> dict[int, Interrupt]:
    """Return every interrupt that has a number."""
    managed = set((host.read(MANAGED_FILE) or "").splitlines())
    boot_id = host.read("/proc/sys/kernel/random/boot_id") or ""
    return {
        number: Interrupt(
            number=number,
            label=label,
            affinity=_mask(host, f"/proc/irq/{number}/smp_affinity"),
            effective=_mask(host, f"/proc/irq/{number}/effective_affinity"),
            changeable=host.writable(f"/proc/irq/{number}/smp_affinity")
            and managed_line(boot_id, number, label) not in managed,
        )
        for number, label in sorted(parse_interrupts(host.read("/proc/interrupts") or "").items())
    }


def managed_line(boot_id: str, number: int, label: str) -> str:
    """Identify an interrupt in MANAGED_FILE. Its number is reused after a reboot, or when a driver is reloaded."""
    return f"{boot_id} {number} {label}".strip()


def _mask(host: HostReader, path: str) -> int | None:
    text = host.read(path)
    with contextlib.suppress(ValueError):
        return None if text is None else parse_mask(text)
    return None


_OPTION_FILES = (
    ("/etc/default/irqbalance", "OPTIONS", ("/etc/init.d/irqbalance", "restart")),
    ("/etc/sysconfig/irqbalance", "IRQBALANCE_ARGS", ("systemctl", "try-restart", "irqbalance")),
    ("/etc/conf.d/irqbalance", "IRQBALANCE_OPTS", ("/etc/init.d/irqbalance", "restart")),
)
_UNITS = ("/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system")


def probe_irqbalance(host: HostReader, processes: Mapping[str, int]) -> Irqbalance:
    """Determine whether irqbalance is running, and which file and variable hold its options.

    A version started by systemd reads IRQBALANCE_ARGS, also from /etc/default; an older one reads OPTIONS.
    """
    running = "irqbalance" in processes
    by_systemd = any(host.exists(f"{directory}/irqbalance.service") for directory in _UNITS)
    for path, key, restart in _OPTION_FILES:
        data = host.read_bytes(path)
        status = host.status(path)
        if data is None or status is None:
            continue
        if by_systemd:
            key = "IRQBALANCE_ARGS" if key == "OPTIONS" else key
            restart = ("systemctl", "try-restart", "irqbalance")
        return Irqbalance(
            running=running,
            config=path,
            key=key,
            text=data.decode("utf-8", "surrogateescape"),
            mode=status.mode,
            restart=restart,
        )
    return Irqbalance(running=running)


def process_names(host: HostReader) -> dict[str, int]:
    """Map the name of each running process to one of its PIDs, from /proc."""
    pids: dict[str, int] = {}
    for name in host.names("/proc"):
        if name.isdigit():
            command = host.read(f"/proc/{name}/comm")
            if command:
                pids.setdefault(command, int(name))
    return pids
