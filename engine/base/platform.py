"""The system calls of the broker that differ between Linux and macOS.

`tests/test_python_builds.py` checks that conda's builds of Python, which are for an old C library, have each name.
"""

import errno
import fcntl
import os
import resource
import signal
import struct
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache

IS_MACOS = sys.platform == "darwin"

if sys.platform == "darwin":
    BOOT_CLOCK = time.CLOCK_MONOTONIC
    """A clock that continues while the host sleeps."""
    OPEN_FILES = "/dev/fd"
    _OPEN_FILES_MAX = 10_240  # OPEN_MAX: setrlimit may reject more, although the hard limit is infinite

    def sync_file(handle: int) -> None:
        """Flush a file or directory to stable storage. fsync stops at the drive's cache here."""
        try:
            fcntl.fcntl(handle, fcntl.F_FULLFSYNC)
        except OSError as error:
            if error.errno not in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):
                raise
            os.fsync(handle)  # all that a network file system offers

    sync_data = sync_file

    def evict(handle: int, position: int, count: int) -> None:
        """Do nothing: there is no posix_fadvise here."""

    def send_file(socket: int, file: int, position: int, count: int) -> int:
        """Send part of a file, and return the bytes sent. sendfile reports a partial write as an error here."""
        return os.write(socket, os.pread(file, count, position))

else:
    BOOT_CLOCK: int = time.CLOCK_BOOTTIME
    OPEN_FILES = "/proc/self/fd"
    _OPEN_FILES_MAX = 1 << 20
    send_file = os.sendfile

    def sync_file(handle: int) -> None:
        """Flush a file or directory to stable storage."""
        os.fsync(handle)

    def sync_data(handle: int) -> None:
        """Flush a file's data, and the metadata that is needed to read it."""
        os.fdatasync(handle)

    def evict(handle: int, position: int, count: int) -> None:
        """Drop the clean pages of a range from the page cache."""
        os.posix_fadvise(handle, position, count, os.POSIX_FADV_DONTNEED)


def write_out(handle: int, position: int, count: int) -> None:
    """Send a range of dirty pages to the device and wait, without making them durable. Does nothing if unsupported."""
    # Waiting consumes the file's write error, so a later sync would succeed: it must be raised here.
    if not IS_MACOS and (code := _sync_file_range()(handle, position, count)) not in (
        0,
        errno.ENOSYS,
        errno.EPERM,
    ):
        raise OSError(code, os.strerror(code))


@cache
def _sync_file_range() -> Callable[[int, int, int], int]:
    import ctypes

    function = ctypes.CDLL(None, use_errno=True).sync_file_range
    function.argtypes = (ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint)
    write_and_wait = 7
    return lambda *arguments: ctypes.get_errno() if function(*arguments, write_and_wait) else 0


@cache
def _statx() -> Callable[..., int] | None:
    import ctypes  # os.statx needs Python 3.15

    return getattr(ctypes.CDLL(None, use_errno=True), "statx", None)


def creation_time_ns(path: str) -> int | None:
    """Return when a file or symbolic link was created, or None if the system does not record that. Raises OSError."""
    import ctypes

    statx = _statx()
    if statx is None:
        return None
    current_directory, no_follow, birth_time, birth_time_at = -100, 0x100, 0x800, 80
    result = ctypes.create_string_buffer(256)
    if statx(current_directory, os.fsencode(path), no_follow, birth_time, result):
        if (code := ctypes.get_errno()) in (errno.ENOSYS, errno.EPERM):  # a sandbox that predates the call
            return None
        raise OSError(code, os.strerror(code), path)
    (mask,), (seconds, nanoseconds) = (
        struct.unpack_from("I", result),
        struct.unpack_from("qI", result, birth_time_at),
    )
    return seconds * 10**9 + nanoseconds if mask & birth_time and seconds else None


def memory_file(name: str) -> int:
    """Create an anonymous file and return its descriptor. It is in memory since glibc 2.27. Raises OSError."""
    import ctypes  # conda's Python lacks os.memfd_create

    create = getattr(ctypes.CDLL(None, use_errno=True), "memfd_create", None)
    if create is None:
        import tempfile

        with tempfile.TemporaryFile() as file:
            return os.dup(file.fileno())
    close_on_exec = 1
    handle: int = create(name.encode(), close_on_exec)
    if handle < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return handle


def is_only_user(handle: int) -> bool:
    """Return whether no other descriptor, in any process, has the file open. Return False if that is unknown."""
    if sys.platform != "linux":
        return False
    try:
        # Only a sole user gets a write lease. An `open` during the lease signals its holder, and SIGIO would be fatal.
        fcntl.fcntl(handle, fcntl.F_SETSIG, signal.SIGURG)
        fcntl.fcntl(handle, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        fcntl.fcntl(handle, fcntl.F_SETLEASE, fcntl.F_UNLCK)
    except OSError:
        return False
    return True


def linux_only(feature: str) -> str | None:
    """Return why the feature is refused on this host, or None if it is available."""
    return (
        f"{feature} needs Linux, and the broker runs on macOS: use rpk container start --runtime docker"
        if IS_MACOS
        else None
    )


def raise_open_file_limit() -> None:
    """Raise the soft limit to the hard one. Shells start with 1,024 files, or 256 on macOS."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    target = _OPEN_FILES_MAX if hard == resource.RLIM_INFINITY else min(hard, _OPEN_FILES_MAX)
    if 0 <= soft < target:
        with suppress(OSError, ValueError):  # a condition reports a limit that turns out too low
            resource.setrlimit(resource.RLIMIT_NOFILE, (target, hard))


def open_file_count() -> int:
    """Return the number of open descriptors. Raises OSError."""
    # Since Linux 6.2, the directory's size is that number.
    return (0 if IS_MACOS else os.stat(OPEN_FILES).st_size) or len(os.listdir(OPEN_FILES))


def limit_memory(size_bytes: int) -> None:
    """Limit this process's data segment. macOS has no such limit that can be enforced."""
    if not IS_MACOS:
        resource.setrlimit(resource.RLIMIT_DATA, (size_bytes, size_bytes))


def process_usage(process_id: int | None) -> tuple[float, int]:
    """Return a process's CPU seconds and resident bytes. Raises OSError if it has exited."""
    if not IS_MACOS:  # psutil would add megabytes to every shard
        with open(f"/proc/{process_id}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
        with open(f"/proc/{process_id}/statm", "rb") as file:
            pages = int(file.read().split()[1])
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), pages * resource.getpagesize()
    import psutil

    try:
        process = psutil.Process(process_id or -1)
        return sum(process.cpu_times()[:2]), process.memory_info().rss
    except (psutil.Error, ValueError) as error:
        raise ProcessLookupError(errno.ESRCH, str(error)) from error


def peak_resident_bytes() -> int:
    """Return this process's peak resident set size. Raises OSError."""
    if IS_MACOS:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    # Linux's ru_maxrss includes the parent's peak from before exec.
    with open("/proc/self/status", "rb") as file:
        return next((int(line.split()[1]) * 1024 for line in file if line.startswith(b"VmHWM:")), 0)
