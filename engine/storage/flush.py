"""One group commit that may write segments, create files and handle errors.

Each chunk is written as its `WritePath` says, and then all become durable together: the frames in one durable
write, and the direct chunks by syncs of their segments. All these syncs run concurrently, because the file system
merges them into one journal commit.

It runs on the flusher thread. Write caching skips the sync of the frames. A durable write, such as a Raft mark or an
offset commit, must not outlive the cached records before it, so its flush first gives the held chunks their frames.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import PurePosixPath

from engine.base.errors import invariant
from engine.storage.chunk import Chunk, FlushedLog
from engine.storage.config import StorageConfig
from engine.storage.disk import Disk, Syncs, error_of
from engine.storage.error_policy import Cause, cannot_grow, cause_of, write_error
from engine.storage.errors import StorageError, StorageFull, StorageSuspended
from engine.storage.held_chunks import Held, HeldChunks
from engine.storage.key_value import Put
from engine.storage.open_files import OpenFile, OpenFiles
from engine.storage.reserve import PROTECTED_FROM_CLIENTS, ReservedDisk, protected_share
from engine.storage.segment import Segment
from engine.storage.wal import Wal
from engine.storage.wal_frame import Entry
from engine.storage.write_path import DIRECT, HELD, TAIL

_PARALLEL_FROM = 16
_DIRECTORY_THREADS = 8
_UNSYNCED_MAX = 64
"""The most direct chunks that wait for their syncs. Each holds a descriptor."""


class FlushResult:
    """The result of one flush, which is delivered to the event loop."""

    __slots__ = (
        "done",
        "failures",
        "framed",
        "lsn",
        "may_cache",
        "put_error",
        "puts",
        "size",
        "took_s",
        "waited_s",
    )

    def __init__(self, puts: list[Put], waited_s: float) -> None:
        self.done: list[Chunk] = []
        self.failures: list[tuple[FlushedLog, StorageError]] = []
        self.framed: dict[FlushedLog, tuple[Held, ...]] | None = None
        """The held chunks that now have durable frames. The loop releases them, once it knows `lsn`."""
        self.lsn = 0
        self.size = 0
        self.puts = puts
        self.may_cache = not puts
        """Whether the frames may be left unsynced."""
        self.put_error: StorageError | None = None
        self.waited_s = waited_s
        """An upper bound on how long the flushed data waited for the flush to start."""
        self.took_s = 0.0


class Flush:
    """A single flush. Call `run` once."""

    __slots__ = (
        "_blocked",
        "_config",
        "_created",
        "_disk",
        "_done",
        "_failures",
        "_files",
        "_framed",
        "_held",
        "_logged",
        "_lost",
        "_plain_disk",
        "_segment_markers",
        "_unsynced",
        "_wal",
    )

    def __init__(
        self,
        disk: Disk,
        wal: Wal,
        files: OpenFiles,
        held: HeldChunks,
        config: StorageConfig,
        blocked: set[FlushedLog],
    ) -> None:
        """`blocked` holds the logs whose chunks are dropped because of an earlier failure. Logs that fail now
        are added.
        """
        self._disk = disk
        self._plain_disk = disk.plain if isinstance(disk, ReservedDisk) else disk
        self._wal = wal
        self._files = files
        self._held = held
        self._config = config
        self._blocked = blocked
        self._done: list[Chunk] = []
        self._failures: list[tuple[FlushedLog, StorageError]] = []
        self._framed: dict[FlushedLog, tuple[Held, ...]] = {}
        """The held chunks whose frames this flush has written."""
        self._logged: list[Chunk] = []
        """The chunks for the write-ahead log."""
        self._segment_markers: list[Entry] = []
        """Empty frames for new segments that bypass the write-ahead log, so that recovery notices if their
        files disappear.
        """
        self._created: dict[FlushedLog, Segment] = {}
        """Segments whose names are not durable yet."""
        self._lost: set[FlushedLog] = set()
        """Logs whose new segments might not be found after a power cut."""
        self._unsynced: dict[FlushedLog, tuple[Chunk, OpenFile]] = {}
        """Direct chunks that are written but not yet synced, at most one per log."""

    def run(self, result: FlushResult) -> None:
        """Make the chunks and puts of `result` durable, and record in it which of them failed."""
        began = time.perf_counter()
        chunks, puts = result.done, result.puts
        if not result.may_cache and self._held.by_log:
            self._frame_held()
        for chunk in chunks:
            invariant(result.may_cache or chunk.path is not HELD, "a durable flush holds no chunk")
            self._write(chunk)
        if self._created:
            self._sync_created()
        syncs = self._begin_syncs() if self._unsynced else None
        if self._logged or self._segment_markers or puts:
            result.put_error = self._log_entries(result)
        if syncs is not None:
            self._synced(syncs)
        if self._lost:
            self._done = [chunk for chunk in self._done if chunk.log not in self._lost]
        result.done = _in_order(chunks, self._done)
        result.failures = self._failures
        result.lsn = self._wal.lsn
        if self._framed and self._wal.is_synced(result.lsn):
            result.framed = self._framed
        result.took_s += time.perf_counter() - began

    # --- writing

    def _frame_held(self) -> None:
        """Turn held chunks into cached frames, which one sync covers. Sync the segments of those that get none."""
        held = {log: chunks for log, chunks in self._held.by_log.copy().items() if log.error is None}
        entries = [each.entry for chunks in held.values() for each in chunks]
        # A new file would take long to create, and on a full disk the attempt would seal the active one.
        if entries and self._wal.has_room(entries):
            with suppress(OSError, StorageFull):
                self._wal.write(entries, may_cache=True)
                self._framed = held
        for log in list(self._held.by_log):
            log.is_busy = False  # or each durable write would follow more held chunks
        self._sync_held()

    def _write(self, chunk: Chunk) -> None:
        log, segment = chunk.log, chunk.segment
        if log in self._unsynced or len(self._unsynced) >= _UNSYNCED_MAX:
            # Later batches of a log must not survive a power cut without the earlier ones.
            self._synced(self._begin_syncs())
        earlier = self._created.get(log)
        if earlier is not None and earlier is not segment:
            # A segment must not survive a power cut without its predecessor.
            self._sync_created()
        if chunk.path is HELD and self._held.size + chunk.size > self._config.held_bytes_max:
            self._sync_held()
        if log in self._blocked:
            return
        if chunk.path is TAIL:
            self._logged.append(chunk)
            return
        try:
            if not chunk.cached:
                self._wal.sync()  # its pages may reach the disk at any time, so the cached records go first
            file = self._write_segment(chunk)
        except OSError as error:
            self._fail(log, error)
            return
        if not segment.on_disk:
            self._created[log] = segment
            if chunk.path is DIRECT:
                self._segment_markers.append(
                    (log.log_id, segment.base_offset, chunk.position, chunk.base_offset, b"")
                )
        if chunk.path is DIRECT:
            self._unsynced[log] = (chunk, file)
        elif chunk.path is HELD:
            self._held.add(chunk)
            self._done.append(chunk)
        else:
            self._logged.append(chunk)

    def _write_segment(self, chunk: Chunk) -> OpenFile:
        log, segment = chunk.log, chunk.segment
        log.tail.write()
        file = self._files.get(segment.path, create=not segment.on_disk)
        disk = self._disk
        try:
            self._plain_disk.write(file.fd, chunk.buffers, chunk.position)
        except OSError as error:
            if cause_of(error) is not Cause.NO_SPACE or not isinstance(disk, ReservedDisk):
                raise
            disk.write_protecting(
                protected_share(log.partition.topic), file.fd, chunk.buffers, chunk.position
            )
        return file

    # --- syncing

    def _log_entries(self, result: FlushResult) -> StorageError | None:
        """Write the frames and puts to the write-ahead log. Return the error for the puts, or None."""
        puts, put_error = result.puts, self._unsynced_predecessor(result.puts)
        if put_error is not None:
            puts = []
        logged = [chunk for chunk in self._logged if chunk.log not in self._lost]
        entries = [chunk.entry() for chunk in logged] + self._segment_markers
        if puts:
            entries += [put.entry for put in puts]
        if not entries:
            return put_error
        try:
            self._wal.write(entries, may_cache=result.may_cache)
        except (OSError, StorageFull) as error:
            return self._log_own_entries(logged, puts, error) or put_error
        self._done += logged
        return put_error

    def _unsynced_predecessor(self, puts: list[Put]) -> StorageError | None:
        """Return the error for the puts if one of them follows held chunks of its log that could not be synced."""
        for log in self._unframed():
            if any(put.log_id == log.log_id for put in puts):
                return StorageSuspended(f"the write-cached records of {log.partition} cannot be synced")
        return None

    def _log_own_entries(
        self, logged: list[Chunk], puts: list[Put], error: OSError | StorageFull
    ) -> StorageError | None:
        """Handle a failed frame write: fail clients' logs and, if the disk is full, retry the broker's own
        frames in the reserve.
        """
        own: list[Chunk] = []
        for chunk in logged:
            if cannot_grow(error) and protected_share(chunk.log.partition.topic) < PROTECTED_FROM_CLIENTS:
                own.append(chunk)
            else:
                self._fail(chunk.log, error)
        if cannot_grow(error) and (own or puts):
            entries = [chunk.entry() for chunk in own] + [put.entry for put in puts]
            try:
                self._wal.write(entries, use_reserve=True)
            except (OSError, StorageFull) as again:
                error = again
            else:
                self._done += own
                return None
        for chunk in own:
            self._fail(chunk.log, error)
        return write_error("key-value records were not written", error)

    def _unframed(self) -> list[FlushedLog]:
        return [log for log in list(self._held.by_log) if log not in self._framed]

    def _sync_held(self) -> None:
        for log, error in self._held.sync(self._unframed()):
            self._fail(log, error)

    def _begin_syncs(self) -> Syncs:
        disk = self._disk
        return disk.begin_syncs(
            [partial(log.syncs.run, disk.sync, file.fd) for log, (_, file) in self._unsynced.items()]
        )

    def _synced(self, syncs: Syncs) -> None:
        """Wait for the syncs of direct chunks, and record each as done or failed."""
        for (chunk, _), error in zip(self._unsynced.values(), syncs(), strict=True):
            if error is None:
                self._done.append(chunk)
            else:
                self._fail(chunk.log, error)
        self._unsynced = {}

    def _sync_created(self) -> None:
        """Sync the directories of new segments, each once, and fail the logs for which that fails."""
        created, self._created = self._created, {}
        needed = {log: _directories(log) for log in created}
        paths = list(dict.fromkeys(path for directories in needed.values() for path in directories))
        if len(paths) < _PARALLEL_FROM:
            errors = dict(zip(paths, map(self._sync_directory, paths), strict=True))
        else:
            # Thousands of partitions may be created at once, and the file system merges concurrent syncs.
            with ThreadPoolExecutor(_DIRECTORY_THREADS, "storage-directories") as pool:
                errors = dict(zip(paths, pool.map(self._sync_directory, paths), strict=True))
        for log, directories in needed.items():
            error = next((errors[path] for path in directories if errors[path] is not None), None)
            if error is None:
                log.directory_synced = True
            else:
                self._lost.add(log)
                self._fail(log, error)
            created[log].on_disk = error is None

    def _sync_directory(self, path: str) -> OSError | None:
        return error_of(partial(self._disk.sync_directory, path))

    def _fail(self, log: FlushedLog, error: OSError | StorageFull) -> None:
        if log not in self._blocked:
            self._blocked.add(log)
            self._failures.append((log, write_error(log.partition, error)))


def _directories(log: FlushedLog) -> list[str]:
    """Return the directories to sync for a new segment: the log's own and, the first time, its parents."""
    if log.directory_synced:
        return [log.directory]
    partition = PurePosixPath(log.directory)
    return [log.directory, *map(str, list(partition.parents)[:3])]


def _in_order(chunks: list[Chunk], done: list[Chunk]) -> list[Chunk]:
    """Return `done` in append order, omitting each log's chunks after its first failed one."""
    if len(done) == len(chunks):
        return chunks
    succeeded = set(map(id, done))
    broken: set[FlushedLog] = set()
    kept = []
    for chunk in chunks:
        if id(chunk) not in succeeded:
            broken.add(chunk.log)
        elif chunk.log not in broken:
            kept.append(chunk)
    return kept
