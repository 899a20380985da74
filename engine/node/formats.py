"""Checks, before startup writes anything, that this release supports the data directory's file formats.

A release that does not support a file changes no file (ADR 18), so that the newer release can resume.
"""

from pathlib import Path

from engine.admin.services import condition_history
from engine.base.startup import StartFailed
from engine.controller.members import cluster_secret, identity, membership
from engine.controller.members.membership import read_active_version
from engine.controller.tables import state_copy
from engine.controller.tables.versions import VersionRange, join_error, resumed_version
from engine.node import config_cache, crash_loop, host_clock
from engine.storage.checked_file import FileFormat
from engine.storage.checkpoint import FORMATS as CHECKPOINTS
from engine.storage.disk import Disk
from engine.storage.errors import StorageError, UnsupportedVersion
from engine.storage.formats import refuse_newer as refuse_newer_log
from engine.storage.formats import reject_newer_file
from engine.tls import enrollment
from engine.tls import store as tls_store

FORMATS: tuple[FileFormat, ...] = (
    *identity.FORMATS,
    crash_loop.FORMAT,
    host_clock.FORMAT,
    *membership.FORMATS,
    cluster_secret.FORMAT,
    state_copy.FORMAT,
    *tls_store.FORMATS,
    enrollment.FORMAT,
    *CHECKPOINTS,
    condition_history.FORMAT,
)
"""The formats of all files other than the logs."""


def refuse_newer(disk: Disk, directory: Path, versions: VersionRange) -> None:
    """Raise `StartFailed` if a newer release wrote the directory, or the cluster version is unsupported."""
    try:
        for file in FORMATS:
            reject_newer_file(disk, str(directory / file.name), file.magic, file.version)
        refuse_newer_log(disk, str(directory), has_checkpoint=True)
        config_cache.refuse_newer(directory)
        active = read_active_version(disk, directory)
    except UnsupportedVersion as error:
        raise StartFailed(
            f"{error}; nothing was changed: start that release again, or a newer one"
        ) from error
    except StorageError, OSError:
        return  # the component that loads the file reports the error
    fault = None if active is None else join_error(resumed_version(active, versions), versions)
    if fault is not None:
        raise StartFailed(fault)
