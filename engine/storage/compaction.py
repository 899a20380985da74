"""Compaction of one log, which keeps the last record of each key. Runs in a worker process or thread.

A round first finds the latest non-aborted record of each key in the dirty segments (`compaction_keys`), which
contain no open transaction (`Compactor`). It then writes and syncs each group of segments as one `.cleaned`
file, oldest first. Between its bounded steps, the log's owner swaps in the finished files and other logs are
served.

Kept: batch boundaries and offsets; each live producer's last five batches (emptied if necessary), for their
sequence numbers; the end of the compacted range, as an empty batch so that consumers reach it; transaction
markers while their transaction has data; and markers and tombstones until their delete horizon has passed and
every replica has them.

An expired producer keeps only its last batch, and only while a replica could otherwise rebuild its state from
an earlier one, and then reject its next sequence number.

Dropped: records superseded within the compacted range, records without a key, and aborted records.
"""

from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace

from engine.storage import layout
from engine.storage.compaction_keys import RECORD_COST, LatestRecords, Work
from engine.storage.disk import Disk
from engine.storage.open_files import OpenFile
from engine.storage.scan import checked_batches
from engine.storage.segment_index import COARSE_INTERVAL_BYTES
from engine.wire.aborted import AbortedTransactions
from engine.wire.batch_header import DELETE_HORIZON, BatchHeader, parse_header
from engine.wire.empty_batches import empty_batches
from engine.wire.errors import DecodeError
from engine.wire.records import Record, check_stored, iter_records, newest_timestamp, rebuild_batch

_WRITE_BYTES = 1024 * 1024
_INT64_MAX = 2**63 - 1
RETRIED_BATCHES = 5
"""An idempotent producer may resend this many of its latest batches."""
_RETRY_MS = 86_400_000


def recheck_ms(now_ms: int, delete_retention_ms: int | None) -> int:
    """Return when a round looks again for tombstones, markers and empty batches that can be removed."""
    return min(now_ms + (delete_retention_ms or _RETRY_MS), _INT64_MAX)


@dataclass(frozen=True, slots=True, kw_only=True)
class SegmentInput:
    """An input segment of a compaction round."""

    path: str
    base_offset: int
    next_offset: int
    size: int


@dataclass(frozen=True, slots=True, kw_only=True)
class CompactionJob:
    """The input of a compaction round. `groups` are index ranges [first, last) of `segments`."""

    directory: str
    segments: list[SegmentInput]
    groups: list[tuple[int, int]]
    first_dirty_offset: int
    now_ms: int
    delete_retention_ms: int | None
    map_bytes_max: int
    step_bytes: int
    aborted: list[tuple[int, ...]] | None = None
    """Aborted transactions that may still have records, as (producer id, first offset, marker
    offset). None means unknown: compaction then stops at the first transactional batch.
    """
    removes: bool = True
    """Whether markers and tombstones are removed after their delete horizon."""
    removes_below: int = _INT64_MAX
    """Markers and tombstones at or above this offset are always kept."""
    producers: list[int] | None = None
    """The ids of the producers that have not expired. None means unknown: none counts as expired."""
    replicated_below: int = _INT64_MAX
    """Every replica has the log below this offset."""
    recheck_ms: int = 0
    """The horizon to report for an expired producer's batch at or above `replicated_below`."""

    def to_json(self) -> dict[str, object]:
        # `asdict` would copy the ids one by one, on the event loop.
        return asdict(replace(self, producers=None)) | {"producers": self.producers}

    @classmethod
    def from_json(cls, data: dict[str, object]) -> CompactionJob:
        fields = dict(data)
        fields["segments"] = [SegmentInput(**segment) for segment in fields["segments"]]  # type: ignore[attr-defined]  # our own JSON
        fields["groups"] = [tuple(group) for group in fields["groups"]]  # type: ignore[attr-defined]  # our own JSON
        return cls(**fields)  # type: ignore[arg-type]  # our own JSON


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupOutput:
    """The output for one group of segments. `path` is None if compaction changed nothing in it."""

    base_offset: int
    next_base: int
    path: str | None
    size: int
    next_offset: int
    max_timestamp: int
    max_timestamp_offset: int
    index_entries: Sequence[Sequence[int]] = ()
    """The arguments of `SegmentIndex.add` for a coarse index."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CompactionResult:
    """The result of one step. Once its `groups` are swapped in, everything below `cleaned_offset` is clean."""

    cleaned_offset: int
    horizon_ms: int
    """The earliest delete horizon seen in this round so far."""
    groups: list[GroupOutput]
    missing: list[int]
    """Base offsets of segments whose files were gone. The result is valid only if they have left the log."""
    done: bool

    def to_json(self) -> dict[str, object]:
        return asdict(self)

    @classmethod
    def from_json(cls, data: dict[str, object]) -> CompactionResult:
        fields = dict(data)
        fields["groups"] = [GroupOutput(**group) for group in fields["groups"]]  # type: ignore[attr-defined]  # our own JSON
        return cls(**fields)  # type: ignore[arg-type]  # our own JSON


class CompactionRounds:
    """The compaction rounds in progress, by log id. Not thread-safe."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._steps: dict[int, Iterator[CompactionResult]] = {}

    def step(self, log_id: int, job: CompactionJob | None) -> CompactionResult:
        """Start a round with `job`, or continue the log's. The outputs are synced on return. Raises `OSError`, `CorruptFile`."""
        if job is not None:
            self._steps[log_id] = _Round(job, self._disk).steps()
        steps = self._steps.pop(log_id, None)
        if steps is None:
            raise ProcessLookupError("the worker process was restarted")
        result = next(steps)
        if not result.done:
            self._steps[log_id] = steps
        return result

    def abandon(self, log_id: int) -> None:
        self._steps.pop(log_id, None)


