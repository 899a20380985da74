"""A fake host whose NICs and disks come and go. It reads the files of any release, and imports none."""

import json
import shlex
import shutil
from dataclasses import dataclass
from pathlib import Path

import yaml

from tests.support.fakes.machines import PCI, Machine

NICS = ("eth0", "eth1", "eth2")
DISKS = ("nvme0n1", "nvme1n1", "sda")
DIRECTORIES = {"/var/lib/redpanda/data": "nvme0n1", "/mnt/b": "nvme1n1"}
DATA_DISK = DISKS[0]
RENAMED = {"eth0": "ens5", "eth1": "ens6", "eth2": "ens7", "nvme1n1": "nvme1n2", "sda": "sdb"}
CPUS = 8

_TUNED = ("smp_affinity", "rps_cpus", "rps_flow_cnt", "xps_cpus", "scheduler", "nomerges", "write_cache")
_UNIT = "etc/systemd/system/rpk-tune.service"
_STATE = "var/run/redpanda_node_tuner_state.yaml"
_FILES = ("etc/sysctl.d/90-rpk-tune.conf", "etc/udev/rules.d/90-rpk-tune.rules", "etc/default/irqbalance")


@dataclass
class _Slot:
    """A place for one device: its directory, the links that make it visible, and its tunable files."""

    directory: Path
    links: list[Path]
    values: dict[str, str]
    """The untuned text by path, in which `{}` stands for the directory."""


