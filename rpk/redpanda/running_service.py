"""Observes the broker's service, and runs a command as systemd would run the broker."""

import os
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from rpk.redpanda import service_unit

SYSTEMCTL_S = 10.0
EXIT_NAMESPACE = 226
"""The status with which systemd reports that it cannot set up a unit's mounts; see systemd.exec(5)."""
_RESTRICTIONS = (
    "User", "Group", "SupplementaryGroups", "AmbientCapabilities", "CapabilityBoundingSet", "NoNewPrivileges",
    "ProtectSystem", "ProtectHome", "ProtectProc", "ProcSubset", "ProtectKernelTunables", "ProtectControlGroups",
    "ReadWritePaths", "ReadOnlyPaths", "InaccessiblePaths", "ExecPaths", "NoExecPaths", "TemporaryFileSystem",
    "BindPaths", "BindReadOnlyPaths", "PrivateTmp", "PrivateDevices", "PrivateNetwork", "PrivateUsers",
    "RestrictAddressFamilies", "MemoryDenyWriteExecute", "LimitMEMLOCK", "WorkingDirectory",
)  # fmt: skip
"""The settings that `systemctl show` prints in the form in which systemd-run takes them."""
_UNRESTRICTED = ("", "no", "~", "default", "all", "[unprintable]")
_MANAGED_DIRECTORIES = {
    "StateDirectory": "/var/lib", "CacheDirectory": "/var/cache", "LogsDirectory": "/var/log",
    "RuntimeDirectory": "/run", "ConfigurationDirectory": "/etc",
}  # fmt: skip
"""A second unit with these would change the directories' owners, or remove them."""


def loaded_settings() -> dict[str, str]:
    """Return the settings that systemd has loaded for the broker's unit; none if it cannot be queried."""
    return _show(service_unit.NAME, ("MainPID", *_RESTRICTIONS, *_MANAGED_DIRECTORIES))


def _show(unit: str, names: Sequence[str]) -> dict[str, str]:
    shown: dict[str, str] = {}
    for line in _systemctl("show", f"--property={','.join(names)}", unit).splitlines():
        name, _, value = line.partition("=")
        shown[name] = f"{shown[name]} {value}" if name in shown else value
    return shown


def _systemctl(*words: str) -> str:
    try:
        return _run(["systemctl", *words], SYSTEMCTL_S).stdout
    except OSError, subprocess.TimeoutExpired:
        return ""


def _run(line: Sequence[str], timeout_s: float) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        line, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", timeout=timeout_s, check=False
    )  # fmt: skip


def observe(pid: int) -> dict[str, Any]:
    """Describe the broker in this process and its children for `engine.node.running_broker`; empty if there is none."""
    import psutil

    try:
        main = psutil.Process(pid)
        sockets = [each for each in psutil.net_connections("tcp") if each.status == psutil.CONN_LISTEN]
        family = [main, *main.children(recursive=True)]
        has_join_token = bool(main.environ().get(service_unit.JOIN_TOKEN_VARIABLE))
    except psutil.Error, OSError:
        return {}
    directory = next(filter(None, (_locked_directory(each.pid) for each in family)), None)
    pids = {each.pid for each in family}
    own = [each.laddr for each in sockets if each.pid in pids]
    foreign = [
        each.laddr for each in sockets if each.pid and each.pid not in pids and psutil.pid_exists(each.pid)
    ]
    return {
        "directory": directory,
        "own": own,
        # A broker without sockets here has a network namespace of its own.
        "foreign": foreign if own else [],
        # The process keeps the variable of its first start, but the next start reads the file again.
        "has_join_token": has_join_token and os.path.exists(service_unit.FIRST_START_FILE),
    }


def _locked_directory(pid: int) -> str | None:
    with suppress(OSError):
        for descriptor in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(OSError):
                directory, name = os.path.split(os.readlink(descriptor).removesuffix(" (deleted)"))
                if name == "pid.lock":
                    return directory
    return None


def restrictions(settings: Mapping[str, str]) -> list[str]:
    """Return the properties that give a transient unit the user and the restrictions in `loaded_settings`."""
    copied = {name: settings.get(name, "") for name in _RESTRICTIONS}
    copied["WorkingDirectory"] = copied["WorkingDirectory"].replace("!", "-", 1)
    lines = [f"{name}={value}" for name, value in copied.items() if value not in _UNRESTRICTED]
    if settings.get("CapabilityBoundingSet") == "":
        lines.append("CapabilityBoundingSet=")
    for name, parent in _MANAGED_DIRECTORIES.items():
        lines += (
            f"ReadWritePaths=-{parent}/{each.partition(':')[0]}" for each in settings.get(name, "").split()
        )
    return lines


def run_confined(
    line: Sequence[str], settings: Mapping[str, str], stdin: str, timeout_s: float
) -> subprocess.CompletedProcess[str]:
    """Run a command in a transient unit with the `restrictions`. Raises OSError if systemd did not run it."""
    # Files and a oneshot unit, because --pipe and --wait need D-Bus, which a host may lack.
    with tempfile.TemporaryDirectory(prefix="rpk-start-check-", dir="/run") as directory:
        unit = f"{os.path.basename(directory)}.service"
        given, output, errors = (Path(directory, name) for name in ("stdin", "stdout", "stderr"))
        given.write_text(stdin)
        properties = (
            *restrictions(settings),
            "Type=oneshot",
            f"TimeoutStartSec={timeout_s:.0f}",
            f"StandardInput=file:{given}",
            f"StandardOutput=file:{output}",
            f"StandardError=file:{errors}",
        )
        start = ["systemd-run", "--quiet", f"--unit={unit}", *(f"--property={each}" for each in properties)]
        try:
            done = _run([*start, "--", *(word.replace("$", "$$") for word in line)], timeout_s + SYSTEMCTL_S)
            status = done.returncode and int(_show(unit, ("ExecMainStatus",)).get("ExecMainStatus") or 0)
        finally:
            _systemctl("reset-failed", unit)
        if not errors.exists() or (done.returncode and not status):
            raise OSError(done.stderr.strip().rpartition("\n")[2] or "systemd-run did not run the command")
        texts = (each.read_text(errors="replace") for each in (output, errors))
        return subprocess.CompletedProcess(line, status, *texts)
