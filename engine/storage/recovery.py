"""Crash recovery, which restores every acknowledged record and drops incomplete writes.

1. Before any write, reject files in the format of a newer release (`formats`).
2. Read each log's recovery point from the checkpoint. A matching `clean` file means that all data is synced.
3. Move misplaced log directories back (`own_name`), finish or discard interrupted compactions, and remove
   leftover files.
4. Replay the write-ahead frames above the recovery points into the segments.
5. Scan the segments from the recovery points on, and truncate each log at its first invalid batch.
6. Mark logs as lost if the checkpoint or the write-ahead log lists them but their files are missing
   (`Checkpoint.lost_logs`).

Data below a recovery point was synced, so if it is missing or invalid, the disk corrupted it. The log then
keeps its offsets and records the range as damaged.

The caller must write a new checkpoint before it appends or deletes the old write-ahead files. Recovery runs
on any single thread.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field

from engine.model.ids import TopicPartition
from engine.storage import layout
from engine.storage.checkpoint import (
    FAILED_AT,
    Checkpoint,
    LogState,
    SegmentState,
    consume_clean_marker,
    read_checkpoint,
)
from engine.storage.config import StorageConfig
from engine.storage.damage import Damage, describe, merged, next_intact
from engine.storage.disk import Disk
from engine.storage.epochs import EpochCache
from engine.storage.errors import CorruptFile
from engine.storage.formats import refuse_newer
from engine.storage.key_value import decode_changes, ends_log
from engine.storage.lost_logs import Tail
from engine.storage.open_files import OpenFiles
from engine.storage.own_name import restore_misplaced
from engine.storage.scan import OFFSET_MAX, scan_headers
from engine.storage.segment import Segment
from engine.storage.segment_index import SegmentIndex
from engine.storage.segment_sync import sync_each
from engine.storage.snapshots import Snapshot, read_newest
from engine.storage.wal_frame import (
    FILE_HEADER_BYTES,
    FRAME_HEADER_BYTES,
    KEY_VALUE_BASE,
    POSITION_BITS,
    FileHeader,
    Frame,
    decode_file_header,
    iter_frames,
    lsn_of,
)


@dataclass(slots=True, kw_only=True)
class RecoveredLog:
    """A recovered log, with at least one segment, in offset order."""

    log_id: int
    partition: TopicPartition
    directory: str
    start_offset: int
    end_offset: int
    epochs: EpochCache
    segments: list[Segment]
    cleaned_offset: int = 0
    horizon_ms: int = 0
    snapshot: Snapshot | None = None


@dataclass(slots=True, kw_only=True)
class RecoveryReport:
    """A summary of the recovery, for the operator."""

    clean: bool = False
    checkpoint_lost: bool = False
    wal_lost: bool = False
    swap_markers: list[str] = field(default_factory=list)
    """Files to remove after the next checkpoint."""
    logs: int = 0
    frames_replayed: int = 0
    bytes_scanned: int = 0
    bytes_truncated: int = 0
    warnings: list[str] = field(default_factory=list)


@dataclass(slots=True, kw_only=True)
class Recovered:
    """All logs, and the next sequence number of the write-ahead log."""

    logs: list[RecoveredLog]
    next_sequence: int
    checkpoint: Checkpoint
    """The checkpoint as read, with the write-ahead log's key-value records applied."""
    report: RecoveryReport
    tails: dict[int, Tail]
    """The write-ahead log's records of logs without a directory, by log id."""


@dataclass(slots=True)
class _LogOnDisk:
    """A log directory found on disk, with its checkpoint entry and what recovery has learned about it."""

    partition: TopicPartition
    log_id: int
    directory: str
    state: LogState | None
    sizes: dict[int, int] = field(default_factory=dict)
    swapped: dict[int, int] = field(default_factory=dict)
    """The end offset of each segment that compaction wrote, by base offset. Its last batches may have been removed."""
    compacted_below: int = 0
    """Compaction may have rewritten the segments below this offset."""
    replay_from: int = 0
    """Without a checkpoint: frames of segments below this offset are stale, since those were compacted or deleted."""
    replaced_lsn: int = 0
    """Without a checkpoint: frames below this position belong to an earlier log with the same id."""
    direct_bases: set[int] = field(default_factory=set)
    """Base offsets of recent segments whose records bypassed the write-ahead log."""
    has_stale_segment: bool = False
    """Whether the last scanned segment must be dropped, because it starts with batches that had been truncated."""