class Host:
    """One tree that serves many inputs, because building it takes as long as a command."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.names: dict[str, str] = {}
        """The current name of each attached device, by its first name."""
        self._boots = 0
        self._slots: dict[str, _Slot] = {}
        machine = Machine(str(root), CPUS)
        machine.file("/sys/devices/system/cpu/online", f"0-{CPUS - 1}")
        for number, name in enumerate(NICS):
            device = f"{PCI}/0000:00:0{number}.0"
            irqs = [machine.irq(f"PCI-MSIX mlx5_comp{queue}@pci:0000:00:0{number}.0") for queue in range(2)]
            machine.nic(name, device, "mlx5_core", irqs=irqs, rx=2, tx=2)
            self._add_slot(f"{device}/net/{name}", [f"class/net/{name}"], irqs)
        for number, name in enumerate(DISKS):
            device = f"{PCI}/0000:00:1{number}.0"
            if name.startswith("nvme"):
                device += f"/nvme/nvme{number}"
                irqs = [machine.irq(f"PCI-MSIX nvme{number}q{queue}") for queue in (1, 2)]
            else:
                irqs = [machine.irq("PCI-MSI ahci")]
            path = machine.disk(name, device, f"259:{number}", irqs=irqs)
            self._add_slot(path, [f"class/block/{name}", f"block/{name}", f"dev/block/259:{number}"], irqs)
        for path, disk in DIRECTORIES.items():
            machine.mount(path, f"259:{DISKS.index(disk)}")
        machine.finish()
        sysctls = (each for top in ("fs", "net", "vm") for each in (root / "proc/sys" / top).rglob("*"))
        self._sysctls = {each: each.read_text() for each in sysctls if each.is_file()}
        self.names = {name: name for name in self._slots}
        self._machine = machine

    def _add_slot(self, path: str, links: list[str], irqs: list[int]) -> None:
        directory = self.root / path.lstrip("/")
        files = [each for each in directory.rglob("*") if each.name in _TUNED]
        files += [self.root / f"proc/irq/{irq}/smp_affinity" for irq in irqs]
        values = {str(each).replace(str(directory), "{}"): each.read_text() for each in sorted(files)}
        self._slots[directory.name] = _Slot(directory, [self.root / "sys" / each for each in links], values)

    def install(self, devices: list[str], *, irqbalance: bool) -> None:
        """Become a host that was never tuned."""
        for path in ("etc", "var/lib/rpk", "proc/700"):
            shutil.rmtree(self.root / path, ignore_errors=True)
        for path in ("/etc/sysctl.d", "/etc/udev/rules.d", "/etc/systemd/system"):
            self._machine.directory(path)
        if irqbalance:
            self._machine.file("/proc/700/comm", "irqbalance")
            self._machine.file("/etc/default/irqbalance", 'IRQBALANCE_ARGS=""')
        for slot in list(self.names):
            self.detach(slot)
        for slot in devices:
            self.attach(slot, slot)
        self._boots = 0
        self.reboot()

    def configure(self, settings: dict) -> None:
        self._machine.file("/etc/redpanda/redpanda.yaml", json.dumps({"rpk": settings}))

    def attach(self, first_name: str, name: str) -> None:
        slot = self._slots[first_name]
        slot.directory = slot.directory.rename(slot.directory.with_name(name))
        slot.links = [each if ":" in each.name else each.with_name(name) for each in slot.links]
        for link in slot.links:
            link.symlink_to("/" / slot.directory.relative_to(self.root))
        for path in (path for path, disk in DIRECTORIES.items() if disk == first_name):
            self._machine.directory(path)
        self.names[first_name] = name
        self._reset(slot)

    def detach(self, first_name: str) -> None:
        for link in self._slots[first_name].links:
            link.unlink()
        for path in (path for path, disk in DIRECTORIES.items() if disk == first_name):
            shutil.rmtree(self.root / path.lstrip("/"))
        del self.names[first_name]

    def reboot(self) -> None:
        """Lose the kernel's values. The caller runs the boot service."""
        for slot in self.names:
            self._reset(self._slots[slot])
        for path, text in self._sysctls.items():
            path.write_text(text)
        (self.root / _STATE).unlink(missing_ok=True)
        self._boots += 1
        self._machine.file("/proc/sys/kernel/random/boot_id", str(self._boots))

    @staticmethod
    def _reset(slot: _Slot) -> None:
        for path, text in slot.values.items():
            Path(path.format(slot.directory)).write_text(text)

    def _read(self, path: str) -> str:
        file = self.root / path
        return file.read_text() if file.exists() else ""

    def boot_commands(self) -> list[tuple[bool, list[str]]]:
        """Return whether systemd ignores a failure, and the arguments of `tune`, for each command of the unit."""
        lines = (line for line in self._read(_UNIT).splitlines() if line.startswith("ExecStart="))
        return [
            (line.startswith("ExecStart=-"), shlex.split(line.partition(" redpanda tune ")[2]))
            for line in lines
        ]

    def facts(self) -> dict:
        """Return the kernel's values, the broker's CPUs and the files that tuning edits."""
        values = {
            name: " ".join(Path(path.format(slot.directory)).read_text().strip() for path in slot.values)
            for first_name, name in self.names.items()
            for slot in [self._slots[first_name]]
        }
        return {
            "values": values,
            "sysctls": [path.read_text().strip() for path in sorted(self._sysctls)],
            "broker": (yaml.safe_load(self._read(_STATE)) or {}).get("cpusets") or {},
            "files": [self._read(path) for path in _FILES],
        }

    def stored(self) -> dict:
        """Return what later runs depend on, so that a difference shows at the step that causes it."""
        intent = json.loads(self._read("var/lib/rpk/tune/intent.json") or "{}")
        applied, persisted = (intent.get(key, {"selections": []}) for key in ("applied", "persisted"))
        own = {tuple(device): text for device, text in applied.get("device_cpu_sets", ())}
        shared = applied.get("cpu_set", "")
        repeated = [{**each, "boot_id": None} for each in persisted["selections"]]
        held = {}
        for each in applied["selections"]:
            kind = {"net": "nic", "disk_irq": "disk"}.get(each["tuner"])
            if kind and (each["boot_id"] == intent["boot_id"] or {**each, "boot_id": None} in repeated):
                for name in _names(each) or [""]:
                    held |= dict.fromkeys(self._hardware(kind, name), own.get((kind, name), shared))
        cpu_sets = {shared, *own.values()} - {""}
        return {
            "devices": [
                sorted({name for each in tuning["selections"] for name in _names(each)})
                for tuning in (applied, persisted)
            ],
            "selections": [[each["tuner"], _names(each)] for each in applied["selections"]],
            "cpu_sets": sorted(cpu_sets),
            "unused_cpu_sets": sorted(cpu_sets.difference(held.values())),
        }

    def _hardware(self, kind: str, name: str) -> list[str]:
        """Return the devices that a name selects. One that selects none stands for itself, since it may return."""
        if not name:
            slots = NICS if kind == "nic" else [DATA_DISK]
        elif name in DIRECTORIES:
            slots = [DIRECTORIES[name]]
        else:
            slots = [first for first, now in self.names.items() if now == name.removeprefix("/dev/")]
        return [each for each in slots if each in self.names] or [f"absent {kind} {name}"]


def _names(selection: dict) -> list[str]:
    return selection["nics"] + selection["disks"] + selection["directories"]
