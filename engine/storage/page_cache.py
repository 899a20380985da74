"""System calls that open or read a file only if that needs no disk access (ADR 61).

Each facility is tried at its first use. Where one is missing the result is "not cached", which is always safe.
"""

import ctypes
import errno
import fcntl
import mmap
import os
import struct
import sys
from contextlib import suppress

# A module, not names: its .pxd file binds the same names to C when compiled.
import engine.storage.cache_calls as cache_calls
from engine.storage.cache_calls import STEP_BYTES

MAPPINGS_MAX = 4096
"""Files that are mapped at a time. The kernel limits a process to about 65,000 mappings."""

_PAGE = mmap.PAGESIZE
_STEP_BYTES = STEP_BYTES
_UNSUPPORTED = frozenset({errno.EOPNOTSUPP, errno.ENOSYS, errno.EINVAL, errno.EPERM})
_OPENAT2, _AT_FDCWD, _RESOLVE_CACHED = 437, -100, 0x20
_OPEN_HOW = struct.pack("QQQ", os.O_RDWR | os.O_CLOEXEC, 0, _RESOLVE_CACHED)
_PROT_NONE = 0
_PAST_ANY_SEGMENT = 1 << 40

_libc = ctypes.PyDLL(None)  # these calls do not wait, so they keep the GIL
_long = ctypes.c_long
_libc.mmap.argtypes = (_long, _long, ctypes.c_int, ctypes.c_int, ctypes.c_int, _long)
_libc.mmap.restype = _long
_libc.munmap.argtypes = (_long, _long)
_libc.syscall.argtypes = (_long, _long, ctypes.c_char_p, ctypes.c_char_p, _long)


def open_cached(path: str) -> int | None:
    """Open an existing file if the kernel has cached every component of its path (Linux 5.12), or return None."""
    handle = -1
    if sys.platform == "linux":
        handle = _libc.syscall(_OPENAT2, _AT_FDCWD, os.fsencode(path), _OPEN_HOW, len(_OPEN_HOW))
    return None if handle < 0 else without_access_time(handle)


def without_access_time(handle: int) -> int:
    """Keep reads of a new descriptor from updating the access time, which waits for the file system's journal."""
    if sys.platform == "linux":
        with suppress(OSError):  # only the file's owner may
            fcntl.fcntl(handle, fcntl.F_SETFL, os.O_NOATIME)
    return handle


class PageCache:
    """The page cache of one file system's open files. Any thread."""

    __slots__ = ("_has_mincore", "_has_nowait", "_mappings")

    def __init__(self) -> None:
        self._has_nowait = True
        self._has_mincore: bool | None = None
        self._mappings: dict[int, tuple[int, int]] = {}
        """An address and size by handle, because `mincore` takes no descriptor. The pages are inaccessible."""

    def read(self, handle: int, length: int, position: int) -> bytes | None:
        """Return exactly `length` bytes without waiting, or None. A miss makes the kernel start reading."""
        if self._has_nowait:
            try:
                return cache_calls.read_nowait(handle, length, position)
            except OSError as error:  # the ordinary read that follows reports a fault of the disk
                self._has_nowait = error.errno not in _UNSUPPORTED
        return None

    def contains(self, handle: int, length: int, position: int) -> bool:
        """Return whether the whole range is known to be cached. It starts no I/O."""
        end = position + length
        mapping = self._mappings.get(handle)
        if mapping is None or mapping[1] < end:
            mapping = self._map(handle, max(2 * end, _PAGE))
            if mapping is None:
                return False
        address, start = mapping[0], position - position % _PAGE
        while start < end:
            if not cache_calls.is_resident(address + start, min(end - start, _STEP_BYTES)):
                return False
            start += _STEP_BYTES
        return True

    def forget(self, handle: int) -> None:
        """Unmap a file before it is closed."""
        if (mapping := self._mappings.pop(handle, None)) is not None:
            _libc.munmap(*mapping)

    def _map(self, handle: int, size: int) -> tuple[int, int] | None:
        if self._has_mincore is None:
            self._has_mincore = _reports_missing_pages(handle)
        if not self._has_mincore:
            return None
        self.forget(handle)
        if len(self._mappings) >= MAPPINGS_MAX:
            for oldest in list(self._mappings)[: MAPPINGS_MAX // 16]:
                self.forget(oldest)
        address = _libc.mmap(0, size, _PROT_NONE, mmap.MAP_SHARED, handle, 0)
        if address == -1:
            return None
        mapping = (address, size)
        if self._mappings.setdefault(handle, mapping) is not mapping:  # another thread came first
            _libc.munmap(*mapping)
            return None
        return mapping


def _reports_missing_pages(handle: int) -> bool:
    """Return whether `mincore` can be trusted. Some sandboxes report every page as resident."""
    address = _libc.mmap(0, _PAGE, _PROT_NONE, mmap.MAP_SHARED, handle, _PAST_ANY_SEGMENT)
    if address == -1:
        return False
    try:
        return not cache_calls.is_resident(address, _PAGE)
    finally:
        _libc.munmap(address, _PAGE)
