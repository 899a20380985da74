"""A bounded cache of open segment files.

An `OpenFile` closes its descriptor when its last reference is dropped. A fetch's slices hold a reference, so
a segment can be deleted, swapped or evicted while sendfile is still using it. Such descriptors are counted,
so that reads stop holding files before the process reaches its open-file limit.
"""

import threading
import weakref
from collections import OrderedDict
from collections.abc import Iterable
from contextlib import suppress

from engine.storage.disk import FREE_STEP_BYTES, Disk


class OpenFile:
    """A file descriptor that is closed when the last reference to this object is dropped."""

    __slots__ = ("__weakref__", "_disk", "fd")

    def __init__(self, disk: Disk, path: str, *, create: bool = False) -> None:
        self.fd = -1
        self._disk = disk
        self.fd = disk.open(path, create=create)

    def fileno(self) -> int:
        """The descriptor, valid as long as this object is referenced."""
        return self.fd

    def read(self, length: int, position: int) -> bytes:
        """Up to `length` bytes from `position`."""
        return self._disk.read(self.fd, length, position)

    def __del__(self) -> None:
        if self.fd >= 0:
            self._disk.close(self.fd)
            self.fd = -1


class OpenFiles:
    """A bounded cache of open files by path, least recently used out first. Any thread."""

    def __init__(self, disk: Disk, files_max: int, descriptors_max: int = 0) -> None:
        """`descriptors_max` also counts evicted files that are still referenced. It is at least 125 % of `files_max`."""
        self._disk = disk
        self._files_max = max(files_max, 1)
        self._descriptors_max = max(descriptors_max, self._files_max + self._files_max // 4)
        self._files: OrderedDict[str, OpenFile] = OrderedDict()
        self._referenced: set[weakref.ref[OpenFile]] = set()
        """The files that were opened here and are still open, whether cached or not."""
        self._lock = threading.Lock()
        """Held to add or remove a file. A lookup needs no lock: each call of `OrderedDict` is atomic."""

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
        with self._lock:
            file = self._files.get(path)
            if file is None:
                while self._files and self.are_scarce:
                    self._files.popitem(last=False)
                file = self._files[path] = OpenFile(self._disk, path, create=create)
                self._referenced.add(weakref.ref(file, self._referenced.discard))
                if len(self._files) > self._files_max:
                    self._files.popitem(last=False)
            return file

    def peek(self, path: str) -> OpenFile | None:
        """The file at `path` if it is open; this does not count as a use."""
        return self._files.get(path)

    def forget(self, path: str) -> None:
        """Evict `path` from the cache, after its file was replaced or deleted."""
        with self._lock:
            self._files.pop(path, None)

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
            for path in list(self._files):
                if path.startswith(prefix):
                    self._files.pop(path)

    def clear(self) -> None:
        with self._lock:
            self._files = OrderedDict()
