"""A bounded cache of open segment files.

An `OpenFile` closes its descriptor when its last reference is dropped. A fetch's slices hold a reference, so
a segment can be deleted, swapped or evicted while sendfile is still using it. Such descriptors are counted,
so that reads stop holding files before the process reaches its open-file limit.
"""

import errno
import math
import threading
import time
import weakref
from collections import OrderedDict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import NoReturn

from engine.base.os_conditions import report_os_error
from engine.storage.disk import FREE_STEP_BYTES, Disk
from engine.storage.error_policy import Cause, cause_of
from engine.storage.errors import UnreadableFile
from engine.storage.readers import NotCached, Readers

SMALL_READ_BYTES = 64 * 1024
"""Up to this size, trying a read is cheaper than checking the page cache first."""
LOAD_STEP_BYTES = 512 * 1024
"""The least that a load reads, and the size of its buffer."""
PRESUMED_S = 5.0
PRESUMED_MAX = 64
"""How long, and for how many ranges of a file, loaded data counts as cached if the file system cannot tell."""


class OpenFile:
    """A file descriptor that is closed when the last reference to this object is dropped.

    The event loop uses `read_cached` or `is_cached`. Only other threads may `read` or `load`.
    """

    __slots__ = ("__weakref__", "_disk", "_presumed", "fd", "path", "readers")

    def __init__(
        self,
        disk: Disk,
        path: str,
        *,
        create: bool = False,
        readers: Readers | None = None,
        fd: int | None = None,
    ) -> None:
        """Open the file, or take over its descriptor `fd`. A file that responses are sent from needs `readers`."""
        self.fd = -1
        self._disk = disk
        self._presumed: tuple[tuple[int, float, float], ...] = ()
        """The start, end and expiry of each loaded range that the file system does not report as cached."""
        self.path = path
        self.readers = readers
        self.fd = disk.open(path, create=create) if fd is None else fd

    def fileno(self) -> int:
        """The descriptor, valid as long as this object is referenced."""
        return self.fd

    def read(self, length: int, position: int) -> bytes:
        """Up to `length` bytes from `position`. Raises `OSError`, which may be `UnreadableFile`."""
        try:
            return self._disk.read(self.fd, length, position)
        except OSError as error:
            self.raise_read_error(error)

    def read_resident(self, length: int, position: int) -> bytes:
        """Like `read`, within a range that `is_cached` has just confirmed."""
        return self._disk.read_cached(self.fd, length, position) or self.read(length, position)

    def read_cached(self, length: int, position: int) -> bytes:
        """Like `read`, but raises `NotCached` instead of waiting."""
        # A failed attempt starts disk I/O outside the readers' turns, so none is made while they are busy.
        if length <= SMALL_READ_BYTES and not (self.readers and self.readers.running):
            data = self._disk.read_cached(self.fd, length, position)
            if data is not None:
                return data
        if not self.is_cached(length, position):
            raise self.miss(length, position)
        return self.read_resident(length, position)

    def is_cached(self, length: int, position: int) -> bool:
        """Return whether the range can be read or sent without waiting for the disk."""
        return self._disk.is_cached(self.fd, length, position) or self._is_presumed(length, position)

    def _is_presumed(self, length: int, position: int) -> bool:
        now = time.monotonic()
        return any(start <= position <= end - length and now < until for start, end, until in self._presumed)

    def miss(self, length: int, position: int) -> NotCached:
        """Return the exception that has the range loaded."""
        return NotCached((self, length, position), partial(self.load, length, position))

    def load(self, length: int, position: int) -> None:
        """Read a range into the page cache, with what follows it up to a whole step. Raises `OSError`."""
        stop = position + length
        end: float = stop
        for at in range(position, stop, LOAD_STEP_BYTES):
            try:
                size = len(self.read(LOAD_STEP_BYTES, at))
                # Whatever is appended later is more recent still.
                end = at + size if size == LOAD_STEP_BYTES else math.inf
            except UnreadableFile:  # the bad block may be outside the range
                self.read(min(LOAD_STEP_BYTES, stop - at), at)
                end = stop
        if not self._disk.is_cached(self.fd, length, position):
            self._presumed = (
                (position, end, time.monotonic() + PRESUMED_S),
                *self._presumed[: PRESUMED_MAX - 1],
            )

    def raise_read_error(self, error: OSError) -> NoReturn:
        """Raise the error of a read. If the medium has failed, report that and raise `UnreadableFile`."""
        if cause_of(error) is not Cause.MEDIUM:
            raise error
        unreadable = UnreadableFile(errno.EIO, error.strerror, self.path)
        report_os_error(unreadable, "reading records")
        if self.readers is not None:
            self.readers.on_unreadable(self.path)
        raise unreadable from error

    def __del__(self) -> None:
        if self.fd >= 0:
            self._disk.close(self.fd)
            self.fd = -1


