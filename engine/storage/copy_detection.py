"""Detects a data directory that was copied, and so may have forgotten votes and records (ADR 73).

A checkpoint records the origin of its own two files. Copying creates other files, whereas a reboot, a remount and
a change of owner do not. The checkpoint's keys, which earlier releases preserve and ignore:

    "origin": [checkpoint number, [inode, creation time or null], …]
    "copy": "found" until recovery has marked the logs, then "unconfirmed" until the broker has registered
"""

from collections.abc import Iterable, Mapping, Sequence

from engine.storage.disk import FileOrigin

ORIGIN_KEY = "origin"
COPY_KEY = "copy"
FOUND, UNCONFIRMED = "found", "unconfirmed"
COPIED = -1
"""The known end of a lost log that is intact in itself, but a copy. Any other loss raises it."""


def encode_origin(number: int, files: Iterable[FileOrigin]) -> list[object]:
    return [number, *files]


def is_copy(others: Mapping[str, object], number: int, files: Sequence[FileOrigin]) -> bool:
    """Return whether none of `files`, which hold checkpoint `number`, is one that it was written to."""
    recorded = others.get(ORIGIN_KEY)
    if not isinstance(recorded, list) or recorded[:1] != [number]:
        return False  # an earlier release wrote this checkpoint
    return not any(_is_same(FileOrigin(*each), file) for each in recorded[1:] for file in files)


def _is_same(first: FileOrigin, second: FileOrigin) -> bool:
    """Prefer the creation time: inode numbers are reused, and some file systems change them at each mount."""
    if first.created_ns is None or second.created_ns is None:
        return first.inode == second.inode
    return first.created_ns == second.created_ns
