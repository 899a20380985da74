"""Generates the systemd unit that tunes at boot, with one ExecStart line per persisted command.

The intent decides each command's mode and CPU set. The commands themselves are read from the unit, because the intent
has neither those of --output-script nor the tuners that redpanda.yaml may enable later.
"""

import re
import shlex
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import pairwise

from rpk.config.lists import comma_separated
from rpk.tune.config_copy import RootConfig
from rpk.tune.intent import Device, Selection, TuneFlags, Tuning
from rpk.tune.parameters import CONFIG_FILE
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

HEAD = "# Made by rpk redpanda tune --persist; rpk redpanda tune revert removes it.\n"
_EXEC = "ExecStart="
_ROOT_STEP = re.compile(r"ExecStartPre=-?\+(.*)")
_MOUNT_LINE = re.compile(r"RequiresMountsFor=.*|After=.*\.mount")
_UNIT_NAME_MAX = 255
_STORAGE_TUNERS = frozenset(
    {"ballast_file", "coredump", *(name for name, tuner in TUNERS.items() if tuner.device_kind == "disk")}
)
_DEVICE_FLAGS = {"--nic": "nic", "--disks": "disk", "--dirs": "disk"}
_TEMPLATE = f"""\
{HEAD}[Unit]
Description=Tune this host for the broker
Wants=network-online.target
After=local-fs.target network-online.target systemd-sysctl.service irqbalance.service tuned.service
Before=redpanda.service
{{mounts}}
[Service]
Type=oneshot
RemainAfterExit=yes
OOMPolicy=continue
{{commands}}

[Install]
WantedBy=multi-user.target
"""


@dataclass(frozen=True, slots=True)
class Mounts:
    """The lines of a [Unit] section that make the unit wait for mounts."""

    lines: tuple[str, ...] = ()

    @classmethod
    def of(cls, *, required: Sequence[str], awaited: Sequence[str] = ()) -> Mounts:
        """The unit does not start without the `required` paths, but does after the mount of an `awaited` one failed.

        WantsMountsFor= would express the latter, but needs systemd 256.
        """
        # systemd expands no variables here.
        paths = " ".join(unit_word(path).replace("$$", "$") for path in required)
        units = " ".join(dict.fromkeys(unit for path in awaited for unit in _mount_units(path)))
        return cls(
            tuple(
                f"{key}={value}" for key, value in (("RequiresMountsFor", paths), ("After", units)) if value
            )
        )

    @classmethod
    def in_unit(cls, unit: str) -> Mounts:
        return cls(tuple(filter(_MOUNT_LINE.fullmatch, unit.splitlines())))

    def text(self) -> str:
        return "".join(f"{line}\n" for line in self.lines)


def _mount_units(path: str) -> list[str]:
    """Return the names of the mount units that could hold `path`, escaped as in systemd.unit(5)."""
    escaped = re.sub(
        rb"^\.|[^A-Za-z0-9:_./]",
        lambda match: b"\\x%02x" % match[0][0],
        path.strip("/").encode("utf-8", "surrogateescape"),
    )
    parts = escaped.decode().split("/") if escaped else []
    names = ("-".join(parts[: count + 1]) + ".mount" for count in range(len(parts)))
    return [name for name in names if len(name) <= _UNIT_NAME_MAX]


@dataclass(frozen=True, slots=True, kw_only=True)
class BootCommand:
    """One `rpk redpanda tune` command line. `program` starts rpk; `flags` are (flag, value) pairs."""

    program: tuple[str, ...] = ()
    tuners: tuple[str, ...] = ()
    flags: tuple[tuple[str, str], ...] = ()
    foreign: str = ""
    """The line of a command that rpk did not write. It has no tuners, and is kept as it is."""
    preparation: str = ""
    """The script that creates `program`, if that is a copy."""
    layout: Tuning | None = None
    """The mode and CPU sets that a new command persists, if it places interrupts."""
    forgotten: frozenset[Device] = frozenset()
    """The devices that a new command removes from the earlier ones."""
    root_config: RootConfig | None = None
    """The file that a new command reads."""

    @property
    def config(self) -> str:
        return dict(self.flags).get("--config", CONFIG_FILE)

    def reading(self, path: str) -> BootCommand:
        """Return the command with `path` as its redpanda.yaml."""
        return self.with_flags({"--config": "" if path == CONFIG_FILE else path})

    def selections(self) -> tuple[Selection, ...]:
        """Return the selection that the flags make for each tuner."""
        given = dict(self.flags)
        nics, disks, directories = (
            tuple(comma_separated([given.get(flag, "")])) for flag in ("--nic", "--disks", "--dirs")
        )
        cache = given.get("--write-back-cache", "")
        flags = TuneFlags(nics=nics, disks=disks, directories=directories, write_back_cache=cache)
        return tuple(Selection.of(name, flags, self.config) for name in self.tuners)

    def with_flags(self, values: Mapping[str, str]) -> BootCommand:
        """Return the command with these flags set. An empty value removes its flag."""
        return replace(self, flags=tuple(pair for pair in {**dict(self.flags), **values}.items() if pair[1]))

    def without(self, is_removed: Callable[[Selection], bool]) -> BootCommand:
        return replace(self, tuners=tuple(each.tuner for each in self.selections() if not is_removed(each)))

    def without_devices(self, devices: frozenset[Device]) -> BootCommand:
        """Return the command without these devices, and without the tuners that have no other."""
        remaining = {
            flag: ",".join(name for name in value.split(",") if Device(kind, name) not in devices)
            for flag, value in self.flags
            if (kind := _DEVICE_FLAGS.get(flag))
        }
        return self.without(lambda each: devices.issuperset(each.devices)).with_flags(remaining)

    def arguments(self) -> list[str]:
        """Return the arguments of rpk."""
        names = "all" if set(self.tuners) == set(TUNERS) else ",".join(sorted(self.tuners))
        return ["redpanda", "tune", names, *(word for pair in self.flags for word in pair)]

    def line(self) -> str:
        """Return the command in unit file syntax."""
        return unit_line([*self.program, *self.arguments()])


