"""Checks of the data directory: permissions, file system, free space and disk tuning."""

from __future__ import annotations

import os
import pwd
import stat
from dataclasses import dataclass

from rpk.system.host import HostReader
from rpk.system.mounts import mount_of
from rpk.tune.actions import Comparison, canonical
from rpk.tune.checks.row import FATAL, Row, at_least, boolean, shown, tuner_fix
from rpk.tune.facts.host import HostFacts
from rpk.tune.parameters import BROKER_UNIT
from rpk.tune.tuners.disk_write_cache import needs_no_flush

FREE_GIB_MIN = 10
FILE_SYSTEM = "xfs"
GIB = 1 << 30


@dataclass(frozen=True, slots=True, kw_only=True)
class DataDirectory:
    """Facts about the data directory. `usable` is whether this user, or the service's, can write to it or create it."""

    path: str
    usable: bool
    problem: str
    free_bytes: int | None
    filesystem: str
    io_config: bool
    ballast: bool
    ballast_path: str


def probe_data_directory(
    host: HostReader, facts: HostFacts, path: str, io_config: str, ballast_path: str
) -> DataDirectory:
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
    space = host.space(at)
    mount = mount_of(facts.mounts, at)
    return DataDirectory(
        path=path,
        usable=not problem,
        problem=problem,
        free_bytes=space.free_bytes if space else None,
        filesystem=mount.filesystem if mount else "unknown",
        io_config=_exists(host, io_config),
        ballast=host.exists(ballast_path),
        ballast_path=ballast_path,
    )


def _is_writable_by_service(host: HostReader, path: str) -> bool:
    try:
        status = os.stat(host.at(path))
        owner = pwd.getpwuid(status.st_uid).pw_name
    except (OSError, KeyError):
        return False
    return (
        bool(status.st_mode & stat.S_IWUSR) and f"User={owner}" in (host.read(BROKER_UNIT) or "").splitlines()
    )


def _exists(host: HostReader, path: str) -> bool:
    # The path of redpanda.yaml refers to this machine, even when a captured tree is checked.
    return os.path.exists(path) or host.exists(path)


def check_storage(facts: HostFacts, data: DataDirectory, *, bundled_engine: bool = False) -> list[Row]:
    """Check the data directory and each of its disks."""
    free = None if data.free_bytes is None else data.free_bytes / GIB
    rows = [
        boolean(
            "data_directory",
            "Data directory is writable",
            data.usable,
            f"{data.problem}; fix the directory, or change redpanda.data_directory",
            severity=FATAL,
            failure="Data directory is not writable",
            current="true" if data.usable else data.problem,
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
            current=data.filesystem,
            passed=data.filesystem == FILE_SYSTEM,
            fix=f"move {data.path} to an XFS file system for lower latency under load",
        ),
        Row(
            name="io_config",
            condition="I/O config file present",
            required="any" if bundled_engine else "true",  # only Redpanda reads the file
            current=shown(data.io_config),
            passed=data.io_config or bundled_engine,
            fix="run rpk iotune to benchmark the disk and write the file",
            failure="I/O config file is missing",
        ),
        boolean(
            "ballast_file",
            "Ballast file present",
            None if data.filesystem == "zfs" else data.ballast,
            tuner_fix("ballast_file"),
            failure="Ballast file is missing",
        ),
    ]
    return rows + [row for target in facts.targets for row in _target(facts, target.source, target.problem)]


def _target(facts: HostFacts, source: str, problem: str | None) -> list[Row]:
    if problem:
        return [
            boolean(
                "disk",
                f"Dir '{source}' disks known",
                False,
                f"{problem}",
                current=problem,
                failure=f"Dir '{source}' has no known disk",
            ),
        ]
    disks = [
        facts.disks[name] for target in facts.targets if target.source == source for name in target.disks
    ]
    schedulers = {
        disk.name: canonical(Comparison.WORD, disk.scheduler) for disk in disks if disk.scheduler is not None
    }
    merges = {disk.name: disk.nomerges for disk in disks if disk.nomerges is not None}
    rows = [
        boolean(
            "scheduler",
            f"Dir '{source}' I/O scheduler tuned",
            all(text in ("none", "noop") for text in schedulers.values()) if schedulers else None,
            tuner_fix("disk_scheduler"),
            failure=f"Dir '{source}' I/O scheduler is not tuned",
            current=_mismatches(schedulers, "scheduler", "none", "noop"),
        ),
        boolean(
            "nomerges",
            f"Dir '{source}' nomerges tuned",
            all(text == "2" for text in merges.values()) if merges else None,
            tuner_fix("disk_nomerges"),
            failure=f"Dir '{source}' nomerges is not tuned",
            current=_mismatches(merges, "nomerges", "2"),
        ),
    ]
    if facts.machine.cloud == "gcp":
        caches = {
            disk.name: disk.write_cache for disk in disks if disk.write_cache and needs_no_flush(facts, disk)
        }
        rows.append(
            boolean(
                "write_cache",
                f"Dir '{source}' write cache tuned",
                all(text == "write through" for text in caches.values()),
                tuner_fix("disk_write_cache"),
                failure=f"Dir '{source}' write cache is not tuned",
                current=_mismatches(caches, "write_cache", "write through"),
            )
        )
    return rows


def _mismatches(values: dict[str, str], attribute: str, *good: str) -> str:
    bad = [
        f"{disk}: {attribute} is {text}, expected {good[0]}"
        for disk, text in values.items()
        if text not in good
    ]
    return ("; ".join(bad) or "true") if values else "unknown"
