"""The file `node_uuid`, which identifies a data directory independently of the broker's addresses.

It is stored twice: without it, the cluster would treat the broker as a new one and its logs as orphans.
"""

from pathlib import Path
from uuid import UUID, uuid4

from engine.base.startup import StartFailed
from engine.storage.checked_file import (
    FileFormat,
    copy_of,
    read_with_fallback,
    repair_copies,
    replace_with_copy,
    seal,
)
from engine.storage.disk import Disk
from engine.storage.errors import StorageError

NAME = "node_uuid"
_MAGIC = b"NUID"
_VERSION = 1
FORMATS = (FileFormat(NAME, _MAGIC, _VERSION), FileFormat(copy_of(NAME), _MAGIC, _VERSION))


def host_uuid(disk: Disk, directory: Path) -> UUID:
    """Return the data directory's uuid, creating it on first use. Raises `StartFailed`."""
    path = str(directory / NAME)
    try:
        repair_copies(disk, path, _MAGIC, _VERSION)
        if (known := stored_uuid(disk, directory)) is not None:
            return known
        fresh = uuid4()
        replace_with_copy(disk, path, seal(_MAGIC, _VERSION, fresh.bytes))
    except (StorageError, ValueError) as error:
        raise StartFailed(f"{error}; restore the file from a backup of this directory") from error
    except OSError as error:
        raise StartFailed(f"cannot write the node's identity to {path}: {error.strerror}") from error
    return fresh


def ensure_uuid(disk: Disk, directory: Path) -> UUID:
    """Like `host_uuid`, but change nothing if the uuid exists, because the start may still be refused."""
    return stored_uuid(disk, directory) or host_uuid(disk, directory)


def stored_uuid(disk: Disk, directory: Path) -> UUID | None:
    """Return the data directory's uuid, if it has one, without repairing a copy. Raises `StartFailed`."""
    try:
        known = read_with_fallback(disk, str(directory / NAME), _MAGIC, _VERSION)
        return None if known is None else UUID(bytes=known)
    except (StorageError, ValueError) as error:
        raise StartFailed(f"{error}; restore the file from a backup of this directory") from error


def adopt_uuid(disk: Disk, directory: Path, new_uuid: UUID) -> None:
    """Give an empty data directory the uuid from a join token. Raises OSError."""
    replace_with_copy(disk, str(directory / NAME), seal(_MAGIC, _VERSION, new_uuid.bytes))
