"""Logs after a failed call: stopped until the next start, or suspended until their files match their state in memory.

A rollback, a failed sync and a truncation all resume through the same steps, each of which can be repeated (ADR 65).
"""

import errno
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial

from engine.base.os_conditions import errno_name, report_cause
from engine.storage import layout, log_end
from engine.storage.checkpointer import Checkpointer
from engine.storage.context import StorageContext
from engine.storage.damage import Unreadable
from engine.storage.dropped_pages import Extent, Rewrite, rewrite_logs
from engine.storage.error_policy import Cause, Operation, cannot_grow, cause_of, log_error
from engine.storage.errors import StorageError, StorageFull, StorageSuspended
from engine.storage.failure_streak import FailureStreak
from engine.storage.held_chunks import Held
from engine.storage.log import Log
from engine.storage.log_lifecycle import Event, State
from engine.storage.segment_sync import Unsynced, mark_synced, sync_each, sync_files, unsynced_segments
from engine.storage.snapshots import drop_above
from engine.storage.space import Space
from engine.storage.wal import Wal

logger = logging.getLogger(__name__)

_Errors = Mapping[Log, OSError | StorageError]


class LogFaults:
    """The stopped and suspended logs of one storage. Loop thread only."""

    def __init__(self, context: StorageContext, checkpointer: Checkpointer, wal: Wal, space: Space) -> None:
        self._context = context
        self._checkpointer = checkpointer
        self._wal = wal
        self._space = space
        self.stopped: dict[Log, None] = {}
        """The logs in `State.STOPPED`."""
        self.suspended: dict[Log, StorageError] = {}
        """The logs that wait to be resumed, each with its latest error."""
        self._truncated: dict[Log, int] = {}
        """The suspended logs that were truncated, each with the offset above which its snapshots are obsolete."""
        self._suspensions = FailureStreak()
        self._disk_errors = FailureStreak()
        self._attempted_at = 0.0

    @property
    def is_disk_failing(self) -> bool:
        """Whether writes keep failing, other than for lack of space."""
        return self._disk_errors.is_persistent(self._context.loop.time())

    def note_error(self, error: OSError | StorageError | None) -> None:
        """Count a failed write, or one that still has an effect, towards `is_disk_failing`."""
        if error is not None and errno_name(error) and not cannot_grow(error):
            self._disk_errors.add(self._context.loop.time())

    def appends_lost(self, log: Log, error: StorageError) -> None:
        """Roll `log` back to its durable end, suspend or stop it according to `error`, and notify its owner."""
        if log.state.has_ended:
            return
        self.drop_queued(log)
        log.context.changed(log)
        log.take_snapshot = None  # the owner's state includes the lost appends, until it sets this again
        log_end.roll_back(log)
        if isinstance(error, StorageSuspended):
            self._suspend(log, error)
        else:
            log.transition(Event.STOP, error)
            self.forget(log)
            self.stopped[log] = None
            _report(log, error)
        if log.on_failure is not None:
            log.on_failure(log, error)

    def flush_failed(self, log: Log, error: StorageError) -> None:
        """Suspend or stop a log that a flush has blocked. If only its held chunks failed, it has lost no appends."""
        if log.tail.unsynced or not isinstance(error, StorageSuspended):
            self.appends_lost(log, error)
        elif not log.state.has_ended:
            self._suspend(log, error)

    def sync_failed(self, log: Log, error: StorageError) -> None:
        """Suspend or stop a log that a background write or sync left unsynced. Appends in flight complete unless it stops."""
        if not isinstance(error, StorageSuspended):
            self.appends_lost(log, error)
        elif not log.state.has_ended and log not in self.suspended:
            self._suspend(log, error)

    async def finish_truncation(self, log: Log, snapshots_upto: int) -> None:
        """Make durable that a synced log was shortened in memory. Hold `files_lock`.

        Raises `StorageFailed`, or `StorageSuspended` if the truncation will be completed later.
        """
        self.suspended[log] = StorageSuspended(f"{log.partition} is being truncated")
        self._truncated[log] = snapshots_upto
        self._invalidate_frames(log)
        await self._resume([log])
        if (error := log.error if log.state.has_stopped else self.suspended.get(log)) is not None:
            raise type(error)(*error.args) from error

    def drop_queued(self, log: Log) -> None:
        """Drop the log's chunks that the flusher has not taken yet."""
        flusher = self._context.flusher
        with flusher.lock:
            self._space.pending_bytes -= sum(chunk.size for chunk in flusher.queue if chunk.log is log)
            flusher.queue = [chunk for chunk in flusher.queue if chunk.log is not log]
        log.forget_unsynced()

    def forget(self, log: Log) -> None:
        """Stop tracking the log."""
        for logs in (self.stopped, self.suspended, self._truncated):
            logs.pop(log, None)

    def _suspend(self, log: Log, error: StorageError) -> None:
        # With other suspended logs, an attempt is in progress or a retry is due.
        if not self.suspended and not self._context.closed:
            self._context.background.spawn(partial(self._context.background.attempt, self._resume_all))
        self._set_refusal(log, error)
        if isinstance(error, StorageFull):
            self._space.no_space_for(log.partition.topic)
        _report(log, error)

    def _set_refusal(self, log: Log, error: StorageError) -> None:
        self.suspended[log] = error
        log.transition(Event.SUSPEND, error)
        self._suspensions.add(self._context.loop.time())
        self.note_error(error)

    def _invalidate_frames(self, log: Log) -> None:
        """Have recovery ignore the frames of a synced log, including those of failed writes."""
        log.floor_lsn = max(self._context.flushed_lsn, self._wal.failed_below)
        self._context.flusher.held.release_all(log)

    # --- resuming ---

    async def _resume_all(self) -> None:
        context = self._context
        if context.loop.time() < self._attempted_at + self._suspensions.backoff_s and not context.closed:
            context.background.retry_later(self._resume_all)
            return
        self._attempted_at = context.loop.time()
        for log in [log for log in self.suspended if log.damage]:
            await log.context.scrubber.retry_unreadable(log)  # it takes `files_lock`
        async with self._context.files_lock:  # first, or another attempt could resume a listed log
            logs = list(self.suspended)
            await self._context.flusher.run(lambda: None)  # their appends in flight complete or fail
            await self._resume(logs)

    async def _resume(self, logs: list[Log]) -> None:
        # A truncation is committed before files are cut. A rollback cuts them first, which frees space.
        steps = (
            self._rewrite,
            partial(self._checkpoint, truncated=True),
            self._cut_files,
            self._reload,
            partial(self._checkpoint, truncated=False),
            self._unblock,
            self._accept_appends,
        )
        errors = {log: self.suspended.get(log) for log in logs}
        try:
            for step in steps:
                # A log with a newer error starts again at the next attempt.
                logs = [
                    log
                    for log in logs
                    if self.suspended.get(log, log) is errors[log] and log.state is not State.DELETED
                ]
                if logs:
                    await self._run_step(step, logs)
        finally:
            self._space.syncs_fail = any(
                cause_of(log.syncs.error) is Cause.NO_SPACE for log in self.suspended
            )
            self._space.update()
            if self.suspended:
                self._context.background.retry_later(self._resume_all)

    async def _run_step(self, step: Callable[[list[Log]], Awaitable[_Errors]], logs: list[Log]) -> None:
        for log, cause in (await step(logs)).items():
            error = (
                cause
                if isinstance(cause, StorageSuspended)
                else log_error(log.partition, Operation.RESUME, cause)
            )
            if not isinstance(error, StorageSuspended):
                self.appends_lost(log, error)
            elif log in self.suspended:
                self._set_refusal(log, error)

    async def _rewrite(self, logs: list[Log]) -> _Errors:
        context = self._context
        logs = [log for log in logs if log.needs_rewrite]
        if not logs:
            return {}
        directory = f"{context.directory}/{layout.WAL_DIRECTORY}"
        try:
            await context.background.run(self._wal.sync)  # a failed sync may have dropped cached frames too
            for log in logs:
                await self.frame_held(log)
            rewrites = {log.log_id: self._plan_rewrite(log) for log in logs}
            errors = await context.background.run(
                partial(rewrite_logs, context.disk, context.files, directory, rewrites)
            )
        except OSError as error:
            return dict.fromkeys(logs, error)
        for log in logs:
            if log.log_id not in errors:
                log.syncs.error = None
                context.flusher.held.release(log, rewrites[log.log_id].held)
                for segment, start, _ in rewrites[log.log_id].extents.values():
                    segment.damage = tuple(part for part in segment.damage if part.position < start)
                log.generation += 1  # a scan in progress may have read the dropped pages
                log.segments_changed()
                logger.warning(
                    "%s: rewrote offsets %d to %d after a failed sync",
                    log.partition,
                    log.recovery_offset,
                    log.durable_offset,
                )
        return {log: errors[log.log_id] for log in logs if log.log_id in errors}

    async def frame_held(self, log: Log) -> None:
        """Write the frames that the log's held chunks skipped, so that a restart has them. If that fails, they stay held."""
        context, held = self._context, self._context.flusher.held
        if not (chunks := held.of(log, log.durable_offset)):
            return

        def write() -> tuple[bool, int]:
            try:
                # One at a time, so that they need no new file while the active one has room.
                for each in chunks:
                    self._wal.write([each.entry], may_cache=True)
                self._wal.sync()
            except OSError, StorageFull:
                return False, self._wal.lsn  # a later truncation must invalidate the frames that were written
            return True, self._wal.lsn

        is_framed, lsn = await context.flusher.run(write)
        context.flushed_lsn = max(context.flushed_lsn, lsn)
        if is_framed:
            self.release_framed(log, chunks)

    def release_framed(self, log: Log, chunks: Iterable[Held]) -> None:
        """Drop held chunks whose frames are durable and below `flushed_lsn`."""
        self._checkpointer.extend_pin(log)
        self._context.flusher.held.release(log, chunks)

    def _plan_rewrite(self, log: Log) -> Rewrite:
        extents = {}
        for segment in log.segments[log.segment_number(log.recovery_base) :]:
            start = log.recovery_position if segment.base_offset == log.recovery_base else 0
            if start < log.written_bytes(segment):
                extents[segment.base_offset] = Extent(segment, start, log.written_bytes(segment))
        first = log.pinned_lsn if log.pinned_lsn >= 0 else self._checkpointer.wal_floor
        lsns = range(max(first, log.floor_lsn), self._context.flushed_lsn)
        return Rewrite(extents, lsns, self._context.flusher.held.of(log, log.durable_offset))

    async def _checkpoint(self, logs: list[Log], *, truncated: bool) -> _Errors:
        logs = [log for log in logs if (log in self._truncated) is truncated]
        try:
            if logs:
                await self._checkpointer.run()
        except (OSError, StorageError) as error:
            return {log: log_error(log.partition, Operation.MAINTENANCE, error) for log in logs}
        return {}

    async def _cut_files(self, logs: list[Log]) -> _Errors:
        unsynced = {log: unsynced_segments(log) for log in logs}
        errors = {}

        def cut(log: Log) -> None:
            try:
                self._cut(log, unsynced[log])
            except OSError as error:
                errors[log] = error

        await self._context.background.run(partial(sync_each, cut, logs))
        for log in logs:
            if log not in errors:
                mark_synced(unsynced[log])
                self._invalidate_frames(log)
        return errors

    def _cut(self, log: Log, unsynced: list[Unsynced]) -> None:
        """Remove what the suspended log no longer has from its files, and sync the rest. Not on the loop."""
        disk, files, active = self._context.disk, self._context.files, log.active
        # The first write of the active segment may have failed halfway.
        kept = range(log.bases[0], active.base_offset + active.on_disk)
        for name, _, _ in disk.list_directory(log.directory):
            base = layout.parse_numbered(name, "log")
            if base is not None and base not in kept:
                files.forget(f"{log.directory}/{name}")
                disk.unlink(f"{log.directory}/{layout.numbered(base, 'index')}")
                disk.unlink(f"{log.directory}/{name}")
        log.tail.write()  # or the truncation would extend the file with zeros
        if active.on_disk:
            disk.unlink(active.index_path)
            file = files.get(active.path)  # the reference keeps an evicted file open
            disk.truncate(file.fd, active.size)
            log.syncs.run(disk.sync, file.fd)
        sync_files(log, [each for each in unsynced if each.segment is not active])
        disk.sync_directory(log.directory)
        drop_above(disk, log.directory, self._truncated.get(log, log.end_offset))

    async def _reload(self, logs: list[Log]) -> _Errors:
        """Rebuild the state that a rollback invalidated, now that the files can be read."""
        errors: dict[Log, OSError | StorageError] = {}
        for log in logs:
            try:
                await self._context.files.readers.when_cached(log, partial(log_end.finish_rollback, log))
                if log.before_resume is not None:
                    await _require_replayable(log)
                    log.before_resume()
                    log.before_resume = None
            except (OSError, StorageError) as error:
                errors[log] = error
        return errors

    async def _unblock(self, logs: list[Log]) -> _Errors:
        flusher = self._context.flusher
        await flusher.run(lambda: list(map(flusher.unblock, logs)))
        return {}

    async def _accept_appends(self, logs: list[Log]) -> _Errors:
        for log in logs:
            if not log.needs_rewrite:  # a background sync may have failed meanwhile
                self.forget(log)
                log.transition(Event.RESUME)
                log.context.changed(log)
        return {}


async def _require_replayable(log: Log) -> None:
    """Raise `OSError` if the owner's replay would skip records that the disk may return later."""
    if not log.damage:
        return
    snapshot = await log.context.snapshots.newest(log.directory, log.end_offset)
    for part in log.damage:
        if isinstance(part, Unreadable) and (snapshot is None or part.end > snapshot.offset):
            raise OSError(errno.EIO, f"offsets {part.start} to {part.end} cannot be read", log.directory)


def _report(log: Log, error: StorageError) -> None:
    logger.error("%s", error)
    report_cause(error, f"writing {log.partition}")
