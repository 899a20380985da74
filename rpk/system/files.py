"""Reading of text files in any Unicode encoding, and atomic writes that keep private files closed to other users."""

import contextlib
import errno
import os
import stat

from rpk.out.decoding import decode_text, encoding_of
from rpk.out.errors import NotFound, OperationFailed, UsageError
from rpk.system.platform import sync_file

PRIVATE_MODE = 0o600
_OTHERS = stat.S_IROTH | stat.S_IWOTH


class NotPrivate(OperationFailed):
    """A file cannot be closed to other users, so it was not written."""


def read_text(path: str) -> str | None:
    """Return the decoded file, or None if it does not exist. Raises OperationFailed if it is unreadable."""
    try:
        with open(path, "rb") as file:
            return decode(file.read(), path)
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise OperationFailed(f"cannot read {path}", cause=error.strerror or str(error)) from error


def read_required(path: str, *, hint: str | None = None) -> str:
    """Read a file that the user named. Raises NotFound if it is missing."""
    text = read_text(path)
    if text is None:
        raise NotFound(f"file {path} does not exist", hint=hint)
    return text


def decode(data: bytes, source: str) -> str:
    """Decode UTF-8, UTF-16 or UTF-32 text, removing the byte order mark and normalizing line ends to LF.

    Bytes that are not UTF-8 become surrogates, so that they can be written back; `require_unicode` refuses them.
    """
    try:
        text = decode_text(data, "surrogateescape" if encoding_of(data) == "utf-8" else "strict")
    except UnicodeDecodeError as error:
        raise UsageError(
            f"{source} is not valid {error.encoding.upper()}",
            cause=f"{error.reason} at byte {error.start}",
            hint="save it as UTF-8",
        ) from error
    return text.replace("\r\n", "\n").replace("\r", "\n")


def require_unicode(text: str, source: str, *, first_line: int = 1) -> str:
    """Return `text`. Raises a UsageError that names the line if it has a legacy encoding such as Windows-1252."""
    try:
        text.encode()
    except UnicodeEncodeError as error:
        line = text.count("\n", 0, error.start) + first_line
        raise UsageError(f"{source}:{line}: not UTF-8 text", hint="save it as UTF-8") from None
    return text


def write_text(path: str, text: str, *, mode: int = PRIVATE_MODE, group: int | None = None) -> bool:
    """Replace `path` by `text`; True when it changed.

    A new file gets `mode`; an existing one keeps its mode and owner. If `mode` is closed to other users, an existing
    file that is open to them is closed first, or NotPrivate is raised. `group` may read a file that is created or closed.

    A symbolic link is followed. Where the file cannot be renamed over (a bind mount: EBUSY, EXDEV) it is rewritten in
    place. A pipe or device is only written to.
    """
    return write_bytes(path, text.encode("utf-8", "surrogateescape"), mode=mode, group=group)


def update_text(path: str, text: str, *, mode: int = PRIVATE_MODE) -> bool:
    """Like `write_text` for a text without secrets: an existing file always keeps its mode."""
    return _write(path, text.encode("utf-8", "surrogateescape"), mode, None)


def is_open_to_others(path: str) -> bool:
    """Return whether the path is a regular file that every user may read or write."""
    try:
        mode = os.stat(path).st_mode
    except OSError:
        return False
    return stat.S_ISREG(mode) and bool(mode & _OTHERS)


def write_for_owner(path: str, text: str) -> None:
    """Atomically write a private file owned by its directory's owner, so that root can pass data to that
    user's process.
    """
    temporary = f"{path}.{os.getpid()}.new"
    try:
        owner = os.stat(os.path.dirname(path))
        write_bytes(temporary, text.encode())
        if owner.st_uid != os.geteuid():
            os.chown(temporary, owner.st_uid, owner.st_gid)
        os.rename(temporary, path)
    except OSError as error:
        remove(temporary)
        raise refused("write", path, error) from error


def make_directory(path: str) -> None:
    """Create the directory and its parents if they are missing. Raises OperationFailed."""
    try:
        os.makedirs(path or ".", mode=0o755, exist_ok=True)
    except OSError as error:
        raise refused("create the directory", path, error) from error


def remove(path: str) -> bool:
    """Delete the file, and return whether it existed."""
    try:
        os.unlink(path)
    except FileNotFoundError:
        return False
    except OSError as error:
        raise OperationFailed(f"cannot delete {path}", cause=error.strerror or str(error)) from error
    return True


