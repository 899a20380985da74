"""What the tuning steps of both units depend on: the file that root reads, and the mounts that they wait for."""

import os
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from rpk.config.scalars import as_bool
from rpk.config.yaml_file import read_mapping
from rpk.out.errors import ConfigError, OperationFailed, UsageError
from rpk.system.host import HostReader
from rpk.tune import config_copy, persist
from rpk.tune.boot_unit import BootCommand, Mounts, commands_of, root_commands_of_service
from rpk.tune.config_copy import RootConfig
from rpk.tune.parameters import BALLAST_NAME, BROKER_UNIT, COREDUMP_DIRECTORY
from rpk.tune.path_walk import mount_paths, only_root_can_modify
from rpk.tune.session import Session, public_config
from rpk.tune.tuners.table import TUNERS

CURRENT, CHANGED, MISSING, UNREADABLE = "current", "changed", "missing", "unreadable"


@dataclass(frozen=True, slots=True, kw_only=True)
class RootStep:
    """A command that an installed unit runs as root. `repeat` is the command line that installs it again."""

    unit: str
    command: BootCommand
    original: str
    repeat: str


def choose_config(
    host: HostReader, file: str, config: Mapping[str, Any], *, original: str, copy: str
) -> RootConfig:
    """Return what root reads for `config`, which was loaded from `file` and is at `original` on the host."""
    file = os.path.abspath(file)
    if only_root_can_modify(file, host) and not config_copy.is_copy(file.removeprefix(host.root)):
        return RootConfig(original=original, path=original)
    text = config_copy.render(original, public_config(config, file))
    return RootConfig(original=original, path=copy, text=text)


def ballast_paths(config: Mapping[str, Any]) -> list[str]:
    """Return the path of the ballast file if its tuner is enabled. `config` is the result of `public_config`."""
    tuned = config["rpk"]
    path = tuned.get("ballast_file_path") or f"{config['redpanda']['data_directory']}/{BALLAST_NAME}"
    return [str(path)] if as_bool(tuned.get(TUNERS["ballast_file"].key)) else []


def boot_mounts(session: Session, own: str, commands: Sequence[BootCommand]) -> Mounts:
    """Return the mounts that the commands of the boot unit need. `own` is the path of the session's settings in it."""
    required: list[str] = []
    awaited: list[str] = []
    for command in commands:
        config = session.public_config() if command.config == own else _settings(session, command.config)
        for each in command.selections():
            awaited += each.directories
            uses_disk = TUNERS[each.tuner].device_kind == "disk" or each.tuner == "ballast_file"
            if uses_disk and not each.names_devices:
                required.append(config["redpanda"]["data_directory"])
        if "ballast_file" in command.tuners:
            required += outside_of(session.host, config["redpanda"]["data_directory"], ballast_paths(config))
        if "coredump" in command.tuners and as_bool(config["rpk"].get(TUNERS["coredump"].key)):
            awaited.append(str(config["rpk"].get("coredump_dir") or COREDUMP_DIRECTORY))
    return Mounts.of(required=mount_paths(session.host, required), awaited=mount_paths(session.host, awaited))


def outside_of(host: HostReader, directory: str, files: Iterable[str]) -> list[str]:
    """Return the files that may need another mount than `directory`."""
    return [each for each in files if os.path.dirname(each) != directory or host.link(each) is not None]


def _settings(session: Session, path: str) -> Mapping[str, Any]:
    """Return the settings of an earlier command. A broken file must not prevent persisting another one."""
    stored = session.intent.configs.get(path, {})
    try:
        return public_config(config_copy.read_settings(session.host, path) or stored, path)
    except ConfigError:
        return public_config(stored, path)


def root_steps(host: HostReader) -> Iterator[RootStep]:
    """Yield the tuning commands of the installed units."""
    for command in commands_of(host.read(persist.UNIT) or ""):
        if command.tuners:
            original = config_copy.original_of(host, command.config)
            words = command.with_flags({"--config": original}).arguments()
            repeat = shlex.join(["sudo", "rpk", *words, "--persist"])
            yield RootStep(unit=persist.UNIT, command=command, original=original, repeat=repeat)
    service = host.read(BROKER_UNIT) or ""
    users = [line.removeprefix("User=") for line in service.splitlines() if line.startswith("User=")]
    for command in root_commands_of_service(service):
        original = config_copy.original_of(host, command.config)
        flags = ["--config", original, *(["--user", users[-1]] if users else [])]
        repeat = shlex.join(["sudo", "rpk", "redpanda", "service", "install", *flags])
        yield RootStep(unit=BROKER_UNIT, command=command, original=original, repeat=repeat)


def modifiable_files(host: HostReader, step: RootStep) -> list[str]:
    """Return the program and the configuration file of a step, if a user other than root can modify them."""
    paths = (step.command.program[0], step.command.config)
    return [
        each for each in paths if each.startswith("/") and not only_root_can_modify(host.root + each, host)
    ]


def copy_states(host: HostReader) -> list[tuple[RootStep, str]]:
    """Return a step for each copy in use, with the state of its original. Only the tuning settings are compared."""
    steps = {each.command.config: each for each in root_steps(host) if each.original != each.command.config}
    return [(step, _state(host, step)) for step in steps.values()]


def _effective(config: Mapping[str, Any], path: str) -> dict[str, Any]:
    settings = public_config(config, path)
    if not as_bool(settings["rpk"].get(TUNERS["net"].key)):
        settings["redpanda"]["kafka_api"] = []  # the listeners only select the NICs
    return settings


def _state(host: HostReader, step: RootStep) -> str:
    try:
        config = read_mapping(host.at(step.original))
        if config is None:
            return MISSING
        copied = config_copy.read_settings(host, step.command.config) or {}
        now, then = (config_copy.render("", _effective(each, step.original)) for each in (config, copied))
    except OperationFailed:
        return UNREADABLE
    except ConfigError, UsageError:
        return CHANGED
    return CURRENT if now == then else CHANGED