class Recovery:
    """One crash recovery of a data directory. Call `recover` once."""

    def __init__(
        self, disk: Disk, directory: str, config: StorageConfig, files: OpenFiles, now_ms: int
    ) -> None:
        self._disk = disk
        self._directory = directory
        self._config = config
        self._files = files
        self._now_ms = now_ms
        self._tails: dict[int, Tail] = {}
        """The replayed frames of logs without a directory, by log id."""
        self._deleted: set[int] = set()
        """Logs that were deleted since the checkpoint."""
        self._wal_lost = False
        """Whether frames after the checkpoint's floor are missing. This is detectable because the file with
        the floor is always kept, and each file's header records the end of the previous one.
        """
        self.report = RecoveryReport()

    def recover(self) -> Recovered:
        """Find and repair everything. Raises `UnsupportedVersion`, `OSError`."""
        checkpoint = self._read_checkpoint()
        refuse_newer(self._disk, self._directory, has_checkpoint=checkpoint is not None)
        clean_number = consume_clean_marker(self._disk, self._directory)
        self.report.clean = checkpoint is not None and clean_number == checkpoint.number
        self.report.checkpoint_lost = checkpoint is None
        effective = checkpoint or Checkpoint()
        self.report.warnings += restore_misplaced(self._disk, self._directory, self._now_ms)
        on_disk = self._find_logs(effective)
        next_sequence = self._replay_wal(effective, on_disk)
        self._mark_lost_logs(effective, on_disk, has_checkpoint=checkpoint is not None)
        logs = [self._recover_log(log) for log in on_disk.values()]
        if not self.report.clean:
            sync_each(self._sync_segments, logs)
        for log in logs:
            self._clear_lost_if_restored(effective, log)
        self._mark_short_logs(effective, {log.log_id: log.end_offset for log in logs})
        self.report.logs = len(logs)
        self.report.wal_lost = self._wal_lost
        return Recovered(
            logs=logs,
            next_sequence=next_sequence,
            checkpoint=effective,
            report=self.report,
            tails=self._tails,
        )

    def _read_checkpoint(self) -> Checkpoint | None:
        try:
            checkpoint = read_checkpoint(self._disk, self._directory)
        except CorruptFile as error:
            self.report.warnings.append(
                f"{error}, and its copy is damaged too; scanning every segment instead, deleted records may reappear"
            )
            return None
        if checkpoint is not None:
            self.report.warnings.extend(checkpoint.damage)
        return checkpoint

    # --- directories ---

    def _find_logs(self, checkpoint: Checkpoint) -> dict[int, _LogOnDisk]:
        disk = self._disk
        on_disk: dict[int, _LogOnDisk] = {}
        for namespace, is_directory, _ in disk.list_directory(self._directory):
            if not is_directory or namespace in layout.RESERVED:
                continue
            for topic, is_topic, _ in disk.list_directory(f"{self._directory}/{namespace}"):
                if not is_topic:
                    continue
                names = disk.list_directory(f"{self._directory}/{namespace}/{topic}")
                if not names:
                    with suppress(OSError):  # a crash undid the removal of a deleted topic's directory
                        disk.remove_empty_directory(f"{self._directory}/{namespace}/{topic}")
                for name, _, _ in names:
                    parsed = layout.parse_log_directory(namespace, topic, name)
                    if parsed is None:
                        continue
                    partition, log_id = parsed
                    if log_id in on_disk:
                        self.report.warnings.append(
                            f"{partition}: log id {log_id} also belongs to {on_disk[log_id].partition}; ignoring this directory"
                        )
                        continue
                    state = checkpoint.logs.get(log_id)
                    if state is not None and state.partition != partition:
                        state = None
                    log = _LogOnDisk(
                        partition, log_id, f"{self._directory}/{namespace}/{topic}/{name}", state
                    )
                    log.sizes = self._clean_up_directory(log)
                    if self.report.checkpoint_lost:
                        log.replay_from = max(log.compacted_below, min(log.sizes, default=0))
                    on_disk[log_id] = log
        return on_disk

    def _clean_up_directory(self, log: _LogOnDisk) -> dict[int, int]:
        """Finish or discard interrupted file operations. Return the segment sizes by base offset."""
        disk = self._disk
        sizes: dict[int, int] = {}
        swaps: list[tuple[int, int]] = []
        for name, is_directory, size in disk.list_directory(log.directory):
            if is_directory:
                continue
            base = layout.parse_numbered(name, "log")
            if base is not None:
                sizes[base] = size
                continue
            log.compacted_below = max(log.compacted_below, layout.parse_numbered(name, "compacted") or 0)
            swap = layout.parse_ranged(name, "swap")
            if swap is not None:
                swaps.append(swap)
            elif (swapped := layout.parse_ranged(name, "swapped")) is not None:
                self._note_swap(log, *swapped)
            elif name.endswith(".new") or layout.parse_ranged(name, "cleaned") is not None:
                disk.unlink(f"{log.directory}/{name}")
        for base, next_base in sorted(swaps):
            self._finish_swap(log, base, next_base, sizes)
        return sizes

    def _finish_swap(self, log: _LogOnDisk, base: int, next_base: int, sizes: dict[int, int]) -> None:
        disk = self._disk
        swap = f"{log.directory}/{layout.ranged(base, next_base, 'swap')}"
        handle = disk.open(swap)
        size = disk.size(handle)
        disk.close(handle)
        disk.close(disk.open(self._note_swap(log, base, next_base), create=True))
        disk.sync_directory(log.directory)
        for old in [old for old in sizes if base <= old < next_base]:
            disk.unlink(f"{log.directory}/{layout.numbered(old, 'index')}")
            if old != base:
                disk.unlink(f"{log.directory}/{layout.numbered(old, 'log')}")
                del sizes[old]
        disk.rename(swap, f"{log.directory}/{layout.numbered(base, 'log')}")
        disk.sync_directory(log.directory)
        sizes[base] = size

    def _note_swap(self, log: _LogOnDisk, base: int, next_base: int) -> str:
        """Drop the checkpoint entries of the segments that a swap replaced. Return the marker file that makes
        a repeated recovery do so too.
        """
        path = f"{log.directory}/{layout.ranged(base, next_base, 'swapped')}"
        self.report.swap_markers.append(path)
        log.swapped[base] = next_base
        if log.state is not None:
            for old in [old for old in log.state.segments if base <= old < next_base]:
                del log.state.segments[old]
        return path

    # --- lost logs ---

    def _mark_lost_logs(
        self, checkpoint: Checkpoint, on_disk: dict[int, _LogOnDisk], *, has_checkpoint: bool
    ) -> None:
        """Remember which logs lost records that this replica had acknowledged."""
        lost = checkpoint.lost_logs
        for log_id in self._deleted:
            lost.pop(log_id, None)
        for log_id, tail in self._tails.items():
            lost[log_id] = max(tail.end, lost.get(log_id, 0))
        for log_id, state in checkpoint.logs.items():
            if log_id not in on_disk and log_id not in self._deleted and state.recovery_offset > 0:
                lost[log_id] = max(state.recovery_offset, lost.get(log_id, 0))
                self.report.warnings.append(
                    f"{state.partition}: its directory, {self._directory}/"
                    f"{layout.log_directory(state.partition, log_id)}, is missing; it had records up to offset {lost[log_id]}"
                )
        reason = None
        if not has_checkpoint and on_disk:
            reason = "the checkpoint is missing"
        elif self._wal_lost:
            reason = "files of the write-ahead log are missing, or older than the checkpoint"
        if reason is not None:
            self.report.warnings.append(
                f"{reason}: the latest records and votes of this broker may be lost; its replicas vote and count again once "
                "the other replicas have restored them"
            )
            for log_id, log in on_disk.items():
                lost[log_id] = max(log.state.recovery_offset if log.state else 0, lost.get(log_id, 0))

    def _mark_short_logs(self, checkpoint: Checkpoint, ends: dict[int, int]) -> None:
        """Remember logs that failed in the last run and now end before the records that they had acknowledged."""
        for log_id, state in checkpoint.logs.items():
            failed_at = state.facts.pop(FAILED_AT, None)
            if isinstance(failed_at, int) and log_id not in self._deleted and ends.get(log_id, 0) < failed_at:
                checkpoint.lost_logs[log_id] = max(failed_at, checkpoint.lost_logs.get(log_id, 0))

    def _clear_lost_if_restored(self, checkpoint: Checkpoint, log: RecoveredLog) -> None:
        """Clear a log's lost state if its directory was restored and nothing was written while it was missing."""
        end, state = checkpoint.lost_logs.get(log.log_id, 0), checkpoint.logs.get(log.log_id)
        if 0 < end <= log.end_offset and (state is None or state.recovery_offset == 0):
            del checkpoint.lost_logs[log.log_id]
            self.report.warnings.append(f"{log.partition}: its directory was restored with all records")

    # --- write-ahead log ---

    def _replay_wal(self, checkpoint: Checkpoint, on_disk: dict[int, _LogOnDisk]) -> int:
        directory = f"{self._directory}/{layout.WAL_DIRECTORY}"
        headers: list[tuple[FileHeader, str]] = []
        next_sequence = max(checkpoint.wal_floor >> POSITION_BITS, 0) + 1
        newest = 0
        for name, _, _ in self._disk.list_directory(directory):
            number = layout.parse_numbered(name, "wal")
            if number is None:
                continue
            next_sequence = max(next_sequence, number + 1)
            newest = max(newest, number)
            path = f"{directory}/{name}"
            handle = self._disk.open(path)
            header = decode_file_header(self._disk.read(handle, FILE_HEADER_BYTES, 0), path)
            self._disk.close(handle)
            if header is not None:
                headers.append((header, path))
                next_sequence = max(next_sequence, header.sequence + 1)
                newest = max(newest, header.sequence)
        if self.report.clean:
            return next_sequence
        ends: dict[int, int] = {}
        # Past the end recorded in its successor's header, a file may hold frames of a failed write. Those
        # were reported as lost, and other batches may have taken their offsets.
        limits = {header.previous_sequence: header.previous_end for header, _ in headers}
        for header, path in sorted(headers) if self.report.checkpoint_lost else ():
            for frame in self._frames(path, header.sequence, limits.get(header.sequence)):
                if (
                    frame.segment_base == KEY_VALUE_BASE
                    and frame.log_id in on_disk
                    and ends_log(frame.payload)
                ):
                    on_disk[frame.log_id].replaced_lsn = frame.lsn
        for header, path in sorted(headers):
            if header.previous_sequence in ends and ends[header.previous_sequence] < header.previous_end:
                self.report.warnings.append(
                    f"{path}: the file before it should end at {header.previous_end} but is intact only to "
                    f"{ends[header.previous_sequence]}: frames were damaged on disk"
                )
            limit = limits.get(header.sequence)
            ends[header.sequence] = self._replay_file(path, header.sequence, limit, on_disk, checkpoint)
        floor_sequence, floor_end = divmod(checkpoint.wal_floor, 1 << POSITION_BITS)
        self._wal_lost = (
            newest < floor_sequence
            or (floor_end > 0 and ends.get(floor_sequence, -1) < floor_end)
            or any(
                lsn_of(header.previous_sequence, header.previous_end) > checkpoint.wal_floor
                and ends.get(header.previous_sequence, -1) < header.previous_end
                for header, _ in headers
            )
        )
        return next_sequence

    def _frames(self, path: str, sequence: int, limit: int | None) -> Iterator[Frame]:
        handle = self._disk.open(path)
        try:
            data = self._disk.read(handle, self._disk.size(handle), 0)
        finally:
            self._disk.close(handle)
        return iter_frames(data if limit is None else data[:limit], sequence)

    def _replay_file(
        self,
        path: str,
        sequence: int,
        limit: int | None,
        on_disk: dict[int, _LogOnDisk],
        checkpoint: Checkpoint,
    ) -> int:
        end = FILE_HEADER_BYTES
        for frame in self._frames(path, sequence, limit):
            if frame.segment_base == KEY_VALUE_BASE:
                self._replay_key_values(frame, checkpoint)
            else:
                log = on_disk.get(frame.log_id)
                if log is None:
                    self._collect_orphan_frame(frame, checkpoint)
                elif _needs_replay(frame, log, checkpoint.wal_floor):
                    self._replay_frame(frame, log)
            end += FRAME_HEADER_BYTES + len(frame.payload)
        return end

    def _collect_orphan_frame(self, frame: Frame, checkpoint: Checkpoint) -> None:
        """Collect a frame of a log without a directory, which was either deleted or lost."""
        state = checkpoint.logs.get(frame.log_id)
        floor = checkpoint.wal_floor
        if state is not None and state.pinned_lsn >= 0 and frame.log_id not in self._deleted:
            floor = max(state.pinned_lsn, state.floor_lsn)
        if frame.lsn >= floor:
            self._tails.setdefault(frame.log_id, Tail()).add(frame)

    def _replay_key_values(self, frame: Frame, checkpoint: Checkpoint) -> None:
        """Replay a key-value frame, unless it is below the floor and only kept because a failed log pinned its file."""
        if frame.lsn < checkpoint.wal_floor:
            return
        try:
            changes, reset = decode_changes(frame.payload)
            checkpoint.key_values.apply(frame.log_id, changes, reset=reset)
            if reset and not changes:
                self._deleted.add(frame.log_id)
                self._tails.pop(frame.log_id, None)
            else:
                self._deleted.discard(frame.log_id)
        except CorruptFile as error:
            self.report.warnings.append(f"write-ahead log at {frame.lsn}: {error}; skipped")
            return
        self.report.frames_replayed += 1

    def _replay_frame(self, frame: Frame, log: _LogOnDisk) -> None:
        path = f"{log.directory}/{layout.numbered(frame.segment_base, 'log')}"
        file = self._files.get(path, create=True)
        self._disk.write(file.fd, [frame.payload], frame.position)
        size = frame.position + len(frame.payload)
        if not frame.payload:
            log.direct_bases.add(frame.segment_base)
        log.sizes[frame.segment_base] = max(log.sizes.get(frame.segment_base, 0), size)
        self.report.frames_replayed += 1

    # --- segments ---

    def _recover_log(self, log: _LogOnDisk) -> RecoveredLog:
        state = log.state
        start_offset = state.start_offset if state else 0
        self._recreate_missing_segments(log)
        bases = self._drop_below(log, start_offset)
        epochs = EpochCache(state.epochs if state else None)
        if state and not self.report.clean:
            epochs.truncate_from_end(state.recovery_offset)
        segments: list[Segment] = []
        for number, base in enumerate(bases):
            segment, intact = self._recover_segment(log, base, epochs)
            if log.has_stale_segment and segments:
                log.has_stale_segment = False
                self._drop_segments(log, [base])
                continue
            next_base = bases[number + 1] if number + 1 < len(bases) else None
            if self.report.checkpoint_lost and not (segments or segment.size or intact or next_base is None):
                # Retention had deleted this segment, and the write-ahead log held only its last batches.
                self._drop_segments(log, [base])
                continue
            segments.append(segment)
            if next_base is not None and segment.next_offset > next_base:
                intact = False
                self.report.warnings.append(f"{segment.path}: overlaps the next segment")
            elif next_base is not None and segment.next_offset < next_base:
                intact = False
            suspect = state is None or base >= state.recovery_base
            if self.report.checkpoint_lost:
                # A gap may come from compaction, unless the segment can have lost its cached end.
                suspect = base >= log.compacted_below and next_base in log.direct_bases
            if not intact and next_base is not None and suspect:
                self._drop_segments(log, bases[number + 1 :])
                break
        recovery_offset = state.recovery_offset if state else 0
        end_offset = max([start_offset, recovery_offset, *(segment.next_offset for segment in segments)])
        if segments and segments[-1].next_offset < recovery_offset:
            self.report.warnings.append(
                f"{log.partition}: records {segments[-1].next_offset} to {recovery_offset} were synced and are missing now"
            )
        if not segments:
            segments.append(
                Segment(
                    log.directory, end_offset, SegmentIndex(self._config.index_interval_bytes), self._now_ms
                )
            )
        segments[-1].next_offset = end_offset
        self.report.warnings.extend(
            describe(segment.path, damage) for segment in segments for damage in segment.damage
        )
        return RecoveredLog(
            log_id=log.log_id,
            partition=log.partition,
            directory=log.directory,
            start_offset=max(start_offset, segments[0].base_offset),
            end_offset=end_offset,
            epochs=epochs,
            segments=segments,
            cleaned_offset=state.cleaned_offset if state else min(log.compacted_below, end_offset),
            horizon_ms=state.horizon_ms if state else 0,
            snapshot=read_newest(self._disk, log.directory, end_offset),
        )

    def _recreate_missing_segments(self, log: _LogOnDisk) -> None:
        """Create an empty file for each missing synced segment, so that the later segments keep their offsets."""
        state = log.state
        if state is None:
            return
        for base, recorded in state.segments.items():
            is_safe = base < state.recovery_base or (base == state.recovery_base and recorded.size > 0)
            if base not in log.sizes and is_safe and recorded.next_offset > state.start_offset:
                path = f"{log.directory}/{layout.numbered(base, 'log')}"
                self._files.get(path, create=True)
                log.sizes[base] = 0

    def _drop_below(self, log: _LogOnDisk, start_offset: int) -> list[int]:
        """Remove the segments entirely below the log start, and return the remaining base offsets."""
        bases = sorted(log.sizes)
        while len(bases) > 1 and bases[1] <= start_offset:
            self._drop_segments(log, [bases.pop(0)])
        return bases

    def _drop_segments(self, log: _LogOnDisk, bases: list[int]) -> None:
        for base in bases:
            self.report.bytes_truncated += log.sizes.pop(base, 0)
            path = f"{log.directory}/{layout.numbered(base, 'log')}"
            self._files.forget(path)
            self._disk.unlink(path)
            self._disk.unlink(f"{log.directory}/{layout.numbered(base, 'index')}")

    def _recover_segment(self, log: _LogOnDisk, base: int, epochs: EpochCache) -> tuple[Segment, bool]:
        """Return the segment, truncated to its valid part, and whether it needed no truncation."""
        state = log.state
        size = log.sizes[base]
        recorded = state.segments.get(base) if state else None
        if recorded is not None and state is not None:
            sealed = base < state.recovery_base
            if recorded.size == size and (self.report.clean or sealed):
                return _segment_from_checkpoint(log.directory, recorded), True
        at_recovery_point = state is not None and base == state.recovery_base
        verify_from = 0
        if state is not None and at_recovery_point and recorded is not None:
            verify_from = state.recovery_position
        segment = self._scan(log, base, recorded, verify_from, epochs)
        if segment.damage and verify_from:
            segment = self._scan(log, base, recorded, 0, epochs)  # the unverified batches may be damaged too
        if recorded is not None:
            segment.created_ms = recorded.created_ms
        if state is not None and at_recovery_point and segment.size == state.recovery_position:
            segment.next_offset = max(segment.next_offset, state.recovery_offset)
        elif recorded is not None and not at_recovery_point and segment.size == size:
            segment.next_offset = max(
                segment.next_offset, recorded.next_offset
            )  # compaction took the last batches
        segment.next_offset = max(segment.next_offset, log.swapped.get(base, 0))
        if recorded is not None:
            _remember_damage(segment, recorded)
        intact = segment.size >= size
        if not intact:
            self.report.bytes_truncated += size - segment.size
            self._disk.truncate(self._files.get(segment.path).fd, segment.size)
            self._disk.unlink(segment.index_path)
        return segment, intact

    def _scan(
        self, log: _LogOnDisk, base: int, recorded: SegmentState | None, verify_from: int, epochs: EpochCache
    ) -> Segment:
        """Rebuild the segment's metadata by scanning its file. Corrupt data that was checkpointed as synced
        is marked as damaged, not truncated.
        """
        index = SegmentIndex(self._config.index_interval_bytes)
        segment = Segment(log.directory, base, index, self._now_ms)
        segment.on_disk = True
        segment.synced_bytes = -1  # sync even an empty segment, to make its truncation durable
        file = self._files.get(segment.path)
        size = log.sizes[base]
        while True:
            for _, header in scan_headers(file, segment.size, size, segment.next_offset, verify_from):
                if self.report.checkpoint_lost and 0 <= header.leader_epoch < epochs.latest:
                    # Without a checkpoint, frames of truncated batches were replayed. A decreasing epoch
                    # reveals them.
                    self.report.warnings.append(
                        f"{segment.path}: truncating from offset {header.base_offset}: these batches had been truncated before"
                    )
                    log.has_stale_segment = not segment.size
                    return segment
                segment.note(
                    index, header.base_offset, header.next_offset, header.total_bytes, header.max_timestamp
                )
                if recorded is None or header.base_offset >= recorded.next_offset:
                    epochs.note(
                        header.leader_epoch, header.base_offset
                    )  # the batch's CRC does not cover the epoch, but the frame's did
            self.report.bytes_scanned += segment.size
            if (
                recorded is None
                or segment.size >= recorded.size
                or segment.next_offset >= recorded.next_offset
            ):
                return segment
            position, offset = segment.size, segment.next_offset
            next_batch = next_intact(file, position, size, offset, OFFSET_MAX) if position < size else None
            if next_batch is None:
                segment.size, segment.next_offset = max(size, position), recorded.next_offset
            else:
                segment.size, segment.next_offset = next_batch[0], next_batch[1].base_offset
                index.insert(segment.next_offset, segment.size, segment.max_timestamp)
            damage = Damage(offset, segment.next_offset, position, segment.size)
            segment.damage = (*segment.damage, damage)
            if next_batch is None:
                return segment

    def _sync_segments(self, log: RecoveredLog) -> None:
        for segment in log.segments:
            if segment.on_disk and segment.synced_bytes < segment.size:
                file = self._files.get(segment.path)
                self._disk.sync(file.fd)
                segment.synced_bytes = segment.size
        self._disk.sync_directory(log.directory)


