"""Recovery's decisions: which frames to replay, which segments to keep, and which logs are lost. No I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise

from engine.storage import layout
from engine.storage.checkpoint import FAILED_AT, Checkpoint, LogState
from engine.storage.damage import describe
from engine.storage.epochs import EpochCache
from engine.storage.lost_logs import Tail
from engine.storage.recovery.scan import LogFiles, SegmentScan
from engine.storage.segment import Segment
from engine.storage.wal_frame import POSITION_BITS, Frame, lsn_of

WAL_LOST = "files of the write-ahead log are missing, or older than the checkpoint"


@dataclass(slots=True)
class Replayed:
    """The findings of the write-ahead log's replay."""

    deleted: set[int] = field(default_factory=set)
    """Logs that were deleted since the checkpoint."""
    tails: dict[int, Tail] = field(default_factory=dict)
    """The records of logs without a directory, by log id."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LogPlan:
    """A log after recovery, and the segment files to create, truncate and remove for it."""

    files: LogFiles
    state: LogState
    segments: list[Segment]
    start_offset: int
    end_offset: int
    epochs: EpochCache
    create: list[Segment]
    truncate: list[Segment]
    remove: list[int]
    warnings: list[str]

    @property
    def cuts_end(self) -> bool:
        """Whether bytes after the last valid batch are dropped: an unfinished write, or corrupt records."""
        return bool(self.truncate) or any(base >= self.end_offset for base in self.remove)


def starting_state(log: LogFiles, checkpoint: Checkpoint) -> LogState:
    """Return what still holds of the log's checkpoint entry. Nothing of an unlisted log counts as synced."""
    listed = checkpoint.logs.get(log.log_id)
    if listed is None or listed.partition != log.partition:
        return LogState(log_id=log.log_id, partition=log.partition, cleaned_offset=log.compacted_below)
    for start, end in log.swapped:
        segments = {base: each for base, each in listed.segments.items() if not start <= base < end}
        listed = replace(listed, segments=segments)
    return listed


def valid_markers(log: LogFiles, checkpoint: Checkpoint) -> list[tuple[int, int]]:
    """Return the `.swapped` markers of completed swaps that replaced whole segments. Any other would hide a loss."""
    listed = checkpoint.logs[log.log_id].segments.values() if log.log_id in checkpoint.logs else ()
    return [
        swap
        for swap in log.swapped
        if swap not in log.pending_swaps
        and not any(each.base_offset < edge < each.next_offset for each in listed for edge in swap)
    ]


def needs_replay(frame: Frame, state: LogState, wal_floor: int) -> bool:
    """Return whether the frame may hold data that is missing from the log's segments."""
    floor = max(state.pinned_lsn if state.pinned_lsn >= 0 else wal_floor, state.floor_lsn)
    end = (frame.segment_base, frame.position + len(frame.payload))
    return frame.lsn >= floor and end > (state.recovery_base, state.recovery_position)


def extends_tail(frame: Frame, checkpoint: Checkpoint, deleted: set[int]) -> bool:
    """Return whether a frame of a log without a directory holds records that the checkpoint does not cover."""
    state = checkpoint.logs.get(frame.log_id)
    if state is not None and state.pinned_lsn >= 0 and frame.log_id not in deleted:
        return frame.lsn >= max(state.pinned_lsn, state.floor_lsn)
    return frame.lsn >= checkpoint.wal_floor


def is_wal_lost(written: Mapping[int, int], intact: Mapping[int, int], newest: int, wal_floor: int) -> bool:
    """Return whether frames after the floor are missing, given each file's written and intact end by sequence."""
    floor_sequence, floor_end = divmod(wal_floor, 1 << POSITION_BITS)
    if newest < floor_sequence or intact.get(floor_sequence, 0) < floor_end:  # this file is always kept
        return True
    # A file whose first write failed has no header, and ends at 0.
    return any(lsn_of(file, end) > wal_floor and intact.get(file, 0) < end for file, end in written.items())


def expected_bases(log: LogFiles, state: LogState) -> list[int]:
    """Return the segments from the log start on. Missing synced ones count, so that later ones keep their offsets."""
    bases = set(log.sizes)
    unlisted = [base for base in bases if base < state.recovery_base and base not in state.segments]
    for base, recorded in state.segments.items():
        if unlisted and log.sizes.get(base) == recorded.size:
            # An earlier release merged them into this segment, and failed to remove them.
            bases.difference_update(each for each in unlisted if base < each < recorded.next_offset)
        was_synced = base < state.recovery_base or (base == state.recovery_base and recorded.size > 0)
        if was_synced and recorded.next_offset > state.start_offset:
            bases.add(base)
    first = max((base for base in bases if base <= state.start_offset), default=0)
    return sorted(base for base in bases if base >= first)


