"""The boot files of --persist: a sysctl.d file, udev rules and a unit that tunes again. Pure.

The files are their own record: each run merges into them, and a revert removes only the lines of its tuners. IRQ numbers
change between boots, so they are never stored.
"""

import re
from typing import TYPE_CHECKING

from rpk.tune import boot_unit, config_copy
from rpk.tune.actions import Action, Directory, Link, WriteFile, canonical
from rpk.tune.boot_unit import HEAD, BootCommand, Mounts, unit_line, unit_word, with_command, without_tuners
from rpk.tune.facts.files import FileText
from rpk.tune.parameters import BOOT_UNIT
from rpk.tune.plan import Refusal, Setting, Step, TunerPlan

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence

    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

__all__ = ["unit_line", "unit_word"]

NAME = "persist"
SYSCTL = "/etc/sysctl.d/90-rpk-tune.conf"
UDEV = "/etc/udev/rules.d/90-rpk-tune.rules"
UNIT = BOOT_UNIT
WANTS = "/etc/systemd/system/multi-user.target.wants"
LINK = f"{WANTS}/rpk-tune.service"
FILES = (SYSCTL, UDEV, UNIT)
DIRECTORIES = ("/etc/sysctl.d", "/etc/udev", "/etc/udev/rules.d", "/etc/systemd/system", WANTS)
OWNERS = {
    "fs.aio-max-nr": "aio_events",
    "vm.swappiness": "swappiness",
    "kernel.core_pattern": "coredump",
    "net.core.rps_sock_flow_entries": "net",
    "net.core.somaxconn": "net",
    "net.ipv4.tcp_max_syn_backlog": "net",
    "scheduler": "disk_scheduler",
    "nomerges": "disk_nomerges",
    "write_cache": "disk_write_cache",
}
"""The tuner that sets each kernel parameter and disk queue attribute."""
_RULE = 'ACTION=="add|change", SUBSYSTEM=="block", '
_NVME_PATH = re.compile(r"nvme\d+c\d+n\d+")
"""Matches the path devices of an NVMe multipath disk. The kernel hides them from udev, so only the boot unit
can tune them.
"""
_ATTRIBUTE = re.compile(r', ATTR\{queue/(\w+)\}="([^"]*)"')


def plan_persistence(
    facts: HostFacts,
    parameters: Parameters,
    command: BootCommand,
    serials: Mapping[str, str],
    settings: Sequence[Setting],
    mounts_of: Callable[[Sequence[BootCommand]], Mounts],
) -> TunerPlan:
    """Plan to add `command` and its settings to the boot files. `serials` maps disk names to udev's ID_SERIAL."""
    disabled = set(command.tuners) - parameters.enabled
    old = {path: file.text if (file := facts.files.get(path)) else "" for path in FILES}
    texts = {
        SYSCTL: sysctl_text(old[SYSCTL], settings, disabled),
        UDEV: udev_text(old[UDEV], settings, serials, disabled),
    }
    refused: list[Refusal] = []
    if "/etc/systemd/system" not in facts.present:
        reason = "systemd is not available: values that the boot service would set are lost at reboot"
        refused.append(Refusal(target=UNIT, now="absent", desired="present", reason=reason, excused=True))
    else:
        texts |= _unit_texts(old[UNIT], facts, parameters, command, mounts_of)
    is_enabled = has_unit(facts, parameters, command)
    created = [path for path, text in texts.items() if text] + ([LINK] if is_enabled else [])
    actions: list[Action] = [
        Directory(path=directory, why="directory for persistent settings")
        for directory in DIRECTORIES
        if directory not in facts.present and any(path.startswith(f"{directory}/") for path in created)
    ]
    actions += _writes(facts.files, texts, "persists tuning across reboots", systemd=facts.machine.systemd)
    if is_enabled and facts.links.get(LINK) != UNIT:
        actions.append(Link(path=LINK, old=facts.links.get(LINK), new=UNIT, why="reapplies tuning at boot"))
    return TunerPlan(name=NAME, enabled=True, steps=steps_of(actions), refused=tuple(refused))


def _unit_texts(
    old: str,
    facts: HostFacts,
    parameters: Parameters,
    command: BootCommand,
    mounts_of: Callable[[Sequence[BootCommand]], Mounts],
) -> dict[str, str]:
    """Return the texts of the unit and its copies, in an order in which the unit never lacks a copy."""
    unit, config = old, command.root_config
    if config is not None:
        # Also if the file no longer enables a tuner: root must learn that.
        replaced = (config.original, config_copy.boot_unit_path(config.original))
        unit = boot_unit.with_config(unit, replaced, config.path)
    if has_unit(facts, parameters, command):
        unit = with_command(unit, command, parameters.enabled)
    elif unit == old and command.config not in copies_of(unit):
        return {}
    used = copies_of(unit)
    return {
        **({config.path: config.text} if config is not None and config.path in used else {}),
        UNIT: boot_unit.with_mounts(unit, mounts_of(boot_unit.commands_of(unit))),
        **{path: "" for path in copies_of(old) if path not in used},
    }


def copies_of(unit: str) -> list[str]:
    """Return the copies of redpanda.yaml that the boot unit reads."""
    return [each.config for each in boot_unit.commands_of(unit) if config_copy.is_of_boot_unit(each.config)]


def has_unit(facts: HostFacts, parameters: Parameters, command: BootCommand) -> bool:
    """Return whether persisting `command` adds it to the boot unit."""
    return "/etc/systemd/system" in facts.present and not parameters.enabled.isdisjoint(command.tuners)