class OpenFiles:
    """A bounded cache of open files by path, least recently used out first. Any thread."""

    __slots__ = (
        "_configured",
        "_descriptors_max",
        "_disk",
        "_files",
        "_files_max",
        "_invalidations",
        "_lock",
        "_referenced",
        "_renaming",
        "readers",
    )

    def __init__(self, disk: Disk, files_max: int, descriptors_max: int = 0) -> None:
        """`descriptors_max` also counts evicted files that are still referenced. It is at least 125 % of `files_max`."""
        self._disk = disk
        self._files_max = max(files_max, 1)
        self._descriptors_max = max(descriptors_max, self._files_max + self._files_max // 4)
        self._configured = (self._files_max, self._descriptors_max)
        self._files: OrderedDict[str, OpenFile] = OrderedDict()
        self._referenced: set[weakref.ref[OpenFile]] = set()
        """The files that were opened here and are still open, whether cached or not."""
        self._lock = threading.Lock()
        """Held to add or remove a file, never during I/O. A lookup needs none: each call of `OrderedDict` is atomic."""
        self._invalidations = 0
        self._renaming: OpenFile | None = None
        self.readers = Readers()

    @property
    def are_scarce(self) -> bool:
        """Whether reads must not keep a descriptor open, because too many evicted files are still referenced."""
        return len(self._referenced) > self._descriptors_max

    def get(self, path: str, *, create: bool = False) -> OpenFile:
        """The open file at `path`; opens it when needed. Raises `OSError`."""
        files = self._files
        try:
            files.move_to_end(path)
            return files[path]
        except KeyError:
            pass
        while True:
            invalidations = self._invalidations
            try:
                opened = OpenFile(self._disk, path, create=create, readers=self.readers)
            except FileNotFoundError:
                if (file := self._renaming) is None or file.path != path:
                    raise
                return file
            except OSError as error:
                if not self.release_for(error):
                    raise
                continue
            if (file := self._add(opened, invalidations)) is not None:
                return file

    def get_cached(self, path: str) -> OpenFile:
        """Like `get`, but raises `NotCached` instead of waiting."""
        files = self._files
        try:
            files.move_to_end(path)
            return files[path]
        except KeyError:
            pass
        invalidations = self._invalidations
        fd = self._disk.open_cached(path)
        if fd is not None and (
            file := self._add(OpenFile(self._disk, path, readers=self.readers, fd=fd), invalidations)
        ):
            return file
        raise NotCached(
            (path, invalidations), partial(self.get, path), partial(self._add, invalidations=invalidations)
        )

    def _add(self, file: OpenFile, invalidations: int) -> OpenFile | None:
        """Cache a file and return the cached one, or None if its path may have been replaced since it was opened."""
        evicted: list[object] = []  # closed after the lock is released
        with self._lock:
            if invalidations != self._invalidations:
                return None
            files = self._files
            if (cached := files.get(file.path)) is not None:
                return cached
            while files and (
                len(files) >= self._files_max or len(self._referenced) - len(evicted) > self._descriptors_max
            ):
                evicted.append(files.popitem(last=False))
            files[file.path] = file
            self._referenced.add(weakref.ref(file, self._referenced.discard))
        return file

    @property
    def open_count(self) -> int:
        """The number of descriptors, including those of evicted files that are still referenced."""
        return len(self._referenced)

    def limit_to(self, descriptors: int) -> None:
        """Shrink the cache to `descriptors`, or let it grow again, at most to its configured size."""
        evicted: list[object] = []  # closed after the lock is released
        with self._lock:
            self._files_max = min(self._configured[0], max(descriptors * 4 // 5, 1))
            self._descriptors_max = min(self._configured[1], descriptors)
            files = self._files
            while files and (
                len(files) > self._files_max or len(self._referenced) - len(evicted) > descriptors
            ):
                evicted.append(files.popitem(last=False))

    def release_for(self, error: Exception) -> bool:
        """Evict half of the cache if `error` is a lack of descriptors, and return whether that evicted anything."""
        if cause_of(error) is not Cause.NO_DESCRIPTORS:
            return False
        with self._lock:
            evicted = [self._files.popitem(last=False) for _ in range((len(self._files) + 1) // 2)]
        return bool(evicted)  # closed after the lock is released

    def peek(self, path: str) -> OpenFile | None:
        """The file at `path` if it is open; this does not count as a use."""
        return self._files.get(path)

    def forget(self, path: str) -> None:
        """Evict `path` from the cache, after its file was replaced or deleted."""
        with self._lock:
            self._invalidations += 1
            file = self._files.pop(path, None)
        del file  # closed after the lock is released

    @contextmanager
    def renaming(self, file: OpenFile, new_path: str) -> Iterator[None]:
        """Serve `file` under its old path while a thread renames it, then evict both paths. Hold `files_lock`."""
        self._renaming = file
        try:
            yield
        finally:
            self._renaming = None
            self.forget(file.path)
            self.forget(new_path)

    def keep_open(self, paths: Iterable[str]) -> list[OpenFile]:
        """Open the large files among `paths`, so that replacing them frees no space until the returned list is cleared.

        Clear it on a thread: freeing a large file would block the event loop.
        """
        files = []
        for path in paths:
            with suppress(OSError):  # the file is missing, or the rename frees it
                if self._disk.status(path).size > FREE_STEP_BYTES:
                    files.append(self.get(path))
        return files

    def forget_under(self, directory: str) -> None:
        prefix = directory + "/"
        with self._lock:
            self._invalidations += 1
            files = [self._files.pop(path) for path in list(self._files) if path.startswith(prefix)]
        del files  # as in `forget`

    def clear(self) -> None:
        with self._lock:
            self._files = OrderedDict()
