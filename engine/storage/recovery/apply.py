"""The order of recovery's steps, and its writes. Any step can be interrupted and repeated."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from engine.storage import layout, wal_frame
from engine.storage.checked_file import replace_file
from engine.storage.checkpoint import FAILED_AT, Checkpoint, LogState, consume_clean_marker, read_checkpoint
from engine.storage.compaction import mark_compacted
from engine.storage.copy_detection import COPIED, COPY_KEY, FOUND, UNCONFIRMED
from engine.storage.disk import FREE_STEP_BYTES, Disk, error_of, eviction_windows
from engine.storage.errors import CorruptFile, SyncFailed
from engine.storage.formats import refuse_newer
from engine.storage.key_value import decode_changes
from engine.storage.lost_logs import Tail, record_missing_wal
from engine.storage.open_files import OpenFile
from engine.storage.own_name import restore_misplaced
from engine.storage.recovery import no_checkpoint, plan
from engine.storage.recovery.scan import LogFiles, SegmentScanner, WalFiles, scan_directories
from engine.storage.recovery.swaps import Fate, plan_swaps
from engine.storage.segment_sync import sync_each
from engine.storage.set_aside import REASON_FILE, encode_reason, free_path
from engine.storage.snapshots import Snapshot, read_newest
from engine.storage.wal_frame import KEY_VALUE_BASE, POSITION_BITS, Frame


@dataclass(slots=True, kw_only=True)
class RecoveryReport:
    """A summary of the recovery, for the operator."""

    clean: bool = False
    wal_lost: bool = False
    swap_markers: list[str] = field(default_factory=list)
    """Files to remove after the next checkpoint."""
    logs: int = 0
    frames_replayed: int = 0
    bytes_scanned: int = 0
    bytes_truncated: int = 0
    warnings: list[str] = field(default_factory=list)


class Recovered(NamedTuple):
    """All logs with their producer snapshots, and the next sequence number of the write-ahead log."""

    logs: list[tuple[plan.LogPlan, Snapshot | None]]
    next_sequence: int
    checkpoint: Checkpoint
    """The checkpoint as read, with the write-ahead log's key-value records applied."""
    report: RecoveryReport
    tails: dict[int, Tail]
    """The write-ahead log's records of logs without a directory, by log id."""


