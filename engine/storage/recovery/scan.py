"""Reading the log directories, write-ahead files and segments. Nothing here writes to the disk."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from engine.model.ids import TopicPartition
from engine.storage import layout
from engine.storage.checkpoint import LogState, SegmentState
from engine.storage.damage import Damage, merged, next_intact
from engine.storage.disk import Disk
from engine.storage.index_cache import IndexCache
from engine.storage.open_files import OpenFile, OpenFiles
from engine.storage.scan import OFFSET_MAX, largest_timestamp, scan_headers
from engine.storage.segment import Segment
from engine.storage.segment_index import SegmentIndex
from engine.storage.wal_frame import FILE_HEADER_BYTES, FileHeader, Frame, decode_file_header, iter_frames


@dataclass(slots=True)
class LogFiles:
    """The files in a log's directory."""

    partition: TopicPartition
    log_id: int
    directory: str
    sizes: dict[int, int] = field(default_factory=dict)
    """The size of each segment, by base offset."""
    pending_swaps: dict[tuple[int, int], int] = field(default_factory=dict)
    """The size of each complete compaction output, by the offset range that it has yet to replace."""
    swapped: list[tuple[int, int]] = field(default_factory=list)
    """The offset ranges that compaction replaced after the checkpoint."""
    compacted_below: int = 0
    leftovers: list[str] = field(default_factory=list)
    direct_bases: set[int] = field(default_factory=set)
    """Base offsets of recent segments whose records bypassed the write-ahead log."""
    newest_frames: dict[int, int] = field(default_factory=dict)
    """The LSN of each segment's last replayed frame, by base offset."""

    def path(self, base: int, kind: str = "log") -> str:
        return f"{self.directory}/{layout.numbered(base, kind)}"


def scan_directories(disk: Disk, directory: str) -> tuple[list[LogFiles], list[str]]:
    """Return the logs in a data directory, and the paths of its empty topic directories."""
    logs, empty = [], []
    for namespace, topic in layout.topic_directories(disk, directory):
        path = f"{directory}/{namespace}/{topic}"
        entries = disk.list_directory(path)
        if not entries:
            empty.append(path)
        for name, _, _ in entries:
            if parsed := layout.parse_log_directory(namespace, topic, name):
                logs.append(_list_files(disk, LogFiles(*parsed, f"{path}/{name}")))
    return logs, empty


def _list_files(disk: Disk, log: LogFiles) -> LogFiles:
    indexes = {}
    for name, is_directory, size in disk.list_directory(log.directory):
        if is_directory:
            continue
        if (base := layout.parse_numbered(name, "log")) is not None:
            log.sizes[base] = size
        elif (base := layout.parse_numbered(name, "index")) is not None:
            indexes[base] = name
        elif offset := layout.parse_numbered(name, "compacted"):
            log.compacted_below = max(log.compacted_below, offset)
        elif offsets := layout.parse_ranged(name, "swap"):
            log.pending_swaps[offsets] = size
        elif offsets := layout.parse_ranged(name, "swapped"):
            log.swapped.append(offsets)
        elif name.endswith(".new") or layout.parse_ranged(name, "cleaned"):
            log.leftovers.append(name)
    # A later segment with the same base offset must not inherit such an index.
    log.leftovers += [name for base, name in indexes.items() if base not in log.sizes]
    return log


