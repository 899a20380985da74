"""Checks of a path that tell an unreadable file from a missing one.

Since Python 3.14, `Path.exists` and `Path.is_dir` return False after any error, as `os.path` does.
"""

import errno
import stat
from pathlib import Path

_MISSING = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def exists(path: Path) -> bool:
    """Return whether `path` leads to a file of any type. Raises OSError if that cannot be determined."""
    return _mode(path) is not None


def is_directory(path: Path) -> bool:
    """Return whether `path` leads to a directory. Raises OSError if that cannot be determined."""
    return stat.S_ISDIR(_mode(path) or 0)


def _mode(path: Path) -> int | None:
    try:
        return path.stat().st_mode
    except OSError as error:
        if error.errno in _MISSING:
            return None
        raise
