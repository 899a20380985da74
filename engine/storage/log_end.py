"""Changes of a log's end other than appends, in memory. The caller makes the files match; see `log_faults`."""

from engine.base.clock import stamp_ms
from engine.base.errors import invariant
from engine.storage.damage import Damage
from engine.storage.epochs import EpochCache
from engine.storage.log import Log
from engine.storage.read_plan import batch_at
from engine.storage.scan import largest_timestamp
from engine.storage.segment import Segment
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex


def roll_back(log: Log) -> None:
    """Forget all appends that are not durable. It reads nothing, so the largest timestamp waits for `finish_rollback`."""
    _cut_to(log, log.durable_segment, log.durable_position, log.durable_offset)


def finish_rollback(log: Log) -> None:
    """Restore the largest timestamp of the active segment. Raises `NotCached`."""
    _restore_max_timestamp(log, log.active, log.active.size, log.end_offset)
    log.segments_version += 1


def cut(log: Log, offset: int) -> None:
    """Drop every batch that ends after `offset` from the in-memory state. No append may be in flight.

    Raises `NotCached`, or `StorageFailed` if the log stopped while it awaited the disk, before it changes anything.
    """
    if log.error is not None and log.state.has_stopped:
        raise type(log.error)(*log.error.args)
    invariant(not log.tail.has_unwritten, "a log is synced before it is cut")
    number = log.segment_number(offset)
    segment = log.segments[number]
    position, _ = log.position_of(segment, offset, segment.size, wait=False)
    if offset <= segment.base_offset and number > 0:
        segment = log.segments[number - 1]
        position = segment.size
    end_offset = offset
    damage = segment.damage_at(offset)
    if damage is not None and damage.start < offset:
        position = damage.position  # batch boundaries inside are unknown
    elif position < segment.size and damage is None:
        end_offset = min(offset, batch_at(log.readable(segment, wait=False).read, position).base_offset)
    end_offset = max(end_offset, log.local_start_offset)  # the start may lie within the first batch
    _restore_max_timestamp(log, segment, position, end_offset)
    _cut_to(log, segment, position, end_offset)
    log.durable_segment, log.durable_position, log.durable_offset = segment, position, end_offset
    if (segment.base_offset, position) < (log.recovery_base, log.recovery_position):
        log.recovery_base, log.recovery_position = segment.base_offset, position
    log.recovery_offset = min(log.recovery_offset, end_offset)
    log.cleaned_offset = min(log.cleaned_offset, end_offset)
    if log.snapshot is not None and log.snapshot.offset > end_offset:
        log.snapshot = None


def begin_at(log: Log, offset: int) -> None:
    """Restart the empty log at `offset` with a new segment. No append may be in flight."""
    segment = Segment(
        log.directory,
        offset,
        SegmentIndex(log.context.index_interval_bytes),
        stamp_ms(log.context.clock),
    )
    for dropped in log.segments:
        log.context.indexes.forget(dropped)
        segment.on_disk |= dropped.base_offset == offset and dropped.on_disk
    log.context.snapshots.forget(log.directory)
    log.segments, log.bases = [segment], [offset]
    log.active = log.durable_segment = segment
    segment.is_active = True
    log.set_bounds(log.bounds.with_disk_from(offset))
    log.context.start_moved()
    log.end_offset = log.durable_offset = log.recovery_offset = offset
    log.recovery_base, log.durable_position, log.recovery_position = offset, 0, 0
    log.cleaned_offset = offset
    log.epochs = EpochCache()
    log.snapshot = None
    log.generation += 1
    log.segments_changed()


def skip_to(log: Log, offset: int) -> None:
    """Advance the log end offset to `offset`, leaving a gap. No append may be in flight."""
    log.end_offset = log.durable_offset = log.active.next_offset = offset


def _restore_max_timestamp(log: Log, segment: Segment, position: int, end_offset: int) -> None:
    index = log.context.indexes.index_of(segment, wait=False)
    if not position:
        segment.max_timestamp, segment.max_timestamp_offset = NO_TIMESTAMP, segment.base_offset
    elif segment.max_timestamp_offset >= end_offset:
        file = log.readable(segment, wait=False)
        segment.max_timestamp, segment.max_timestamp_offset = largest_timestamp(file, index, position)


def _cut_to(log: Log, segment: Segment, position: int, end_offset: int) -> None:
    index = log.context.indexes.install_minimal(segment) if segment.index is None else segment.index
    log.context.snapshots.forget_above(log.directory, end_offset)
    while log.segments[-1] is not segment:
        dropped = log.segments.pop()
        log.bases.pop()
        log.context.indexes.forget(dropped)
    index.cut(position)
    segment.size = position
    segment.synced_bytes = min(segment.synced_bytes, position)
    segment.next_offset = max(end_offset, segment.base_offset)
    segment.is_active = True
    segment.indexed_bytes = 0
    segment.index_saved = False
    segment.damage = tuple(
        damage
        if damage.end <= end_offset and damage.stop <= position
        else Damage(damage.start, min(damage.end, end_offset), damage.position, min(damage.stop, position))
        for damage in segment.damage
        if damage.start < end_offset
    )
    log.active = segment
    log.end_offset = end_offset
    log.epochs.truncate_from_end(end_offset)
    log.generation += 1
    log.segments_changed()
