"""The command line of each engine: the bundled one, and an installed Redpanda."""

import os
import shutil
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from rpk.out.errors import NotFound, UsageError
from rpk.system.python import module_command

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.config.node_file import NodeFile

BUNDLED, REDPANDA = "bundled", "redpanda"
ENGINES = (BUNDLED, REDPANDA)
INSTALL_DIRECTORIES = ("/opt/redpanda", "/usr", "/usr/local")
DEV_CONTAINER = ("--overprovisioned", "--reserve-memory=0M", "--unsafe-bypass-fsync=true")


@dataclass(frozen=True, slots=True, kw_only=True)
class EngineFlags:
    """The flags that determine a broker's command line and override redpanda.yaml. None means not given."""

    smp: str | None = None
    memory: str | None = None
    mode: str | None = None
    cpuset: str | None = None
    reserve_memory: str | None = None
    io_properties: str | None = None
    io_properties_file: str | None = None
    overprovisioned: bool = False
    lock_memory: bool | None = None
    unsafe_bypass_fsync: bool | None = None
    rest: tuple[str, ...] = field(default=())


def select_engine(file: NodeFile, flag: str | None) -> str:
    """Return the engine from the flag, else from rpk.engine, else the bundled one. Raises UsageError for an unknown name."""
    name = flag or str(file.get("rpk.engine", default=BUNDLED))
    if name not in ENGINES:
        raise UsageError(f"unknown engine {name!r}", hint=f"use one of {', '.join(ENGINES)}")
    return name


def bundled_command(path: str, args: Sequence[str]) -> list[str]:
    """Return the command line of the bundled broker."""
    return module_command("engine.node", "--redpanda-cfg", os.path.abspath(path), *args)


def redpanda_program(install_directory: str | None, environment: Mapping[str, str]) -> str:
    """Find the Redpanda binary under --install-dir, on PATH, or in the package directories. Raises NotFound."""
    if install_directory:
        program = os.path.join(install_directory, "bin", "redpanda")
        if not os.access(program, os.X_OK):
            raise NotFound(
                f"executable {program} not found",
                hint="set --install-dir to the directory that contains bin/redpanda",
            )
        return program
    on_path = shutil.which("redpanda", path=environment.get("PATH"))
    for each in (on_path, *(f"{directory}/bin/redpanda" for directory in INSTALL_DIRECTORIES)):
        if each and os.access(each, os.X_OK):
            return each
    raise NotFound(
        "Redpanda is not installed",
        hint="install Redpanda, specify its location with --install-dir, or use --engine bundled",
    )


def redpanda_command(program: str, file: NodeFile, flags: EngineFlags, *, swap: bool) -> list[str]:
    """Build Redpanda's command line from the flags, redpanda.yaml and tuning.

    Configured memory locking applies only if the host has swap; without swap, locking could only get the
    broker OOM-killed. I/O properties come from a flag, or else from io-config.yaml next to redpanda.yaml.
    """
    path = os.path.abspath(file.path)
    dev = flags.mode == "dev-container"
    argv = [program, "--redpanda-cfg", path]
    argv += _io_properties(path, flags)
    smp = flags.smp or file.get("rpk.smp")
    for name, value in (
        ("smp", 1 if dev and smp is None else smp),
        ("memory", flags.memory),
        ("reserve-memory", flags.reserve_memory),
        ("cpuset", flags.cpuset),
    ):
        if value is not None:
            argv.append(f"--{name}={value}")
    locked = flags.lock_memory
    if locked is None:
        locked = file.flag("rpk.enable_memory_locking") and swap
    argv.append(f"--lock-memory={'true' if locked else 'false'}")
    if dev:
        argv += [
            flag for flag in DEV_CONTAINER if not (flag.startswith("--reserve") and flags.reserve_memory)
        ]
    elif flags.overprovisioned or file.flag("rpk.overprovisioned"):
        argv.append("--overprovisioned")
    if flags.unsafe_bypass_fsync is not None and not dev:
        argv.append(f"--unsafe-bypass-fsync={'true' if flags.unsafe_bypass_fsync else 'false'}")
    return [
        *argv,
        *file.words("rpk.additional_start_flags"),
        *flags.rest,
    ]


def _io_properties(path: str, flags: EngineFlags) -> list[str]:
    if flags.io_properties is not None and flags.io_properties_file is not None:
        raise UsageError("--io-properties cannot be combined with --io-properties-file")
    if flags.io_properties is not None:
        return [f"--io-properties={flags.io_properties}"]
    default_file = os.path.join(os.path.dirname(path), "io-config.yaml")
    file = flags.io_properties_file or (default_file if os.path.exists(default_file) else None)
    return [f"--io-properties-file={os.path.abspath(file)}"] if file else []
