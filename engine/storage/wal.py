"""The write-ahead log of a shard: a few pre-zeroed files that are filled in sequence and then recycled.

The flusher thread calls `write`, and a background thread calls `prepare`. The event loop calls `recycle` once
a checkpoint has synced the segments, so that a file's frames are no longer needed.
"""

import threading
from collections.abc import Callable
from mmap import PAGESIZE

from engine.storage import layout
from engine.storage.config import MIB, StorageConfig
from engine.storage.disk import Buffer, Disk
from engine.storage.errors import StorageFull
from engine.storage.reserve import NO_SPACE, without_reserve
from engine.storage.wal_frame import (
    FILE_HEADER_BYTES,
    FRAME_HEADER_BYTES,
    FileHeader,
    encode_file_header,
    encode_frame_header,
    lsn_of,
)

_ZEROS = bytes(MIB)

Entry = tuple[int, int, int, int, Buffer]
"""The content of a frame: log id, segment base offset, position in the segment, base offset and payload."""


class WalFile:
    """A write-ahead file. `end` is the position after its last frame, or 0 if it is unused."""

    __slots__ = ("end", "handle", "path", "sequence", "size")

    def __init__(self, path: str, handle: int, size: int) -> None:
        self.path = path
        self.handle = handle
        self.size = size
        self.sequence = 0
        self.end = 0


class Wal:
    """The write-ahead log writer. `lsn` is the log sequence number of the next frame."""

    __slots__ = (
        "_active",
        "_config",
        "_directory",
        "_disk",
        "_lock",
        "_next_file",
        "_next_sequence",
        "_no_space_for_spare",
        "_previous",
        "_spares",
        "_used",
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
        self._no_space_for_spare = False
        """Set when there is no space for another full-size file; cleared by the next checkpoint."""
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
        # Like `needs_spare`, this runs on the event loop, so it avoids the lock that threads hold during I/O.
        return sum(file.size for file in (*self._used, *self._spares, self._active) if file)

    def find_file(self, matches: Callable[[str, int], bool]) -> str | None:
        """Return the path of an open file for which `matches(path, handle)` is true, or None.

        Also return None while another thread holds the lock, since deleting a large file takes long.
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
            and not self._no_space_for_spare
            and self._file_count() < self._config.wal_files_max
        )

    def prepare(self) -> None:
        """Create a zeroed spare file in advance. Background thread only. Raises `OSError`."""
        if not self.needs_spare():
            return
        try:
            file = self._create(without_reserve(self._disk), self._config.wal_file_bytes)
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
            self._no_space_for_spare = True
            return
        with self._lock:
            self._spares.append(file)
            self._lock.notify_all()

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
            disk.sync_directory(self._directory)
        except OSError:
            disk.close(handle)
            disk.unlink(path)
            raise
        return WalFile(path, handle, size)

    def write(self, entries: list[Entry], *, use_reserve: bool = False) -> int:
        """Write the entries durably with one system call, and return the LSN after them. Flusher thread only.

        If there is no space for a full-size file, a minimal one is created, from the reserve if `use_reserve`
        is set. A failed write is retried once in a fresh file, because a file cannot be trusted after a
        failed sync. Raises `OSError` if the retry fails, or `StorageFull` if no file becomes free in time.
        """
        try:
            return self._write(entries, use_reserve)
        except OSError:
            self._rotate(_bytes_of(entries), use_reserve=use_reserve)
            return self._write(entries, use_reserve)

    def _write(self, entries: list[Entry], use_reserve: bool) -> int:  # noqa: FBT001  # a C method has no keyword-only arguments
        total = _bytes_of(entries)
        file = self._active
        if file is None or max(file.end, FILE_HEADER_BYTES) + total > file.size:
            file = self._rotate(total, use_reserve=use_reserve)
        buffers: list[Buffer] = []
        position = file.end
        if position == 0:
            previous_end, previous_sequence = self._previous
            buffers.append(encode_file_header(FileHeader(file.sequence, previous_end, previous_sequence)))
            total += FILE_HEADER_BYTES
        for log_id, segment_base, segment_position, base_offset, payload in entries:
            buffers.append(
                encode_frame_header(
                    file.sequence, log_id, segment_base, segment_position, base_offset, payload
                )
            )
            buffers.append(payload)
        padding = -(position + total) % PAGESIZE
        if total + padding >= PAGESIZE:
            # The write enters a new page. Unless it covers all of it, the kernel first reads an evicted page from the disk.
            buffers.append(_ZEROS[: min(padding, file.size - position - total)])
        self._disk.write_durable(file.handle, buffers, position)
        file.end = position + total
        self.lsn = lsn_of(file.sequence, file.end)
        return self.lsn

    def _rotate(self, total: int, *, use_reserve: bool) -> WalFile:
        min_bytes = total + FILE_HEADER_BYTES
        with self._lock:
            old = self._active
            if old is not None:
                self._previous = (old.end, old.sequence)
                self._used.append(old)
                self._active = None
                self.rotations += 1
        file = self._take_spare(min_bytes, use_reserve=use_reserve)
        with self._lock:
            file.sequence = self._next_sequence
            file.end = 0
            self._next_sequence += 1
            self._active = file
        return file

    def _take_spare(self, min_bytes: int, *, use_reserve: bool) -> WalFile:
        with self._lock:
            for _ in range(2):
                for at, spare in enumerate(self._spares):
                    if spare.size >= min_bytes:
                        return self._spares.pop(at)
                if self._file_count() < self._config.wal_files_max:
                    break
                timeout_ms = self._config.wal_space_timeout_ms
                if not self._lock.wait_for(self._can_rotate, timeout_ms / 1000):
                    raise StorageFull(f"no write-ahead log file became free within {timeout_ms} ms")
        try:
            return self._create(without_reserve(self._disk), max(min_bytes, self._config.wal_file_bytes))
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
            disk = self._disk if use_reserve else without_reserve(self._disk)
            return self._create(disk, max(min_bytes, self._config.wal_first_file_bytes))

    def recycle(self, lsn: int, *, pinned_from: int | None = None) -> None:
        """Turn full files whose frames are all below `lsn` into spares.

        Files with frames at or above `pinned_from` are closed and left on disk instead, because a failed log
        may need them at the next start.
        """
        with self._lock:
            keep = []
            for file in self._used:
                end = lsn_of(file.sequence, file.end)
                # Recovery expects the file with the floor. A later one whose first write failed has no frames.
                if end == lsn or (file.end and end > lsn):
                    keep.append(file)
                elif pinned_from is not None and file.end and end > pinned_from:
                    self._disk.close(file.handle)
                elif (
                    file.size < self._config.wal_file_bytes or len(self._spares) >= self._config.wal_files_max
                ):
                    self._disk.close(file.handle)
                    self._disk.unlink(file.path)
                else:
                    self._spares.append(file)
            self._used = keep
            self._no_space_for_spare = False
            self._lock.notify_all()

    def close(self) -> None:
        """Close the files; they stay on disk."""
        with self._lock:
            for file in [*self._used, *self._spares, *([self._active] if self._active else [])]:
                self._disk.close(file.handle)
            self._used, self._spares, self._active = [], [], None


def _bytes_of(entries: list[Entry]) -> int:
    total = FRAME_HEADER_BYTES * len(entries)
    for entry in entries:
        total += len(entry[4])
    return total
