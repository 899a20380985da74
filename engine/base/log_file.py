"""The size limit of a local broker's log file, to which its stderr is redirected.

The file is copied and truncated instead of renamed, because worker processes append to it too.
"""

import os
import shutil
from contextlib import suppress

PATH_VARIABLE = "RPK_BROKER_LOG"
"""The environment variable in which `rpk container` names the file. Other redirections are left alone."""
BYTES_MAX = 16 << 20
_NOTICE = b"(the log was rotated here, to broker.log.earlier)\n"
"""The first line after a rotation."""


def previous_path(path: str) -> str:
    """Return the path of the file with the lines before the last rotation."""
    return f"{path}.earlier"  # `.1` may be a copy that the user or logrotate made


def continues_previous(path: str) -> bool:
    """Return whether the file was rotated, and has not been cleared or replaced since."""
    with suppress(FileNotFoundError), open(path, "rb") as file:
        return file.read(len(_NOTICE)) == _NOTICE and os.path.exists(previous_path(path))
    return False


def rotate_if_full(fd: int, path: str) -> None:
    """Empty `fd` if it is the file at `path` and has reached `BYTES_MAX`. Blocks on the disk, and never raises."""
    with suppress(OSError):
        status = os.fstat(fd)
        if status.st_size >= BYTES_MAX and os.path.samestat(status, os.stat(path)):
            kept_bytes = 0
            with suppress(OSError):  # the limit also holds on a full disk
                _save_previous(path, status.st_size)
                with open(path, "r+b", buffering=0) as file:  # in place, so that no worker's line precedes it
                    kept_bytes = file.write(_NOTICE)
            os.ftruncate(fd, kept_bytes)


def _save_previous(path: str, size: int) -> None:
    previous = previous_path(path)
    with suppress(FileNotFoundError):
        os.unlink(previous)
    with open(path, "rb") as source, open(previous, "wb") as copy:
        if size > 2 * BYTES_MAX:  # written by a release without the limit
            source.seek(size - BYTES_MAX)
            source.readline()
        shutil.copyfileobj(source, copy)