class Recovery:
    """One recovery of a data directory, on any single thread. Call `recover` once."""

    def __init__(self, disk: Disk, directory: str, scanner: SegmentScanner) -> None:
        self._disk = disk
        self._directory = directory
        self._files = scanner.files
        self._scanner = scanner
        self._logs: dict[int, LogFiles] = {}
        self._replayed = plan.Replayed()
        self._report = RecoveryReport()

    def recover(self) -> Recovered:
        """Find and repair everything. Raises `UnsupportedVersion`, or `OSError` such as `SyncFailed`.

        The caller must write a new checkpoint before it appends or deletes the old write-ahead files.
        """
        stored = self._read_checkpoint()
        refuse_newer(self._disk, self._directory, has_checkpoint=stored is not None)
        clean_number = consume_clean_marker(self._disk, self._directory)
        checkpoint, report = stored or Checkpoint(), self._report
        self._repair_directories(checkpoint)
        wal = WalFiles(self._disk, f"{self._directory}/{layout.WAL_DIRECTORY}")
        clean = stored is not None and clean_number == stored.number
        if stored is None:
            states = no_checkpoint.infer_states(self._logs, wal)
            wal_lost = self._replay(wal, checkpoint, states)
            plans = [no_checkpoint.salvage(self._scanner, self._logs[key], states[key]) for key in states]
        else:
            states = {key: plan.starting_state(log, stored) for key, log in self._logs.items()}
            wal_lost = not clean and self._replay(wal, checkpoint, states)
            plans = [self._plan_log(self._logs[key], states[key], clean=clean) for key in states]
        cause = no_checkpoint.CAUSE if stored is None and plans else plan.WAL_LOST if wal_lost else None
        lost, warnings = plan.plan_lost_logs(self._directory, checkpoint, self._replayed, plans, cause)

        logs = [(planned, self._apply(planned)) for planned in plans]
        if not clean:
            self._sync_logs(plans)
        # Without a checkpoint, `wal_lost` also counts the files that were recycled.
        lacks_wal = wal_lost if stored is not None else clean_number is None and not wal.headers
        record_missing_wal(checkpoint.others, states if lacks_wal else (), checkpoint.lost_logs)
        checkpoint.lost_logs = lost
        if checkpoint.others.get(COPY_KEY) == FOUND:
            self._mark_copied(checkpoint, clean=clean)
        for state in checkpoint.logs.values():
            state.facts.pop(FAILED_AT, None)
        report.clean, report.wal_lost = clean, wal_lost
        report.warnings += checkpoint.damage + warnings
        report.logs = len(logs)
        next_sequence = max(checkpoint.wal_floor >> POSITION_BITS, wal.newest) + 1
        return Recovered(logs, next_sequence, checkpoint, report, self._replayed.tails)

    def _mark_copied(self, checkpoint: Checkpoint, *, clean: bool) -> None:
        """Mark the partitions of a copy as lost, unless the cluster can tell from its age whether it is outdated.

        After a clean shutdown it can, because a later run must have registered before it opened a partition.
        """
        checkpoint.others[COPY_KEY] = UNCONFIRMED
        state = "stopped broker" if clean else "running or crashed broker"
        self._report.warnings.append(
            f"{self._directory} is a copy of the files of a {state}: its replicas vote again once the other "
            "brokers have confirmed or restored them"
        )
        for log_id in () if clean else self._logs.keys() - {layout.CONTROLLER_LOG_ID}:
            checkpoint.lost_logs.setdefault(log_id, COPIED)

    def _read_checkpoint(self) -> Checkpoint | None:
        try:
            return read_checkpoint(self._disk, self._directory)
        except CorruptFile as error:
            self._report.warnings.append(
                f"{error}, and its copy is damaged too; scanning every segment instead, deleted records may reappear"
            )
            return None

    def _repair_directories(self, checkpoint: Checkpoint) -> None:
        """Find the logs, and finish or discard interrupted file operations."""
        self._report.warnings += restore_misplaced(self._disk, self._directory, self._scanner.now_ms)
        logs, empty_topics = scan_directories(self._disk, self._directory)
        for path in empty_topics:
            with suppress(OSError):  # a crash undid the removal of a deleted topic's directory
                self._disk.remove_empty_directory(path)
        for log in logs:
            if (owner := self._logs.setdefault(log.log_id, log)) is not log:
                self._report.warnings.append(
                    f"{log.partition}: log id {log.log_id} also belongs to {owner.partition}; ignoring this directory"
                )
                continue
            for name in log.leftovers:
                self._disk.unlink(f"{log.directory}/{name}")
            markers = set(log.swapped)
            log.swapped = plan.valid_markers(log, checkpoint)
            if log.pending_swaps:
                state = plan.starting_state(log, checkpoint)
                for (base, end), fate in plan_swaps(self._scanner, log, state).items():
                    self._resolve_swap(log, state, base, end, fate)
            for base, end in sorted(markers.union(log.swapped)):
                self._report.swap_markers.append(f"{log.directory}/{layout.ranged(base, end, 'swapped')}")

    def _resolve_swap(self, log: LogFiles, state: LogState, base: int, end: int, fate: Fate) -> None:
        disk, name = self._disk, layout.ranged(base, end, "swap")
        path = f"{log.directory}/{name}"
        disk.unlink(log.path(base, "index"))  # it may describe either file
        if fate is Fate.DISCARD:
            disk.unlink(path)
            self._report.warnings.append(
                f"{path}: removed this unused output of a compaction or repair; the segments have its offsets"
            )
        elif fate is Fate.SET_ASIDE:
            why = "this output of a compaction or repair matches neither the checkpoint nor the segments"
            aside = f"{self._directory}/{free_path(disk, self._directory, log.partition, log.log_id)}"
            disk.make_directory(aside)
            disk.sync_directory(aside.rpartition("/")[0])
            replace_file(disk, f"{aside}/{REASON_FILE}", encode_reason(why, self._scanner.now_ms))
            disk.rename(path, f"{aside}/{name}")
            disk.sync_directory(aside)
            self._report.warnings.append(f"{path}: {why}; it was moved to {aside}")
        else:
            if fate is Fate.ADOPT:
                # The marker tells a repeated recovery that the checkpoint's entries for these segments are stale.
                disk.close(disk.open(f"{log.directory}/{layout.ranged(base, end, 'swapped')}", create=True))
                disk.sync_directory(log.directory)
                log.swapped.append((base, end))
            elif log.compacted_below < end <= state.cleaned_offset:
                mark_compacted(disk, log.directory, end)
            for old in [old for old in log.sizes if base < old < end]:
                self._remove_segment(log, old)
            disk.sync_directory(log.directory)
            self._files.forget(log.path(base))
            disk.rename(path, log.path(base))
            log.sizes[base] = log.pending_swaps[base, end]
        disk.sync_directory(log.directory)

    def _restore_unsynced(self, log: LogFiles, state: LogState) -> None:
        """Check what follows the recovery point. After a failed sync, the cache has clean pages that the disk lacks."""
        for base, size in log.sizes.items():
            start = max(state.recovery_position, 0) if base == state.recovery_base else 0
            if base >= state.recovery_base and size > start:
                _restore_dropped(self._disk, self._files.get(log.path(base)), start, size)

    def _remove_segment(self, log: LogFiles, base: int) -> int:
        """Remove a segment's files, and return its size."""
        self._files.forget(log.path(base))
        self._disk.unlink(log.path(base, "index"))
        self._disk.unlink(log.path(base))
        return log.sizes.pop(base)

    def _replay(self, wal: WalFiles, checkpoint: Checkpoint, states: dict[int, LogState]) -> bool:
        """Replay the write-ahead log, with one file in memory at a time. Return whether frames are missing."""
        for log_id, state in states.items():
            self._restore_unsynced(self._logs[log_id], state)
        ends: dict[int, int] = {}
        for header, path in wal.headers:
            if header.previous_sequence in ends and ends[header.previous_sequence] < header.previous_end:
                self._report.warnings.append(
                    f"{path}: the file before it should end at {header.previous_end} but is intact only to "
                    f"{ends[header.previous_sequence]}: frames were damaged on disk"
                )
            ends[header.sequence] = self._replay_file(wal.frames(header, path), checkpoint, states)
        return plan.is_wal_lost(wal.written_ends, ends, wal.newest, checkpoint.wal_floor)

    def _replay_file(
        self, frames: Iterable[Frame], checkpoint: Checkpoint, states: dict[int, LogState]
    ) -> int:
        end = wal_frame.FILE_HEADER_BYTES
        for frame in frames:
            end += wal_frame.FRAME_HEADER_BYTES + len(frame.payload)
            if frame.segment_base == KEY_VALUE_BASE:
                if frame.lsn >= checkpoint.wal_floor:
                    self._replay_key_values(frame, checkpoint)
            elif frame.log_id not in states:
                if plan.extends_tail(frame, checkpoint, self._replayed.deleted):
                    self._replayed.tails.setdefault(frame.log_id, Tail()).add(frame)
            elif plan.needs_replay(frame, states[frame.log_id], checkpoint.wal_floor):
                self._replay_batches(frame, self._logs[frame.log_id])
        return end

    def _replay_key_values(self, frame: Frame, checkpoint: Checkpoint) -> None:
        try:
            changes, reset = decode_changes(frame.payload)
        except CorruptFile as error:
            self._report.warnings.append(f"write-ahead log at {frame.lsn}: {error}; skipped")
            return
        checkpoint.key_values.apply(frame.log_id, changes, reset=reset)
        if reset and not changes:
            self._replayed.deleted.add(frame.log_id)
            self._replayed.tails.pop(frame.log_id, None)
        else:
            self._replayed.deleted.discard(frame.log_id)
        self._report.frames_replayed += 1

    def _replay_batches(self, frame: Frame, log: LogFiles) -> None:
        base = frame.segment_base
        self._disk.write(self._files.get(log.path(base), create=True).fd, [frame.payload], frame.position)
        log.sizes[base] = max(log.sizes.get(base, 0), frame.position + len(frame.payload))
        log.newest_frames[base] = frame.lsn
        if not frame.payload:
            log.direct_bases.add(base)
        self._report.frames_replayed += 1

    def _plan_log(self, log: LogFiles, state: LogState, *, clean: bool) -> plan.LogPlan:
        bases = plan.expected_bases(log, state)
        scans = [self._scanner.load(log, state, base, clean=clean) for base in bases]
        return plan.plan_log(log, state, scans, plan.surviving(state, scans), clean=clean)

    def _apply(self, planned: plan.LogPlan) -> Snapshot | None:
        """Make the log's files match the plan, and return its newest valid snapshot."""
        log = planned.files
        for segment in planned.create:
            self._files.get(segment.path, create=True)
        for segment in planned.truncate:
            self._disk.truncate(self._files.get(segment.path).fd, segment.size)
            self._disk.unlink(segment.index_path)
            self._report.bytes_truncated += log.sizes[segment.base_offset] - segment.size
        for base in planned.remove:
            self._report.bytes_truncated += self._remove_segment(log, base)
        self._report.bytes_scanned += sum(
            each.size - each.indexed_bytes for each in planned.segments if each.index is not None
        )
        for segment in planned.truncate:
            segment.indexed_bytes = 0
        if planned.segments:
            self._scanner.indexes.open_active(planned.segments[-1])
        self._report.warnings += planned.warnings
        return read_newest(self._disk, log.directory, planned.end_offset)

    def _sync_logs(self, plans: list[plan.LogPlan]) -> None:
        """Raise `SyncFailed` only after trying every file and directory, because each can hold an error from before this start."""
        failures = [each for failures in sync_each(self._sync_log, plans) for each in failures]
        if failures:
            raise failures[0]

    def _sync_log(self, planned: plan.LogPlan) -> list[SyncFailed]:
        failures = []
        for segment in planned.segments:
            if segment.synced_bytes < segment.size:
                file = self._files.get(segment.path)  # the reference keeps it open
                try:
                    self._disk.sync(file.fd)
                except OSError as error:
                    failures.append(SyncFailed(error.errno, error.strerror, segment.path))
                else:
                    segment.synced_bytes = segment.size
        if (failed := error_of(partial(self._disk.sync_directory, planned.files.directory))) is not None:
            failures.append(SyncFailed(failed.errno, failed.strerror, planned.files.directory))
        return failures


def _restore_dropped(disk: Disk, file: OpenFile, start: int, stop: int) -> None:
    """Evict the bytes [start, stop), and write again what only the page cache had: held chunks have no frames."""
    for window, position, length in eviction_windows(start, stop):
        cached = disk.read(file.fd, length, position) if disk.is_cached(file.fd, length, position) else None
        disk.evict(file.fd, window, FREE_STEP_BYTES)
        if cached is None:
            continue
        with suppress(OSError):  # the write repairs an unreadable block
            if disk.read(file.fd, length, position) == cached:
                continue
        disk.write(file.fd, [cached], position)
