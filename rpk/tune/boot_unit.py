"""Generates the systemd unit that tunes at boot, with one ExecStart line per persisted command."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from rpk.config.lists import comma_separated
from rpk.tune.intent import Device, Selection, TuneFlags, Tuning
from rpk.tune.parameters import CONFIG_FILE
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

HEAD = "# Made by rpk redpanda tune --persist; rpk redpanda tune revert removes it.\n"
_EXEC = "ExecStart="
_DEVICE_FLAGS = {"--nic": "nic", "--disks": "disk", "--dirs": "disk"}
_TEMPLATE = f"""\
{HEAD}[Unit]
Description=Tune this host for the broker
Wants=network-online.target
After=local-fs.target network-online.target systemd-sysctl.service irqbalance.service tuned.service
Before=redpanda.service

[Service]
Type=oneshot
RemainAfterExit=yes
OOMPolicy=continue
{{commands}}
[Install]
WantedBy=multi-user.target
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootCommand:
    """One `rpk redpanda tune` command line. `program` starts rpk; `flags` are (flag, value) pairs."""

    program: tuple[str, ...]
    tuners: tuple[str, ...]
    flags: tuple[tuple[str, str], ...] = ()
    preparation: str = ""
    """The script that creates `program`, if that is a copy."""
    layout: Tuning | None = None
    """The mode and CPU sets that a new command persists, if it places interrupts."""
    forgotten: frozenset[Device] = frozenset()
    """The devices that a new command removes from the earlier ones."""

    def selections(self) -> tuple[Selection, ...]:
        """Return the selection that the flags make for each tuner."""
        given = dict(self.flags)
        nics, disks, directories = (
            tuple(comma_separated([given.get(flag, "")])) for flag in ("--nic", "--disks", "--dirs")
        )
        cache, config = given.get("--write-back-cache", ""), given.get("--config", CONFIG_FILE)
        flags = TuneFlags(nics=nics, disks=disks, directories=directories, write_back_cache=cache)
        return tuple(Selection.of(name, flags, config) for name in self.tuners)

    def with_flags(self, values: Mapping[str, str]) -> BootCommand:
        """Return the command with these flags set. An empty value removes its flag."""
        return replace(self, flags=tuple(pair for pair in {**dict(self.flags), **values}.items() if pair[1]))

    def without_devices(self, devices: frozenset[Device]) -> BootCommand:
        """Return the command without these devices, and without the tuners that have no other."""
        remaining = {
            flag: ",".join(
                name for name in value.split(",") if Device(_DEVICE_FLAGS[flag], name) not in devices
            )
            for flag, value in self.flags
            if flag in _DEVICE_FLAGS
        }
        tuners = tuple(each.tuner for each in self.selections() if not devices.issuperset(each.devices))
        return replace(self.with_flags(remaining), tuners=tuners)

    def line(self) -> str:
        """Return the command in unit file syntax."""
        names = "all" if set(self.tuners) == set(TUNERS) else ",".join(sorted(self.tuners))
        flags = [word for pair in self.flags for word in pair]
        return unit_line([*self.program, "redpanda", "tune", names, *flags])

    def devices(self, tuner: str) -> list[tuple[str, str]]:
        """Return the flags that select the devices of `tuner`."""
        kind = TUNERS[tuner].device_kind
        return [pair for pair in self.flags if kind and _DEVICE_FLAGS.get(pair[0]) == kind]


def parse_command(argv: Sequence[str]) -> BootCommand | None:
    """Parse a command line of the form that --persist writes; return None for any other."""
    at = next(
        (at for at in range(1, len(argv) - 2) if tuple(argv[at : at + 2]) == ("redpanda", "tune")), None
    )
    if at is None:
        return None
    names, *flags = argv[at + 2 :]
    tuners = tuple(TUNERS if names == "all" else names.split(","))
    if len(flags) % 2 or not set(tuners) <= set(TUNERS):
        return None
    return BootCommand(
        program=tuple(argv[:at]), tuners=tuners, flags=tuple(zip(flags[::2], flags[1::2], strict=True))
    )


def commands_of(unit: str) -> list[BootCommand | str]:
    """Return the unit's commands in order. A command that rpk did not write is returned as text."""
    commands: list[BootCommand | str] = []
    for line in unit.splitlines():
        if line.startswith(_EXEC):
            text = line.removeprefix(_EXEC)
            try:
                argv = shlex.split(text.removeprefix("-").replace("%%", "%").replace("$$", "$"))
            except ValueError:
                argv = []
            commands.append(parse_command(argv) or text)
    return commands


def with_command(unit: str, new: BootCommand, enabled: Collection[str] = IRQ_TUNERS) -> str:
    """Return the unit with `new` as its last command. It supersedes earlier runs of a tuner on the same devices."""
    commands: list[BootCommand | str] = []
    for command in commands_of(unit):
        if isinstance(command, str):
            commands.append(command)
            continue
        old = command.without_devices(new.forgotten)
        if kept := tuple(
            name for name in old.tuners if name not in new.tuners or old.devices(name) != new.devices(name)
        ):
            commands.append(BootCommand(program=new.program, tuners=kept, flags=old.flags))
    commands.append(new)
    if new.layout is not None:
        commands = _with_layout(commands, new.layout, enabled)
    match commands[-2:]:
        case [BootCommand() as previous, BootCommand() as last] if set(previous.flags) == set(last.flags):
            commands[-2:] = [replace(last, tuners=(*previous.tuners, *last.tuners))]
    return _render(commands)


def _with_layout(
    commands: Sequence[BootCommand | str], layout: Tuning, enabled: Collection[str]
) -> list[BootCommand | str]:
    """Set --mode and --cpu-set so that the commands, run in order, end in this layout.

    A command whose devices have different CPU sets gets none, and takes them from the intent.
    """
    result: list[BootCommand | str] = []
    set_later: set[Device] = set()
    for command in reversed(commands):
        if isinstance(command, str) or IRQ_TUNERS.isdisjoint(command.tuners):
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
    after: list[BootCommand | str] = []
    for command in before:
        if isinstance(command, str):
            after.append(command)
        elif kept := tuple(name for name in command.tuners if name not in names):
            after.append(replace(command, tuners=kept))
    if after == before:
        return unit
    return _render(after) if after else ""


def _render(commands: Sequence[BootCommand | str]) -> str:
    lines = []
    for number, command in enumerate(commands, 1):
        # Without the "-" prefix, systemd skips the remaining commands after a failure.
        prefix = "-" if number < len(commands) else ""
        lines.append(f"{_EXEC}{command if isinstance(command, str) else prefix + command.line()}\n")
    return _TEMPLATE.format(commands="".join(lines))


def unit_line(words: Sequence[str]) -> str:
    """Format an argv for a unit file. systemd expands no variables in the program name, so `$` is not escaped there."""
    program, *arguments = words
    return " ".join((unit_word(program).replace("$$", "$"), *map(unit_word, arguments)))


def unit_word(word: str) -> str:
    """Quote and escape one argument for a unit file, preventing specifier and variable expansion."""
    escaped = word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%").replace("$", "$$")
    plain = word and all(letter.isalnum() or letter in "-_./,=:+" for letter in word)
    return escaped if plain else f'"{escaped}"'
