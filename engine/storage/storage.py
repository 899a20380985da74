"""All logs of one shard: opens (and recovers) them, owns the write-ahead log, the flusher and the background threads.

Used on the shard's loop only. One process owns a data directory; see `directory_lock`.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from typing import cast

from engine.base.agenda import ChangeFeed
from engine.base.clock import Clock, stamp_ms
from engine.base.errors import invariant
from engine.base.intervals import until_turn_s
from engine.base.os_conditions import errno_name, report_cause
from engine.base.pace import paced
from engine.metrics.histogram import LatencyHistogram
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage import layout
from engine.storage.background import Background
from engine.storage.backlog import Backlog
from engine.storage.cached_sync import CachedSync
from engine.storage.checked_file import replace_file
from engine.storage.checkpoint import write_clean_marker
from engine.storage.checkpointer import Checkpointer
from engine.storage.config import StorageConfig
from engine.storage.context import StorageContext
from engine.storage.copy_detection import create_link
from engine.storage.directory_lock import DirectoryLock
from engine.storage.disk import Disk, HostDisk, error_of
from engine.storage.epochs import EpochCache
from engine.storage.errors import DiskFailure, StorageError, StorageFailed, StorageFull, SyncFailed
from engine.storage.file_watch import FileWatch, status_of
from engine.storage.flush import FlushResult
from engine.storage.flusher import Flusher
from engine.storage.housekeeping import STANDALONE, DeletionAuthority, Housekeeper, HousekeepingReport
from engine.storage.index_cache import SAVED_SEGMENT_BYTES_MIN, IndexCache
from engine.storage.key_value import KeyValueStore
from engine.storage.log import Log, LogContext, advance_logs, notify_owners
from engine.storage.log_faults import LogFaults
from engine.storage.log_lifecycle import Event, State
from engine.storage.log_tail import Tails
from engine.storage.lost_logs import LostLogs
from engine.storage.open_files import OpenFiles
from engine.storage.own_name import write_name
from engine.storage.recovery.apply import Recovered, Recovery
from engine.storage.recovery.plan import LogPlan
from engine.storage.recovery.scan import SegmentScanner
from engine.storage.removal import RemovalLimits
from engine.storage.scrubber import Scrubber
from engine.storage.segment import Segment
from engine.storage.segment_index import SegmentIndex
from engine.storage.set_aside import SetAside
from engine.storage.snapshot_writer import SnapshotWriter
from engine.storage.snapshots import Snapshot, install_snapshot, stage_snapshot, write_snapshot
from engine.storage.space import Space
from engine.storage.swaps import Swapper
from engine.storage.truncation import Truncator
from engine.storage.wal import Wal
from engine.storage.write_behind import WriteBehind

RELEASES_PER_ITERATION = 50
"""Deleted logs whose open files and indexes are released per event loop iteration."""
FAILURES_REPORTED_MAX = 8
"""Failed logs whose cause each poll reports. Thousands can fail for one reason."""
_SYNC_THREADS = 16
CHECKPOINT_ROWS_PER_DIRTY_LOG = 1_000
CHECKPOINT_BYTES = 64 << 20
CHECKPOINT_INTERVALS_MAX = 12
CHECKPOINT_SYNCS_PER_INTERVAL = 64
CHECKPOINT_BYTES_PER_SYNC = 32 << 10
CHECKPOINT_SYNC_INTERVALS_MAX = 3
"""These decide when a periodic checkpoint is due; see `Storage._is_checkpoint_due`."""
AGE_KEY = "age"
CRASHES_KEY = "crashes"
"""Keys in the checkpoint, which older releases preserve."""

logger = logging.getLogger(__name__)


class Storage:
    """The logs of one data directory. Create it with `open`."""

    def __init__(
        self,
        directory: str,
        config: StorageConfig,
        clock: Clock,
        loop: asyncio.AbstractEventLoop,
        disk: Disk,
        lock: DirectoryLock,
        files: OpenFiles,
        indexes: IndexCache,
        background: Background,
        recovered: Recovered,
        flusher: type[Flusher],
    ) -> None:
        self.disk = disk
        self.directory = directory
        self.wal = Wal(disk, f"{directory}/{layout.WAL_DIRECTORY}", config, recovered.next_sequence)
        self.tails = Tails(disk, files, config.tail_bytes_max)
        self.flusher = flusher(self.wal, self.tails, config, loop, self._flushed, self._flusher_crashed)
        self.context = StorageContext(
            directory=directory,
            config=config,
            clock=clock,
            loop=loop,
            disk=disk,
            files=files,
            indexes=indexes,
            flusher=self.flusher,
            background=background,
            flushed_lsn=self.wal.lsn,
        )
        self.changes: ChangeFeed[Log] = ChangeFeed()
        """Logs that were opened, written, rolled, shortened, configured, damaged or removed. Periodic jobs skip the others."""
        self._take_changed = self.changes.subscribe()
        self._grown = self.new_backlog()
        self._unsynced: dict[Log, None] = {}
        """Logs that may have records after their recovery point."""
        self.space = Space(self.context)
        self.logs: dict[int, Log] = {}
        """Every log by its id."""
        self.key_value = KeyValueStore(recovered.checkpoint.key_values, self.flusher)
        """The key-value store for Raft metadata."""
        self.checkpointer = Checkpointer(
            self.context, self.logs, self.wal, self.key_value, self._sync_failed, recovered.checkpoint
        )
        self.lost = LostLogs(self.checkpointer, self.flusher, recovered.tails)
        """Logs that lost durable records."""
        self.epoch_floors = self.checkpointer.epoch_floors
        """The leader epochs of unreplicated logs."""
        self._faults = LogFaults(self.context, self.checkpointer, self.wal, self.space)
        self.swapper = Swapper(self.context, self.checkpointer)
        self.truncator = Truncator(self.context, self.checkpointer, self._faults, self.swapper)
        self.scrubber = Scrubber(self.context, self.logs, self.checkpointer)
        files.readers.on_unreadable = lambda path: loop.call_soon_threadsafe(self.scrubber.check_file, path)
        self.set_aside = SetAside(self.context, self.move_log)
        """Logs that were moved out of the way because no partition claims them."""
        self.watch = FileWatch(
            self.context,
            self.logs,
            self.new_backlog(),
            self.wal,
            self.scrubber,
            on_log=self._log_missing,
            on_wal=self._wal_missing,
        )
        self.checkpointer.before_write = self._check_directory
        self.cached_sync = CachedSync(self.context, self._sync_failed)
        self._write_behind = WriteBehind(self.context, self.tails, self.new_backlog(), self._sync_failed)
        self._snapshots = SnapshotWriter(disk, background)
        self.start_moves = 0
        """How often the start offset of a log has changed."""
        self.log_context = LogContext(
            clock=clock,
            disk=disk,
            files=files,
            indexes=self.context.indexes,
            index_interval_bytes=config.index_interval_bytes,
            flusher=self.flusher,
            tails=self.tails,
            space=self.space,
            snapshots=self._snapshots,
            truncator=self.truncator,
            scrubber=self.scrubber,
            sync_cached=self.cached_sync.sync_now,
            start_moved=self._count_start_move,
            changed=self.changes.add,
        )
        self._authority: DeletionAuthority = STANDALONE
        """That of the latest housekeeping round, whose compactions may still run."""
        self.removal = RemovalLimits(
            self.context.clock, lambda log: self.full or self._authority.has_full_replica(log)
        )
        self._housekeeper = Housekeeper(
            self.context,
            self.logs,
            self.changes,
            self.checkpointer,
            self.truncator,
            self.scrubber,
            self.set_aside,
            self.swapper,
            self.removal,
        )
        self._housekeeping = asyncio.Lock()
        self.report = recovered.report
        crashes = recovered.checkpoint.others.get(CRASHES_KEY)
        self.crashes = (crashes if isinstance(crashes, int) else 0) + (not self.report.clean)
        """Counts the starts that did not follow a clean shutdown, each of which may have lost the page cache."""
        recovered.checkpoint.others[CRASHES_KEY] = self.crashes
        # Without the write-ahead log, only the controller knows the logs created since the checkpoint. A reset age makes it list them.
        age = 0 if self.report.wal_lost else recovered.checkpoint.others.get(AGE_KEY)
        recovered.checkpoint.others[AGE_KEY] = age = age if isinstance(age, int) else 0
        self.age = age + 1
        """A counter of starts and running hours, saved only by `set_age`. An older copy of the directory has a lower one."""
        self.flushes = 0
        """Group commits since the start, for metrics."""
        self.flushed_bytes = 0
        """Bytes made durable by group commits."""
        self.flush_waits = LatencyHistogram()
        """The queueing time before each group commit."""
        self.flush_times = LatencyHistogram()
        """How long each group commit took."""
        self._loop = loop
        self._lock = lock
        self._poll_timer: asyncio.TimerHandle | None = None
        self._preparing = False
        self._trash_number = 0
        self._moves: dict[Log, str] = {}
        """The target of each removed log whose directory is not durably moved yet."""
        self._removed_ids: set[int] = set()
        """Ids of removed logs that the checkpoint or the write-ahead log may still describe."""
        self._removed_until = 0
        """The number of the first checkpoint that lists none of the removed logs."""
        self.node_id = 0
        """The broker's node id, once it is known. It staggers periodic checkpoints between brokers."""
        self._next_checkpoint = clock.monotonic() + config.checkpoint_interval_ms / 1000
        self._skipped_checkpoints = 0
        self._checkpointed_bytes = 0
        """`flushed_bytes` at the last periodic checkpoint."""

    # --- lifecycle ---

    @classmethod
    async def open(
        cls,
        directory: Path,
        *,
        config: StorageConfig,
        clock: Clock,
        loop: asyncio.AbstractEventLoop,
        disk: Disk | None = None,
        topic_config: Callable[[TopicPartition], TopicConfig] | None = None,
        flusher: type[Flusher] = Flusher,
    ) -> Storage:
        """Lock the directory and recover every log. `report` describes the recovery.

        `topic_config` supplies the recovered logs' configurations; otherwise they use defaults until
        `Log.set_config`. The simulator passes a `flusher` that runs on the loop. Raises `DirectoryLocked`,
        `UnsupportedVersion` or `OSError`.
        """
        disk = disk or HostDisk()
        path = str(directory)
        disk.make_directory(f"{path}/{layout.WAL_DIRECTORY}")
        disk.make_directory(f"{path}/{layout.TRASH_DIRECTORY}")
        lock = DirectoryLock(disk, path)
        files = OpenFiles(disk, config.open_files_max, config.descriptors_max)
        background, storage = Background(loop), None

        def recover() -> tuple[IndexCache, Recovered]:
            indexes = IndexCache(disk, files, config.index_interval_bytes, config.index_bytes_max)
            scanner = SegmentScanner(files, indexes, config.index_interval_bytes, stamp_ms(clock))
            return indexes, Recovery(disk, path, scanner).recover()

        try:
            try:
                indexes, recovered = await background.run(recover)
            except SyncFailed as error:
                # The kernel reports an earlier process's failed write-back once. A mere second sync would trust
                # pages that a new error has dropped.
                logger.warning("recovery: a sync failed, so the logs are read from the disk again: %s", error)
                indexes, recovered = await background.run(recover)
            storage = cls(
                path, config, clock, loop, disk, lock, files, indexes, background, recovered, flusher
            )
            for plan, snapshot in recovered.logs:
                log_config = topic_config(plan.state.partition) if topic_config else TopicConfig()
                storage._register_recovered(plan, snapshot, log_config)
            storage._doubt_log_ends(recovered)
            await storage._start()
        except BaseException:
            background.stop(wait=True)
            files.clear()
            if storage is not None:
                storage.wal.close()
            lock.release()
            raise
        return storage

    def _register_recovered(self, plan: LogPlan, snapshot: Snapshot | None, config: TopicConfig) -> None:
        state = plan.state
        segments = plan.segments or [self._first_segment(plan.files.directory, plan.end_offset)]
        segments[-1].next_offset = plan.end_offset
        log = Log(
            self.log_context,
            state.log_id,
            state.partition,
            plan.files.directory,
            config,
            segments,
            start_offset=plan.start_offset,
            end_offset=plan.end_offset,
            epochs=plan.epochs,
        )
        log.cleaned_offset = max(min(state.cleaned_offset, plan.end_offset), plan.start_offset)
        log.horizon_ms = state.horizon_ms
        log.snapshot = snapshot
        self.scrubber.recovered(log)
        for segment in segments:
            if segment.index is not None:
                self.context.indexes.keep(segment)
        self.logs[log.log_id] = log
        self.changes.add(log)

    def _doubt_log_ends(self, recovered: Recovered) -> None:
        """Note the unreplicated logs that may have lost their end, for the first checkpoint to save."""
        listed = recovered.checkpoint.logs
        log_ids = {*self.logs, *listed, *self.lost.ends}.difference(self.key_value.log_ids())
        self.epoch_floors.retain(log_ids)
        cut = {plan.state.log_id for plan, _ in recovered.logs if plan.cuts_end}
        for log_id in sorted(log_ids):
            has_lost = log_id in cut or log_id in self.lost
            if has_lost or not self.report.clean:
                epochs = EpochCache(listed[log_id].epochs if log_id in listed else None)
                latest = max(epochs.latest, self.logs[log_id].epochs.latest if log_id in self.logs else -1)
                self.epoch_floors.doubt(log_id, latest=latest, has_lost=has_lost)

    async def _start(self) -> None:
        await self.in_background(self.set_aside.load)
        for warning in self.report.warnings:
            logger.warning("recovery: %s", warning)
        if not self.report.clean:
            logger.info(
                "recovery: replayed %d write-ahead log frames, scanned %d bytes of segments, truncated %d bytes",
                self.report.frames_replayed,
                self.report.bytes_scanned,
                self.report.bytes_truncated,
            )
        wal_directory = f"{self.directory}/{layout.WAL_DIRECTORY}"
        old_files = [
            name
            for name, _, _ in self.disk.list_directory(wal_directory)
            if layout.parse_numbered(name, "wal") is not None
        ]
        await self.in_background(lambda: create_link(self.disk, self.directory))
        # A checkpoint that names a missing write-ahead file makes every log count as lost after a crash. If files really
        # are missing, the checkpoint must record that before a new file hides it.
        if self.report.wal_lost:
            await self.checkpointer.run()
        await self.in_background(self.wal.create_first)
        await self.checkpointer.run()
        await self.in_background(lambda: self._prepare_directory(wal_directory, old_files))
        await self.space.refresh()
        self.flusher.start()
        self._poll()
        self.watch.start()

    def _prepare_directory(self, wal_directory: str, old_files: list[str]) -> None:
        for path in self.report.swap_markers:
            self.disk.unlink(path)
            self.disk.sync_directory(path.rpartition("/")[0])
        for name in old_files:
            self.disk.unlink(f"{wal_directory}/{name}")
        for name, is_directory, _ in self.disk.list_directory(f"{self.directory}/{layout.TRASH_DIRECTORY}"):
            if is_directory:
                self.disk.remove_tree(f"{self.directory}/{layout.TRASH_DIRECTORY}/{name}")

    async def close(self) -> None:
        """Flush and sync all logs, save indexes and snapshots, and write the clean-shutdown marker."""
        if self.context.closed:
            return
        self.context.closed = self.space.refusing = True
        # A put after the last checkpoint would be lost, because frames are not replayed after a clean shutdown.
        self.key_value.refuse(StorageFailed("the storage is closed"))
        if self._poll_timer is not None:
            self._poll_timer.cancel()
        self.cached_sync.close()
        for log in self.logs.values():
            if log.take_snapshot is not None and not (self._faults.stopped or self._faults.suspended):
                self._snapshots.forget(log.directory)  # `_close_clean` saves a newer one
        self._snapshots.retry()
        clean = True
        try:
            await asyncio.wait_for(self.flusher.run(lambda: None), self.config.close_timeout_ms / 1000)
        except TimeoutError:
            clean = False
        await self.watch.stop()
        await self._housekeeper.compactor.stop()
        async with self._housekeeping:
            pass
        await self.checkpointer.settle()
        self.spawn(self.context.background.retry_now)
        await self.context.background.finish_tasks(self.config.close_timeout_ms / 1000)
        if clean:
            await self._close_clean()
            for log in [log for log in self.logs.values() if log in self.flusher.held.by_log]:
                await self._faults.frame_held(log)  # its sync failed, and memory has the only sound copy
        stopped = await self.flusher.stop(self.config.close_timeout_ms / 1000)
        await self.in_background(lambda: None)  # or stopping the thread would block the loop
        self.key_value.abandon(StorageFailed("the storage is closed"))
        self.context.background.stop(wait=stopped)
        self.context.files.readers.stop(wait=stopped)
        self.context.files.clear()
        if stopped:  # otherwise the flusher may still use the descriptors
            self.wal.close()
        self._lock.release()

    async def _close_clean(self) -> None:
        if self._faults.stopped or self._faults.suspended:
            with suppress(OSError, StorageError):
                await self.checkpointer.run()  # records where the failed logs ended
            return
        saves = []
        for log in self.logs.values():
            has_snapshot = log.snapshot is not None and log.snapshot.offset == log.end_offset
            if log.take_snapshot is not None and not has_snapshot:
                saves.append(
                    (log.directory, Snapshot(log.end_offset, log.take_snapshot()), log.settled_offset)
                )
        try:
            # The file system merges concurrent syncs into one journal commit.
            with ThreadPoolExecutor(_SYNC_THREADS, "storage-close") as pool:
                self.checkpointer.parallel = pool
                await self.checkpointer.run()
                if self._faults.stopped or self._faults.suspended:
                    raise StorageFailed("a log could not be synced")
                indexes = [
                    (segment.index_path, segment.index.coarse(segment.size).encode(segment.size))
                    for log in self.logs.values()
                    for segment in log.segments
                    if segment.size >= SAVED_SEGMENT_BYTES_MIN
                    and segment.index is not None
                    and not segment.index_saved
                ]
                await self.in_background(lambda: self._save_all(pool, saves, indexes))
        except (OSError, StorageError) as error:
            logger.warning("shutdown was not clean, the next start will scan the logs: %s", error)

    def _save_all(
        self, pool: Executor, saves: list[tuple[str, Snapshot, int]], indexes: list[tuple[str, bytes]]
    ) -> None:
        work = [partial(write_snapshot, self.disk, *save) for save in saves]
        work += [partial(replace_file, self.disk, path, data) for path, data in indexes]
        for done in [pool.submit(job) for job in work]:
            done.result()
        write_clean_marker(self.disk, self.directory, self.checkpointer.number)

    def in_background[T](self, work: Callable[[], T]) -> Awaitable[T]:
        """Run `work` on the background thread, after what is queued there."""
        return self.context.background.run(work)

    def read_in_background[T](self, work: Callable[[], T]) -> Awaitable[T]:
        """Run `work`, which only reads files, on a reader thread: it does not wait for syncs."""
        return self.context.files.readers.run(self, work)

    def spawn(self, work: Callable[[], Awaitable[None]]) -> None:
        """Start `work()` as a task of its own; close waits for it."""
        self.context.background.spawn(work)

    @property
    def config(self) -> StorageConfig:
        """The storage settings, which may be replaced at run time."""
        return self.context.config

    @config.setter
    def config(self, config: StorageConfig) -> None:
        self.context.config = config

    # --- logs ---

    async def make_log_directory(self, log_id: int, partition: TopicPartition) -> None:
        """Create the directory for `create_log` on a thread. Raises as that does."""
        name = layout.log_directory(partition, log_id)
        await self.context.background.run_metadata(partial(self._make_log_directory, name))

    def _make_log_directory(self, name: str) -> None:
        self.disk.make_directory(f"{self.directory}/{name}")
        write_name(self.disk, self.directory, name)

    def create_log(
        self, log_id: int, partition: TopicPartition, config: TopicConfig, *, has_directory: bool = False
    ) -> Log:
        """Create an empty log, whose directory becomes durable before its first append does.

        After startup, call `make_log_directory` first and pass `has_directory`; otherwise this blocks.
        Raises `ValueError` for a name that is not a valid directory, or `OSError`.
        """
        invariant(log_id not in self.logs, f"log id {log_id} is taken")
        name = layout.log_directory(partition, log_id)
        directory = f"{self.directory}/{name}"
        if not has_directory:
            self._make_log_directory(name)
        log = Log(
            self.log_context,
            log_id,
            partition,
            directory,
            config,
            [self._first_segment(directory, 0)],
            start_offset=0,
            end_offset=0,
            epochs=EpochCache(),
        )
        self.logs[log_id] = log
        self.changes.add(log)
        return log

    def _first_segment(self, directory: str, offset: int) -> Segment:
        index = SegmentIndex(self.config.index_interval_bytes)
        return Segment(directory, offset, index, stamp_ms(self.context.clock))

    async def release_log_id(self, log_id: int) -> bool:
        """Make an id usable for a new log, and return whether a recently removed log had it. Raises `OSError`, `StorageError`.

        After a crash, recovery would otherwise apply the old log's segment sizes and frames to the new log.
        """
        was_used = log_id in self._removed_ids
        if any(log.log_id == log_id for log in self._moves):
            await self._finish_moves()
        if was_used:
            await self.checkpointer.run()
        return was_used

    async def set_age(self, age: int) -> None:
        """Set the age of the data directory, durable on return. Raises `OSError`, `StorageError`."""
        self.age = self.checkpointer.others[AGE_KEY] = age
        await self.checkpointer.run()

    async def delete_log(self, log: Log) -> None:
        """Remove the log. The removal is durable on return; disk space is freed in the background."""
        await self.delete_logs([log])

    async def delete_logs(self, logs: Sequence[Log]) -> None:
        """Durably remove several logs, sharing the disk syncs between them."""
        moves = []
        for log in logs:
            if log.state is State.DELETED:
                continue
            log.transition(Event.DELETE, StorageFailed(f"{log.partition} is deleted"))
            self.drop_queued(log)
            self.key_value.delete(log.log_id)
            moves.append((log, self._trash_path(log)))
        if not moves:
            return
        await self.flusher.run(lambda: None)
        await self._move_logs(moves)

    def _empty_trash(self, paths: Iterable[str]) -> None:
        """Remove those of the directories that are in the trash, in the background."""
        prefix = f"{self.directory}/{layout.TRASH_DIRECTORY}/"
        trash = deque(path for path in paths if path.startswith(prefix))

        async def remove() -> None:
            # One at a time, so that other disk work can interleave. The next start removes any that are left.
            while trash and not self.context.closed:
                trash.rotate()  # after a failure, the others go first
                await self.in_background(partial(self.disk.remove_tree, trash[-1]))
                trash.pop()

        self.spawn(partial(self.context.background.attempt, remove))

    async def move_log(self, log: Log, target: str) -> None:
        """Move the log's directory to `target`, whose parent exists; the storage no longer has the log."""
        log.transition(Event.DELETE, StorageFailed(f"{log.partition} is set aside"))
        self.key_value.delete(log.log_id)
        await self.flusher.run(lambda: None)
        await self._move_logs([(log, target)])

    async def _move_logs(self, moves: Sequence[tuple[Log, str]]) -> None:
        """Remove the logs from the storage, and move their directories. A move that fails is retried."""
        async with self.context.files_lock:
            async for log, target in paced(moves, RELEASES_PER_ITERATION):
                self.lost.ends.pop(log.log_id, None)
                self.watch.missing.pop(log, None)
                self._forget(log)
                self._moves[log] = target
                self._removed_ids.add(log.log_id)
                self._removed_until = self.checkpointer.number + 2  # the next one may be in progress
        await self.context.background.attempt(self._finish_moves)

    def _move_directory(self, source: str, target: str) -> None:
        if status_of(self.disk, source) is not None:  # it may be missing, or an earlier attempt moved it
            self.disk.rename(source, target)

    async def _finish_moves(self) -> None:
        async with self.context.files_lock:
            moves = dict(self._moves)
            sources = dict.fromkeys(log.directory.rpartition("/")[0] for log in moves)
            targets = dict.fromkeys(target.rpartition("/")[0] for target in moves.values())

            def move() -> dict[Log, OSError | None]:
                for log in moves:
                    log.tail.close()
                errors = {
                    log: error_of(partial(self._move_directory, log.directory, to))
                    for log, to in moves.items()
                }
                self._sync_directories([path for path in (*sources, *targets) if status_of(self.disk, path)])
                return errors

            try:
                errors = await self.in_background(move)
            finally:
                # Background work may have reopened files before the move; a new log with this id must not write to them.
                # Each call scans all open files, so it covers a whole topic.
                async for topic_directory in paced(sources, RELEASES_PER_ITERATION):
                    self.context.files.forget_under(topic_directory)

            def remove_empty() -> None:
                for directory in sources:
                    with suppress(OSError):
                        self.disk.remove_empty_directory(directory)

            # `make_log_directory` uses the same thread, so the two cannot race.
            await self.context.background.run_metadata(remove_empty)
            self._empty_trash([self._moves.pop(log) for log, error in errors.items() if error is None])
            if (failure := next(filter(None, errors.values()), None)) is not None:
                raise failure

    def _forget(self, log: Log) -> None:
        self.logs.pop(log.log_id, None)
        self.changes.add(log)
        self._faults.forget(log)
        self.flusher.held.release_all(log)
        self.swapper.unfinished.pop(log, None)
        self.scrubber.forget(log)
        self.checkpointer.forget(log)
        self._snapshots.forget(log.directory)
        for segment in log.segments:
            self.context.indexes.forget(segment)
            self.context.files.forget(segment.path)

    async def discard_logs(self, logs: Mapping[Log, str | None]) -> None:
        """Discard logs so that empty ones can take their ids. Safe to repeat after an error.

        They count as lost from here on, and their key-value records stay. The files of each are set aside
        with the given reason, or deleted if that is None. Raises `OSError`, `StorageError`.
        """
        for log in logs:
            reason = (
                log.error if log.state.has_stopped else StorageFailed(f"{log.partition} is being replaced")
            )
            log.transition(Event.REMOVE, reason)
            if log.durable_offset > 0:
                self.lost.ends[log.log_id] = max(log.durable_offset, self.lost.ends.get(log.log_id, 0))
        await self.flusher.run(lambda: list(map(self.flusher.unblock, logs)))
        await self.checkpointer.run()
        trash: list[str] = []
        try:
            await self._discard_files(logs, trash)
        finally:
            self._empty_trash(trash)  # a repeated call does not know these paths
        for log in logs:
            self.key_value.mark_replaced(log.log_id)
        await self.flusher.run(lambda: None)
        # From this checkpoint on, recovery does not replay the old logs' frames into the new logs.
        await self.checkpointer.run()

    async def _discard_files(self, logs: Mapping[Log, str | None], trash: list[str]) -> None:
        """Move the logs' files away, adding to `trash` each directory that is to be deleted."""
        async with self.context.files_lock:
            for log, reason in logs.items():
                if log.state is State.DELETED:
                    continue
                await self.in_background(log.tail.close)
                if reason is None:
                    target = self._trash_path(log)
                    await self.in_background(partial(self._move_directory, log.directory, target))
                    trash.append(target)
                    await self.in_background(
                        partial(self.disk.sync_directory, log.directory.rpartition("/")[0])
                    )
                else:
                    await self.set_aside.move_remaining_files(log, reason)
                log.transition(Event.DELETE, StorageFailed(f"{log.partition} is replaced"))
                self._forget(log)
                self.context.files.forget_under(log.directory)

    def _trash_path(self, log: Log) -> str:
        self._trash_number += 1
        return f"{self.directory}/{layout.TRASH_DIRECTORY}/{log.log_id}_{self._trash_number}"

    def _sync_directories(self, directories: Sequence[str]) -> None:
        """Sync directories concurrently, so that the file system merges their commits. Background thread only."""
        if len(directories) <= 2:
            for directory in directories:
                self.disk.sync_directory(directory)
            return
        with ThreadPoolExecutor(_SYNC_THREADS, "storage-sync") as pool:
            for done in [pool.submit(self.disk.sync_directory, directory) for directory in directories]:
                done.result()

    # --- space and back-pressure ---

    @property
    def full(self) -> bool:
        """Whether clients' records are rejected for lack of disk space."""
        return self.space.full

    @property
    def is_failing(self) -> bool:
        """Whether writes keep failing, other than for lack of space."""
        return self._faults.is_disk_failing

    def failures(self) -> list[DiskFailure]:
        """Directories and partitions that cannot be written because of a failed call."""
        failures = [
            DiskFailure(
                str(log.error),
                str(log.partition),
                "ENOENT" if log in self.watch.missing else errno_name(log.error),
            )
            for log in self._faults.stopped
            if log.state is not State.DELETED
        ]
        # A full disk has a report of its own, and a truncation has no errno.
        failures += [
            DiskFailure(str(error), str(log.partition), errno_name(error))
            for log, error in self._faults.suspended.items()
            if errno_name(error) and not isinstance(error, StorageFull)
        ]
        if self.space.failure is not None:
            failures.append(DiskFailure(str(self.space.failure), None, "ENOENT"))
        elif self.space.read_only:
            failures.append(DiskFailure(f"{self.directory}: the file system is read-only", None, "EROFS"))
        elif (error := self.checkpointer.error) is not None:
            failures.append(DiskFailure(f"{self.directory}: {error}", None, errno_name(error)))
        return sorted(failures, key=lambda each: each.text)

    def _log_missing(self, log: Log, why: str) -> None:
        error = StorageFailed(f"{log.partition}: {why}")
        self.fail(log, error)
        log.transition(Event.STOP, error)  # a write may have failed first, with a less helpful message
        if not self.context.closed:
            self.checkpointer.request()  # records where the log ended

    def _wal_missing(self, why: str) -> None:
        """Refuse all appends. The logs do not fail, so that closing still syncs what only the write-ahead log had."""
        logger.error("%s: refusing all writes", why)
        self.space.failure = StorageFailed(why)
        self.space.update()

    def _count_start_move(self) -> None:
        self.start_moves += 1

    async def _check_directory(self) -> None:
        """Raise `StorageFailed` if another directory took the data directory's place: its checkpoint must not be overwritten."""
        if not await self.context.background.run_metadata(self._lock.is_in_place):
            await self.watch.check_wal()
            if self.space.failure is not None:
                raise StorageFailed(*self.space.failure.args)

    def new_backlog(self) -> Backlog[Log]:
        """Subscribe a job that runs every second to `changes`."""
        return Backlog(self.changes.subscribe(), lambda: self.flushed_bytes)

    def _poll(self) -> None:
        self.space.poll()
        self._write_behind.poll()
        self._snapshots.retry()
        self.context.background.poll()
        self._report_failures()
        for log in self._grown.take_round():
            if log.state is not State.DELETED:
                self.context.indexes.keep(log.active)
        if self.checkpointer.number >= self._removed_until and not self._moves:
            self._removed_ids.clear()
        clock = self.context.clock
        if self.wal.needs_checkpoint or clock.monotonic() >= self._next_checkpoint:
            wait_s = until_turn_s(
                self.node_id, clock.wall_ms() / 1000, self.config.checkpoint_interval_ms / 1000
            )
            self._next_checkpoint = clock.monotonic() + wait_s
            if self._is_checkpoint_due() or self.wal.needs_checkpoint:
                self._skipped_checkpoints, self._checkpointed_bytes = 0, self.flushed_bytes
                self.checkpointer.request()
        self._poll_timer = self._loop.call_later(self.config.free_bytes_poll_ms / 1000, self._poll)

    def _report_failures(self) -> None:
        """Keep the causes of failed logs and checkpoints active. A log stays stopped after its cause has passed."""
        report_cause(self.checkpointer.error, "writing a checkpoint")
        self._faults.note_error(self.checkpointer.error)
        for log, error in islice(self._faults.suspended.items(), FAILURES_REPORTED_MAX):
            report_cause(error, f"writing {log.partition}")
            self._faults.note_error(error)
        for log in islice(self._faults.stopped, FAILURES_REPORTED_MAX):
            report_cause(log.error, f"{log.partition} is offline until the broker restarts, because a write")

    def _is_checkpoint_due(self) -> bool:
        """Return whether to checkpoint in this interval.

        A checkpoint lists every log and syncs every dirty one. So a little data waits for some intervals if it is in a few
        of very many logs, or spread over many. That data is as durable as any other, and a recovery scans it quickly.
        """
        self._unsynced = {
            log: None
            for log in (*self._unsynced, *self._take_changed())
            if log.durable_offset != log.recovery_offset and log.state is not State.DELETED
        }
        if not self._unsynced:
            return False
        self._skipped_checkpoints += 1
        dirty, written = len(self._unsynced), self.flushed_bytes - self._checkpointed_bytes
        is_worth_rows = len(self.logs) <= dirty * CHECKPOINT_ROWS_PER_DIRTY_LOG
        is_worth_syncs = (
            dirty <= self._skipped_checkpoints * CHECKPOINT_SYNCS_PER_INTERVAL
            or written >= dirty * CHECKPOINT_BYTES_PER_SYNC
            or self._skipped_checkpoints >= CHECKPOINT_SYNC_INTERVALS_MAX
        )
        return (
            (is_worth_rows and is_worth_syncs)
            or written >= CHECKPOINT_BYTES
            or self._skipped_checkpoints >= CHECKPOINT_INTERVALS_MAX
        )

    # --- flushing ---

    def _flushed(self, flushed: FlushResult) -> None:
        self.context.flushed_lsn = flushed.lsn
        self.flushes += 1
        self.flushed_bytes += flushed.size
        self.flush_waits.observe(flushed.waited_s)
        self.flush_times.observe(flushed.took_s)
        self.space.flushed(flushed.size)
        if flushed.framed:
            for framed, chunks in flushed.framed.items():
                self._faults.release_framed(cast("Log", framed), chunks)
        try:
            if flushed.puts:
                self._faults.note_error(flushed.put_error)
                self.key_value.flushed(flushed.puts, flushed.put_error)
        finally:  # or a bug in a put's callback would leave holes in the segments
            with self.tails.lock:
                advanced = advance_logs(flushed.done, self.cached_sync.wrote)
            self.changes.recent.update(advanced)
        notify_owners(advanced)
        for failed, error in flushed.failures:
            self._faults.flush_failed(cast("Log", failed), error)
        self._write_behind.start_if_due()
        if self.wal.needs_checkpoint:
            self.checkpointer.request()
        if self.wal.needs_spare() and not self.context.closed:
            self._prepare_wal()

    def _flusher_crashed(self, error: Exception) -> None:
        """Fail every log after a bug stopped the flusher, and re-raise to the loop's exception handler."""
        for log in list(self.logs.values()):
            self.fail(log, StorageFailed(f"{log.partition}: the flusher stopped: {error!r}"))
        self.key_value.abandon(StorageFailed(f"the flusher stopped: {error!r}"))
        raise error

    def _prepare_wal(self) -> None:
        if self._preparing:
            return
        self._preparing = True

        async def prepare() -> None:
            try:
                await self.in_background(self.wal.prepare)
            finally:
                self._preparing = False

        self.spawn(prepare)

    def drop_queued(self, log: Log) -> None:
        """Drop the log's chunks that the flusher has not taken yet."""
        self._faults.drop_queued(log)

    def fail(self, log: Log, error: StorageError) -> None:
        """Roll `log` back to its durable end after lost appends, and notify its owner."""
        self._faults.appends_lost(log, error)

    def _sync_failed(self, log: Log, error: StorageError) -> None:
        self._faults.sync_failed(log, error)

    def kept_for_tables(self) -> Mapping[TopicPartition, int]:
        """Return the expired bytes of each partition that are kept only for its Iceberg table."""
        kept = self._housekeeper.kept_for_tables
        return {self.logs[log_id].partition: size for log_id, size in kept.items() if log_id in self.logs}

    async def housekeep(
        self, *, wait_for_compaction: bool = True, authority: DeletionAuthority = STANDALONE
    ) -> HousekeepingReport:
        """One round of rolling by age, retention and compaction; to be called every `log_compaction_interval_ms`.

        A call during a round returns at once. Raises `OSError`, `StorageError`.
        """
        if self.context.closed or self._housekeeping.locked():
            return HousekeepingReport(0, 0, 0)
        async with self._housekeeping:
            self.lost.tails.clear()  # all logs have been opened by now
            self._authority = authority
            return await self._housekeeper.run(wait_for_compaction=wait_for_compaction, authority=authority)

    # --- state of the logs' owners ---

    async def stage_snapshot(self, log: Log, offset: int, blob: bytes) -> None:
        """Durably stage the producer snapshot for a log that is about to restart at `offset`. Raises `OSError`."""
        snapshot = Snapshot(offset, blob)
        await self.in_background(lambda: stage_snapshot(self.disk, log.directory, snapshot))

    async def install_snapshot(self, log: Log) -> bytes:
        """Durably install the snapshot staged for this empty log's local start offset, and return its state.

        If none is staged, keep the current snapshot and return b"". Raises `OSError`.
        """
        offset = log.local_start_offset
        snapshot = await self.in_background(lambda: install_snapshot(self.disk, log.directory, offset))
        if snapshot is None:
            return b""
        log.snapshot = snapshot if snapshot.blob else None
        self.changes.add(log)
        return snapshot.blob
