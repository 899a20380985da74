"""Generates the systemd unit that tunes at boot, with one ExecStart line per persisted command."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

HEAD = "# Made by rpk redpanda tune --persist; rpk redpanda tune revert removes it.\n"
_EXEC = "ExecStart="
_LAYOUT_FLAGS = ("--mode", "--cpu-set")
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


def with_command(unit: str, new: BootCommand) -> str:
    """Return the unit with `new` as its last command. It supersedes earlier runs of a tuner on the same devices."""
    commands: list[BootCommand | str] = []
    for command in commands_of(unit):
        if isinstance(command, str):
            commands.append(command)
        elif kept := tuple(
            name
            for name in command.tuners
            if name not in new.tuners or command.devices(name) != new.devices(name)
        ):
            flags = command.flags
            if IRQ_TUNERS.intersection(kept) and IRQ_TUNERS.intersection(new.tuners):  # one layout per host
                flags = (
                    *(pair for pair in flags if pair[0] not in _LAYOUT_FLAGS),
                    *(pair for pair in new.flags if pair[0] in _LAYOUT_FLAGS),
                )
            commands.append(BootCommand(program=new.program, tuners=kept, flags=flags))
    if commands and isinstance(last := commands[-1], BootCommand) and set(last.flags) == set(new.flags):
        commands.pop()
        new = replace(new, tuners=(*last.tuners, *new.tuners))
    return _render([*commands, new])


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
