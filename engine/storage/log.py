"""The on-disk log of one partition replica.

`append` takes stamped batches and returns at once. After the flush, `durable_offset` advances and
`on_durable` is called. Everything here runs on the shard's event loop; the flusher only sees chunks.

A log is created by `Storage.create_log` or recovered by `Storage.open`, and removed by `Storage.delete_log`.
`log_lifecycle` has its states, and `log_faults` resumes it after a failed disk call.
"""

# ruff: noqa: FBT001, FBT002  # C has no keyword-only arguments

from bisect import bisect_right
from collections.abc import Awaitable, Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from typing import Protocol

# A module, not names: its .pxd file binds the same names to C when compiled.
import engine.storage.read_plan as read_plan
from engine.base.clock import Clock, stamp_ms
from engine.base.errors import InvariantError, invariant
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.bounds import LogBounds
from engine.storage.chunk import Chunk
from engine.storage.damage import Damage
from engine.storage.disk import Disk
from engine.storage.epochs import EpochCache
from engine.storage.errors import (
    CorruptFile,
    DamagedRecords,
    OffsetOutOfRange,
    StorageError,
    StorageSuspended,
    UnreadableFile,
)
from engine.storage.flusher import Flusher
from engine.storage.index_cache import IndexCache
from engine.storage.log_lifecycle import TRANSITIONS, Event, State
from engine.storage.log_tail import LogTail, Tails
from engine.storage.open_files import OpenFile, OpenFiles
from engine.storage.scan import CachedView, Readable, checked_batches
from engine.storage.segment import Segment
from engine.storage.segment_index import SegmentIndex
from engine.storage.snapshot_writer import SnapshotWriter
from engine.storage.snapshots import Snapshot, read_newest
from engine.storage.space import Space
from engine.storage.sync_guard import SyncGuard
from engine.storage.write_path import DIRECT
from engine.wire.batch_header import BatchHeader
from engine.wire.records import newest_timestamp

_CURSORS_MAX = 64
_SHORTFALL_BYTES_MAX = 16 * 1024
"""A read may stop at an index entry that is this far below its size limit."""


class LogTruncator(Protocol):
    """The interface through which a log trims and truncates its files; see `truncation`."""

    async def trim_prefix(self, log: "Log", offset: int) -> None:
        """Durably advance the log start offset to `offset`."""

    async def drop_prefix(self, log: "Log", offset: int) -> None:
        """Durably advance the local start offset to `offset`."""

    async def truncate(self, log: "Log", offset: int) -> None:
        """Durably drop every batch that ends after `offset`."""

    async def restart_at(self, log: "Log", offset: int) -> None:
        """Durably restart an empty log at `offset`."""


class LogTransactions(Protocol):
    """The transaction and producer state of a log, which its partition provides."""

    @property
    def last_stable_offset(self) -> int:
        """The offset below which every transaction has ended."""

    def all_aborted(self, start: int, end: int) -> Sequence[tuple[int, int, int]]:
        """Return the aborted transactions that overlap [start, end), as (producer id, first offset, marker offset)."""

    def live_producers(self) -> list[int] | None:
        """Return the ids of the producers that have not expired, or None if some may be unknown."""


class LogReplicas(Protocol):
    """The log's replicas on other brokers."""

    async def all_have_log_below(self, offset: int) -> bool:
        """Return whether tombstones and markers below `offset` may be removed, because every copy has them."""