def remove_outputs(disk: Disk, directory: str, kind: str = "cleaned") -> None:
    """Delete what an unfinished round left in a log's directory. Raises `OSError`."""
    for name, _, _ in disk.list_directory(directory):
        if layout.parse_ranged(name, kind) is not None:
            disk.unlink(f"{directory}/{name}")


def mark_compacted(disk: Disk, directory: str, offset: int) -> None:
    """Record, for a recovery without a checkpoint, that write-ahead frames no longer fit the segments below `offset`."""
    path = f"{directory}/{layout.numbered(offset, 'compacted')}"
    for name, _, _ in disk.list_directory(directory):
        marked = layout.parse_numbered(name, "compacted")
        if marked is not None:
            if marked < offset:
                disk.rename(f"{directory}/{name}", path)
            break
    else:
        disk.close(disk.open(path, create=True))
    disk.sync_directory(directory)


class _Round:
    def __init__(self, job: CompactionJob, disk: Disk) -> None:
        self._job = job
        self._disk = disk
        self._aborted = AbortedTransactions(
            (transaction[0], transaction[1], transaction[2]) for transaction in job.aborted or ()
        )
        self._keys = LatestRecords(disk, job.directory, job.map_bytes_max)
        self._last_batches: dict[int, list[int]] = {}
        """Producer id → base offsets of its last `RETRIED_BATCHES` batches among the segments."""
        self._final_batch = -1
        """The base offset of the last batch among the segments."""
        self._latest = job.segments[-1].next_offset - 1
        """The last offset that is compacted."""
        self._missing: set[int] = set()
        self._outputs: list[GroupOutput] = []
        self._cleaned_offset = job.first_dirty_offset
        self._horizon_ms = 0

    def steps(self) -> Iterator[CompactionResult]:
        spent = 0
        for cost in self._work():
            spent += cost
            if spent >= self._job.step_bytes:
                spent = 0
                yield self._result(done=False)
        yield self._result(done=True)

    def _result(self, *, done: bool) -> CompactionResult:
        groups, self._outputs = self._outputs, []
        return CompactionResult(
            cleaned_offset=self._cleaned_offset,
            horizon_ms=self._horizon_ms,
            groups=groups,
            missing=sorted(self._missing),
            done=done,
        )

    def _work(self) -> Work:
        job = self._job
        dirty = job.first_dirty_offset
        for header, _ in self._batches(job.segments):
            if header.producer_id >= 0 and not header.is_control:
                latest = self._last_batches.setdefault(header.producer_id, [])
                latest.append(header.base_offset)
                del latest[:-RETRIED_BATCHES]
            self._final_batch = header.base_offset
            if job.aborted is None and header.is_transactional and header.next_offset > dirty:
                self._latest = min(self._latest, header.base_offset - 1)
            yield header.total_bytes + RECORD_COST
        yield from self._add_keys(dirty, self._latest + 1)
        if self._keys.has_spilled:
            yield from self._add_keys(0, dirty)
        yield from self._keys.resolve()
        rewriter = _Rewriter(job, self._keys, self._latest, self._last_batches, self._aborted)
        for first, last in job.groups:
            segments = job.segments[first:last]
            end = job.segments[last].base_offset if last < len(job.segments) else segments[-1].next_offset
            segments = [each for each in segments if not each.size or self._open(each) is not None]
            if segments:
                yield from self._write_group(rewriter, segments, end)
            self._cleaned_offset = max(self._cleaned_offset, min(end, self._latest + 1))
            self._horizon_ms = rewriter.horizon_ms

    def _open(self, segment: SegmentInput) -> OpenFile | None:
        """Open the segment, or return None if it was deleted: retention does not wait for compaction."""
        if segment.base_offset not in self._missing:
            try:
                return OpenFile(self._disk, segment.path)
            except FileNotFoundError:
                self._missing.add(segment.base_offset)
        return None

    def _batches(self, segments: list[SegmentInput]) -> Iterator[tuple[BatchHeader, memoryview]]:
        """Yield the segments' verified batches. Raises `CorruptFile`, so that a rewrite never gives damaged
        data a valid checksum.
        """
        for segment in segments:
            if segment.size and (file := self._open(segment)) is not None:
                for _, header, batch in checked_batches(
                    file,
                    0,
                    segment.size,
                    name=segment.path,
                    offset_min=segment.base_offset,
                    offset_end=segment.next_offset,
                ):
                    yield header, batch

    def _add_keys(self, start: int, end: int) -> Work:
        """Add the keys of the batches whose last offset is in [start, end) to the key map."""
        segments = [s for s in self._job.segments if s.next_offset > start and s.base_offset < end]
        for header, batch in self._batches(segments):
            if start <= header.last_offset < end and not (
                header.is_control or self._aborted.includes(header)
            ):
                self._keys.add(_records(batch) or ())
            yield _cost(header)

    def _write_group(self, rewriter: _Rewriter, segments: list[SegmentInput], next_base: int) -> Work:
        disk, directory = self._disk, self._job.directory
        base = segments[0].base_offset
        path = f"{directory}/{layout.ranged(base, next_base, 'cleaned')}"
        disk.unlink(path)
        file = OpenFile(disk, path, create=True)
        changed = len(segments) > 1
        pending: list[memoryview | bytearray] = []
        written = size = 0
        entries: list[list[int]] = []
        max_timestamp, max_timestamp_offset = -1, base
        for header, batch in self._batches(segments):
            yield _cost(header)
            output = rewriter.rewrite(header, batch)
            if output is None and header.base_offset == self._final_batch:
                # A consumer advances only past batches that it receives, and this one may be the last of the log.
                is_filler = not header.record_count
                output = (
                    batch
                    if is_filler
                    else empty_batches(header.base_offset, header.next_offset, header.leader_epoch)[0]
                )
            changed = changed or output is not batch
            if output is None:
                continue
            if size >= len(entries) * COARSE_INTERVAL_BYTES:
                entries.append([header.base_offset, size, max_timestamp])
            # Records that were removed from the batch no longer count.
            newest = newest_timestamp(output, header if output is batch else parse_header(output))
            if newest > max_timestamp:
                max_timestamp, max_timestamp_offset = newest, header.base_offset
            pending.append(output)
            size += len(output)
            if size - written >= _WRITE_BYTES:
                disk.write(file.fd, pending, written)
                pending, written = [], size
        if pending:
            disk.write(file.fd, pending, written)
        if changed:
            disk.write_back(file.fd, 0, size)
            disk.sync(file.fd)
        else:
            disk.unlink(path)
        self._outputs.append(
            GroupOutput(
                base_offset=base,
                next_base=next_base,
                path=path if changed else None,
                size=size,
                next_offset=segments[-1].next_offset,
                max_timestamp=max_timestamp,
                max_timestamp_offset=max_timestamp_offset,
                index_entries=entries,
            )
        )


