"""Failed system calls for a `SimulatedDisk`."""

import errno
import os
from dataclasses import dataclass
from functools import partial

_SYNCS = {"sync", "write_back"}
_ALLOCATING = {"create", "write", "truncate", "make_directory", "rename", "sync_directory", *_SYNCS}
_MODIFYING = {*_ALLOCATING, "open", "unlink", "remove_tree", "remove_empty_directory"}
CALLS = {
    errno.ENOSPC: _ALLOCATING,
    errno.EMFILE: {"open", "create", "sync_directory", "list_directory", "remove_tree"},
    errno.EROFS: _MODIFYING,
    errno.EIO: {*_MODIFYING, "read", "size", "status", "origin", "list_directory", "free_bytes"},
}
"""The calls that can return each errno. "create" is an `open` of a new file."""


@dataclass(frozen=True)
class Fault:
    """An error of one call or, if it is lasting, of all later calls that can return it."""

    code: int
    is_lasting: bool = False
    is_partial: bool = False
    """A failed write stores half of its bytes, and a failed sync all of them. Otherwise a failed write stores nothing,
    and a failed sync marks the dirty pages as clean without writing them, as Linux does.
    """
    evicts: bool = False
    """The pages that a failed sync dropped leave the page cache at once."""

    def __str__(self):
        traits = [name.removeprefix("is_") for name, value in vars(self).items() if value is True]
        return "-".join([errno.errorcode[self.code], *traits])

    def can_start_at(self, call):
        if self.evicts or self.is_partial:
            return call in _SYNCS or (self.is_partial and call == "write")
        return call in CALLS[self.code]


FAULTS = [
    *(Fault(code, is_lasting) for code in CALLS for is_lasting in (False, True)),
    *(Fault(code, is_partial=True) for code in (errno.ENOSPC, errno.EIO)),
    Fault(errno.ENOSPC, is_lasting=True, is_partial=True),
    *(Fault(errno.ENOSPC, is_lasting, evicts=True) for is_lasting in (False, True)),
    Fault(errno.EIO, is_lasting=True, evicts=True),
]


class FaultyDisk:
    """A `Disk` that passes calls to a `SimulatedDisk`, and fails those that `inject` selects."""

    def __init__(self, disk):
        self.disk = disk
        self.failed_calls = []
        """The name and path of each call that failed since `inject`."""
        self.bad_closes = 0
        """Closes of a handle that was not open. On a host, these can close another file."""
        self._fault = None
        self._skip = 0
        for call in CALLS[errno.EIO] - {"open", "create"}:
            setattr(self, call, partial(self._call, call))

    def __getattr__(self, name):
        return getattr(self.disk, name)

    def inject(self, fault, skip=0):
        """Start `fault` after `skip` more calls at which it could have started."""
        self._fault, self._skip, self.failed_calls = fault, skip, []

    def heal(self):
        self._fault = None

    def open(self, path, *, create=False):
        if self._fault is not None:
            self._fail_if_due("create" if create and path not in self.disk.tree else "open", path)
        return self.disk.open(path, create=create)

    def open_cached(self, path):
        if self._fault is not None and "open" in CALLS[self._fault.code]:
            return None  # the host's also leaves errors to `open`
        return self.disk.open_cached(path)

    def close(self, handle):
        self.bad_closes += handle not in self.disk.handles
        self.disk.close(handle)

    def write_durable(self, handle, buffers, position):
        self.write(handle, buffers, position)
        self.sync(handle)

    def _call(self, call, *arguments):
        if self._fault is not None:
            self._fail_if_due(call, *arguments)
        return getattr(self.disk, call)(*arguments)

    def _fail_if_due(self, call, target, *arguments):
        fault, disk = self._fault, self.disk
        if disk.off or not (call in CALLS[fault.code] if self.failed_calls else fault.can_start_at(call)):
            return
        if self._skip:
            self._skip -= 1
            return
        if not fault.is_lasting:
            self.heal()
        path = target if isinstance(target, str) else disk.handles[target].path
        self.failed_calls.append((call, path))
        if call == "write" and fault.is_partial:
            data = b"".join(arguments[0])
            disk.write(target, [data[: len(data) // 2]], arguments[1])
        elif call in _SYNCS and fault.is_partial:
            disk.sync(target)
        elif call in _SYNCS:
            disk.drop_dirty_pages(target)
            if fault.evicts:
                disk.evict(target, 0, 0)
        raise OSError(fault.code, os.strerror(fault.code), path)