def _needs_replay(frame: Frame, log: _LogOnDisk, wal_floor: int) -> bool:
    """Return whether the frame may hold data that is missing from the log's segments."""
    state = log.state
    if state is None:
        return frame.lsn >= max(wal_floor, log.replaced_lsn) and frame.segment_base >= log.replay_from
    floor = state.pinned_lsn if state.pinned_lsn >= 0 else wal_floor
    if frame.lsn < max(floor, state.floor_lsn) or frame.segment_base < state.recovery_base:
        return False
    end = frame.position + len(frame.payload)
    return frame.segment_base > state.recovery_base or end > state.recovery_position


def _remember_damage(segment: Segment, recorded: SegmentState) -> None:
    if recorded.damage and segment.index is not None:
        segment.damage = merged(recorded.damage, segment.damage)
        for damage in segment.damage:
            segment.index.insert(damage.end, damage.stop, segment.max_timestamp)
        segment.next_offset = max(segment.next_offset, segment.damage[-1].end)


def _segment_from_checkpoint(directory: str, recorded: SegmentState) -> Segment:
    segment = Segment(directory, recorded.base_offset, None, recorded.created_ms)
    segment.size = segment.synced_bytes = recorded.size
    segment.next_offset = recorded.next_offset
    segment.max_timestamp = recorded.max_timestamp
    segment.max_timestamp_offset = recorded.max_timestamp_offset
    segment.on_disk = True
    segment.index_saved = True
    segment.damage = recorded.damage
    return segment