def _cost(header: BatchHeader) -> int:
    return header.total_bytes + header.record_count * RECORD_COST


def _records(batch: memoryview) -> Iterator[Record] | None:
    """Return a lazy iterator over the batch's records, which may be millions, or None if any cannot be
    decoded.

    An undecodable batch is kept unchanged, and so are earlier records with its keys.
    """
    try:
        check_stored(batch)
    except DecodeError:
        return None
    return iter_records(batch)


class _Rewriter:
    """The filter that keeps, shrinks or drops each batch, in log order."""

    def __init__(
        self,
        job: CompactionJob,
        keys: LatestRecords,
        latest: int,
        last_batches: dict[int, list[int]],
        aborted: AbortedTransactions,
    ) -> None:
        self._now_ms = job.now_ms
        self._delete_retention_ms = job.delete_retention_ms
        self._removes_below = job.removes_below if job.removes else 0
        self._keys = keys
        self._latest = latest
        self._last_batches = last_batches
        self._live = set(last_batches if job.producers is None else job.producers)
        self._replicated_below = job.replicated_below
        self._recheck_ms = job.recheck_ms
        self._with_records: set[int] = set()
        """Producers of which records were kept."""
        self._aborted = aborted
        self._with_data: set[int] = set()
        """Producers of transactions whose marker is still to come."""
        self.horizon_ms = 0

    def rewrite(self, header: BatchHeader, batch: memoryview) -> memoryview | bytearray | None:
        """Return the batch to write instead of `batch`, or None to drop it."""
        if header.base_offset > self._latest:
            return batch
        if header.record_count == 0:
            return batch if self._keeps_empty(header) else None
        if self._aborted.includes(header):
            return rebuild_batch(header, []) if self._keeps_empty(header) else None
        records = _records(batch)
        if records is None:
            self._note_records_kept(header)
            return batch
        if header.is_control:
            if header.producer_id in self._with_data:
                self._with_data.discard(header.producer_id)
                return batch
            return self._apply_delete_horizon(header, batch, header.record_count, waiting=True)
        kept = 0
        tombstones = False
        for record in records:
            if self._keeps(header, record):
                kept += 1
                tombstones = tombstones or (record.value is None and record.offset <= self._latest)
        if not kept:
            return rebuild_batch(header, []) if self._keeps_empty(header) else None
        self._note_records_kept(header)
        return self._apply_delete_horizon(header, batch, kept, waiting=tombstones)

    def _note_records_kept(self, header: BatchHeader) -> None:
        self._with_records.add(header.producer_id)
        if header.is_transactional:
            self._with_data.add(header.producer_id)

    def _apply_delete_horizon(
        self, header: BatchHeader, batch: memoryview, kept: int, *, waiting: bool
    ) -> memoryview | bytearray | None:
        """Rebuild a batch with its `kept` records. If it has a marker or tombstones (`waiting`), set or
        enforce its delete horizon.
        """
        horizon: int | None = header.base_timestamp if header.attributes & DELETE_HORIZON else None
        started = False
        if waiting and horizon is None and self._delete_retention_ms is not None:
            horizon = min(self._now_ms + self._delete_retention_ms, _INT64_MAX)
            started = True
        if waiting and horizon is not None:
            due = horizon
            if not started and horizon <= self._now_ms:
                if header.is_control and header.next_offset <= self._removes_below:
                    return None
                due = recheck_ms(self._now_ms, self._delete_retention_ms)
            self.horizon_ms = min(self.horizon_ms or due, due)
        if kept == header.record_count and not started:
            return batch
        before = parse_header(batch)
        if started and horizon is not None:
            header.attributes |= DELETE_HORIZON
            header.base_timestamp = horizon
        return rebuild_batch(
            header,
            (record for record in iter_records(batch) if header.is_control or self._keeps(before, record)),
        )

    def _keeps_empty(self, header: BatchHeader) -> bool:
        """Return whether a batch without records stays for its sequence numbers."""
        latest = self._last_batches.get(header.producer_id, [])
        if header.producer_id in self._live:
            return header.base_offset in latest
        if header.base_offset not in latest[-1:]:
            return False
        if header.producer_id in self._with_records:
            return True
        # The earlier ones go a round before: a replica that joins during a round could copy one, and miss this.
        if len(latest) == 1 and header.next_offset <= self._replicated_below:
            return False
        self.horizon_ms = min(self.horizon_ms or self._recheck_ms, self._recheck_ms)
        return True

    def _keeps(self, header: BatchHeader, record: Record) -> bool:
        if record.offset > self._latest:
            return True
        if record.key is None or not self._keys.is_latest(record.key, record.offset):
            return False
        expired = (
            header.next_offset <= self._removes_below
            and header.attributes & DELETE_HORIZON
            and header.base_timestamp <= self._now_ms
        )
        return not (record.value is None and expired)
