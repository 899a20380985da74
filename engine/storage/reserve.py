"""A reserve file that is shrunk to make space for the broker's own writes when the disk is full.

Clients' records are rejected below `storage_min_free_bytes`, but another process can still fill the disk. An
essential write (the controller's log, group offsets, checkpoints, deletions, configuration) that finds no
space then shrinks the file `reserve` and is retried. Clients' new records never use it. It is refilled once there
is space.

Offsets, transactions and the acknowledged records of the logs' tails may use only half of it. The rest is for
recovery, and for the controller and checkpoints, which an operator needs to delete topics or change settings.
"""

import os
import threading
from collections.abc import Callable, Sequence

from engine.model.topic_name import INTERNAL_TOPICS
from engine.storage.config import MIB
from engine.storage.disk import Buffer, Disk
from engine.storage.error_policy import Cause, cause_of

RESERVE_BYTES = 32 * MIB
_STEP_BYTES = 2 * MIB

PROTECTED_FROM_CLIENTS = 1.0
PROTECTED_FROM_GROUPS = 0.5
"""The share of the reserve that clients' records and coordinators' records, respectively, may not use."""


def protected_share(topic: str) -> float:
    """The share of the reserve that records of `topic` may not use: all for clients', none for the controller's."""
    if topic in INTERNAL_TOPICS:
        return PROTECTED_FROM_GROUPS
    return (
        0.0 if "/" in topic else PROTECTED_FROM_CLIENTS
    )  # only the broker's own logs have another namespace


class ReservedDisk:
    """A `Disk` whose writes may use the reserve. Any thread."""

    def __init__(self, disk: Disk, path: str, size: int = RESERVE_BYTES) -> None:
        """`path` is the reserve file and `size` its full size in bytes. Nothing is written until `fill`."""
        self.plain = disk
        """The underlying disk, which does not use the reserve."""
        self._path = path
        self._size = size
        self._lock = threading.Lock()
        self._held: int | None = None
        self.close = disk.close
        self.size = disk.size
        self.status = disk.status
        self.origin = disk.origin
        self.symlink = disk.symlink
        self.read = disk.read
        self.open_cached = disk.open_cached
        self.read_cached = disk.read_cached
        self.is_cached = disk.is_cached
        self.plain_write = disk.plain_write
        self.sync = disk.sync
        self.write_back = disk.write_back
        self.begin_syncs = disk.begin_syncs
        self.evict = disk.evict
        self.sync_directory = disk.sync_directory
        self.list_directory = disk.list_directory
        self.unlink = disk.unlink
        self.remove_tree = disk.remove_tree
        self.remove_empty_directory = disk.remove_empty_directory
        self.free_bytes = disk.free_bytes
        self.lock = disk.lock
        self.is_read_only = disk.is_read_only
        self.restrict = disk.restrict

    def open(self, path: str, *, create: bool = False) -> int:
        return self._retry_with_reserve(lambda: self.plain.open(path, create=create))

    def write(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        self.write_protecting(0.0, handle, buffers, position)

    def write_protecting(
        self, protected: float, handle: int, buffers: Sequence[Buffer], position: int
    ) -> None:
        """Write the buffers, leaving the share `protected` of the reserve unused."""
        self._retry_with_reserve(lambda: self.plain.write(handle, buffers, position), protected)

    def write_durable(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        self._retry_with_reserve(lambda: self.plain.write_durable(handle, buffers, position))

    def truncate(self, handle: int, size: int) -> None:
        self._retry_with_reserve(lambda: self.plain.truncate(handle, size))

    def make_directory(self, path: str) -> None:
        self._retry_with_reserve(lambda: self.plain.make_directory(path))

    def rename(self, old: str, new: str) -> None:
        self._retry_with_reserve(lambda: self.plain.rename(old, new))

    # The reserve.

    @property
    def is_filled(self) -> bool:
        """Whether the reserve is known to have its full size. Never blocks."""
        return self._held == self._size

    @property
    def missing_bytes(self) -> int:
        """How much smaller the reserve is than it should be."""
        with self._lock:
            return self._size - self._held_bytes()

    def fill(self) -> None:
        """Fill the reserve as far as there is space. Slow: not on the loop thread."""
        block = os.urandom(MIB)  # zeros would take no space on a compressing file system
        with self._lock:
            position = self._held_bytes()
            handle = self.plain.open(self._path, create=True)
            try:
                while position < self._size:
                    part = block[: self._size - position]
                    self.plain.write(handle, [part], position)
                    position += len(part)
                    self._held = position
            except OSError as error:
                self.plain.truncate(handle, position)
                if cause_of(error) is not Cause.NO_SPACE:
                    raise
            finally:
                self.plain.close(handle)

    def _retry_with_reserve[T](self, work: Callable[[], T], protected: float = 0.0) -> T:
        while True:
            try:
                return work()
            except OSError as error:
                if cause_of(error) is not Cause.NO_SPACE or not self._shrink(protected):
                    raise

    def _shrink(self, protected: float) -> bool:
        """Shrink the reserve by one step. Return False if only the share `protected` is left."""
        with self._lock:
            held, floor = self._held_bytes(), int(self._size * protected)
            if held <= floor:
                return False
            left = max(held - _STEP_BYTES, floor)
            try:
                handle = self.plain.open(self._path)
            except FileNotFoundError:
                self._held = 0
                return False
            try:
                self.plain.truncate(handle, left)
            finally:
                self.plain.close(handle)
            self._held = left
            return True

    def _held_bytes(self) -> int:
        """Return the reserve's size, which is read from the file only once."""
        if self._held is None:
            try:
                handle = self.plain.open(self._path)
            except FileNotFoundError:
                self._held = 0
            else:
                self._held = min(self.plain.size(handle), self._size)
                self.plain.close(handle)
        return self._held


def without_reserve(disk: Disk) -> Disk:
    """Return a view of `disk` whose writes do not use the reserve."""
    return disk.plain if isinstance(disk, ReservedDisk) else disk
