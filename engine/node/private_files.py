"""Closes the parts of a data directory that hold secret properties and credentials to other users.

They are created closed. This covers a directory that an earlier release wrote, or that was restored from a copy. The
directory itself keeps its mode, because it may be a mount point or have other uses.
"""

import logging
import stat
from pathlib import Path

from engine.controller.local_partitions import CONTROLLER_PARTITION
from engine.controller.tables import state_copy
from engine.node import config_cache
from engine.storage import layout

logger = logging.getLogger(__name__)

_NAMES = (
    config_cache.NAME,
    state_copy.FILE_NAME,
    CONTROLLER_PARTITION.topic.partition("/")[0],
    layout.WAL_DIRECTORY,
    layout.SET_ASIDE_DIRECTORY,
    layout.TRASH_DIRECTORY,
)


def close_to_others(directory: Path) -> None:
    """Remove other users' access. A failure is only logged: a volume may belong to another user, or have no modes."""
    for path in (directory / name for name in _NAMES):
        try:
            mode = stat.S_IMODE(path.stat().st_mode)
            if mode & stat.S_IRWXO:
                path.chmod(mode & ~stat.S_IRWXO)
        except FileNotFoundError:
            continue
        except OSError as error:
            logger.warning("cannot close %s to other users: %s; run chmod o= on it", path, error.strerror)
