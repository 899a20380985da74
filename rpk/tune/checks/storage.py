"""Checks of the data directory: permissions, file system and free space."""

import os
import pwd
import stat
from dataclasses import dataclass

from rpk.system.host import HostReader
from rpk.system.mounts import IN_MEMORY, mount_of
from rpk.tune.checks.row import FATAL, Row, at_least, boolean, shown
from rpk.tune.facts.host import HostFacts
from rpk.tune.parameters import BROKER_UNIT

FREE_GIB_MIN = 10
FILE_SYSTEM = "xfs"
GIB = 1 << 30


@dataclass(frozen=True, slots=True, kw_only=True)
class DataDirectory:
    """Facts about the data directory. `usable` is whether this user, or the service's, can write to it or create it.

    A fact is None if permissions hide it.
    """

    path: str
    usable: bool | None
    problem: str
    free_bytes: int | None
    filesystem: str | None
    io_config: bool | None


def probe_data_directory(host: HostReader, facts: HostFacts, path: str, io_config: str) -> DataDirectory:
    """Inspect the data directory without writing to it."""
    at = host.resolve(path)
    while at != "/" and not host.exists(at):
        at = at.rpartition("/")[0] or "/"
    problem = ""
    if not host.is_directory(at):
        problem = f"{at} is not a directory"
    elif host.read_only(at):
        problem = f"{at} is mounted read-only"
    elif not host.permitted(at) and not _is_writable_by_service(host, at):
        problem = f"the current user cannot write to {at}"
    is_hidden = host.is_denied(path)
    space = None if is_hidden else host.space(at)
    mount = mount_of(facts.mounts, at)
    return DataDirectory(
        path=path,
        # Without a service, this user would run the broker.
        usable=None if is_hidden and host.exists(BROKER_UNIT) else not problem,
        problem=problem,
        free_bytes=space.free_bytes if space else None,
        filesystem=None if is_hidden else mount.filesystem if mount else "unknown",
        io_config=_exists(host, io_config),
    )


def _is_writable_by_service(host: HostReader, path: str) -> bool:
    try:
        status = os.stat(host.at(path))
        owner = pwd.getpwuid(status.st_uid).pw_name
    except OSError, KeyError:
        return False
    return (
        bool(status.st_mode & stat.S_IWUSR) and f"User={owner}" in (host.read(BROKER_UNIT) or "").splitlines()
    )


def _exists(host: HostReader, path: str) -> bool | None:
    # The path of redpanda.yaml refers to this machine, even when a captured tree is checked.
    return os.path.exists(path) or host.exists(path) or (None if host.is_denied(path) else False)


def check_storage(facts: HostFacts, data: DataDirectory, *, bundled_engine: bool = False) -> list[Row]:
    """Check the data directory and that its disks can be found."""
    free = None if data.free_bytes is None else data.free_bytes / GIB
    rows = [
        boolean(
            "data_directory",
            "Data directory is writable",
            data.usable,
            f"{data.problem}; fix the directory, or change redpanda.data_directory",
            severity=FATAL,
            failure="Data directory is not writable",
            current=data.problem if data.usable is False else None,
        ),
        at_least(
            "free_space",
            "Data partition free space [GiB]",
            free,
            FREE_GIB_MIN,
            f"free up space on the disk of {data.path}, or move redpanda.data_directory",
        ),
        Row(
            name="filesystem",
            condition=f"Dir '{data.path}' file system",
            required=FILE_SYSTEM,
            current=data.filesystem or "unknown",
            passed=None if data.filesystem is None else data.filesystem == FILE_SYSTEM,
            fix=f"{data.path} is in memory, so a reboot erases its records: move it to an XFS file system on a disk"
            if data.filesystem in IN_MEMORY
            else f"move {data.path} to an XFS file system for lower latency under load",
        ),
        Row(
            name="io_config",
            condition="I/O config file present",
            required="any" if bundled_engine else "true",  # only Redpanda reads the file
            current="unknown" if data.io_config is None else shown(data.io_config),
            passed=bundled_engine or data.io_config,
            fix="run rpk iotune to benchmark the disk and write the file",
            failure="I/O config file is missing",
        ),
    ]
    return rows + [
        boolean(
            "disk",
            f"Dir '{target.source}' disks known",
            None if target.source == data.path and data.filesystem is None else False,
            target.problem,
            current=target.problem,
            failure=f"Dir '{target.source}' has no known disk",
        )
        for target in facts.targets
        if target.problem
    ]
