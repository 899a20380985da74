"""Background checkpoints, which sync segments so that write-ahead files can be recycled and a restart scans
little.

A run captures each log's flushed position on the loop, syncs the segments and saves the indexes of sealed
ones on the background thread, advances the recovery points, writes the checkpoint file and recycles
write-ahead files, except those with frames of a log that it could not sync. A failed run is retried. Runs never overlap: a call during a run waits for a later one.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Executor
from typing import NamedTuple

from engine.base.pace import Pacer, paced
from engine.base.tasks import shielded
from engine.storage.checkpoint import FAILED_AT, Checkpoint, LogState, SegmentState, write_checkpoint
from engine.storage.context import StorageContext
from engine.storage.damage import Unreadable
from engine.storage.epoch_floors import EpochFloors
from engine.storage.errors import StorageError
from engine.storage.index_cache import IndexCache
from engine.storage.key_value import KeyValueStore
from engine.storage.log import Log
from engine.storage.log_lifecycle import State
from engine.storage.segment import Segment
from engine.storage.segment_index import SegmentIndex
from engine.storage.segment_sync import (
    FailedSync,
    FailLog,
    Unsynced,
    fail_logs,
    mark_synced,
    sync_each,
    sync_files,
    unsynced_segments,
)
from engine.storage.wal import Wal

ROWS_PER_ITERATION = 200
"""Segments whose checkpoint rows are encoded per event loop iteration."""
EARLY_SAVES_MAX = 16
"""Logs per run whose index and snapshot are saved before they reach `unsaved_bytes_max`. Each costs four syncs."""
SNAPSHOT_SHARE = 16
"""A log grows by at least this multiple of its snapshot's size before a checkpoint takes another."""


class _Target(NamedTuple):
    """The segments and indexes of one log to save, captured when the run starts."""

    log: Log
    generation: int
    base: int
    position: int
    offset: int
    dirty: list[Unsynced]
    indexes: list[tuple[Segment, SegmentIndex, int]]
    """Each with the size that it covers."""


def log_state(log: Log) -> LogState:
    segments = {}
    for segment in log.segments:
        if segment.on_disk and segment.base_offset <= log.recovery_base:
            sealed = segment.base_offset < log.recovery_base
            next_offset = segment.next_offset if sealed else log.recovery_offset
            # Recovery replays and scans what follows the recovery point.
            damage = (part for part in segment.damage if sealed or part.start < next_offset)
            segments[segment.base_offset] = SegmentState(
                base_offset=segment.base_offset,
                size=segment.size if sealed else log.recovery_position,
                next_offset=next_offset,
                max_timestamp=segment.max_timestamp,
                max_timestamp_offset=segment.max_timestamp_offset,
                created_ms=segment.created_ms,
                damage=tuple(part for part in damage if not isinstance(part, Unreadable)),
            )
    return LogState(
        log_id=log.log_id,
        partition=log.partition,
        start_offset=log.local_start_offset,
        recovery_base=log.recovery_base,
        recovery_position=log.recovery_position,
        recovery_offset=log.recovery_offset,
        floor_lsn=log.floor_lsn,
        pinned_lsn=log.pinned_lsn,
        cleaned_offset=log.cleaned_offset,
        horizon_ms=log.horizon_ms,
        epochs=log.epochs.entries(),
        segments=segments,
    )


