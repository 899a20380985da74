"""Tests whether the data directory ignores case in file names, as APFS and NTFS do, also when Linux mounts them."""

from pathlib import Path

from engine.storage import layout
from engine.storage.disk import Disk


def ignores_case(disk: Disk, directory: Path) -> bool:
    """Return whether the lock file of the open data directory is also found under its name in upper case."""
    try:
        disk.status(str(directory / layout.LOCK.upper()))
    except FileNotFoundError:
        return False
    return True
