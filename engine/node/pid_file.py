"""`pid.lock` in the data directory: ensures one broker per directory, and holds its PID.

It is locked before any other file is touched, so that a second start on the same directory changes nothing.
"""

import fcntl
import os
from pathlib import Path

from engine.base.paths import is_directory
from engine.base.startup import StartFailed

NAME = "pid.lock"


class PidFile:
    """The data directory lock, held until `release` or the end of the process."""

    def __init__(self, directory: Path) -> None:
        """Create the directory if needed and acquire the lock. Raises `StartFailed`."""
        try:
            if not is_directory(directory):  # `mkdir` would report an unreachable one as "File exists"
                directory.mkdir(parents=True, exist_ok=True)
            self._handle = os.open(directory / NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        except OSError as error:
            raise StartFailed(
                f"cannot use the data directory {directory}: {error.strerror}; "
                f"make it writable for {_user()} or set redpanda.data_directory"
            ) from error
        try:
            fcntl.flock(self._handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            owner = os.pread(self._handle, 32, 0).decode("ascii", "replace").strip() or "unknown"
            os.close(self._handle)
            raise StartFailed(
                f"the data directory {directory} is in use by the process with pid {owner}; "
                "stop it first or set another redpanda.data_directory"
            ) from error
        try:
            os.ftruncate(self._handle, 0)
            os.pwrite(self._handle, f"{os.getpid()}\n".encode(), 0)
        except OSError:
            # A full disk must not keep a broker from serving reads; the lock itself is held.
            return

    @property
    def descriptor(self) -> int:
        """The locked file descriptor; a process that inherits it shares the lock."""
        return self._handle

    def release(self) -> None:
        if self._handle >= 0:
            os.close(self._handle)
            self._handle = -1


def _user() -> str:
    return f"uid {os.geteuid()}"