def plan_correction(facts: HostFacts, serials: Mapping[str, str], settings: Sequence[Setting]) -> TunerPlan:
    """Plan to correct the udev rules that contradict `settings`: udev would undo those at a disk's next event."""
    old = file.text if (file := facts.files.get(UDEV)) else ""
    rules = _rules(old)
    outdated = []
    for setting in settings:
        disk, attribute = queue_attribute(setting.path)
        value = rules.get(_match(disk, serials.get(disk, "")), {}).get(attribute)
        # The cache mode comes from a flag, which only --persist may make permanent.
        if attribute != "write_cache" and value not in (None, canonical(setting.comparison, setting.desired)):
            outdated.append(setting)
    texts = {UDEV: udev_text(old, outdated, serials, ())} if outdated else {}
    writes = _writes(facts.files, texts, "the rules would undo the tuning", systemd=facts.machine.systemd)
    return TunerPlan(name=NAME, enabled=True, steps=steps_of(writes))


def plan_removal(files: Mapping[str, FileText], names: Collection[str], *, systemd: bool) -> list[WriteFile]:
    """Return the writes that remove these tuners from the boot files."""
    texts = {}
    for path, file in files.items():
        if path == SYSCTL:
            texts[path] = sysctl_text(file.text, (), names)
        elif path == UDEV:
            texts[path] = udev_text(file.text, (), {}, names)
        elif path == UNIT:
            texts[path] = without_tuners(file.text, names)
            texts |= {copy: "" for copy in copies_of(file.text) if copy in files and copy not in texts[path]}
    return _writes(files, texts, "no longer applies the reverted tuners at boot", systemd=systemd)


def steps_of(actions: Sequence[Action]) -> tuple[Step, ...]:
    """Wrap changes of the boot files as steps."""
    return tuple(Step(tuner=NAME, action=action, owners=(NAME,)) for action in actions)


def _writes(
    files: Mapping[str, FileText | None], texts: Mapping[str, str], why: str, *, systemd: bool
) -> list[WriteFile]:
    """Return a write for each file whose text differs. An empty text deletes the file."""
    writes = []
    for path, text in texts.items():
        new = FileText(text=text, mode=0o644) if text else None
        if files.get(path) != new:
            reload = ("systemctl", "daemon-reload") if path == UNIT and systemd else ()
            writes.append(WriteFile(path=path, old=files.get(path), new=new, why=why, reload=reload))
    return writes


def sysctl_text(old: str, settings: Sequence[Setting], removed: Collection[str]) -> str:
    """Merge `settings` into a sysctl.d(5) file and drop the lines of the `removed` tuners; empty if none remain."""
    lines = {line.partition("=")[0].strip(): line for line in _body(old)}
    for setting in settings:
        if setting.persist == "sysctl":
            key = _sysctl_key(setting.path)
            lines[key] = f"{key} = {canonical(setting.comparison, setting.desired)}"
    return _file([line for key, line in lines.items() if OWNERS.get(key) not in removed])


def udev_text(
    old: str, settings: Sequence[Setting], serials: Mapping[str, str], removed: Collection[str]
) -> str:
    """Merge `settings` into udev(7) rules and drop the attributes of the `removed` tuners; empty if none remain."""
    rules = _rules(old)
    for setting in settings:
        if setting.persist == "queue":
            disk, attribute = queue_attribute(setting.path)
            if _NVME_PATH.fullmatch(disk):
                continue
            rule = rules.setdefault(_match(disk, serials.get(disk, "")), {})
            rule[attribute] = canonical(setting.comparison, setting.desired)
    lines = []
    for match, attributes in rules.items():
        kept = "".join(
            f', ATTR{{queue/{name}}}="{value}"'
            for name, value in attributes.items()
            if OWNERS.get(name) not in removed
        )
        if kept or not attributes:
            lines.append(match + kept)
    return _file(lines)


def sets_at_boot(path: str, *, sysctl: str, udev: str, serial: str) -> bool:
    """Return whether the sysctl.d file or the udev rules with these texts set the kernel value at `path`."""
    if path.startswith("/proc/sys/"):
        return any(line.partition("=")[0].strip() == _sysctl_key(path) for line in _body(sysctl))
    disk, attribute = queue_attribute(path)
    return attribute in _rules(udev).get(_match(disk, serial), {})


def queue_attribute(path: str) -> tuple[str, str]:
    """Split the path of a disk queue file into the disk's name and the attribute."""
    disk, _, attribute = path.rpartition("/queue/")
    return disk.rpartition("/")[2], attribute


def _sysctl_key(path: str) -> str:
    return path.removeprefix("/proc/sys/").replace("/", ".")


def _rules(text: str) -> dict[str, dict[str, str]]:
    """Map the conditions of each rule to the queue attributes that it sets."""
    rules: dict[str, dict[str, str]] = {}
    for line in _body(text):
        rules.setdefault(_ATTRIBUTE.sub("", line), {}).update(_ATTRIBUTE.findall(line))
    return rules


def _match(disk: str, serial: str) -> str:
    """Match a disk by its serial number if it has one, because names change when disks are added or removed."""
    if serial and all(letter.isalnum() or letter in "-_.:" for letter in serial):
        return f'{_RULE}ENV{{DEVTYPE}}=="disk", ENV{{ID_SERIAL}}=="{serial}"'
    return f'{_RULE}KERNEL=="{disk}"'


def _body(text: str) -> list[str]:
    """Return the lines of a boot file without its header, whose wording differs between releases."""
    return [line for line in text.splitlines() if line and not line.startswith("# Made by rpk")]


def _file(lines: Sequence[str]) -> str:
    return HEAD + "".join(f"{line}\n" for line in lines) if lines else ""
