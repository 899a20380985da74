"""The scan and plan when both copies of the checkpoint are lost. Nothing here writes to the disk.

Only the checkpoint records which frames a truncation, retention or compaction made stale, so these rules infer it.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise, zip_longest

from engine.storage.checkpoint import Checkpoint, LogState
from engine.storage.key_value import ends_log
from engine.storage.recovery.plan import LogPlan, plan_log, starting_state
from engine.storage.recovery.scan import LogFiles, SegmentScan, SegmentScanner, WalFiles
from engine.storage.wal_frame import KEY_VALUE_BASE

CAUSE = "the checkpoint is missing"


def infer_states(logs: Mapping[int, LogFiles], wal: WalFiles) -> dict[int, LogState]:
    """Return states that skip the frames of compacted or deleted segments, and of earlier logs with the same id."""
    states = {}
    for log_id, log in logs.items():
        state = states[log_id] = starting_state(log, Checkpoint())
        state.recovery_base = max(log.compacted_below, min(log.sizes, default=0))
    for header, path in wal.headers:
        for frame in wal.frames(header, path):
            if frame.segment_base == KEY_VALUE_BASE and frame.log_id in states and ends_log(frame.payload):
                states[frame.log_id].floor_lsn = frame.lsn
    return states


def salvage(scanner: SegmentScanner, log: LogFiles, state: LogState) -> LogPlan:
    """Scan and plan a log. Frames of truncated batches were replayed too.

    A decreasing epoch reveals those, and so does another segment that has their offsets in newer frames.
    """
    scans, epoch = [], -1
    for base in sorted(log.sizes):
        scan = scanner.read(log, base, epoch_min=epoch)
        epoch = scan.epochs[-1][0] if scan.epochs else epoch
        scans.append(scan)
    scans = _without_removed(log, scans)
    for number, (segment, following) in enumerate(pairwise([scan.segment for scan in scans])):
        base, end = segment.base_offset, following.base_offset
        is_newer = log.newest_frames.get(end, -1) > log.newest_frames.get(base, -1)
        if is_newer and following.size and segment.next_offset > end:
            scans[number] = scanner.read(log, base, end_max=end)
    return plan_salvage(log, state, scans)


def _without_removed(log: LogFiles, scans: Sequence[SegmentScan]) -> list[SegmentScan]:
    """Omit the segments that a truncation removed: an earlier one has grown into their offsets since."""
    kept, is_removed = list(scans[:1]), False
    for scan in scans[1:]:
        last, base = kept[-1].segment, scan.segment.base_offset
        is_older = 0 <= log.newest_frames.get(base, -1) < log.newest_frames.get(last.base_offset, -1)
        is_removed = is_older and (is_removed or base < last.next_offset)
        if not is_removed:
            kept.append(scan)
    return kept


def plan_salvage(log: LogFiles, state: LogState, scans: Sequence[SegmentScan]) -> LogPlan:
    """Keep every segment that may hold acknowledged records, since this may be their last copy."""
    kept: list[SegmentScan] = []
    warnings = []
    for scan, following in zip_longest(scans, scans[1:]):
        segment, is_stale = scan.segment, scan.stale_from is not None
        if is_stale:
            warnings.append(
                f"{segment.path}: truncating from offset {scan.stale_from}: these batches had been truncated before"
            )
        is_overlapped = bool(kept) and kept[-1].segment.next_offset > segment.base_offset
        # If retention deleted the first segment, the replay brings back only its last batches, after a hole.
        if not segment.size and (is_stale or is_overlapped or (scan.is_torn and following and not kept)):
            continue
        kept.append(scan)
        # A gap may come from compaction, unless the segment can have lost its cached end.
        end = following.segment.base_offset if following else None
        if (
            end in log.direct_bases
            and segment.base_offset >= log.compacted_below
            and segment.next_offset != end
        ):
            break
    plan = plan_log(log, state, scans, kept, clean=False)
    plan.warnings.extend(warnings)
    return plan
