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
    """Repeat the work at the next poll."""
    SUSPEND = auto()
    """Reject the log's appends until its files match its state in memory again."""
    REWRITE = auto()
    """Suspend the log, and write everything after its recovery point again."""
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
_SHORTAGES = (*_CANNOT_GROW, Cause.NO_DESCRIPTORS, Cause.NO_MEMORY)

_ACTIONS = {
    # operation: (after a shortage, after any other errno)
    Operation.WRITE: (Action.SUSPEND, Action.STOP),
    Operation.SYNC: (Action.REWRITE, Action.REWRITE),
    Operation.RESUME: (Action.RETRY, Action.STOP),
    Operation.MAINTENANCE: (Action.RETRY, Action.RETRY),
}


def cause_of(error: BaseException | None) -> Cause:
    if isinstance(error, OSError):
        return _CAUSES.get(error.errno, Cause.OTHER)
    return Cause.NO_SPACE if isinstance(error, StorageFull) else Cause.OTHER


def cannot_grow(error: BaseException) -> bool:
    """Return whether a smaller file, or the reserve, might avoid `error`."""
    return cause_of(error) in _CANNOT_GROW


def action_for(operation: Operation, error: OSError | StorageError) -> Action:
    """Return the response to `error`. A `StorageError` has been classified before, and its type decides."""
    after_shortage, otherwise = _ACTIONS[operation]
    if isinstance(error, StorageSuspended) or cause_of(error) in _SHORTAGES:
        return after_shortage
    return otherwise if isinstance(error, OSError) else Action.STOP


def log_error(subject: object, operation: Operation, error: OSError | StorageError) -> StorageError:
    """Return the error for the owner of a log: `StorageFailed` if the log stops, otherwise a `StorageSuspended`."""
    temporary = StorageFull if cannot_grow(error) else StorageSuspended
    kind = StorageFailed if action_for(operation, error) is Action.STOP else temporary
    return kind(f"{subject}: {error}").caused_by(error)


def write_error(subject: object, error: OSError | StorageError) -> StorageError:
    """Return the `log_error` for a failure to open, write or sync a log's records."""
    return log_error(subject, Operation.SYNC if isinstance(error, SyncFailed) else Operation.WRITE, error)
