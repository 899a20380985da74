"""Wrappers for systemctl and journalctl."""

import os
from collections.abc import Sequence

from rpk.out.errors import OperationFailed
from rpk.out.fix import shell_fix

RUNNING = "/run/systemd/system"
"""A directory that exists only if the host was booted with systemd (sd_booted(3))."""
COMMAND_S = 120.0


def is_running() -> bool:
    return os.path.isdir(RUNNING)


def systemctl(*arguments: str) -> None:
    """Run systemctl. Raises OperationFailed with its error output."""
    _run("systemctl", *arguments)


def properties(unit: str, *names: str) -> dict[str, str]:
    """Return the unit's properties by name. Unknown properties are empty."""
    return parse_properties(_run(*show_command(unit, names)), names)


def show_command(unit: str, names: Sequence[str]) -> list[str]:
    """Return the command line that prints the unit's properties. A name may start with a dash, as -.mount does."""
    return ["systemctl", "show", f"--property={','.join(names)}", "--", unit]


def parse_properties(text: str, names: Sequence[str]) -> dict[str, str]:
    """Read the output of `show_command`."""
    values = dict(line.split("=", 1) for line in text.splitlines() if "=" in line)
    return {name: values.get(name, "") for name in names}


def last_lines(unit: str, identifier: str, count: int) -> list[str]:
    """Return the unit's last log lines, or an empty list if the journal is unreadable."""
    try:
        arguments = (
            "--unit",
            unit,
            "--identifier",
            identifier,
            "--lines",
            str(count),
            "--output",
            "cat",
            "--quiet",
        )
        return _run("journalctl", *arguments).splitlines()
    except OperationFailed:
        return []


def _run(*arguments: str) -> str:
    import subprocess

    shown = " ".join(arguments[:3])
    try:
        done = subprocess.run(
            arguments,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=COMMAND_S,
            check=False,
        )
    except subprocess.TimeoutExpired as error:
        raise OperationFailed(
            f"{shown} timed out", cause=f"waited {COMMAND_S:g} s", hint=shell_fix("{}", "systemctl list-jobs")
        ) from error
    except OSError as error:
        raise OperationFailed(f"cannot run {arguments[0]}", cause=error.strerror) from error
    if done.returncode:
        stderr_lines = done.stderr.strip().splitlines()
        raise OperationFailed(
            f"{shown} failed", cause=stderr_lines[0] if stderr_lines else f"exit status {done.returncode}"
        )
    return done.stdout
