"""The two system calls that every fetch makes on the page cache. Compiled modules use the C in `cache_calls.pxd`."""

import ctypes
import errno
import mmap
import os

_NOWAIT: int = getattr(os, "RWF_NOWAIT", 0)
"""0 where Python was built for an older C library, as conda's is."""

_mincore = ctypes.PyDLL(None).mincore
_mincore.argtypes = (ctypes.c_long, ctypes.c_long, ctypes.c_char_p)
STEP_BYTES = 384 * 4096
_PageFlags = ctypes.c_char * 384


def read_nowait(handle: int, length: int, position: int) -> bytes | None:
    """Return exactly `length` cached bytes, or None if only some are cached. Raises `OSError` if none are."""
    if not _NOWAIT:
        raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))
    buffer = bytearray(length)
    return bytes(buffer) if os.preadv(handle, (buffer,), position, _NOWAIT) == length else None


def is_resident(address: int, length: int) -> bool:
    """Return whether all pages of a mapped range are cached. It is page-aligned, and at most `STEP_BYTES` long."""
    pages = _PageFlags()
    return not _mincore(address, length, pages) and len(pages.value) * mmap.PAGESIZE >= length  # up to a zero
