"""The startup check for files written by a newer release.

A release that cannot read a file must leave the whole data directory unchanged, so the versions of all files
that recovery reads are checked before any write.

The checkpoint's version also covers the producer snapshots: raise `checkpoint.VERSION` together with
`snapshots.VERSION`. Opening one more file per log would double the time of a clean start, so snapshots are
checked only if there is no checkpoint. `.index` files are simply rebuilt.
"""

from collections.abc import Iterator

from engine.storage import layout
from engine.storage.checked_file import ENVELOPE_BYTES, read_whole, unseal, version_of
from engine.storage.checkpoint import CLEAN_MAGIC, CLEAN_VERSION
from engine.storage.disk import Disk
from engine.storage.errors import CorruptFile
from engine.storage.snapshots import MAGIC as SNAPSHOT_MAGIC
from engine.storage.snapshots import VERSION as SNAPSHOT_VERSION
from engine.storage.wal_frame import FILE_HEADER_BYTES, decode_file_header


def refuse_newer(disk: Disk, directory: str, *, has_checkpoint: bool) -> None:
    """Raise `UnsupportedVersion` if a file has a newer format. The checkpoint is checked by its own reader."""
    reject_newer_file(disk, f"{directory}/{layout.CLEAN}", CLEAN_MAGIC, CLEAN_VERSION)
    wal_directory = f"{directory}/{layout.WAL_DIRECTORY}"
    for name, _, _ in disk.list_directory(wal_directory):
        if layout.parse_numbered(name, "wal") is not None:
            decode_file_header(_head(disk, f"{wal_directory}/{name}", FILE_HEADER_BYTES), name)
    for path in () if has_checkpoint else _snapshots(disk, directory):
        reject_newer_file(disk, path, SNAPSHOT_MAGIC, SNAPSHOT_VERSION)


def reject_newer_file(disk: Disk, path: str, magic: bytes, version: int) -> None:
    """Raises `UnsupportedVersion` for an intact file of a newer version; a missing or damaged file is ignored."""
    if version_of(magic, _head(disk, path, ENVELOPE_BYTES)) <= version:
        return
    try:
        unseal(magic, version, read_whole(disk, path) or b"", path)
    except CorruptFile:
        return  # the version field is corrupt, not newer


def _snapshots(disk: Disk, directory: str) -> Iterator[str]:
    for namespace, topic in layout.topic_directories(disk, directory):
        for log, is_log, _ in disk.list_directory(f"{directory}/{namespace}/{topic}"):
            if not is_log or layout.parse_log_directory(namespace, topic, log) is None:
                continue
            path = f"{directory}/{namespace}/{topic}/{log}"
            for name, _, _ in disk.list_directory(path):
                if name == layout.STAGED_SNAPSHOT or layout.parse_numbered(name, "snapshot") is not None:
                    yield f"{path}/{name}"


def _head(disk: Disk, path: str, count: int) -> bytes:
    try:
        handle = disk.open(path)
    except FileNotFoundError:
        return b""
    try:
        return disk.read(handle, count, 0)
    finally:
        disk.close(handle)