def shorten_text(path: str, text: str) -> None:
    """Replace the file with `text`, which must not be longer than its content. This also works on a full disk."""
    try:
        update_text(path, text)
    except OperationFailed as error:
        cause = error.__cause__
        if not isinstance(cause, OSError) or cause.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        _in_place(os.path.realpath(path), text.encode("utf-8", "surrogateescape"))


def write_bytes(path: str, data: bytes, *, mode: int = PRIVATE_MODE, group: int | None = None) -> bool:
    """Replace `path` with `data`, as `write_text` does for text."""
    if not mode & _OTHERS and is_open_to_others(path) and not is_stream(path):
        _close_to_others(path, group)
    return _write(path, data, mode, group)


def _close_to_others(path: str, group: int | None) -> None:
    """Leave only the owner's access, and read access for `group`. The old group may include every user, as staff does."""
    try:
        mode = os.stat(path).st_mode & stat.S_IRWXU
        if group is not None:
            os.chown(path, -1, group)
        os.chmod(path, mode if group is None else mode | stat.S_IRGRP)
    except OSError as error:
        raise NotPrivate(
            f"cannot close {path} to other users, so nothing was written to it",
            cause=error.strerror,
            hint="run the command with sudo, or use a file that only you and the broker's user can read",
        ) from error


def _write(path: str, data: bytes, mode: int, group: int | None) -> bool:
    try:
        if is_stream(path):
            with open(path, "ab") as file:
                file.write(data)
            return True
        path = os.path.realpath(path)
        return _replace(path, data, mode, group)
    except OSError as error:
        raise refused("write", path, error) from error


def is_stream(path: str) -> bool:
    """Return whether the path is a pipe, a character device or an open descriptor, none of which may be renamed over."""
    if os.path.abspath(path).startswith(("/dev/stdout", "/dev/stderr", "/dev/fd/", "/proc/self/fd/")):
        return True
    try:
        kind = stat.S_IFMT(os.stat(path).st_mode)
    except FileNotFoundError:
        return False
    if kind in (stat.S_IFBLK, stat.S_IFSOCK):
        raise OSError(errno.EINVAL, "not a regular file")
    return kind in (stat.S_IFIFO, stat.S_IFCHR)


def refused(description: str, path: str, error: OSError) -> OperationFailed:
    """Return the error for a failed file operation, with a sudo hint if permission was denied on a path that
    root owns.
    """
    hint = None
    if isinstance(error, PermissionError) and os.geteuid() != 0:
        existing = os.path.abspath(path)
        while not os.path.exists(existing):
            existing = os.path.dirname(existing)
        if os.stat(existing).st_uid == 0:
            hint = f"{existing} is owned by root; run the command with sudo"
    return OperationFailed(f"cannot {description} {path}", cause=error.strerror or str(error), hint=hint)


def _replace(path: str, data: bytes, mode: int, group: int | None) -> bool:
    try:
        with open(path, "rb") as file:
            if file.read() == data:
                return False
            status: os.stat_result | None = os.fstat(file.fileno())
    except FileNotFoundError:
        status = None
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
    # Not named after the pid: in a container, the next process has the pid of a killed one.
    temporary = f"{path}.{os.urandom(4).hex()}.tmp"
    try:
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, PRIVATE_MODE)
    except PermissionError:
        if status is None:
            raise
        _in_place(path, data)  # the file is writable but its directory is not
        return True
    try:
        with open(descriptor, "wb") as file:
            file.write(data)
            file.flush()
            if status is not None and (status.st_uid, status.st_gid) != (os.geteuid(), os.getegid()):
                os.chown(file.fileno(), status.st_uid, status.st_gid)
            elif status is None and group is not None:
                with contextlib.suppress(PermissionError):  # no broker depends on a new file yet
                    os.chown(file.fileno(), -1, group)
                    mode |= stat.S_IRGRP
            os.fchmod(file.fileno(), (status.st_mode & 0o7777) if status is not None else mode)
            sync_file(file.fileno())
        os.rename(temporary, path)
        _sync_directory(os.path.dirname(path))
    except BaseException as error:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        if not isinstance(error, OSError):
            raise
        # EBUSY, EXDEV: a bind mount; EPERM: the owner cannot be kept on a new file.
        if status is None or error.errno not in (errno.EBUSY, errno.EXDEV, errno.EPERM):
            raise
        _in_place(path, data)
    return True


def _in_place(path: str, data: bytes) -> None:
    with open(path, "r+b") as file:
        file.write(data)
        file.truncate()
        file.flush()
        sync_file(file.fileno())


def _sync_directory(directory: str) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)