class Checkpointer:
    """The checkpoint writer of one storage. Loop thread only; disk work runs on the background thread."""

    def __init__(
        self,
        context: StorageContext,
        logs: Mapping[int, Log],
        wal: Wal,
        key_value: KeyValueStore,
        fail: FailLog,
        initial: Checkpoint,
    ) -> None:
        """`initial` is the checkpoint read at startup. Its unknown keys are preserved."""
        self._context = context
        self._logs = logs
        self._wal = wal
        self._key_value = key_value
        self._fail = fail
        self._lock = asyncio.Lock()
        self._started = 0
        self.error: OSError | StorageError | None = None
        """The error of the last run, or None if it succeeded."""
        self._rows: dict[int, tuple[object, str]] = {}
        self.lost_logs = initial.lost_logs
        """The end offset of each lost log by id, shared with `LostLogs.ends`."""
        self.others = initial.others
        """Extra values of the checkpoint by name, including those of newer releases."""
        self.epoch_floors = EpochFloors(initial.others)
        self.facts = {log_id: state.facts for log_id, state in initial.logs.items() if state.facts}
        """Extra values for each log's entry (`LogState.facts`), by log id."""
        self.number = initial.number
        self.wal_floor = wal.lsn
        self.before_write: Callable[[], Awaitable[None]] | None = None
        """A hook that raises `StorageError` if the checkpoint file must not be written."""
        self._pins: dict[Log, tuple[int, range]] = {}
        """For each log that could not be synced: its durable offset, and the LSNs of its frames up to there."""
        self.parallel: Executor | None = None
        """A thread pool that syncs even a few logs in parallel, set only while the storage is closing."""

    def request(self) -> None:
        """Start a run in the background unless one is in progress."""
        if not self._lock.locked():
            self._context.background.spawn(self.run)

    def request_next(self) -> None:
        """Start a run in the background that records the present state, after the one in progress if there is one."""
        self._context.background.spawn(self.run)

    async def run(self) -> None:
        """Wait for a checkpoint that starts after this call. Raises `OSError` or `StorageError`."""
        error = await shielded(self._run_after(self._started))
        if error is not None:
            raise error

    async def settle(self) -> None:
        """Wait until no run is in progress."""
        async with self._lock:
            pass

    async def _run_after(self, started: int) -> OSError | StorageError | None:
        async with self._lock:
            if self._started == started:
                self._started += 1
                try:
                    await self._run()
                    self.error = None
                except (OSError, StorageError) as error:
                    self.error = error
                    self._context.files.release_for(error)
                    self._context.background.retry_later(self._retry)
            return self.error

    async def _retry(self) -> None:
        if self.error is not None:
            await self.run()

    async def _run(self) -> None:
        lsn = self._context.flushed_lsn
        unsynced = {log for log in self._logs.values() if log.state.has_stopped or log.needs_rewrite}
        targets = [
            target for log in self._logs.values() if log not in unsynced and (target := self._target(log))
        ]
        await self._save_tails(targets)
        failed = await self._context.background.run(lambda: self._sync(targets)) if targets else []
        unsynced |= fail_logs(self._fail, failed)
        for target in targets:
            if target.log not in unsynced and target.log.state is not State.DELETED:
                _advance_recovery_point(target, self._context.indexes)
        pinned = self._pin(unsynced)
        pacer = Pacer(ROWS_PER_ITERATION)
        for log in list(self._logs.values()):
            await pacer.spend(len(log.segments))
            if log.state is not State.DELETED:
                self._row(log)  # fills the cache
        if self.before_write is not None:
            await self.before_write()
        rows = [self._row(log) for log in self._logs.values()]
        starts = [
            (log, log.local_start_offset)
            for log in self._logs.values()
            if log.local_start_offset != log.saved_start_offset
        ]
        others = self.epoch_floors.added_to(self.others)
        key_values = self._key_value.rows()
        lost_logs = dict(self.lost_logs)
        number = self.number + 1
        if not self._wal.is_synced(self._context.flushed_lsn):
            # Recovery takes a write-ahead log that ends before the floor, or a log's `FAILED_AT`, for lost.
            await self._context.background.run(self._wal.sync)
        held = self._context.flusher.held
        if trimmed := [log for log, _ in starts if log in held.by_log]:
            # A log must not start beyond the records that survive.
            fail_logs(self._fail, await self._context.background.run(lambda: held.sync(trimmed)))
        await self._context.background.run(
            lambda: write_checkpoint(
                self._context.disk,
                self._context.directory,
                number,
                lsn,
                rows,
                key_values,
                lost_logs=lost_logs,
                others=others,
            )
        )
        self.number = number
        self.wal_floor = lsn
        for log, start in starts:
            log.saved_start_offset = start
        await self._context.background.run(lambda: self._wal.recycle(lsn, pinned))

    def _pin(self, unsynced: set[Log]) -> set[range]:
        """Keep the frames of exactly these logs, and return their LSNs."""
        for log in self._pins.keys() - unsynced:
            log.pinned_lsn = -1
            del self._pins[log]
        for log in unsynced:
            if log not in self._pins:
                log.pinned_lsn = self.wal_floor
            elif self._pins[log][0] == log.durable_offset:
                continue  # later files have nothing of it, and would fill the disk
            end = self._context.flushed_lsn if unsynced_segments(log) else log.pinned_lsn
            self._pins[log] = log.durable_offset, range(log.pinned_lsn, end)
        return {lsns for _, lsns in self._pins.values()}

    def extend_pin(self, log: Log) -> None:
        """Have the next run keep all frames of a log that is not synced, including those that were written late."""
        if log in self._pins:
            self._pins[log] = -1, self._pins[log][1]

    def _target(self, log: Log) -> _Target | None:
        if log.state is State.DELETED:
            return None
        durable = log.durable_segment
        dirty = [] if log.recovery_offset == log.durable_offset else unsynced_segments(log)
        indexes = []
        for segment in reversed(log.segments):
            if segment.base_offset < durable.base_offset and segment.on_disk:
                if segment.index_saved:
                    break
                if segment.index is not None:
                    indexes.append((segment, segment.index.copy(), segment.size))
        if not indexes and (log.recovery_base, log.recovery_offset) == (
            durable.base_offset,
            log.durable_offset,
        ):
            return None
        return _Target(
            log, log.generation, durable.base_offset, log.durable_position, log.durable_offset, dirty, indexes
        )

    async def _save_tails(self, targets: list[_Target]) -> None:
        """Have the index and a snapshot saved for the logs that a recovery would replay the most of."""
        config = self._context.config
        grown = [target for target in targets if _unsaved_bytes(target) >= config.unsaved_bytes_min]
        grown.sort(key=_unsaved_bytes, reverse=True)
        async for rank, target in paced(enumerate(grown), EARLY_SAVES_MAX):
            log, unsaved = target.log, _unsaved_bytes(target)
            due = config.unsaved_bytes_min if rank < EARLY_SAVES_MAX else config.unsaved_bytes_max
            if unsaved >= max(due, SNAPSHOT_SHARE * log.snapshot_bytes) and not self._context.closed:
                assert log.active.index is not None
                target.indexes.append((log.active, log.active.index.coarse(target.position), target.position))
                log.save_snapshot()

    def _sync(self, targets: list[_Target]) -> list[FailedSync]:
        run = sync_each if self.parallel is None else self.parallel.map
        return [failed for failed in run(self._sync_one, targets) if failed is not None]

    def _sync_one(self, target: _Target) -> FailedSync | None:
        try:
            sync_files(target.log, target.dirty, paced=True)
        except OSError as error:
            return target.log, error
        for segment, index, size in target.indexes:
            self._context.indexes.write(segment, index, size)
        return None

    def _row(self, log: Log) -> str:
        """Return the log's encoded entry."""
        failed_at = None
        if log.state.has_stopped or log.pinned_lsn >= 0:
            failed_at = self._context.flusher.held.end_before(log, log.durable_offset)
        key = (
            log.local_start_offset,
            log.recovery_base,
            log.recovery_offset,
            log.floor_lsn,
            log.pinned_lsn,
            log.cleaned_offset,
            log.segments_version,
            log.epochs.latest,
            failed_at,
        )
        cached = self._rows.get(log.log_id)
        if cached is not None and cached[0] == key:
            return cached[1]
        state = log_state(log)
        state.facts = self.facts.get(log.log_id, {})
        if failed_at is not None:
            state.facts = {**state.facts, FAILED_AT: failed_at}
        row = state.encode()
        self._rows[log.log_id] = (key, row)
        return row

    def forget(self, log: Log) -> None:
        self._rows.pop(log.log_id, None)
        self.facts.pop(log.log_id, None)
        self.epoch_floors.forget(log.log_id)


def _unsaved_bytes(target: _Target) -> int:
    """Return how far the active segment has grown since its index was saved, or 0 if it must not be saved now."""
    log = target.log
    is_unchanged = (log.generation, log.active.base_offset) == (target.generation, target.base)
    # Without new records, the owner's state may still be that from before a truncation.
    if not is_unchanged or target.offset <= log.recovery_offset or log.state.is_changing or log.damage:
        return 0
    return target.position - log.active.indexed_bytes


def _advance_recovery_point(target: _Target, indexes: IndexCache) -> None:
    log = target.log
    if target.generation != log.generation:
        return
    mark_synced(target.dirty)
    log.context.flusher.held.release_all(log, target.offset)
    for segment, _, size in target.indexes:
        segment.indexed_bytes = size
        if segment.base_offset < target.base:
            indexes.saved(segment)
    log.recovery_base = target.base
    log.recovery_position = target.position
    log.recovery_offset = target.offset
