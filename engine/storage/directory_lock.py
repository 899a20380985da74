"""Exclusive ownership of a data directory, through an flock on the file `lock`, which holds the owner's pid."""

import os
from contextlib import suppress

from engine.storage import layout
from engine.storage.disk import Disk
from engine.storage.errors import DirectoryLocked


class DirectoryLock:
    """An exclusive lock on a data directory, held until `release` or process exit."""

    def __init__(self, disk: Disk, directory: str) -> None:
        """Take the lock. Raises `DirectoryLocked` naming the owner."""
        self._disk = disk
        path = self._path = f"{directory}/{layout.LOCK}"
        self._handle = disk.open(path, create=True)
        if not disk.lock(self._handle):
            owner = disk.read(self._handle, 32, 0).decode("ascii", "replace").strip() or "unknown"
            disk.close(self._handle)
            raise DirectoryLocked(
                f"{directory} is in use by the process with pid {owner}; stop it first, or use another directory"
            )
        with suppress(OSError):  # only the message above needs the pid
            disk.truncate(self._handle, 0)
            disk.write(self._handle, [f"{os.getpid()}\n".encode()], 0)

    def is_in_place(self) -> bool:
        """Whether the locked file is still the one at its path."""
        try:
            return self._disk.status(self._path).identity == self._disk.status(self._handle).identity
        except OSError:
            return False

    def release(self) -> None:
        if self._handle >= 0:
            self._disk.close(self._handle)
            self._handle = -1
