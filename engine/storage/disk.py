"""The file system interface: storage accesses files only through a `Disk`.

The simulator implements `Disk` in memory to inject torn writes, loss of unsynced data, stalls and errors.
Paths are strings. Host handles are file descriptors, so that a fetch can pass them to sendfile.
"""

import _thread
import asyncio
import errno
import fcntl
import mmap
import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from enum import Enum, auto
from functools import cache
from queue import SimpleQueue
from typing import NamedTuple, Protocol

from engine.base import platform
from engine.storage import page_cache

Buffer = bytes | bytearray | memoryview

Syncs = Callable[[], list[OSError | None]]
"""A function that waits for a set of syncs and returns each one's error, or None."""

_DSYNC: int | None = getattr(os, "RWF_DSYNC", None)
"""None where Python was built for an older C library, as conda's is, whatever this host has."""
_IOV_MAX = 1024
_WRITE_BACK_BYTES = 512 << 10
FREE_STEP_BYTES = max(8 << 20, mmap.PAGESIZE**2 // 8)
"""The step in which a deleted file is freed. It is a multiple of the page cache's largest folio, because a truncation
within a folio zeroes bytes that sendfile may have left in a socket's queue.
"""
_SYNC_THREADS = 8


def eviction_windows(start: int, stop: int) -> Iterator[tuple[int, int, int]]:
    """Split a range into (window start, position, length). Windows are aligned, because the kernel evicts only whole folios."""
    for window in range(start - start % FREE_STEP_BYTES, stop, FREE_STEP_BYTES):
        position = max(window, start)
        yield window, position, min(window + FREE_STEP_BYTES, stop) - position


@cache
def _sync_threads() -> ThreadPoolExecutor:
    return ThreadPoolExecutor(_SYNC_THREADS, "storage-sync")


def error_of(call: Callable[[], object]) -> OSError | None:
    """Make disk calls whose failure must not end the work on other logs, and return their error."""
    try:
        call()
    except OSError as error:
        return error
    return None


class FileStatus(NamedTuple):
    """The identity and size of a file or directory."""

    identity: tuple[int, int]
    """Device and inode."""
    size: int


class FileOrigin(NamedTuple):
    """A file's inode number and creation time, which survive a reboot but not a copy."""

    inode: int
    created_ns: int | None


class PlainWrite(Enum):
    """The system calls that are equivalent to `Disk.write_durable`."""

    SYNCED = auto()
    """pwrite, then fdatasync."""
    UNSYNCED = auto()
    """pwrite alone."""


_HOST_WRITE = PlainWrite.SYNCED if hasattr(os, "eventfd") and not platform.IS_MACOS else None


class Disk(Protocol):
    """File operations. Each raises `OSError` as the system would. All may be called from any thread."""

    def open(self, path: str, *, create: bool = False) -> int:
        """Open a file for reading and writing. With `create`, create it if it is missing."""
        ...

    def close(self, handle: int) -> None:
        """Close a file. The last close of a deleted file frees its space, which is slow for a large one."""
        ...

    def size(self, handle: int) -> int: ...

    def status(self, file: str | int) -> FileStatus:
        """Return the status of a path or an open handle."""
        ...

    def origin(self, path: str) -> FileOrigin:
        """Return the origin of a file, or of a symbolic link itself."""
        ...

    def symlink(self, target: str, path: str) -> None:
        """Create a symbolic link, in place of any regular file. An existing link stays."""
        ...

    def read(self, handle: int, length: int, position: int) -> bytes:
        """Up to `length` bytes from `position`; fewer only at the end of the file."""
        ...

    def open_cached(self, path: str) -> int | None:
        """Open an existing file, or return None if that might wait for the disk."""
        ...

    def read_cached(self, handle: int, length: int, position: int) -> bytes | None:
        """Exactly `length` bytes from `position`, or None if that might wait for the disk."""
        ...

    def is_cached(self, handle: int, length: int, position: int) -> bool:
        """Whether the range is known to be in memory."""
        ...

    def write(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        """Write all buffers one after the other from `position`."""
        ...

    def write_durable(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        """Write the buffers, and sync them together with the metadata needed to read them after a power cut."""
        ...

    def plain_write(self) -> PlainWrite | None:
        """Return the calls that `WalWriter` may now make in place of `write_durable`, or None if it may not."""
        ...

    def sync(self, handle: int) -> None:
        """Make all earlier writes to the file durable (fdatasync)."""
        ...

    def write_back(self, handle: int, start: int, end: int) -> None:
        """Write a range out in small steps before a background `sync`, whose burst would delay acknowledgements."""
        ...

    def begin_syncs(self, syncs: Sequence[Callable[[], None]]) -> Syncs:
        """Start calls that each `sync` a file, in parallel where that helps, and return a function that waits for them."""
        ...

    def evict(self, handle: int, position: int, length: int) -> None:
        """Drop a range's clean pages from the cache, so that reads return what the disk has. Length 0 means to the end."""
        ...

    def truncate(self, handle: int, size: int) -> None:
        """Cut or extend (with zeros) the file."""
        ...

    def make_directory(self, path: str) -> None:
        """Create the directory and its parents, unless it exists."""
        ...

    def sync_directory(self, path: str) -> None: ...

    def list_directory(self, path: str) -> list[tuple[str, bool, int]]:
        """Return (name, is a directory, size) for each entry, unordered. A missing directory has no entries."""
        ...

    def rename(self, old: str, new: str) -> None:
        """Rename, atomically replacing `new`."""
        ...

    def unlink(self, path: str) -> None:
        """Remove a file, if it exists."""
        ...

    def remove_tree(self, path: str) -> None:
        """Remove a directory and its contents, if it exists."""
        ...

    def remove_empty_directory(self, path: str) -> None: ...

    def free_bytes(self, path: str) -> int:
        """Bytes an unprivileged process may still write."""
        ...

    def is_read_only(self, path: str) -> bool: ...

    def lock(self, handle: int) -> bool:
        """Take the exclusive advisory lock without waiting; False when another holds it."""
        ...

    def restrict(self, path: str) -> bool:
        """Restrict the file to its owner, and return whether others had access."""
        ...


class HostDisk:
    """The host's file system."""

    def __init__(self) -> None:
        self._synced: dict[int, int] = {}
        """The same files opened with O_DSYNC, by handle; only where `_DSYNC` is missing."""
        self._cache = page_cache.PageCache()
        self.open_cached = page_cache.open_cached
        self.read_cached = self._cache.read
        self.is_cached = self._cache.contains

    def open(self, path: str, *, create: bool = False) -> int:
        flags = os.O_RDWR | os.O_CLOEXEC | (os.O_CREAT if create else 0)
        return page_cache.without_access_time(os.open(path, flags, 0o644))

    def close(self, handle: int) -> None:
        if (synced := self._synced.pop(handle, None)) is not None:
            os.close(synced)
        self._cache.forget(handle)
        # A response may hold the last reference to a deleted segment. Without a running loop, this thread may wait.
        with suppress(OSError, RuntimeError):
            asyncio.get_running_loop()
            if os.fstat(handle).st_nlink == 0:
                _deleted_files(os.getpid()).put(handle)
                return
        _free_and_close(handle)

    def size(self, handle: int) -> int:
        return os.fstat(handle).st_size

    def status(self, file: str | int) -> FileStatus:
        stat = os.stat(file)
        return FileStatus((stat.st_dev, stat.st_ino), stat.st_size)

    def origin(self, path: str) -> FileOrigin:
        return FileOrigin(os.lstat(path).st_ino, platform.creation_time_ns(path))

    def symlink(self, target: str, path: str) -> None:
        if not os.path.islink(path):
            self.unlink(path)  # left by a copy that followed the link
            os.symlink(target, path)

    def read(self, handle: int, length: int, position: int) -> bytes:
        """Read `length` bytes, continuing after short reads."""
        data = os.pread(handle, length, position)
        if len(data) == length or not data:
            return data
        parts = [data]
        missing = length - len(data)
        while missing:
            data = os.pread(handle, missing, position + length - missing)
            if not data:
                break
            parts.append(data)
            missing -= len(data)
        return b"".join(parts)

    def write(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        """Write all buffers, continuing after short writes."""
        _write_all(handle, buffers, position, 0)

    def write_durable(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        """Write and sync in one system call, so that the GIL is reacquired only once."""
        if _DSYNC is not None:
            try:
                _write_all(handle, buffers, position, _DSYNC)
            except OSError as error:
                if error.errno not in (errno.EOPNOTSUPP, errno.ENOSYS):  # emulators lack pwritev2
                    raise
            else:
                return
        if platform.IS_MACOS:  # where O_DSYNC leaves the data in the drive's cache
            self.write(handle, buffers, position)
            self.sync(handle)
            return
        synced = self._synced.get(handle)
        if synced is None:
            synced = os.open(f"/proc/self/fd/{handle}", os.O_WRONLY | os.O_DSYNC | os.O_CLOEXEC)
            self._synced[handle] = synced
        _write_all(synced, buffers, position, 0)

    def plain_write(self) -> PlainWrite | None:
        """Describe `write_durable`. A subclass overrides both or neither."""
        return _HOST_WRITE

    def sync(self, handle: int) -> None:
        platform.sync_data(handle)

    def write_back(self, handle: int, start: int, end: int) -> None:
        for position in range(start, end - _WRITE_BACK_BYTES, _WRITE_BACK_BYTES):
            platform.write_out(handle, position, _WRITE_BACK_BYTES)

    def begin_syncs(self, syncs: Sequence[Callable[[], None]]) -> Syncs:
        """Sync the files in parallel threads: ext4 and XFS merge concurrent syncs into one journal commit."""
        if len(syncs) == 1:
            return lambda: [error_of(syncs[0])]
        pool = _sync_threads()
        running = [pool.submit(error_of, sync) for sync in syncs]
        return lambda: [each.result() for each in running]

    def evict(self, handle: int, position: int, length: int) -> None:
        platform.evict(handle, position, length)

    def truncate(self, handle: int, size: int) -> None:
        os.ftruncate(handle, size)

    def make_directory(self, path: str) -> None:
        os.makedirs(path, mode=0o750, exist_ok=True)  # logs hold records, credentials and secret properties

    def sync_directory(self, path: str) -> None:
        handle = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            platform.sync_file(handle)
        finally:
            os.close(handle)

    def list_directory(self, path: str) -> list[tuple[str, bool, int]]:
        """List the directory, omitting entries that are removed during the scan."""
        listing = []
        try:
            with os.scandir(path) as entries:
                for entry in entries:
                    is_directory = entry.is_dir(follow_symlinks=False)
                    try:
                        size = 0 if is_directory else entry.stat(follow_symlinks=False).st_size
                    except FileNotFoundError:
                        continue
                    listing.append((entry.name, is_directory, size))
        except FileNotFoundError:
            return []
        return listing

    def rename(self, old: str, new: str) -> None:
        os.replace(old, new)

    def unlink(self, path: str) -> None:
        """Remove the file's name at once. A large file stays open meanwhile, so that `close` frees it in steps."""
        handle = None
        with suppress(OSError):  # a file that cannot be opened is freed in one step
            if os.lstat(path).st_size > FREE_STEP_BYTES:
                handle = self.open(path)
        try:
            os.unlink(path)
        except FileNotFoundError:
            return
        finally:
            if handle is not None:
                self.close(handle)

    def remove_tree(self, path: str) -> None:
        if not os.path.islink(path):  # `rmtree` refuses a link, and its target must stay intact
            for directory, _, names in os.walk(path):
                for name in names:
                    self.unlink(f"{directory}/{name}")
        try:
            shutil.rmtree(path)
        except FileNotFoundError:
            return

    def remove_empty_directory(self, path: str) -> None:
        try:
            os.rmdir(path)
        except OSError as error:
            if error.errno not in {errno.ENOTEMPTY, errno.EEXIST, errno.ENOENT}:
                raise

    def free_bytes(self, path: str) -> int:
        stat = os.statvfs(path)
        return stat.f_bavail * stat.f_frsize

    def is_read_only(self, path: str) -> bool:
        """Return whether the file system is mounted read-only, as the kernel also does after file system errors."""
        return bool(os.statvfs(path).f_flag & os.ST_RDONLY)

    def lock(self, handle: int) -> bool:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        return True

    def restrict(self, path: str) -> bool:
        was_open = bool(os.stat(path).st_mode & 0o077)
        if was_open:
            os.chmod(path, 0o600)
        return was_open


@cache
def _deleted_files(_process_id: int) -> SimpleQueue[int]:
    """Return the queue of a thread that closes deleted files. The open-file limit bounds it.

    Finalizers use it, and may interrupt code that holds the locks of an executor or of `threading`.
    """
    handles: SimpleQueue[int] = SimpleQueue()

    def close_each() -> None:
        while True:
            with suppress(OSError):
                _free_and_close(handles.get())

    _thread.start_new_thread(close_each, ())
    return handles


def _free_and_close(handle: int) -> None:
    with suppress(OSError):  # closing frees whatever is left
        _free_in_steps(handle)
    os.close(handle)


def _free_in_steps(handle: int) -> None:
    """Truncate a large unlinked file in steps if `handle` is its last open descriptor.

    Freeing all of its blocks at once would stall other writes to the device.
    """
    stat = os.fstat(handle)
    if stat.st_nlink == 0 and stat.st_size > FREE_STEP_BYTES and platform.is_only_user(handle):
        for size in reversed(range(FREE_STEP_BYTES, stat.st_size, FREE_STEP_BYTES)):
            os.ftruncate(handle, size)


def _write_all(handle: int, buffers: Sequence[Buffer], position: int, flags: int) -> None:
    if len(buffers) > _IOV_MAX:
        buffers = [b"".join(buffers)]
    total = sum(map(len, buffers))
    written = os.pwritev(handle, buffers, position, flags)
    if written == total:
        return
    rest = memoryview(b"".join(buffers))
    while written < total:
        count = os.pwritev(handle, [rest[written:]], position + written, flags)
        if count == 0:
            raise OSError(errno.EIO, "the file system accepted no bytes and reported no error")
        written += count
