"""Producer snapshot files: opaque state as of an offset, stored with a checksum in the log's directory."""

import struct
from itertools import pairwise
from typing import NamedTuple

from engine.base.os_conditions import report_os_error
from engine.storage import layout
from engine.storage.checked_file import read_whole, replace_file, seal, unseal
from engine.storage.disk import Disk
from engine.storage.error_policy import Cause, cause_of
from engine.storage.errors import CorruptFile

MAGIC = b"RPSN"
VERSION = 1
KEPT = 2
"""The number of snapshots kept: the newest, and a fallback in case that is damaged or truncated away."""

_OFFSET = struct.Struct(">q")


class Snapshot(NamedTuple):
    """The log owner's opaque state, covering all records below `offset`."""

    offset: int
    blob: bytes


def write_snapshot(disk: Disk, directory: str, snapshot: Snapshot, settled_offset: int | None = None) -> None:
    """Durably save `snapshot`, and delete all but the newest `KEPT` snapshots.

    Those needed if a truncation or a power cut rolls the log back as far as `settled_offset` are kept too.
    """
    path = f"{directory}/{layout.numbered(snapshot.offset, 'snapshot')}"
    replace_file(disk, path, seal(MAGIC, VERSION, _OFFSET.pack(snapshot.offset) + snapshot.blob))
    for offset, next_offset in list(pairwise(_offsets(disk, directory)))[: 1 - KEPT]:
        if settled_offset is None or next_offset <= settled_offset:
            disk.unlink(f"{directory}/{layout.numbered(offset, 'snapshot')}")


def read_newest(disk: Disk, directory: str, end_offset: int) -> Snapshot | None:
    """The newest intact snapshot at or below `end_offset`; those above it or damaged are removed."""
    for offset in reversed(_offsets(disk, directory)):
        path = f"{directory}/{layout.numbered(offset, 'snapshot')}"
        if offset <= end_offset:
            try:
                data = read_whole(disk, path)
                payload = unseal(MAGIC, VERSION, data or b"", path)
                if len(payload) >= _OFFSET.size and _OFFSET.unpack_from(payload)[0] == offset:
                    return Snapshot(offset, bytes(payload[_OFFSET.size :]))
            except CorruptFile:
                pass
            except OSError as error:
                if cause_of(error) is not Cause.MEDIUM:
                    raise
                report_os_error(error, "reading a producer snapshot")
                continue  # the file stays, because the error may pass
        disk.unlink(path)
        disk.sync_directory(directory)  # see `drop_above`
    return None


def stage_snapshot(disk: Disk, directory: str, snapshot: Snapshot) -> None:
    """Durably stage a snapshot for an offset that the log has not reached yet. `install_snapshot` activates it."""
    path = f"{directory}/{layout.STAGED_SNAPSHOT}"
    replace_file(disk, path, seal(MAGIC, VERSION, _OFFSET.pack(snapshot.offset) + snapshot.blob))


def has_staged_snapshot(disk: Disk, directory: str) -> bool:
    return any(name == layout.STAGED_SNAPSHOT for name, _, _ in disk.list_directory(directory))


def install_snapshot(disk: Disk, directory: str, offset: int) -> Snapshot | None:
    """Durably install the staged snapshot and return it. If it is damaged or not for `offset`, only delete it.

    An empty state is stored as the absence of snapshots.
    """
    path = f"{directory}/{layout.STAGED_SNAPSHOT}"
    data = read_whole(disk, path)
    if data is None:
        return None
    try:
        payload = unseal(MAGIC, VERSION, data, path)
    except CorruptFile:
        payload = memoryview(b"")
    if len(payload) < _OFFSET.size or _OFFSET.unpack_from(payload)[0] != offset:
        disk.unlink(path)
        return None
    if len(payload) > _OFFSET.size:
        disk.rename(path, f"{directory}/{layout.numbered(offset, 'snapshot')}")
    else:
        drop_above(disk, directory, -1)
        disk.unlink(path)
    disk.sync_directory(directory)
    return Snapshot(offset, bytes(payload[_OFFSET.size :]))


def drop_above(disk: Disk, directory: str, end_offset: int) -> None:
    """Remove snapshots of offsets beyond `end_offset` (truncation), durably: other records will get those offsets."""
    for offset in _offsets(disk, directory):
        if offset > end_offset:
            disk.unlink(f"{directory}/{layout.numbered(offset, 'snapshot')}")
            disk.sync_directory(directory)


def _offsets(disk: Disk, directory: str) -> list[int]:
    offsets = []
    for name, is_directory, _ in disk.list_directory(directory):
        offset = None if is_directory else layout.parse_numbered(name, "snapshot")
        if offset is not None:
            offsets.append(offset)
    return sorted(offsets)
