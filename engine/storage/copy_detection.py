"""Detects a data directory that was copied, and so may have forgotten votes and records (ADR 73).

A checkpoint records the origin of its own two files. Copying creates other files, whereas a reboot, a remount and a
change of owner do not. A restore over existing files can keep the checkpoint's, so it also records the origins of
the write-ahead files, which rsync replaces, and of a symbolic link, which cp replaces. Earlier releases preserve and
ignore the keys:

    "origin": [checkpoint number, [inode, creation time or null], …]
    "more_origins": {relative path: [inode, creation time or null], …}
    "copy": "found" until recovery has marked the logs, then "unconfirmed" until the broker has registered
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from engine.storage import layout
from engine.storage.disk import Disk, FileOrigin

ORIGIN_KEY = "origin"
MORE_ORIGINS_KEY = "more_origins"
COPY_KEY = "copy"
FOUND, UNCONFIRMED = "found", "unconfirmed"
COPIED = -1
"""The known end of a lost log that is intact in itself, but a copy. Any other loss raises it."""


def create_link(disk: Disk, directory: str) -> None:
    """Create the symbolic link, unless it exists or the file system has none."""
    with suppress(OSError):
        disk.symlink(layout.LOCK, f"{directory}/{layout.ORIGIN_LINK}")


def more_origins(disk: Disk, directory: str) -> dict[str, FileOrigin]:
    """Return the origins of the link and of each write-ahead file, by relative path. Raises `OSError`."""
    listed = disk.list_directory(f"{directory}/{layout.WAL_DIRECTORY}")
    wal = (f"{layout.WAL_DIRECTORY}/{name}" for name, _, _ in listed if name.endswith(".wal"))
    origins = {}
    for path in layout.ORIGIN_LINK, *wal:
        with suppress(FileNotFoundError):  # the flusher removes a new file that it cannot fill
            origins[path] = disk.origin(f"{directory}/{path}")
    return origins


def encode_origins(
    number: int, files: Iterable[FileOrigin], more: Mapping[str, FileOrigin]
) -> dict[str, object]:
    """Return the keys for checkpoint `number`, which is about to be written to `files`."""
    return {ORIGIN_KEY: [number, *files], MORE_ORIGINS_KEY: more}


def is_copy(
    others: Mapping[str, object], number: int, files: Sequence[FileOrigin], more: Mapping[str, FileOrigin]
) -> bool:
    """Return whether all `files`, which hold checkpoint `number`, or any of `more` was replaced since."""
    recorded, recorded_more = others.get(ORIGIN_KEY), others.get(MORE_ORIGINS_KEY)
    if not isinstance(recorded, list) or recorded[:1] != [number]:
        return False  # an earlier release wrote this checkpoint
    if not any(_is_same(FileOrigin(*each), file) for each in recorded[1:] for file in files):
        return True
    return isinstance(recorded_more, dict) and not all(
        _is_same(FileOrigin(*recorded_more[path]), more[path]) for path in recorded_more.keys() & more.keys()
    )


def _is_same(first: FileOrigin, second: FileOrigin) -> bool:
    """Prefer the creation time: inode numbers are reused, and some file systems change them at each mount."""
    if first.created_ns is None or second.created_ns is None:
        return first.inode == second.inode
    return first.created_ns == second.created_ns