class WalFiles:
    """The write-ahead files: their intact headers in order, and the newest sequence in a name or header."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self.headers: list[tuple[FileHeader, str]] = []
        self.newest = 0
        for name, _, _ in disk.list_directory(directory):
            if (number := layout.parse_numbered(name, "wal")) is not None:
                path = f"{directory}/{name}"
                try:
                    file = OpenFile(disk, path)
                except FileNotFoundError:
                    continue  # during a rewrite, the flusher removes a new file that it cannot fill
                if header := decode_file_header(file.read(FILE_HEADER_BYTES, 0), path):
                    self.headers.append((header, path))
                self.newest = max(self.newest, number, header.sequence if header else 0)
        self.headers.sort()
        # Past the end recorded in its successor's header, a file may hold frames of a failed write. Those
        # were reported as lost, and other batches may have taken their offsets.
        self.written_ends = {header.previous_sequence: header.previous_end for header, _ in self.headers}

    def frames(self, header: FileHeader, path: str) -> Iterator[Frame]:
        file = OpenFile(self._disk, path)
        size = self.written_ends.get(header.sequence, self._disk.size(file.fd))
        return iter_frames(file.read(size, 0), header.sequence)


@dataclass(slots=True)
class SegmentScan:
    """The valid part of a segment file, and the (epoch, start offset) pairs that the checkpoint lacks."""

    segment: Segment
    file_size: int
    epochs: list[tuple[int, int]] = field(default_factory=list)
    stale_from: int | None = None
    """The offset of the batch whose decreasing epoch ended the scan."""

    @property
    def is_torn(self) -> bool:
        return self.segment.size < self.file_size


@dataclass(frozen=True, slots=True)
class SegmentScanner:
    """Builds the metadata of segments. A missing file counts as empty."""

    files: OpenFiles
    indexes: IndexCache
    index_interval_bytes: int
    now_ms: int

    def load(self, log: LogFiles, state: LogState, base: int, *, clean: bool) -> SegmentScan:
        """Trust the checkpoint's entry if the segment was not written since, and otherwise read the file."""
        recorded = state.segments.get(base)
        if recorded and recorded.size == log.sizes.get(base, 0) and (clean or base < state.recovery_base):
            return SegmentScan(_from_checkpoint(log.directory, recorded, self.now_ms), recorded.size)
        verify_from = state.recovery_position if recorded and base == state.recovery_base else 0
        scan = self.read(log, base, recorded, verify_from)
        if scan.segment.damage and verify_from:
            scan = self.read(log, base, recorded)  # the unverified batches may be damaged too
        segment = scan.segment
        if base == state.recovery_base and segment.size == state.recovery_position:
            segment.next_offset = max(segment.next_offset, state.recovery_offset)
        elif recorded and base != state.recovery_base and not scan.is_torn:  # compaction may shorten it
            segment.next_offset = max(segment.next_offset, recorded.next_offset)
        if recorded and recorded.damage and segment.index is not None:
            segment.damage = merged(recorded.damage, segment.damage)
            segment.set_index(segment.index)
            segment.next_offset = max(segment.next_offset, segment.damage[-1].end)
        return scan

    def read(
        self,
        log: LogFiles,
        base: int,
        recorded: SegmentState | None = None,
        verify_from: int = 0,
        epoch_min: int | None = None,
        end_max: int = OFFSET_MAX,
    ) -> SegmentScan:
        """Read up to the first invalid batch, or one beyond `end_max`. With `epoch_min`, epochs must not decrease.

        The `recorded` part was synced, so invalid data there is marked as damaged and skipped.
        """
        index = SegmentIndex(self.index_interval_bytes)
        segment = Segment(log.directory, base, index, recorded.created_ms if recorded else self.now_ms)
        segment.written_ms = self.now_ms
        segment.on_disk = True
        segment.synced_bytes = -1  # sync even an empty segment, to make its truncation durable
        size, epoch = log.sizes.get(base, 0), -1
        synced_size, synced_end = (recorded.size, recorded.next_offset) if recorded else (0, 0)
        scan = SegmentScan(segment, size)
        file = self.files.get(segment.path) if size else None
        if file and recorded and not recorded.damage and 0 < verify_from <= size:
            index = self._skip_indexed(file, segment, verify_from) or index
        while True:
            batches = scan_headers(file, segment.size, size, segment.next_offset, verify_from) if file else ()
            for _, batch in batches:
                is_older = epoch_min is not None and 0 <= batch.leader_epoch < max(epoch_min, epoch)
                if is_older or batch.next_offset > end_max:
                    scan.stale_from = batch.base_offset
                    break
                segment.note(
                    index, batch.base_offset, batch.next_offset, batch.total_bytes, batch.max_timestamp
                )
                # The batch's CRC does not cover the epoch, but the frame's did.
                if batch.leader_epoch > epoch and batch.base_offset >= synced_end:
                    epoch = batch.leader_epoch
                    scan.epochs.append((epoch, batch.base_offset))
            position, offset = segment.size, segment.next_offset
            if position == synced_size or offset >= synced_end:
                segment.next_offset = max(offset, dict(log.swapped).get(base, 0))
                self.indexes.keep(segment)
                return scan
            if file and (intact := next_intact(file, position, size, offset, OFFSET_MAX)):
                segment.size, segment.next_offset = intact[0], intact[1].base_offset
                index.insert(segment.next_offset, segment.size, segment.max_timestamp)
            else:
                segment.size, segment.next_offset = size, synced_end
            segment.damage += (Damage(offset, segment.next_offset, position, segment.size),)

    def _skip_indexed(self, file: OpenFile, segment: Segment, synced_size: int) -> SegmentIndex | None:
        """Advance an empty `segment` to the last synced entry of its index file, if that matches the segment's file."""
        saved = self.indexes.read(segment)
        if saved is None or (entry := saved[0].entry_at_or_below(synced_size - 1)) <= 0:
            return None
        index = saved[0]
        position, offset = index.positions[entry], index.offsets[entry]
        found = next(scan_headers(file, position, synced_size, offset, 0), None)
        newest = largest_timestamp(file, index, position)
        if found is None or found[1].base_offset != offset or newest[0] != index.timestamps[entry]:
            return None
        index.cut(position)
        segment.index, segment.next_offset = index, offset
        segment.size = segment.indexed_bytes = position
        segment.max_timestamp, segment.max_timestamp_offset = newest
        segment.timestamps_verified = False
        return index


def _from_checkpoint(directory: str, recorded: SegmentState, now_ms: int) -> Segment:
    segment = Segment(directory, recorded.base_offset, None, recorded.created_ms)
    segment.size = segment.synced_bytes = recorded.size
    segment.next_offset = recorded.next_offset
    segment.max_timestamp = recorded.max_timestamp
    segment.max_timestamp_offset = recorded.max_timestamp_offset
    segment.timestamps_verified = not recorded.size
    segment.written_ms = now_ms
    segment.on_disk = True
    segment.index_saved = True
    segment.damage = recorded.damage
    return segment
