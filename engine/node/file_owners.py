"""Explains a start that fails on files which another user left in the data directory, as root does after `sudo`."""

import grp
import logging
import os
import pwd
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed

logger = logging.getLogger(__name__)


def warn_if_root(directory: Path) -> None:
    """Warn if this process is about to leave root's files in another user's data directory."""
    try:
        status = directory.stat()
    except OSError:
        return
    if os.geteuid() == 0 and status.st_uid != 0:
        logger.warning(
            "running as root in a data directory of %s; before that user starts the broker again, run: %s",
            _user(status.st_uid),
            _chown(directory, status.st_uid, status.st_gid),
        )


@contextmanager
def explained(directory: Path) -> Iterator[None]:
    """Replace an error that comes from another user's file in the data directory by a `StartFailed` with the fix."""
    try:
        yield
    except Exception as error:
        denied = _denied_path(error)
        if denied is None or (message := _explanation(directory, denied)) is None:
            raise
        code = error.exit_code if isinstance(error, StartFailed) else ExitCode.FAILED
        raise StartFailed(message, code) from error


def _denied_path(error: BaseException | None) -> Path | None:
    seen = set()  # an error that is raised from its own context closes a cycle
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        if isinstance(error, PermissionError) and isinstance(error.filename, str | Path):
            return Path(os.path.abspath(error.filename))
        error = error.__cause__ or error.__context__
    return None


def _explanation(directory: Path, denied: Path) -> str | None:
    # Never the directory alone: nothing shows that it is a broker's, and so may change its owner.
    top, user = Path(os.path.abspath(directory)), os.geteuid()
    inside = (each for each in (denied, *denied.parents) if top in each.parents)
    path = next((each for each in inside if os.path.exists(each)), None)
    if path is None or (owner := path.stat().st_uid) == user:
        return None
    problem = f"{path}: Permission denied; its owner is {_user(owner)}, but the broker runs as {_user(user)}"
    if (regular := top.stat().st_uid) not in (0, user):
        return (
            f"{problem}; start it as {_user(regular)}, who owns {top}, or set another redpanda.data_directory"
        )
    return f"{problem}; run as root: {_chown(directory, user, os.getegid())}"


def _chown(directory: Path, user: int, group: int) -> str:
    try:
        group_name = grp.getgrgid(group).gr_name
    except KeyError:
        group_name = str(group)
    # chown -R does not follow a link.
    return shlex.join(["chown", "-R", f"{_user(user)}:{group_name}", os.path.realpath(directory)])


def _user(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)
