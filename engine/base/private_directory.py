"""Closes a directory that holds records or secrets to the other users of the host.

The group keeps its access: Kubernetes grants a volume through one, and so do brokers that share a bucket.
"""

import logging
import os
import stat
from contextlib import suppress
from pathlib import Path

logger = logging.getLogger(__name__)

SYSTEM_DIRECTORIES = frozenset({"/", "/tmp", "/var/tmp", "/dev/shm", "/private/tmp"})
"""Every user needs these, and root could close them."""


def close_to_others(directory: Path) -> None:
    """Remove other users' access to `directory`, if it exists.

    If its mode cannot be changed, as on a volume that root owns, this user's entries in it are closed instead, and
    so are the files that this process creates later. A failure is only logged, because some volumes have no modes.
    """
    is_shared = os.path.realpath(directory) in SYSTEM_DIRECTORIES
    if not is_shared:
        with suppress(OSError):
            _close(directory)
            return
    os.umask(os.umask(0o077) | stat.S_IRWXO)
    if is_shared:
        return
    try:
        for entry in directory.iterdir():
            with suppress(FileNotFoundError):
                if not entry.is_symlink() and entry.stat().st_uid == os.geteuid():
                    _close(entry)
    except OSError as error:
        logger.warning("cannot close %s to other users: %s; run chmod o= on it", directory, error.strerror)


def _close(path: Path) -> None:
    with suppress(FileNotFoundError):
        mode = stat.S_IMODE(path.stat().st_mode)
        if mode & stat.S_IRWXO:
            path.chmod(mode & ~stat.S_IRWXO)
