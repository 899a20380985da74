"""Storage errors. All derive from `StorageError`, an `OperatingError`."""

from typing import NamedTuple, Self

from engine.base.errors import OperatingError


class DiskFailure(NamedTuple):
    """A lasting failure, for the broker's health report."""

    text: str
    partition: str | None
    """topic/number; None if it concerns the whole data directory."""
    errno: str | None
    """The errno name. Replaced files are reported as ENOENT, like missing ones."""


class StorageError(OperatingError):
    """The base class of storage errors."""

    def caused_by(self, cause: BaseException) -> Self:
        """Set the cause, as `raise ... from` does, for an error that is stored or returned instead of raised."""
        self.__cause__ = cause
        return self


class StorageSuspended(StorageError):
    """Appends are rejected for now, and resume without a restart. Reads continue."""


class StorageFull(StorageSuspended):
    """Too little disk space. Appends are rejected until space is freed."""


class StorageFailed(StorageError):
    """A failure that no retry ends: a file is missing or failed its verification, or the log is closed or removed."""


class SyncFailed(OSError):
    """A failed sync of a segment. Whatever the errno, the kernel may have dropped the dirty pages."""


class OffsetOutOfRange(StorageError):
    """An offset outside the log's range."""

    def __init__(self, offset: int, start_offset: int, end_offset: int) -> None:
        super().__init__(f"offset {offset} is outside {start_offset} to {end_offset}")
        self.offset = offset
        self.start_offset = start_offset
        self.end_offset = end_offset


class DirectoryLocked(StorageError):
    """The data directory belongs to a running process."""


class CorruptFile(StorageError):
    """A damaged file: bad magic, bad checksum, or truncated."""


class DamagedRecords(CorruptFile):
    """A requested offset is in a range that is known to be damaged."""


class UnreadableFile(OSError, CorruptFile):
    """The disk failed to read a part of a file. That part counts as damaged, as after a checksum mismatch."""


class UnsupportedVersion(StorageError):
    """A file of a newer format than this release reads."""
