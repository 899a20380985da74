"""Writes and truncates one group's log and metadata, in the order in which the core decided.

A truncation takes several disk writes; later writes are queued until it is complete. Durability is reported with the
generation it belongs to (see `RaftCore.advance`). Loop thread only.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Coroutine, Sequence
from functools import partial
from typing import TYPE_CHECKING, Protocol

from engine.base.os_conditions import report_cause
from engine.base.tasks import settle
from engine.raft.durable_records import (
    ADDED,
    COMMITTED_KEY,
    HARD_STATE_KEY,
    PURGED_KEY,
    START_KEY,
    VERIFIED_KEY,
    StoredGroup,
    encode_hard_state,
    encode_marks,
    encode_number,
    encode_start,
    mark_key,
)
from engine.raft.entries import Mark, Position
from engine.raft.integrity import Integrity
from engine.raft.ready import HardState, Reset, Truncation
from engine.storage.error_policy import Action, Operation, action_for
from engine.storage.errors import StorageError, StorageFailed
from engine.wire.batch_header import BatchHeader

if TYPE_CHECKING:
    from engine.raft.log_view import LogView
    from engine.storage.log import Log
    from engine.storage.storage import Storage

logger = logging.getLogger("engine.raft")

Batch = bytes | bytearray | memoryview

RETRY_S = 0.5
"""Delay before a failed write is retried."""


class StorageEvents(Protocol):
    """Callbacks from the storage to the group."""

    def durability_advanced(self, log: Log | None = None, /) -> None:
        """`generation`, `marks_durable`, `hard_state_durable` or the log's durable offset changed."""

    def batch_appended(self, header: BatchHeader, batch: Batch) -> None:
        """A batch from the leader was appended."""

    def log_truncated(self, end_offset: int) -> None:
        """The log is about to be truncated to `end_offset`; called before anything new is appended."""

    def log_data_lost(self, end_offset: int) -> None:
        """As `log_truncated`, for unsynced records that the disk lost: other replicas may have them."""

    async def truncation_written(self) -> None:
        """The log was truncated. Nothing is appended until this returns."""

    def log_reset(self, start_offset: int, state: bytes) -> None:
        """The log was reset to start at `start_offset`; `state` is its snapshot, or empty."""

    def unsynced_data_lost(self, offset: int, marks: int) -> None:
        """The disk lost unsynced data; see `RaftCore.unsynced_data_lost`."""

    def failed(self, error: StorageError) -> None:
        """The log failed and accepts no writes until a restart."""


