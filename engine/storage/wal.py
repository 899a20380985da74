"""The write-ahead log of a shard: a few pre-zeroed files that are filled in sequence and then recycled.

The flush in progress owns the active file: the loop calls `plan` and `complete`, or the flusher thread calls `write`.
The background thread calls `prepare`, and `recycle` once a checkpoint has synced the segments.

A cached write completes without a sync. Recovery stops at the first hole, so `sync` covers such writes before a durable
write completes, before the next file is begun, and before a checkpoint names their LSNs (ADR 70).
"""

import threading
from collections.abc import Callable, Collection
from functools import partial
from mmap import PAGESIZE

# A module, not names: its .pxd file binds the same names to C when compiled.
import engine.storage.wal_frame as wal_frame
from engine.storage import layout
from engine.storage.config import MIB, StorageConfig
from engine.storage.disk import Buffer, Disk, error_of
from engine.storage.error_policy import Cause, cause_of
from engine.storage.errors import StorageFull
from engine.storage.reserve import without_reserve
from engine.storage.wal_frame import (
    FILE_HEADER_BYTES,
    FRAME_HEADER_BYTES,
    Entry,
    FileHeader,
    encode_file_header,
    lsn_of,
)

UNSYNCED_BYTES_MAX = 8 * MIB
"""Cached writes stay in memory until they are synced. A write that would exceed this syncs them."""
_ZEROS = bytes(MIB)
_PAGE_BYTES = PAGESIZE  # a C number when compiled


class WalFile:
    """A write-ahead file. `end` is the position after its last frame, or 0 if it is unused."""

    __slots__ = ("end", "handle", "path", "sequence", "size")

    def __init__(self, path: str, handle: int, size: int) -> None:
        self.path = path
        self.handle = handle
        self.size = size
        self.sequence = 0
        self.end = 0


class WalWrite:
    """The bytes to write at `position` of the active file. Its frames then end at `end`, before any padding."""

    __slots__ = ("buffers", "end", "failed_syncs", "handle", "is_cached", "lsn", "position")

    def __init__(self, file: WalFile, buffers: list[Buffer], end: int, failed_syncs: int) -> None:
        self.handle = file.handle
        self.buffers = buffers
        self.position = file.end
        self.end = end
        self.lsn = lsn_of(file.sequence, end)
        self.is_cached = False
        """Whether it completes without a sync. It then has one buffer, which it owns."""
        self.failed_syncs = failed_syncs
        """How many syncs had failed before it began. Any later one may have dropped its pages."""


