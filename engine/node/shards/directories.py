"""The shards' data directories: which hold data, and which belong to decommissioned brokers."""

import logging
import os
import re
from pathlib import Path

from engine.base.exit_codes import ExitCode
from engine.base.paths import is_directory
from engine.base.startup import StartFailed, config_failure, system_failure
from engine.storage.layout import SHARDS_DIRECTORY

logger = logging.getLogger(__name__)

DECOMMISSIONED = "decommissioned"
"""An empty file. It needs no fsync: without it, the shard learns of its removal again at the next start."""
_DIRECTORY = re.compile(r"[1-9][0-9]{0,3}", re.ASCII)
_NOT_DATA = frozenset({"pid.lock", "startup_log"})


def shard_directory(directory: Path, index: int) -> Path:
    """Return the data directory of shard `index`, given the host's."""
    return directory / SHARDS_DIRECTORY / str(index) if index else directory


def mark_decommissioned(directory: Path) -> None:
    """Record in a shard's directory that the supervisor, or rpk container start, must not start it again."""
    try:
        (directory / DECOMMISSIONED).touch()
    except OSError as error:
        logger.warning("cannot record that this shard was decommissioned: %s", error)


def is_decommissioned(directory: Path) -> bool:
    """Return whether the shard with this directory has left the cluster."""
    return os.path.isfile(directory / DECOMMISSIONED)


def required_count(directory: Path) -> int:
    """Return the lowest --smp that includes every shard with data, given the host's directory."""
    root = directory / SHARDS_DIRECTORY
    stored = [
        int(name)
        for name in _names(root)
        if _DIRECTORY.fullmatch(name)
        and _names(root / name) - _NOT_DATA
        and not is_decommissioned(root / name)
    ]
    return max(stored, default=0) + 1


def check_no_shard_omitted(directory: Path, count: int) -> None:
    """Raise `StartFailed` if `directory` holds data of a shard that running `count` shards would omit.

    A shard that cannot be listed may hold data.
    """
    started = {str(shard_directory(directory, index)) for index in range(count)}
    # An unreadable `directory` is reported when it is opened.
    for error in listing_errors(directory) if os.access(directory, os.X_OK) else ():
        if str(error.filename) not in started:
            failure = (
                f"cannot check that --smp {count} includes every shard with data: {system_failure(error)}"
            )
            raise config_failure(error, failure)
    last = required_count(directory) - 1
    if last >= count:
        raise StartFailed(
            f"--smp {count}: {shard_directory(directory, last)} holds the data of shard {last}, which would be "
            f"left out: start with --smp {last + 1}, decommission the brokers of the shards to leave "
            "(rpk redpanda admin brokers list), then lower --smp",
            ExitCode.USAGE,
        )


def listing_errors(directory: Path) -> list[OSError]:
    """Return the errors that keep shards in the host's directory from being listed, and so from being counted."""
    root = directory / SHARDS_DIRECTORY
    errors = []
    for path in (root, *(root / name for name in sorted(_names(root)) if _DIRECTORY.fullmatch(name))):
        try:
            if is_directory(path):
                os.listdir(path)
        except OSError as error:
            errors.append(error)
    return errors


def _names(directory: Path) -> set[str]:
    try:
        return set(os.listdir(directory))
    except OSError:
        return set()  # not created yet, or the error is reported when it is opened