class GroupStorage:
    """The storage of one group."""

    __slots__ = (
        "_closed",
        "_events",
        "_hard_number",
        "_has_gap",
        "_loop",
        "_queue",
        "_remaining_end",
        "_retry",
        "_storage",
        "_stored",
        "_task",
        "_unsynced_data_lost",
        "busy",
        "generation",
        "hard_state_durable",
        "integrity",
        "log",
        "marks_durable",
    )

    def __init__(
        self,
        storage: Storage,
        log: Log,
        stored: StoredGroup,
        events: StorageEvents,
        loop: asyncio.AbstractEventLoop,
        integrity: Integrity = Integrity.COMPLETE,
    ) -> None:
        self.log = log
        self.generation = 0
        """The generation of the last completed truncation or reset."""
        self.marks_durable = stored.start.marks + len(stored.marks)
        """Number of durable marks since the group was created."""
        self.hard_state_durable = 0
        self.integrity = integrity
        """The integrity that was last written."""
        self._storage = storage
        self._stored = stored
        self._events = events
        self._loop = loop
        self._hard_number = 0
        self._has_gap = False
        """Whether a metadata write failed since the last complete one. Later writes may depend on it, so none is durable."""
        self._queue: deque[Callable[[], None]] = deque()
        self.busy = False
        """Whether a truncation is in progress: nothing may be proposed meanwhile."""
        self._remaining_end: Position | None = None
        """The log end after all pending truncations; None: there are none."""
        self._unsynced_data_lost = False
        self._task: asyncio.Task[None] | None = None
        self._retry: asyncio.TimerHandle | None = None
        self._closed = False
        log.on_durable = events.durability_advanced
        log.on_failure = self._log_failed

    @property
    def purged_offset(self) -> int:
        """Tombstones and transaction markers below this offset may be missing from the log."""
        return self._stored.purged_offset

    @property
    def committed_offset(self) -> int:
        """The offset of the last `save_committed`, also of an earlier run."""
        return self._stored.committed_offset

    def save_committed(self, offset: int) -> None:
        """Store that the log is committed up to `offset`. Raft does not depend on it, so a failure is ignored."""
        if offset > self._stored.committed_offset:
            self._stored.committed_offset = offset
            self._storage.key_value.put(self.log.log_id, {COMMITTED_KEY: encode_number(offset)})

    @property
    def is_added(self) -> bool:
        """Whether this replica is learning because it is new."""
        return self.integrity is Integrity.LEARNING and self._stored.verified_at == ADDED

    async def raise_purged_offset(self, offset: int) -> bool:
        """Raise `purged_offset`, and return whether it is durable."""
        self._stored.purged_offset = max(self._stored.purged_offset, offset)
        done: asyncio.Future[StorageError | None] = self._loop.create_future()
        changes = {PURGED_KEY: encode_number(self._stored.purged_offset)}
        self._storage.key_value.put(self.log.log_id, changes, partial(settle, done))
        return await done is None and not self._has_gap

    def note_write_caching(self) -> None:
        """Record that a crash can lose acknowledged records of this log, if its topic uses write caching."""
        if self.log.config.write_caching and self._stored.verified_at is None:
            self._stored.verified_at = self._storage.crashes
            changes = {VERIFIED_KEY: encode_number(self._storage.crashes)}
            self._storage.key_value.put(self.log.log_id, changes, self._write_done)

    def report_earlier_failure(self) -> None:
        """Handle a failure that preceded the group. No mark may follow lost appends that a restart could still find."""
        if (error := self.log.error) is not None:
            self._log_failed(self.log, error)

    async def close(self) -> None:
        """Stop writing; a truncation in progress is completed."""
        self._closed = True
        self._queue.clear()
        self.log.on_durable = None
        self.log.on_failure = None
        if self._retry is not None:
            self._retry.cancel()
        if self._task is not None:
            await asyncio.wait({self._task})

    # Writes.

    def write_hard_state(self, state: HardState) -> None:
        """Write term, vote and integrity; may overtake queued writes."""
        self._stored.term, self._stored.vote = state.term, state.vote
        self._hard_number = state.number
        if state.integrity is not self.integrity:
            self._write_integrity(state.integrity)
        self._storage.key_value.put(
            self.log.log_id,
            {HARD_STATE_KEY: encode_hard_state(state.term, state.vote)},
            partial(self._hard_state_done, state.number),
        )

    def _write_integrity(self, integrity: Integrity) -> None:
        storage, log = self._storage, self.log
        self.integrity = integrity
        if integrity is Integrity.UNTRUSTED:
            storage.lost.mark_incomplete(log)
            return
        if integrity is Integrity.UNVERIFIED:  # a copy, which stays lost until `_hard_state_done`
            self._stored.verified_at = storage.crashes - 1
            self.rewrite()
            return
        self._stored.verified_at = (
            storage.crashes if log.config.write_caching or log.has_cached_records else None
        )
        self.rewrite()
        storage.lost.mark_complete(log.log_id)

    def write_marks(self, marks: Sequence[Mark]) -> None:
        if self._unsynced_data_lost:
            return
        if self.busy:
            self._queue.append(partial(self.write_marks, marks))
            return
        # A restart drops marks whose preceding data is missing. The put syncs write-cached records, so a power cut
        # undoes no membership change, trim or refill.
        self._stored.marks.extend(marks)
        self._storage.key_value.put(
            self.log.log_id,
            encode_marks(marks),
            partial(self._marks_done, self.generation, marks[-1].ordinal + 1),
        )

    def write_batches(self, batches: Sequence[tuple[BatchHeader, Batch]]) -> None:
        if self._unsynced_data_lost:
            return
        if self.busy:
            self._queue.append(partial(self.write_batches, batches))
            return
        try:
            for header, batch in batches:
                self.log.append(batch, header, is_replicated=True)
                self._events.batch_appended(header, batch)
        except StorageError:
            self._report_lost_appends()

    def truncate(self, truncation: Truncation) -> None:
        """Truncate the log: the data first, then the marks."""
        self._queue_truncation(
            truncation.end, partial(self._truncate, truncation, self._events.log_truncated)
        )

    def truncate_to(self, end: Position, generation: int) -> None:
        """Truncate the log after the disk lost unsynced data."""
        self._unsynced_data_lost = False
        self._queue_truncation(
            end, partial(self._truncate, Truncation(end, generation), self._events.log_data_lost)
        )

    def reset(self, reset: Reset, state: bytes) -> None:
        """Remove all entries and restart the log at the reset's start, with `state` as its snapshot."""
        self._queue_truncation(reset.start, partial(self._reset, reset, state))

    def start_moved(self, view: LogView) -> None:
        """The log start moved; marks below it are merged into the start's record."""
        if self.busy:
            self._queue.append(partial(self.start_moved, view))
            return
        log = self.log
        if (log.config.write_caching or log.has_cached_records) and log.recovery_offset < view.start.offset:
            # A power cut could leave the log short of the stored start, without the owner's state for the
            # records in between. The marks are merged when the start next moves, or the group is opened.
            return
        stored = self._stored
        folded = [mark for mark in stored.marks if mark.ordinal < view.start.marks]
        if not folded:
            return
        del stored.marks[: len(folded)]
        stored.start, stored.start_term = view.start, view.start_term
        stored.configuration = view.start_configuration
        changes: dict[int, bytes | None] = {mark_key(mark.ordinal): None for mark in folded}
        changes[START_KEY] = encode_start(stored.start, stored.start_term, stored.configuration)
        self._storage.key_value.put(self.log.log_id, changes, self._write_done)

    # Completed metadata writes.

    def _hard_state_done(self, number: int, error: StorageError | None) -> None:
        self._write_done(error)
        if not (self._has_gap or self._closed):
            is_unverified = self.integrity is Integrity.UNVERIFIED and number == self._hard_number
            if is_unverified and self._storage.lost.is_copied(self.log.log_id):
                self._storage.lost.mark_complete(self.log.log_id)
            self.hard_state_durable = max(self.hard_state_durable, number)
            self._events.durability_advanced()

    def _marks_done(self, generation: int, count: int, error: StorageError | None) -> None:
        self._write_done(error)
        if not (self._has_gap or self._closed) and generation == self.generation:
            self.marks_durable = max(self.marks_durable, count)
            self._events.durability_advanced()

    def _write_done(self, error: StorageError | None) -> None:
        """Schedule a complete write if this one failed. Writes finish in the order in which they began."""
        if error is None or self._closed:
            return
        self._has_gap = True
        if self._retry is None:
            if not report_cause(error, f"writing the Raft state of {self.log.partition}"):
                logger.error("%s: %s", self.log.partition, error)
            self._retry = self._loop.call_later(RETRY_S, self._retry_records)

    def _retry_records(self) -> None:
        self._retry = None
        if self.busy:  # a truncation rewrites all records at its end, but may have done so already
            self._retry = self._loop.call_later(RETRY_S, self._retry_records)
        elif not self._closed and not self.log.state.has_stopped:
            self.rewrite()

    def rewrite(self) -> None:
        """Write all metadata of the group."""
        marks = self._stored.start.marks + len(self._stored.marks)
        self._storage.key_value.replace(
            self.log.log_id,
            self._stored.records(),
            partial(self._rewritten, self.generation, marks, self._hard_number),
        )

    def _rewritten(self, generation: int, marks: int, number: int, error: StorageError | None) -> None:
        if error is None:
            self._has_gap = False
            if generation == self.generation:
                self.marks_durable = max(self.marks_durable, marks)
        self._hard_state_done(number, error)

    # Truncation.

    def _queue_truncation(self, end: Position, truncate: Callable[[], Coroutine[None, None, None]]) -> None:
        self._remaining_end = end if self._remaining_end is None else min(end, self._remaining_end)
        if self.busy:
            self._queue.append(partial(self._queue_truncation, end, truncate))
            return
        self.busy = True
        self._task = self._loop.create_task(self._run_truncation(truncate))
        self._task.add_done_callback(self._truncation_ended)

    async def _run_truncation(self, truncate: Callable[[], Coroutine[None, None, None]]) -> None:
        try:
            while True:
                while (  # noqa: ASYNC110  # there is no event for the end of a suspension
                    self.log.state.is_changing and not self.log.state.has_stopped and not self._closed
                ):
                    await asyncio.sleep(RETRY_S / 10)
                try:
                    await truncate()
                    break
                except (StorageError, OSError) as error:
                    is_final = action_for(Operation.MAINTENANCE, error) is Action.STOP
                    if is_final or self._closed or self.log.state.has_stopped:
                        raise
                    if not report_cause(error, f"truncating {self.log.partition}"):
                        logger.warning("%s", error)
                await asyncio.sleep(RETRY_S)
        except (StorageError, OSError) as error:
            logger.error("%s: cannot truncate the log: %s", self.log.partition, error)
            report_cause(error, f"truncating {self.log.partition}")
            self._events.failed(StorageFailed(f"{self.log.partition}: cannot truncate the log: {error}"))
            return
        finally:
            self._task = None
        self.busy = False
        self._remaining_end = None
        if self._closed:
            return
        while self._queue and not self.busy:
            self._queue.popleft()()
        self._events.durability_advanced()

    def _truncation_ended(self, task: asyncio.Task[None]) -> None:
        error = None if task.cancelled() else task.exception()
        if error is not None:
            self._loop.call_exception_handler(
                {"message": f"{self.log.partition}: truncation failed", "exception": error}
            )

    async def _truncate(self, truncation: Truncation, notify: Callable[[int], None]) -> None:
        end = truncation.end
        notify(end.offset)
        await self.log.truncate(end.offset)
        self._stored.marks = [mark for mark in self._stored.marks if mark.ordinal < end.marks]
        await self._replace_records()
        await self._events.truncation_written()
        self.generation = truncation.generation
        self.marks_durable = end.marks

    async def _reset(self, reset: Reset, state: bytes) -> None:
        """Crash-safe order: empty the log, write the new start to the records, then to the log.

        The snapshot is staged before that, even if it is empty, and installed afterwards; see `opening`.
        """
        await self._storage.stage_snapshot(self.log, reset.start.offset, state)
        await self.log.truncate(self.log.local_start_offset)
        stored = self._stored
        stored.start, stored.start_term = reset.start, reset.start_term
        stored.configuration = reset.configuration
        stored.marks = []
        await self._replace_records()
        if reset.start.offset > self.log.local_start_offset:
            await self.log.restart_at(reset.start.offset)
        await self._storage.install_snapshot(self.log)
        self._events.log_reset(reset.start.offset, state)
        self.generation = reset.generation
        self.marks_durable = reset.start.marks

    async def _replace_records(self) -> None:
        """Rewrite all records, retrying until it succeeds."""

        def replaced(done: asyncio.Future[bool], number: int, error: StorageError | None) -> None:
            if error is None:  # not after the await, because later writes may finish in the same flush
                self._has_gap = False
                self.hard_state_durable = max(self.hard_state_durable, number)
            done.set_result(error is None)

        while not self._closed:
            done: asyncio.Future[bool] = self._loop.create_future()
            self._storage.key_value.replace(
                self.log.log_id, self._stored.records(), partial(replaced, done, self._hard_number)
            )
            if await done:
                return
            await asyncio.sleep(RETRY_S)
        raise StorageFailed(f"{self.log.partition} is closed")

    # Log callbacks.

    def _log_failed(self, log: Log, error: StorageError) -> None:
        if log.state.has_stopped:
            self._events.failed(error)
        else:
            self._report_lost_appends()

    def _report_lost_appends(self) -> None:
        """Appends were lost: report the durable end of the log to the core.

        Not the log end offset: earlier appends may still be unsynced, and a full disk loses them too. Later writes are dropped
        until the core has truncated its log. During a truncation, durable data after the new end belongs to the old log.
        """
        self._unsynced_data_lost = True
        offset, marks = self.log.durable_offset, self.marks_durable
        if self._remaining_end is not None:
            offset, marks = min(offset, self._remaining_end.offset), min(marks, self._remaining_end.marks)
        self._events.unsynced_data_lost(offset, marks)