class LogScrubber(Protocol):
    """The interface through which a log reports suspected corruption; see `scrubber`."""

    def check_soon(self, log: "Log", segment: Segment) -> None:
        """Compare the segment's checksums in the background."""

    async def check(self, log: "Log", segment: Segment) -> None:
        """Verify the segment's checksums and timestamps now."""

    async def retry_unreadable(self, log: "Log") -> None:
        """Clear the damage from read errors that have passed."""

    def expects_recovery(self, log: "Log") -> bool:
        """Return whether the log has read errors that are still expected to pass."""

    def note(self, log: "Log", damage: Damage) -> None:
        """Record corruption that checksums cannot detect."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class LogContext:
    """The resources shared by all logs of one storage."""

    clock: Clock
    disk: Disk
    files: OpenFiles
    indexes: IndexCache
    index_interval_bytes: int
    flusher: Flusher
    tails: Tails
    space: Space
    snapshots: SnapshotWriter
    truncator: LogTruncator
    scrubber: LogScrubber
    sync_cached: Callable[["Log", int], Awaitable[None]]
    start_moved: Callable[[], None]
    """Called when the start offset of any log has changed."""
    changed: Callable[["Log"], None] = lambda _log: None
    """Called when a log rolled, moved its start offset or got a new topic config, which may make retention due."""


def _are_ordered(segments: list[Segment]) -> bool:
    return all(one.base_offset < other.base_offset >= one.next_offset for one, other in pairwise(segments))


class Log:
    """The segments and offsets of one replica. `check_invariants` states how they relate."""

    __slots__ = (
        "_ahead_bytes",
        "_cursors",
        "_files",
        "_flusher",
        "_interval_bytes",
        "_space",
        "active",
        "bases",
        "before_resume",
        "bounds",
        "cached_lsn",
        "cleaned_offset",
        "config",
        "context",
        "copies",
        "damage",
        "delete_limit",
        "directory",
        "directory_synced",
        "durable_offset",
        "durable_position",
        "durable_segment",
        "empty_batches_end",
        "end_offset",
        "epochs",
        "error",
        "floor_lsn",
        "generation",
        "horizon_ms",
        "is_busy",
        "local_start_offset",
        "log_id",
        "on_damage",
        "on_durable",
        "on_failure",
        "on_start_moved",
        "partition",
        "pinned_lsn",
        "recovery_base",
        "recovery_offset",
        "recovery_position",
        "saved_start_offset",
        "segments",
        "segments_version",
        "snapshot",
        "snapshot_bytes",
        "start_offset",
        "state",
        "syncs",
        "tail",
        "take_snapshot",
        "transactions",
        "unread",
    )

    def __init__(
        self,
        context: LogContext,
        log_id: int,
        partition: TopicPartition,
        directory: str,
        config: TopicConfig,
        segments: list[Segment],
        *,
        start_offset: int,
        end_offset: int,
        epochs: EpochCache,
    ) -> None:
        invariant(segments, "a log has at least its active segment")
        self.context = context
        self._files = context.files
        self._flusher = context.flusher
        self._space = context.space
        self._interval_bytes = context.index_interval_bytes
        self._cursors: dict[int, int] = {}
        self.log_id = log_id
        self.partition = partition
        self.directory = directory
        self.directory_synced = False
        self.config = config
        self.segments = segments
        self.bases = [segment.base_offset for segment in segments]
        self.active = segments[-1]
        self.active.is_active = True
        self.bounds = LogBounds(start_offset)
        """Changed only by `set_bounds`, which derives the next two fields for the hot path."""
        self.start_offset = start_offset
        """The log start offset: the first offset that clients may fetch."""
        self.local_start_offset = start_offset
        """The first offset on this disk. It exceeds `start_offset` only if older records are in object storage."""
        self.saved_start_offset = start_offset
        """The local start offset in the last checkpoint, to which a crash returns."""
        self.end_offset = end_offset
        """The next offset to assign."""
        self.durable_offset = end_offset
        """Records below this offset are synced or, under write caching, in the write-ahead log's page cache."""
        self.durable_segment = self.active
        self.durable_position = self.active.size
        self.recovery_base = self.active.base_offset
        self.recovery_position = self.active.size
        self.recovery_offset = end_offset
        self.empty_batches_end = end_offset
        """Every batch from this offset on has records."""
        self.floor_lsn = 0
        """Recovery ignores this log's frames below this LSN, which truncation sets."""
        self.pinned_lsn = -1
        """If the last checkpoint could not sync this log, the LSN from which its frames are kept; otherwise -1."""
        self.syncs = SyncGuard()
        self.generation = 0
        """Incremented whenever a truncation, a rollback or a rewrite changes bytes at the end."""
        self.segments_version = 0
        self.epochs = epochs
        self.state = State.OPEN
        self.error: StorageError | None = None
        """The error that appends raise, or None while the log is open. Only `transition` changes it and `state`."""
        self.cleaned_offset = start_offset
        """The offset up to which the log is compacted. No records of aborted transactions remain below it."""
        self.horizon_ms = 0
        """When compaction may next remove a tombstone or an expired producer's batch (wall ms), or 0 for never."""
        self.on_durable: Callable[[Log], None] | None = None
        """Called on the loop when durable_offset rose."""
        self.on_failure: Callable[[Log, StorageError], None] | None = None
        """Called on the loop when appends were lost: end_offset is back at durable_offset."""
        self.before_resume: Callable[[], None] | None = None
        """Called before a suspended log accepts appends again, and cleared once it has not raised."""
        self.on_start_moved: Callable[[Log], None] | None = None
        """Called on the loop when local_start_offset rose (retention, trimming)."""
        self.delete_limit: int | None = None
        """Retention and compaction stay below this offset, which is committed; None: durable_offset."""
        self.transactions: LogTransactions | None = None
        self.copies: LogReplicas | None = None
        """The log's replicas on other brokers, which hold back the removal of tombstones, or None."""
        self.damage: tuple[Damage, ...] = tuple(damage for segment in segments for damage in segment.damage)
        """Parts known to be damaged on this disk, in order. They are never served."""
        self.unread: set[Segment] = set()
        """Segments trusted by their size at the start, whose checksums were not verified since."""
        self.on_damage: Callable[[Log], None] | None = None
        """Called on the loop when `damage` changed."""
        self.take_snapshot: Callable[[], bytes] | None = None
        """Returns the owner's state as of `end_offset`. Called at a roll, a checkpoint or a clean shutdown."""
        self.snapshot: Snapshot | None = None
        """The newest snapshot found when the log was opened."""
        self.snapshot_bytes = 0
        """The size of the last snapshot that was taken."""
        self.tail = LogTail(context.tails, partition.topic)
        self._ahead_bytes = 0
        self.is_busy = False
        self.cached_lsn = 0
        """The LSN after this log's last write-cached frame."""

    def __repr__(self) -> str:
        return f"Log({self.partition}, id={self.log_id}, {self.start_offset}..{self.end_offset})"

    def check_invariants(self) -> None:
        """Raise `InvariantError` unless the state is consistent, as it must be between two callbacks of the loop."""
        segments, active, durable = self.segments, self.active, self.durable_segment
        if not self.start_offset <= self.local_start_offset <= self.durable_offset <= self.end_offset:
            broken = "start ≤ local start ≤ durable ≤ end"
        elif (
            self.tail.unsynced
            and not self.durable_offset
            <= self.tail.unsynced[0].base_offset
            < self.tail.unsynced[-1].end_offset
            == self.end_offset
        ):
            broken = "the unsynced chunks lie between the durable offset and the end"
        elif self.recovery_offset > self.durable_offset:
            broken = "the recovery point is durable"
        elif active is not segments[-1] or active.next_offset != self.end_offset:
            broken = "the last segment is the active one, and ends where the log does"
        elif active.index is None or not active.is_active:
            broken = "the active segment's index stays in memory"
        elif self.bases != [segment.base_offset for segment in segments]:
            broken = "`bases` has the base offset of each segment"
        elif not _are_ordered(segments):
            broken = "segments ascend and do not overlap"
        elif self.segment_at(durable.base_offset) is not durable or self.durable_position > durable.size:
            broken = "the durable position is within a segment of the log"
        elif self.epochs.epoch_at(self.end_offset) != self.epochs.latest:
            broken = "no leader epoch starts after the end"
        else:
            return
        raise InvariantError(f"{self!r}, durable to {self.durable_offset}, violates: {broken}")

    # --- state ---

    def transition(self, event: Event, error: StorageError | None = None) -> None:
        """Apply `event`, unless the state ignores it. Appends raise `error` in the new state."""
        invariant((error is None) == (event is Event.RESUME), "only an open log has no error")
        state = TRANSITIONS[self.state].get(event)
        if state is not None:
            self.state, self.error = state, error

    @property
    def needs_rewrite(self) -> bool:
        """Whether a failed sync may have dropped pages. The syncing thread records that before `state` changes."""
        return self.syncs.error is not None

    def raise_if_transient(self, error: StorageError) -> None:
        """Raise `UnreadableFile` or `StorageSuspended` if the read that failed with `error` may succeed later."""
        if isinstance(error, UnreadableFile):
            raise error  # if it lasts, a later attempt knows the extent of the damage
        if self.needs_rewrite:
            raise StorageSuspended(f"{self.partition} is being rewritten") from self.syncs.error

    # --- writing ---

    def append(
        self,
        batch: bytearray | memoryview | bytes,
        header: BatchHeader,
        is_replicated: bool = False,  # cpdef has no keyword-only arguments
    ) -> None:
        """Append one stamped batch with its parsed `header`. Keep `batch` unchanged until it is durable.

        Offsets may skip ahead, but never go back. Raises `StorageSuspended` or `StorageFailed` without appending.
        A batch that `is_replicated` from a leader, or that ends a transaction, may use the minimum free space.
        """
        space = self._space
        if space.refusing or self.error is not None:
            refusal = self.refusal(is_required=is_replicated or header.is_control)
            if refusal is not None:
                raise refusal
        base_offset = header.base_offset
        if base_offset < self.end_offset:
            invariant(False, f"{self.partition}: append at {base_offset}, the log ends at {self.end_offset}")  # noqa: FBT003  # the condition was tested above, off the hot path
        size = header.batch_length + 12
        if size != len(batch):
            invariant(False, "header and batch differ in size")  # noqa: FBT003  # as above
        segment = self.active
        if segment.size and (
            segment.size + size > self.config.segment_bytes or base_offset - segment.base_offset >= 2**31
        ):
            segment = self.roll()
        index = segment.index
        if index is None:
            raise InvariantError(f"{self.partition}: the active segment has no index")
        next_offset = base_offset + header.last_offset_delta + 1
        if self._flusher.shared:
            with self._flusher.lock:
                self._enqueue(batch, segment, base_offset, next_offset, size)
        else:
            self._enqueue(batch, segment, base_offset, next_offset, size)
        max_timestamp = header.max_timestamp
        if max_timestamp <= 0:
            max_timestamp = newest_timestamp(batch, header)
            segment.written_ms = stamp_ms(self.context.clock)
        segment.note(index, base_offset, next_offset, size, max_timestamp)
        self.end_offset = next_offset
        if header.record_count == 0:
            self.empty_batches_end = next_offset
        if header.leader_epoch > self.epochs.latest:
            self.epochs.note(header.leader_epoch, base_offset)
        space.pending_bytes += size
        if space.pending_bytes >= space.pending_bytes_hard_max:
            space.refusing = True

    def _enqueue(
        self,
        batch: bytearray | memoryview | bytes,
        segment: Segment,
        base_offset: int,
        next_offset: int,
        size: int,
    ) -> None:
        unsynced = self.tail.unsynced
        chunk = unsynced[-1] if unsynced else None
        if chunk is None or not chunk.is_open or chunk.segment is not segment:
            chunk = Chunk(self, segment, segment.size, base_offset)
            unsynced.append(chunk)
            self._flusher.queue.append(chunk)
            self._flusher.wake_soon()
        chunk.buffers.append(batch)
        chunk.size += size
        chunk.end_offset = next_offset

    def refusal(self, *, is_required: bool = False) -> StorageError | None:
        """Return the error that an append would raise now, or None. Internal logs may use space that clients'
        logs may not.
        """
        error = self.error or self._space.refusal(self.partition.topic, is_required=is_required)
        return None if error is None else type(error)(*error.args)

    def roll(self) -> Segment:
        """Seal the active segment, snapshot the owner's state and start a new segment at `end_offset`.

        A segment's base is its predecessor's end, even if the first batch skips ahead, so that recovery can
        distinguish a lost tail from an intended gap. The active segment must not be empty, or the new one
        would have the same path.
        """
        base_offset = self.end_offset
        context = self.context
        self.save_snapshot()
        segment = Segment(
            self.directory, base_offset, SegmentIndex(self._interval_bytes), stamp_ms(context.clock)
        )
        self.segments.append(segment)
        self.bases.append(base_offset)
        if self.durable_offset == base_offset:
            # Nothing is in flight, so the old segment is complete even if no append follows.
            self.durable_segment, self.durable_position = segment, 0
        self.segments_version += 1
        self.active.is_active, segment.is_active = False, True
        context.indexes.keep(self.active)
        self.active = segment
        context.changed(self)
        return segment

    def save_snapshot(self) -> None:
        """Save the owner's state as of the log's end, in the background."""
        if self.take_snapshot is not None:
            snapshot = Snapshot(self.end_offset, self.take_snapshot())
            self.snapshot_bytes = len(snapshot.blob)
            self.context.snapshots.save(self.directory, snapshot, self.settled_offset)

    @property
    def has_cached_records(self) -> bool:
        """Whether a power cut may remove records below `durable_offset`."""
        return self in self._flusher.held.by_log or not self._flusher.wal.is_synced(self.cached_lsn)

    async def make_durable(self, upto: int) -> None:
        """Make the committed records below `upto` survive a power cut. Raises `StorageSuspended`.

        Call it before anything outside the log covers them, because lost offsets are used again.
        """
        # Followers alone can commit a record, from their page caches (ADR 62).
        is_unflushed = self.config.write_caching and upto > self.durable_offset
        if is_unflushed or (upto > self.recovery_offset and self.has_cached_records):
            await self.context.sync_cached(self, upto)

    @property
    def settled_offset(self) -> int:
        """The offset below which neither a truncation nor a power cut removes records."""
        settled = self.recovery_offset if self.has_cached_records else self.durable_offset
        return settled if self.delete_limit is None else min(settled, self.delete_limit)

    def reserve_ahead(self) -> bool:
        """Return whether all unsynced batches may be acknowledged, and if so charge them to the shard's bound (ADR 62)."""
        size = 0
        for chunk in self.tail.unsynced:
            size += chunk.size
        available = self._space.ahead_bytes_left + self._ahead_bytes
        if size > self._ahead_bytes and 2 * size > available:
            return False
        self._space.ahead_bytes_left, self._ahead_bytes = available - size, size
        return True

    def _release_ahead(self, size: int) -> None:
        self._ahead_bytes -= size
        self._space.ahead_bytes_left += size

    def forget_unsynced(self) -> None:
        """Drop the chunks that will never be reported as flushed."""
        self.tail.unsynced = []
        self._release_ahead(self._ahead_bytes)

    def flushed(self, chunk: Chunk) -> None:
        """Advance the durable position past a flushed `chunk`. Called in append order, under `Tails.lock`."""
        self.tail.flushed(chunk)
        if self._ahead_bytes:
            self._release_ahead(min(chunk.size, self._ahead_bytes))
        segment = chunk.segment
        position = chunk.position + chunk.size
        self.durable_offset = chunk.end_offset
        self.durable_segment = segment
        self.durable_position = position
        if chunk.path is DIRECT:
            segment.synced_bytes = position
        if segment is not self.active and self.active.base_offset == chunk.end_offset:
            # It was sealed during the flush, and no append may follow to mark it as complete.
            self.durable_segment, self.durable_position = self.active, 0

    def reload_snapshot(self) -> None:
        self.snapshot = read_newest(self.context.disk, self.directory, self.end_offset)

    def segment_of(self, offset: int) -> Segment:
        return self.segments[self.segment_number(offset)]

    def segment_at(self, base_offset: int) -> Segment | None:
        number = self.segment_number(base_offset)
        segment = self.segments[number]
        return segment if segment.base_offset == base_offset else None

    def replace_segments(self, old: list[Segment], new: Segment) -> None:
        first = self.segments.index(old[0])
        self.segments[first : first + len(old)] = [new]
        self.empty_batches_end = max(self.empty_batches_end, new.next_offset)
        self.bases = [segment.base_offset for segment in self.segments]
        self.segments_changed()

    def segments_changed(self) -> None:
        """Discard what was derived from the segments, after bytes were removed or replaced."""
        self.forget_cursors()
        self.segments_version += 1
        self.damage_changed()

    def damage_changed(self) -> None:
        """Recompute `damage` from the segments, and call `on_damage` if it changed."""
        damage = tuple(
            damage
            for segment in self.segments
            for damage in segment.damage
            if damage.end > self.local_start_offset
        )
        if damage != self.damage:
            self.damage = damage
            if self.on_damage is not None:
                self.on_damage(self)

    def drop_before(self, offset: int) -> None:
        """Advance the local start offset. Archived records below it remain readable."""
        self.set_bounds(self.bounds.with_disk_from(offset))
        self._start_moved()

    def delete_before(self, offset: int) -> None:
        """Advance the log start offset, which deletes the records below it even if they are archived."""
        self.set_bounds(self.bounds.with_trim(offset))
        self._start_moved()

    def set_archive(self, start: int, end: int) -> None:
        """Record that [start, end) is in object storage, as committed by a majority of the brokers.

        Retention may then delete these records locally, and they remain readable if remote reads are enabled.
        The range is not checkpointed: the owner sets it after each start.
        """
        self._update_start_offset(self.bounds.with_archive(start, end))

    @property
    def has_archive(self) -> bool:
        """Whether anything is in object storage."""
        return self.bounds.has_archive

    @property
    def archive_start(self) -> int:
        """The start offset that the controller has recorded for object storage."""
        return self.bounds.archive_start

    @property
    def archived_offset(self) -> int:
        """The offset after the last record in object storage."""
        return self.bounds.archived_offset

    def set_bounds(self, bounds: LogBounds) -> None:
        """Replace `bounds`, without notifying the owner."""
        self.bounds = bounds
        self.local_start_offset = bounds.local_start_offset
        self.start_offset = bounds.start_offset(remote_read=self.config.remote_read)

    def _update_start_offset(self, bounds: LogBounds) -> None:
        before = self.start_offset
        self.set_bounds(bounds)
        if self.start_offset != before:
            self._start_moved()

    def _start_moved(self) -> None:
        self.context.start_moved()
        self.context.changed(self)
        self.epochs.truncate_from_start(self.start_offset)
        if self.damage:
            self.damage_changed()
        if self.on_start_moved is not None:
            self.on_start_moved(self)

    # --- reading ---

    def read(self, offset: int, max_bytes: int, upto: int) -> read_plan.LogRead:
        """Like `read_cached`, but blocks on the disk."""
        return self._read(offset, max_bytes, upto, wait=True)

    async def load(self, client: Hashable, offset: int, max_bytes: int, upto: int) -> read_plan.LogRead:
        """Like `read_cached`, but awaits the disk, in the turn of `client`."""
        read = partial(self.read_cached, offset, max_bytes, upto)
        return await self.context.files.readers.when_cached(client, read)

    def read_cached(self, offset: int, max_bytes: int, upto: int) -> read_plan.LogRead:
        """Return whole batches, starting with the one that holds `offset`, up to `max_bytes` and below
        `upto`.

        The first batch is returned even if it is larger. The result is empty at the end of the log.
        `first_base_offset` is `offset` if that is a known batch boundary; `upto` must be one. The read stops
        before damaged data. Raises `DamagedRecords` if `offset` is damaged, `OffsetOutOfRange` or `OSError`.
        Raises `NotCached` if locating the batches needs the disk; the batches themselves may still be uncached.

        While descriptors are scarce, a result of up to 1 MiB is in memory: a fetch may cover thousands of files.
        """
        return self._read(offset, max_bytes, upto, wait=False)

    def _read(self, offset: int, max_bytes: int, upto: int, wait: bool) -> read_plan.LogRead:
        if offset < self.local_start_offset or offset > self.end_offset:
            raise OffsetOutOfRange(offset, self.local_start_offset, self.end_offset)
        limit = min(upto, self.durable_offset)
        if offset >= limit:
            return read_plan.LogRead((), 0, -1, offset)
        if self.damage:
            limit = self._intact_limit(offset, limit)
        slices: list[read_plan.FileSlice] = []
        data = None
        total = 0
        first_base_offset = -1
        number = self.segment_number(offset)
        while True:
            segment = self.segments[number]
            end = self._end_position(segment, limit, wait)
            start, base_offset = self.position_of(segment, offset, end, wait)
            if start < end:
                file = self._open(segment, wait)
                stop, offset, head = self._read_stop(
                    segment, file, start, end, max_bytes - total, not slices, wait
                )
                if stop == end:
                    offset = min(limit, segment.next_offset)
                if stop > start:
                    if not slices:
                        first_base_offset = base_offset
                    data = head[: stop - start] if not slices and stop - start <= len(head) else None
                    self.tail.add_slices(slices, segment, file, start, stop)
                    total += stop - start
                    self._cache_cursor(offset, segment, stop)
                if stop < end or total >= max_bytes:
                    break
            number += 1
            if number == len(self.segments) or self.bases[number] >= limit:
                offset = limit
                break
            offset = max(offset, self.bases[number])
        result = read_plan.LogRead(tuple(slices), total, first_base_offset, offset, data)
        if self._files.are_scarce and 0 < total <= read_plan.COPIED_BYTES_MAX:
            if wait:
                result.data = result.read()
            result.release_files()
        return result

    def with_unsynced(self, read: read_plan.LogRead, max_bytes: int, upto: int) -> read_plan.LogRead:
        """Return `read`, continued into the unsynced batches if it reached the durable end. Pass that read's limits."""
        return (
            self.tail.extend(read, max_bytes, upto)
            if self.durable_offset <= read.next_offset < upto
            else read
        )

    def all_batches(
        self, offset: int, upto: int, *, wait: bool = True
    ) -> Iterator[tuple[BatchHeader, memoryview]]:
        """Like `batches`, but continue into the unsynced batches."""
        durable = self.durable_offset
        if upto > self.end_offset:  # the queued writes have failed
            raise OffsetOutOfRange(upto, self.local_start_offset, self.end_offset)
        queued = list(self.tail.unsynced_batches(offset, upto)) if upto > durable else []
        if offset < durable:
            yield from self.batches(offset, min(upto, durable), wait=wait)
        yield from queued

    def batches(
        self, offset: int, upto: int, *, wait: bool = True
    ) -> Iterator[tuple[BatchHeader, memoryview]]:
        """Yield each batch below `upto`, starting with the one that contains `offset`, and verify its
        checksum. Includes control batches.

        Raises `OffsetOutOfRange`; `CorruptFile` at a batch that is damaged on disk; without `wait`, `NotCached`.
        """
        limit = min(upto, self.durable_offset)
        if offset < self.local_start_offset or offset > self.end_offset:
            raise OffsetOutOfRange(offset, self.local_start_offset, self.end_offset)
        whole = self._intact_limit(offset, limit) if self.damage and offset < limit else limit
        try:
            yield from self._batches(offset, whole, wait)
        except CorruptFile:
            self.check_soon(offset)
            raise
        if whole < limit:
            self._intact_limit(whole, limit)

    def stored_batches(self, offset: int, *, wait: bool = True) -> Iterator[tuple[BatchHeader, memoryview]]:
        """Yield the verified batches from `offset` to the log end. Unlike in `batches`, `offset` may be below
        the log start offset.
        """
        start = self.local_start_offset
        if offset < start:
            yield from self._batches(offset, start, wait)
        yield from self.batches(max(offset, start), self.end_offset, wait=wait)

    def _batches(self, offset: int, limit: int, wait: bool) -> Iterator[tuple[BatchHeader, memoryview]]:
        for segment in self.segments[self.segment_number(offset) :]:
            if segment.base_offset >= limit or not segment.size:
                continue
            end = self._end_position(segment, limit, wait) if segment.damage else self.written_bytes(segment)
            file = self.readable(segment, wait=wait)
            start, _ = self.position_of(segment, max(offset, segment.base_offset), end, wait)
            verified = checked_batches(
                file,
                start,
                end,
                name=segment.path,
                offset_min=segment.base_offset,
                offset_end=segment.next_offset,
            )
            for _, header, batch in verified:
                if header.next_offset > limit:
                    return
                yield header, batch

    def _open(self, segment: Segment, wait: bool) -> OpenFile:
        return self._files.get(segment.path) if wait else self._files.get_cached(segment.path)

    def readable(self, segment: Segment, *, wait: bool) -> Readable:
        """Return the segment's bytes that are durable by now, for a scan. Without `wait`, opening and reading raise `NotCached`."""
        file = self.tail.view(segment, self._open(segment, wait))
        return file if wait else CachedView(file.read_cached)

    def readable_on_thread(self, segment: Segment) -> Readable:
        """Like `readable`, for the loop to pass to a thread: opening raises `NotCached`, and reading waits."""
        return self.tail.view(segment, self._open(segment, wait=False))

    def _reader(self, segment: Segment, file: OpenFile, wait: bool) -> read_plan.Read:
        view = self.tail.view(segment, file)
        return view.read if wait else view.read_cached

    async def write_segments(self, upto: int) -> int:
        """Have the files hold the durable batches below `upto`, for another process. Return their end offset.

        Raises `OSError`.
        """
        upto = min(upto, self.durable_offset)
        segment = self.segment_of(upto - 1)
        if self.tail.file_bytes(segment, segment.size) < segment.size:
            await self.context.files.readers.run(self, self.tail.write)
        return upto

    def verify(self, read: read_plan.LogRead, offset: int) -> None:
        """Verify the checksums of `read`, made at `offset`, if they were not verified since the start.

        Raises `CorruptFile` or `NotCached`. A replay verifies each batch once, and reads nothing else for that.
        """
        end = read.next_offset
        segments = [
            segment
            for segment in self.segments[self.segment_number(offset) : self.segment_number(end) + 1]
            if segment in self.unread
            and max(offset, segment.unverified.start) < min(end, segment.unverified.stop)
        ]
        if not segments:
            return
        try:
            read.copy_cached()
            read.checked()
        except CorruptFile:
            for segment in segments:
                self.context.scrubber.check_soon(self, segment)
            raise
        for segment in segments:
            left = segment.unverified
            if offset <= max(left.start, self.local_start_offset):
                segment.unverified = range(end, left.stop)
            elif end >= left.stop:
                segment.unverified = range(left.start, offset)

    def mark_damaged(self, start: int, end: int, size: int) -> None:
        """Mark the `size` bytes at offsets [start, end) as damaged: they hold the wrong batches, although
        their checksums match.
        """
        segment = self.segment_of(start)
        position, _ = self.position_of(segment, start, segment.size)
        self.context.scrubber.note(self, Damage(start, end, position, position + size))

    def check_soon(self, offset: int) -> None:
        """Have the scrubber verify the segment at `offset` and the next one, after a failed read."""
        for segment in self.segments[self.segment_number(offset) :][:2]:
            self.context.scrubber.check_soon(self, segment)

    def _intact_limit(self, offset: int, limit: int) -> int:
        """Return `limit`, or the start of earlier damage. Raises `DamagedRecords` if `offset` itself is damaged."""
        for damage in self.damage:
            if damage.end > offset:
                if damage.start <= offset:
                    raise DamagedRecords(
                        f"{self.partition}: offsets {damage.start} to {damage.end} are damaged on disk"
                    )
                return min(limit, damage.start)
        return limit

    def segment_number(self, offset: int) -> int:
        last = len(self.bases) - 1
        return last if offset >= self.bases[last] else max(bisect_right(self.bases, offset) - 1, 0)

    def written_bytes(self, segment: Segment) -> int:
        """Return the number of durable bytes in the segment. The last of them may be in `tail` only."""
        if segment is self.durable_segment:
            return self.durable_position
        return segment.size if segment.base_offset < self.durable_segment.base_offset else 0

    def _end_position(self, segment: Segment, limit: int, wait: bool) -> int:
        written = self.written_bytes(segment)
        for damage in segment.damage:
            if damage.start == limit:
                return min(damage.position, written)
        if limit >= self.durable_offset or limit >= segment.next_offset:
            return written
        cursor = self._cursors.get(limit)
        if cursor is not None:
            return cursor
        located = self._locate(segment, limit, written, wait)
        if located.base_offset < limit and not located.total_bytes:
            # Ending the read there would pass the remaining records off as a gap.
            self.check_soon(limit)
            raise CorruptFile(f"damaged on disk: no valid batch at byte {located.position} of {segment.path}")
        return located.position

    def _locate(self, segment: Segment, offset: int, end: int, wait: bool) -> read_plan.BatchPosition:
        file = self._open(segment, wait)
        index = segment.index or self.context.indexes.index_of(segment, wait=wait)
        return read_plan.locate(self._reader(segment, file, wait), index, self._interval_bytes, end, offset)

    def position_of(self, segment: Segment, offset: int, end: int, wait: bool = True) -> tuple[int, int]:
        """Return the position and base offset of the batch that contains or follows `offset`, before position `end`."""
        if offset <= segment.base_offset:
            position = 0
            if segment.damage and segment.damage[0].end <= segment.base_offset:
                position = segment.damage[0].stop  # damaged bytes that hold no offsets
            return position, segment.base_offset
        cursor = self._cursors.get(offset)
        if cursor is not None and cursor <= end:
            return cursor, offset
        damage = segment.damage_at(offset) if segment.damage else None
        if damage is not None:
            return min(damage.position, end), damage.start
        if end == 0:
            return 0, offset
        located = self._locate(segment, offset, end, wait)
        return located.position, located.base_offset

    def _read_stop(
        self,
        segment: Segment,
        file: OpenFile,
        start: int,
        end: int,
        remaining_bytes: int,
        first: bool,
        wait: bool,
    ) -> tuple[int, int, bytes]:
        """Return the batch boundary at which a read must stop, from the size or the index if possible, else
        by `boundary_within`.
        """
        if end - start <= remaining_bytes:
            return end, -1, b""
        index = segment.index or self.context.indexes.index_of(segment, wait=wait)
        read = self._reader(segment, file, wait)
        entry = index.entry_at_or_below(start + remaining_bytes)
        if entry < 0 or index.positions[entry] <= start:
            return read_plan.boundary_within(read, start, end, remaining_bytes, first)
        position = index.positions[entry]
        shortfall = start + remaining_bytes - position
        if shortfall <= _SHORTFALL_BYTES_MAX:
            return position, index.offsets[entry], b""
        stop, offset, _ = read_plan.boundary_within(read, position, end, shortfall, first=False)
        return stop, index.offsets[entry] if stop == position else offset, b""

    def _cache_cursor(self, offset: int, segment: Segment, position: int) -> None:
        """Cache the file position of `offset`, where the next read will probably start."""
        if offset <= segment.base_offset or offset > segment.next_offset:
            return
        cursors = self._cursors
        cursors.pop(offset, None)
        if len(cursors) >= _CURSORS_MAX:
            del cursors[next(iter(cursors))]
        cursors[offset] = position

    def forget_cursors(self) -> None:
        """Clear the cached read positions, after a truncation or compaction."""
        self._cursors.clear()

    # --- looking up ---

    def epoch_end_offset(self, epoch: int) -> tuple[int, int]:
        """Return the largest known epoch ≤ `epoch` and its end offset, or (-1, -1) if `epoch` is newer than all."""
        return self.epochs.end_offset(epoch, self.end_offset)

    @property
    def size_bytes(self) -> int:
        return sum(segment.size for segment in self.segments)

    # --- changing ---

    def set_config(self, config: TopicConfig) -> None:
        self.config = config
        self._update_start_offset(self.bounds)
        self.context.changed(self)

    async def trim_prefix(self, offset: int) -> None:
        """Durably advance `start_offset` to `offset` (at most `end_offset`). Space is freed in the
        background.

        Raises `OffsetOutOfRange` or `StorageError`.
        """
        await self.context.truncator.trim_prefix(self, offset)

    async def drop_prefix(self, offset: int) -> None:
        """Like `trim_prefix`, but only for this disk: archived records are not deleted."""
        await self.context.truncator.drop_prefix(self, offset)

    async def truncate(self, offset: int) -> None:
        """Durably drop every batch that ends after `offset`. No append may run meanwhile.

        After `StorageSuspended` or `OSError`, repeat the call once the log is open again.
        """
        await self.context.truncator.truncate(self, offset)

    async def restart_at(self, offset: int) -> None:
        """Let an empty log start at `offset`, above where it is; durable on return. No append may run meanwhile.

        Raises as `truncate` does.
        """
        await self.context.truncator.restart_at(self, offset)


def advance_logs(chunks: list[Chunk], wrote_cached: Callable[[Log, int], None]) -> dict[Log, None]:
    """Advance the durable offsets past flushed chunks, and return the logs. `wrote_cached` gets unsynced sizes."""
    advanced: dict[Log, None] = {}
    for chunk in chunks:
        log: Log = chunk.log  # type: ignore[assignment]  # only a `Log` queues chunks
        if log.error is None or not log.state.has_ended:
            log.flushed(chunk)
            advanced[log] = None
            if chunk.cached and chunk.path is not DIRECT:
                wrote_cached(log, chunk.size)
    return advanced


def notify_owners(logs: dict[Log, None]) -> None:
    """Call `on_durable` of the logs that `advance_logs` returned."""
    for log in logs:
        if log.on_durable is not None:
            log.on_durable(log)