def is_contiguous(scan: SegmentScan, following: SegmentScan) -> bool:
    return not scan.is_torn and scan.segment.next_offset == following.segment.base_offset


def surviving(state: LogState, scans: Sequence[SegmentScan]) -> Sequence[SegmentScan]:
    """Return the segments up to the first gap above the recovery point. Nothing after it was durable."""
    for count, (scan, following) in enumerate(pairwise(scans), 1):
        if scan.segment.base_offset >= state.recovery_base and not is_contiguous(scan, following):
            return scans[:count]
    return scans


def plan_log(
    log: LogFiles, state: LogState, scans: Sequence[SegmentScan], kept: Sequence[SegmentScan], *, clean: bool
) -> LogPlan:
    """Plan a log of the `kept` segments. It never ends below its recovery point, so no synced offset is reused."""
    segments = [scan.segment for scan in kept]
    end_offset = max(state.start_offset, state.recovery_offset, *(each.next_offset for each in segments))
    epochs = EpochCache(state.epochs)
    if not clean:
        epochs.truncate_from_end(state.recovery_offset)
    for scan in kept:
        for epoch, offset in scan.epochs:
            epochs.note(epoch, offset)
    warnings = [describe(segment.path, damage) for segment in segments for damage in segment.damage]
    for scan, following in pairwise(scans):
        if scan.segment.next_offset > following.segment.base_offset:
            warnings.append(f"{scan.segment.path}: overlaps the next segment")
    for before, after in pairwise(segments):
        if (
            before.next_offset < after.base_offset <= state.recovery_base
            and before.base_offset in state.segments
        ):
            warnings.append(
                f"{log.partition}: no segment has offsets {before.next_offset} to {after.base_offset - 1}; "
                "an earlier start may have lost them, so compare this replica with the others"
            )
    if segments and (first := max(segments[-1].next_offset, state.start_offset)) < state.recovery_offset:
        missing = f"{first} to {state.recovery_offset}"
        warnings.append(f"{log.partition}: records {missing} were synced and are missing now")
    return LogPlan(
        files=log,
        state=state,
        segments=segments,
        start_offset=max(state.start_offset, segments[0].base_offset) if segments else end_offset,
        end_offset=end_offset,
        epochs=epochs,
        create=[segment for segment in segments if segment.base_offset not in log.sizes],
        truncate=[scan.segment for scan in kept if scan.is_torn],
        remove=sorted(log.sizes.keys() - {segment.base_offset for segment in segments}),
        warnings=warnings,
    )


def plan_lost_logs(
    directory: str, checkpoint: Checkpoint, replayed: Replayed, plans: Sequence[LogPlan], cause: str | None
) -> tuple[dict[int, int], list[str]]:
    """Return the known end of each log that may have lost records, and warnings. A `cause` puts all in doubt."""
    lost = {log_id: end for log_id, end in checkpoint.lost_logs.items() if log_id not in replayed.deleted}
    ends = {plan.state.log_id: plan.end_offset for plan in plans}
    warnings = []

    def mark(log_id: int, end: int) -> None:
        lost[log_id] = max(end, lost.get(log_id, 0))

    for state, end in ((plan.state, plan.end_offset) for plan in plans):
        listed = checkpoint.logs.get(state.log_id, state)
        if cause:
            mark(state.log_id, state.recovery_offset)
        elif (
            0 < lost.get(state.log_id, 0) <= end and listed.recovery_offset == 0
        ):  # not written while missing
            del lost[state.log_id]
            warnings.append(f"{state.partition}: its directory was restored with all records")
    for log_id, tail in replayed.tails.items():
        mark(log_id, tail.end)
    for log_id, state in checkpoint.logs.items():
        if log_id in replayed.deleted:
            continue
        if log_id not in ends and state.recovery_offset > 0:
            mark(log_id, state.recovery_offset)
            warnings.append(
                f"{state.partition}: its directory, {directory}/{layout.log_directory(state.partition, log_id)}, "
                f"is missing; it had records up to offset {lost[log_id]}"
            )
        if isinstance(failed_at := state.facts.get(FAILED_AT), int) and ends.get(log_id, 0) < failed_at:
            mark(log_id, failed_at)
    if cause:
        warnings.append(
            f"{cause}: the latest records and votes of this broker may be lost; "
            "its replicas vote and count again once the other replicas have restored them"
        )
    return lost, warnings
