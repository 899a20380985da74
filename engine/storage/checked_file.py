"""Small metadata files, wrapped in an envelope with magic, version and checksum, and replaced atomically.

Raise a format's version whenever an older release would misread the file, or drop essential data when rewriting it.
A magic never changes. A file with a valid checksum is never treated as corrupt: if it cannot be parsed, a newer
release wrote it, and it is left unchanged (`UnsupportedVersion`).

0   4  magic, four ASCII letters naming the kind
4   2  version
6   2  zero
8   8  payload length
16  4  CRC-32C of bytes 0 … 15 and the payload
20     payload
"""

import logging
import struct
from collections.abc import Sequence
from pathlib import PurePosixPath
from typing import NamedTuple

from crc32c import crc32c

from engine.storage.disk import Buffer, Disk, FileOrigin
from engine.storage.errors import CorruptFile, UnsupportedVersion

logger = logging.getLogger(__name__)

_HEAD = struct.Struct(">4sHHQ")
_CRC = struct.Struct(">I")
ENVELOPE_BYTES = _HEAD.size + _CRC.size
PAYLOAD_BYTES_MAX = 1 << 30


class FileFormat(NamedTuple):
    """A file type in the data directory: its name, its magic and the newest version that this release reads."""

    name: str
    magic: bytes
    version: int


def seal(magic: bytes, version: int, payload: Buffer) -> bytes:
    """Wrap `payload` in the envelope."""
    head = _HEAD.pack(magic, version, 0, len(payload))
    return b"".join((head, _CRC.pack(crc32c(payload, crc32c(head))), payload))


def unseal(magic: bytes, version: int, data: bytes, name: str) -> memoryview:
    """Verify an envelope of `version` or older and return its payload.

    Raises `CorruptFile`, or `UnsupportedVersion` when a newer release wrote an intact file.
    """
    if len(data) < ENVELOPE_BYTES:
        raise CorruptFile(f"{name}: file is too short ({len(data)} bytes)")
    found_magic, found_version, _, length = _HEAD.unpack_from(data)
    if found_magic != magic:
        raise CorruptFile(f"{name}: starts with {found_magic!r}, not {magic!r}")
    payload = memoryview(data)[ENVELOPE_BYTES : ENVELOPE_BYTES + length]
    if len(payload) != length:
        raise CorruptFile(f"{name}: truncated, {len(payload)} of {length} bytes")
    if crc32c(payload, crc32c(data[: _HEAD.size])) != _CRC.unpack_from(data, _HEAD.size)[0]:
        raise CorruptFile(f"{name}: the checksum does not match")
    if found_version > version:
        raise UnsupportedVersion(
            f"{name}: written by a newer release (format {found_version}, this one reads up to {version})"
        )
    return payload


def version_of(magic: bytes, head: bytes) -> int:
    """Return the version in an envelope's header without verifying the checksum, or 0 if the magic differs."""
    if len(head) < _HEAD.size or not head.startswith(magic):
        return 0
    return int(_HEAD.unpack_from(head)[1])


def unsupported_payload_error(name: str, error: Exception) -> UnsupportedVersion:
    """Return the error for an intact file whose payload this release cannot parse."""
    return UnsupportedVersion(
        f"{name}: intact, but has content unknown to this release ({error!r}): a newer release wrote it"
    )


def replace_file(disk: Disk, path: str, data: bytes, *, private: bool = False) -> None:
    """Replace the file at `path` atomically and durably. With `private`, only its owner can ever read it."""
    replace_files(disk, [path], data, private=private)


def prepare_replacement(disk: Disk, path: str) -> FileOrigin:
    """Create the file that the next `replace_files` moves to `path`, and return its origin."""
    disk.close(disk.open(path + ".new", create=True))
    return disk.origin(path + ".new")


def replace_files(disk: Disk, paths: Sequence[str], data: bytes, *, private: bool = False) -> None:
    """Write `data` to several files in one directory. Each is replaced atomically, and all are durable on return."""
    for path in paths:
        handle = disk.open(path + ".new", create=True)
        try:
            if private:
                disk.restrict(path + ".new")
            disk.truncate(handle, 0)
            disk.write(handle, [data], 0)
            disk.sync(handle)
        finally:
            disk.close(handle)
    for path in paths:
        disk.rename(path + ".new", path)
    disk.sync_directory(str(PurePosixPath(paths[0]).parent))


def copy_of(path: str) -> str:
    """Return the path of the second copy that `replace_with_copy` writes."""
    return path + ".copy"


def replace_with_copy(disk: Disk, path: str, data: bytes) -> None:
    """Replace a file and its second copy. Use it for data that cannot be rebuilt from other files."""
    replace_files(disk, [path, copy_of(path)], data)


def read_with_fallback(disk: Disk, path: str, magic: bytes, version: int) -> bytes | None:
    """Return the payload of the file at `path`, or of its copy if it is missing or damaged. Return None if
    neither exists.

    Raises `CorruptFile` if all existing copies are damaged, `UnsupportedVersion` if a newer release wrote
    one, or `OSError`.
    """
    damage: CorruptFile | None = None
    for copy_path in (path, copy_of(path)):
        try:
            data = read_whole(disk, copy_path)
            if data is not None:
                return bytes(unseal(magic, version, data, copy_path))
        except CorruptFile as error:
            damage = damage or error
    if damage is not None:
        raise damage
    return None


def repair_copies(disk: Disk, path: str, magic: bytes, version: int) -> None:
    """Restore a missing or damaged copy from the intact one. Raises the errors of `read_with_fallback`."""
    payload = read_with_fallback(disk, path, magic, version)
    if payload is None:
        return
    for copy_path in (path, copy_of(path)):
        try:
            data = read_whole(disk, copy_path)
            if data is not None:
                unseal(magic, version, data, copy_path)
                continue
            problem = f"{copy_path} is missing"
        except CorruptFile as error:
            problem = str(error)
        # An older release keeps no copy.
        logger.log(
            logging.WARNING if data is not None or copy_path == path else logging.DEBUG,
            "%s; the other copy is used",
            problem,
        )
        try:
            replace_file(disk, copy_path, seal(magic, version, payload))
        except OSError as error:
            logger.warning("cannot write %s: %s", copy_path, error.strerror)


def read_whole(disk: Disk, path: str) -> bytes | None:
    """Return the file's bytes, or None if it is missing. Raises `CorruptFile` if it is too large, or
    `OSError` with the path.
    """
    try:
        handle = disk.open(path)
    except FileNotFoundError:
        return None
    try:
        size = disk.size(handle)
        if size > PAYLOAD_BYTES_MAX:
            raise CorruptFile(f"{path}: {size} bytes exceeds the maximum size of this file type")
        return disk.read(handle, size, 0)
    except OSError as error:
        # Errors from calls on a descriptor lack the path.
        raise OSError(error.errno, error.strerror, path) from error
    finally:
        disk.close(handle)
