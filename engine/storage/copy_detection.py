"""Detects a data directory that was copied, and so may have forgotten votes and records (ADR 73).

A checkpoint records the origin of its own two files and of the write-ahead files. Copying creates other files,
whereas a reboot, a remount and a change of owner do not. Earlier releases preserve and ignore the keys:

    "origin": [checkpoint number, [inode, creation time or null], …]
    "wal_origins": {file name: [inode, creation time or null], …}
    "copy": "found" until recovery has marked the logs, then "unconfirmed" until the broker has registered
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from engine.storage import layout
from engine.storage.disk import Disk, FileOrigin

ORIGIN_KEY = "origin"
WAL_ORIGINS_KEY = "wal_origins"
COPY_KEY = "copy"
FOUND, UNCONFIRMED = "found", "unconfirmed"
COPIED = -1
"""The known end of a lost log that is intact in itself, but a copy. Any other loss raises it."""


def wal_origins(disk: Disk, directory: str) -> dict[str, FileOrigin]:
    """Return the origin of each write-ahead file, by name. Raises `OSError`."""
    parent, origins = f"{directory}/{layout.WAL_DIRECTORY}", {}
    for name, _, _ in disk.list_directory(parent):
        if layout.parse_numbered(name, "wal") is not None:
            with suppress(FileNotFoundError):  # the flusher removes a new file that it cannot fill
                origins[name] = disk.origin(f"{parent}/{name}")
    return origins


def encode_origins(
    number: int, files: Iterable[FileOrigin], wal: Mapping[str, FileOrigin]
) -> dict[str, object]:
    """Return the keys for checkpoint `number`, which is about to be written to `files`."""
    return {ORIGIN_KEY: [number, *files], WAL_ORIGINS_KEY: wal}


def is_copy(
    others: Mapping[str, object], number: int, files: Sequence[FileOrigin], wal: Mapping[str, FileOrigin]
) -> bool:
    """Return whether all `files`, which hold checkpoint `number`, or any write-ahead file was replaced since."""
    recorded, recorded_wal = others.get(ORIGIN_KEY), others.get(WAL_ORIGINS_KEY)
    if not isinstance(recorded, list) or recorded[:1] != [number]:
        return False  # an earlier release wrote this checkpoint
    if not any(_is_same(FileOrigin(*each), file) for each in recorded[1:] for file in files):
        return True
    # A restore with rsync replaces only the files that differ.
    return isinstance(recorded_wal, dict) and not all(
        _is_same(FileOrigin(*recorded_wal[name]), wal[name]) for name in recorded_wal.keys() & wal.keys()
    )


def _is_same(first: FileOrigin, second: FileOrigin) -> bool:
    """Prefer the creation time: inode numbers are reused, and some file systems change them at each mount."""
    if first.created_ns is None or second.created_ns is None:
        return first.inode == second.inode
    return first.created_ns == second.created_ns
