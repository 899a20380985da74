"""The meaning of a failed system call, by operation and errno (ADR 65). No I/O."""

import errno
from enum import Enum, auto

from engine.storage.errors import StorageError, StorageFailed, StorageFull, StorageSuspended, SyncFailed


class Cause(Enum):
    """A class of errnos."""

    NO_SPACE = auto()
    FILE_TOO_LARGE = auto()
    NO_DESCRIPTORS = auto()
    NO_MEMORY = auto()
    MEDIUM = auto()
    MISSING = auto()
    OTHER = auto()


class Operation(Enum):
    """The purpose of the call that failed."""

    WRITE = auto()
    """Opening or writing a segment, syncing its directory, or writing frames after the retry in another file."""
    SYNC = auto()
    """Syncing a segment."""
    RESUME = auto()
    """Making the files of a suspended log match its state in memory."""
    MAINTENANCE = auto()
    """Work that can be repeated from its start: checkpoints, snapshots, swaps and removals."""


class Action(Enum):
    """The response to a failed call."""

    RETRY = auto()
    """Repeat the work. A log whose files may not match its state in memory is suspended meanwhile."""
    STOP = auto()
    """Take the log offline until the next start."""


_CAUSES: dict[int | None, Cause] = {
    **dict.fromkeys((errno.ENOSPC, errno.EDQUOT), Cause.NO_SPACE),
    errno.EFBIG: Cause.FILE_TOO_LARGE,
    **dict.fromkeys((errno.EMFILE, errno.ENFILE), Cause.NO_DESCRIPTORS),
    errno.ENOMEM: Cause.NO_MEMORY,
    **dict.fromkeys((errno.EIO, errno.ENODATA, errno.EBADMSG, errno.EILSEQ), Cause.MEDIUM),
    **dict.fromkeys((errno.ENOENT, errno.ENOTDIR, errno.ESTALE), Cause.MISSING),
}
_CANNOT_GROW = (Cause.NO_SPACE, Cause.FILE_TOO_LARGE)
_NEED_THEIR_FILES = (Operation.WRITE, Operation.RESUME)


def cause_of(error: BaseException | None) -> Cause:
    if isinstance(error, OSError):
        return _CAUSES.get(error.errno, Cause.OTHER)
    return Cause.NO_SPACE if isinstance(error, StorageFull) else Cause.OTHER


def cannot_grow(error: BaseException) -> bool:
    """Return whether a smaller file, or the reserve, might avoid `error`."""
    return cause_of(error) in _CANNOT_GROW


def action_for(operation: Operation, error: OSError | StorageError) -> Action:
    """Return the response to `error`. Only a missing file or a failed verification stops a log."""
    if isinstance(error, OSError):
        is_final = cause_of(error) is Cause.MISSING and operation in _NEED_THEIR_FILES
    else:
        is_final = not isinstance(error, StorageSuspended)
    return Action.STOP if is_final else Action.RETRY


def log_error(subject: object, operation: Operation, error: OSError | StorageError) -> StorageError:
    """Return the error for the owner of a log: `StorageFailed` if the log stops, otherwise a `StorageSuspended`."""
    temporary = StorageFull if cannot_grow(error) else StorageSuspended
    kind = StorageFailed if action_for(operation, error) is Action.STOP else temporary
    return kind(f"{subject}: {error}").caused_by(error)


def write_error(subject: object, error: OSError | StorageError) -> StorageError:
    """Return the `log_error` for a failure to open, write or sync a log's records."""
    return log_error(subject, Operation.SYNC if isinstance(error, SyncFailed) else Operation.WRITE, error)