def commands_of(unit: str) -> list[BootCommand]:
    """Return the unit's commands in order."""
    return [_parse(line) for line in unit.splitlines() if line.startswith(_EXEC)]


def root_commands_of_service(unit: str) -> list[BootCommand]:
    """Return the tuning commands that the broker's unit runs as root."""
    steps = filter(None, map(_ROOT_STEP.fullmatch, unit.splitlines()))
    return [command for step in steps if (command := _parse(step[1])).tuners]


def _parse(line: str) -> BootCommand:
    text = line.removeprefix(_EXEC).removeprefix("-")
    with suppress(ValueError):  # not of the form that --persist writes
        argv = shlex.split(text.replace("%%", "%").replace("$$", "$"))
        at = list(pairwise(argv)).index(("redpanda", "tune"), 1)
        names, *words = argv[at + 2 :]
        tuners = tuple(TUNERS if names == "all" else names.split(","))
        if set(tuners) <= set(TUNERS):
            flags = tuple(zip(words[::2], words[1::2], strict=True))
            return BootCommand(program=tuple(argv[:at]), tuners=tuners, flags=flags)
    return BootCommand(foreign=line)


def with_command(unit: str, new: BootCommand, enabled: Collection[str] = IRQ_TUNERS) -> str:
    """Return the unit with `new` as its last command. It supersedes earlier runs of a tuner on the same devices."""
    runs = {(each.tuner, each.devices) for each in new.selections()}
    earlier = (
        old.without_devices(new.forgotten).without(lambda each: (each.tuner, each.devices) in runs)
        for old in commands_of(unit)
    )
    commands = [*(replace(each, program=new.program) for each in earlier if each.tuners or each.foreign), new]
    if new.layout is not None:
        commands = _with_layout(commands, new.layout, enabled)
    match commands[-2:]:
        case [previous, last] if previous.tuners and set(previous.flags) == set(last.flags):
            commands[-2:] = [replace(last, tuners=(*previous.tuners, *last.tuners))]
    return _render(commands, Mounts.in_unit(unit))


def with_config(unit: str, replaced: Collection[str], path: str) -> str:
    """Return the unit with `path` for each of the `replaced` configuration files."""
    before = commands_of(unit)
    after = [each.reading(path) if each.tuners and each.config in replaced else each for each in before]
    return unit if after == before else _render(after, Mounts.in_unit(unit))


def with_mounts(unit: str, mounts: Mounts) -> str:
    """Return the unit with these mounts instead of its own."""
    return _render(commands_of(unit), mounts)


def _with_layout(
    commands: Sequence[BootCommand], layout: Tuning, enabled: Collection[str]
) -> list[BootCommand]:
    """Set --mode and --cpu-set so that the commands, run in order, end in this layout.

    A command whose devices have different CPU sets gets none, and takes them from the intent.
    """
    result: list[BootCommand] = []
    set_later: set[Device] = set()
    for command in reversed(commands):
        if IRQ_TUNERS.isdisjoint(command.tuners):
            result.append(command)
            continue
        scope = layout.cpu_set_scope(each for each in command.selections() if each.tuner in enabled)
        if scope is None:
            sets = {layout.cpu_set, *(text for each, text in layout.device_cpu_sets if each not in set_later)}
        else:
            sets = {layout.cpu_set_of(each) for each in scope - set_later}
        cpu_set = sets.pop() if len(sets) == 1 else ""
        if cpu_set and scope:
            set_later |= scope
        result.append(command.with_flags({"--mode": layout.mode, "--cpu-set": cpu_set}))
    return result[::-1]


def without_tuners(unit: str, names: Collection[str]) -> str:
    """Return the unit without these tuners; empty if it would run nothing."""
    before = commands_of(unit)
    after = [command.without(lambda each: each.tuner in names) for command in before]
    if after == before:
        return unit
    uses_storage = any(_STORAGE_TUNERS.intersection(each.tuners) for each in after)
    mounts = Mounts.in_unit(unit) if uses_storage else Mounts()
    return _render([each for each in after if each.tuners or each.foreign], mounts)


def _render(commands: Sequence[BootCommand], mounts: Mounts) -> str:
    lines = []
    for number, command in enumerate(commands, 1):
        # Without the "-" prefix, systemd skips the remaining commands after a failure.
        prefix = "-" if number < len(commands) else ""
        lines.append(command.foreign or f"{_EXEC}{prefix}{command.line()}")
    return _TEMPLATE.format(commands="\n".join(lines), mounts=mounts.text()) if lines else ""


def unit_line(words: Sequence[str]) -> str:
    """Format an argv for a unit file. systemd expands no variables in the program name, so `$` is not escaped there."""
    program, *arguments = words
    return " ".join((unit_word(program).replace("$$", "$"), *map(unit_word, arguments)))


def unit_word(word: str) -> str:
    """Quote and escape one argument for a unit file, preventing specifier and variable expansion."""
    escaped = word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%").replace("$", "$$")
    plain = word and all(letter.isalnum() or letter in "-_./,=:+" for letter in word)
    return escaped if plain else f'"{escaped}"'