class Wal:
    """The write-ahead log writer. `lsn` is the log sequence number of the next frame."""

    __slots__ = (
        "_active",
        "_closed",
        "_config",
        "_directory",
        "_disk",
        "_failed_syncs",
        "_lock",
        "_next_file",
        "_next_sequence",
        "_previous",
        "_spare_failed",
        "_spares",
        "_syncing",
        "_unsynced",
        "_used",
        "failed_below",
        "is_bypassed",
        "lsn",
        "rotations",
    )

    def __init__(self, disk: Disk, directory: str, config: StorageConfig, next_sequence: int) -> None:
        self._disk = disk
        self._directory = directory
        self._config = config
        self._lock = threading.Condition()
        self._active: WalFile | None = None
        self._used: list[WalFile] = []
        self._spares: list[WalFile] = []
        self._spare_failed = False
        """Set when a spare file could not be created; cleared by the next checkpoint."""
        self._closed: dict[str, range] = {}
        """The LSNs in each file that is out of use but not yet removed, by path."""
        self._unsynced: list[WalWrite] = []
        """The completed cached writes, all to one file. The flush in progress appends, and a sync removes."""
        self._syncing = threading.Lock()
        """Held to sync them, because only one of two concurrent syncs would get the error."""
        self._failed_syncs = 0
        self.failed_below = 0
        """Frames of failed writes, which may have reached the disk, are below this LSN. Later frames are not."""
        self.is_bypassed = False
        """Whether records are synced in their segments instead, so that further failed logs pin no more files."""
        self._next_sequence = next_sequence
        self._next_file = next_sequence
        self._previous = (0, 0)
        self.lsn = lsn_of(next_sequence, 0)
        self.rotations = 0

    @property
    def needs_checkpoint(self) -> bool:
        """Whether there are full files that a checkpoint would allow to be recycled."""
        return bool(self._used)

    @property
    def size_bytes(self) -> int:
        """The total size of the active, full and spare files, excluding those left on disk for failed logs."""
        return sum(file.size for file in (*self._used, *self._spares, self._active) if file)

    def find_file(self, matches: Callable[[str, int], bool]) -> str | None:
        """Return the path of an open file for which `matches(path, handle)` is true, or None.

        Also return None while another thread holds the lock, since the event loop must not wait.
        """
        if not self._lock.acquire(blocking=False):
            return None
        try:
            files = [*([self._active] if self._active else []), *self._used, *self._spares]
            return next((file.path for file in files if matches(file.path, file.handle)), None)
        finally:
            self._lock.release()

    def create_first(self) -> None:
        """Create the first, small file ahead of the first write."""
        spare = self._create(self._disk, self._config.wal_first_file_bytes)
        with self._lock:
            self._spares.append(spare)

    def needs_spare(self) -> bool:
        return (
            not self._spares
            and self._active is not None
            and not self._spare_failed
            and self._file_count() < self._config.wal_files_max
        )

    def prepare(self) -> None:
        """Create a zeroed spare file in advance. Background thread only. Raises `OSError`."""
        if not self.needs_spare():
            return
        try:
            file = self._create(without_reserve(self._disk), self._config.wal_file_bytes)
        except OSError as error:
            self._spare_failed = True
            if cause_of(error) is not Cause.NO_SPACE:
                raise
            return
        with self._lock:
            self._spares.append(file)
            self._lock.notify_all()

    def has_room(self, entries: list[Entry]) -> bool:
        """Return whether the entries' frames fit the active file or a spare one."""
        total, active = FILE_HEADER_BYTES + _bytes_of(entries), self._active
        if active is not None and active.end + total <= active.size:
            return True
        with self._lock:
            return any(total <= spare.size for spare in self._spares)

    def _file_count(self) -> int:
        return len(self._used) + len(self._spares) + (self._active is not None)

    def _can_rotate(self) -> bool:
        return bool(self._spares) or self._file_count() < self._config.wal_files_max

    def _create(self, disk: Disk, size: int) -> WalFile:
        with self._lock:
            number = self._next_file
            self._next_file += 1
        path = f"{self._directory}/{layout.numbered(number, 'wal')}"
        handle = disk.open(path, create=True)
        try:
            for position in range(0, size, len(_ZEROS)):
                disk.write(handle, [_ZEROS[: size - position]], position)
            disk.write_back(handle, 0, size)
            disk.sync(handle)
            # The zeros left large folios, of which each small write would dirty a whole one.
            disk.evict(handle, 0, 0)
            disk.sync_directory(self._directory)
        except OSError:
            disk.close(handle)
            if error_of(partial(disk.unlink, path)) is not None:
                self._closed[path] = range(0)
            raise
        return WalFile(path, handle, size)

    def write(self, entries: list[Entry], *, use_reserve: bool = False, may_cache: bool = False) -> int:
        """Write the entries, durably unless `may_cache` is set, and return the LSN after them. Flusher thread only.

        If there is no space for a full-size file, a minimal one is created, from the reserve if `use_reserve`
        is set. A failed write is retried once under a new sequence number, which invalidates whatever it
        left. Raises `OSError` if the retry fails, or `StorageFull` if no file becomes free in time.
        """
        try:
            return self._write(entries, use_reserve=use_reserve, may_cache=may_cache)
        except OSError:
            return self._write(entries, use_reserve=use_reserve, may_cache=may_cache)

    def _write(self, entries: list[Entry], *, use_reserve: bool, may_cache: bool) -> int:
        write = self.plan(entries, may_cache)
        if write is None:
            self._rotate(_bytes_of(entries), use_reserve=use_reserve)
            write = self.plan(entries, may_cache)
            assert write is not None
        try:
            self.perform(write)
        except OSError:
            self.abandon()
            raise
        return self.complete(write)

    def plan(self, entries: list[Entry], may_cache: bool) -> WalWrite | None:  # noqa: FBT001  # C has no keyword-only arguments
        """Return the write of the entries' frames, or None if they need another file. Then `complete` or `abandon` it."""
        file = self._active
        if file is None:
            return None
        position = file.end
        end = (position or FILE_HEADER_BYTES) + _bytes_of(entries)
        if end > file.size:
            return None
        buffers: list[Buffer] = []
        if not position:
            buffers.append(encode_file_header(FileHeader(file.sequence, *self._previous)))
        for log_id, segment_base, at, base_offset, payload in entries:
            buffers.append(
                wal_frame.encode_frame_header(file.sequence, log_id, segment_base, at, base_offset, payload)
            )
            buffers.append(payload)
        padding = -end % _PAGE_BYTES
        if end + padding - position >= _PAGE_BYTES:
            # The write enters a new page. Unless it covers all of it, the kernel first reads an evicted page from the disk.
            buffers.append(_ZEROS[: min(padding, file.size - end)])
        write = WalWrite(file, buffers, end, self._failed_syncs)
        if may_cache and self._can_cache(write):
            write.is_cached, write.buffers = True, [b"".join(buffers)]
        return write

    def _can_cache(self, write: WalWrite) -> bool:
        oldest = self._oldest_unsynced() or write
        # Only a durable header invalidates the previous file's failed write, and a recycled file's old frames.
        return (
            write.position > 0
            and oldest.failed_syncs == self._failed_syncs
            and write.end - oldest.position <= UNSYNCED_BYTES_MAX
        )

    def _oldest_unsynced(self) -> WalWrite | None:
        first = self._unsynced[:1]  # a sync may empty the list at any time
        return first[0] if first else None

    def is_synced(self, lsn: int) -> bool:
        """Return whether the completed writes up to `lsn` survive a power cut."""
        oldest = self._oldest_unsynced()
        return oldest is None or lsn < oldest.lsn

    def needs_full_sync(self, write: WalWrite) -> bool:
        """Return whether the planned write must sync cached writes too, which only `perform` does."""
        return not write.is_cached and bool(self._unsynced)

    def perform(self, write: WalWrite) -> None:
        """Make the planned write. Flusher thread only. Raises `OSError`."""
        if write.is_cached:
            self._disk.write(write.handle, write.buffers, write.position)
        elif self.needs_full_sync(write):  # `write_durable` syncs only its own range
            with self._syncing:
                self._disk.write(write.handle, write.buffers, write.position)
                self._sync_file(write.handle)
        else:
            self._disk.write_durable(write.handle, write.buffers, write.position)

    def complete(self, write: WalWrite) -> int:
        """Record that the planned write succeeded, and return the LSN after it."""
        assert self._active is not None
        if write.is_cached:
            oldest = self._oldest_unsynced() or write
            assert oldest.handle == write.handle, "unsynced frames are in one file"
            self._unsynced.append(write)
        self._active.end = write.end
        self.lsn = write.lsn
        return self.lsn

    def sync(self) -> None:
        """Make every completed write durable. Any thread but the loop's. Raises `OSError`, and can then be repeated."""
        with self._syncing:
            if self._unsynced:
                self._sync_file(self._unsynced[0].handle)

    def _sync_file(self, handle: int) -> None:
        writes = self._unsynced[:]
        dropped = [write for write in writes if write.failed_syncs != self._failed_syncs]
        if dropped:
            # In place, because truncations invalidate frames by LSN. The padding would overwrite later frames.
            frames = [write.buffers[0][: write.end - write.position] for write in dropped]
            self._disk.write(handle, frames, dropped[0].position)
        try:
            self._disk.sync(handle)
        except OSError:
            self._failed_syncs += 1
            raise
        del self._unsynced[: len(writes)]

    def abandon(self) -> None:
        """Seal the active file after the planned write failed, because a part of it may be on the disk."""
        self.failed_below = lsn_of(self._next_sequence, 0)
        self._seal()

    def _seal(self) -> None:
        with self._lock:
            old = self._active
            if old is not None:
                self._previous = (old.end, old.sequence)
                self._used.append(old)
                self._active = None
                self.rotations += 1

    def _rotate(self, total: int, *, use_reserve: bool) -> None:
        self._seal()
        self.sync()
        file = self._take_spare(total + FILE_HEADER_BYTES, use_reserve=use_reserve)
        with self._lock:
            file.sequence = self._next_sequence
            file.end = 0
            self._next_sequence += 1
            self._active = file

    def _take_spare(self, min_bytes: int, *, use_reserve: bool) -> WalFile:
        with self._lock:
            for _ in range(2):
                for at, spare in enumerate(self._spares):
                    if spare.size >= min_bytes:
                        return self._spares.pop(at)
                if self._file_count() < self._config.wal_files_max:
                    break
                # A file whose first write failed needs no checkpoint, which is probably failing too.
                for at, used in enumerate(self._used):
                    if not used.end and used.size >= min_bytes:
                        return self._used.pop(at)
                timeout_ms = self._config.wal_space_timeout_ms
                if not self._lock.wait_for(self._can_rotate, timeout_ms / 1000):
                    raise StorageFull(f"no write-ahead log file became free within {timeout_ms} ms")
        try:
            return self._create(without_reserve(self._disk), max(min_bytes, self._config.wal_file_bytes))
        except OSError as error:
            if cause_of(error) is not Cause.NO_SPACE:
                raise
            disk = self._disk if use_reserve else without_reserve(self._disk)
            return self._create(disk, max(min_bytes, self._config.wal_first_file_bytes))

    def recycle(self, lsn: int, pinned: Collection[range] = ()) -> None:
        """Turn full files whose frames are all below `lsn` into spares, or remove them. Background thread only.

        Files with `pinned` LSNs stay on disk, because a log that could not be synced needs them. Raises `OSError`.
        """
        config, handles = self._config, []
        with self._lock:
            keep = []
            for file in self._used:
                lsns = range(lsn_of(file.sequence, 0), lsn_of(file.sequence, file.end))
                is_surplus = file.size < config.wal_file_bytes or len(self._spares) >= config.wal_files_max
                # Recovery expects the file with the floor. A later one whose first write failed has no frames.
                if lsns.stop == lsn or (file.end and lsns.stop > lsn):
                    keep.append(file)
                elif is_surplus or _overlaps(lsns, pinned):
                    self._closed[file.path] = lsns
                    handles.append(file.handle)
                else:
                    self._spares.append(file)
            self._used = keep
            self._spare_failed = False
            self._lock.notify_all()
        for handle in handles:
            self._disk.close(handle)
        closed = self._closed.copy()
        unpinned = [path for path, lsns in closed.items() if not _overlaps(lsns, pinned)]
        self.is_bypassed = len(closed) - len(unpinned) >= config.wal_pinned_files_max
        for path in unpinned:
            self._disk.unlink(path)
            del self._closed[path]

    def close(self) -> None:
        """Close the files; they stay on disk."""
        with self._lock:
            for file in [*self._used, *self._spares, *([self._active] if self._active else [])]:
                self._disk.close(file.handle)
            self._used, self._spares, self._active = [], [], None


def _overlaps(lsns: range, others: Collection[range]) -> bool:
    return any(max(lsns.start, other.start) < min(lsns.stop, other.stop) for other in others)


def _bytes_of(entries: list[Entry]) -> int:
    total = FRAME_HEADER_BYTES * len(entries)
    for entry in entries:
        total += len(entry[4])
    return total
