"""Reads records within a range, and applies the filters and limits. Prints nothing.

A batch counts as delivered only once the caller requests the next one.
"""

from __future__ import annotations

import time
from contextlib import closing, nullcontext
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol

from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.records.header_names import text_header_names
from rpk.client.records.leader_epochs import truncation_text
from rpk.client.records.ranges import read_ranges
from rpk.out.errors import TransientError
from rpk.topic.bounds import BoundsResolver, PartitionBounds
from rpk.topic.offsets import OFFSET_MAX
from rpk.topic.tails import records_before_end, start_at_last_records
from rpk.topic.time_range import incomplete_search

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
    from contextlib import AbstractContextManager

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.batch_consumer import BatchConsumer
    from rpk.client.records.consumer import RecordConsumer
    from rpk.out.records.view import RecordView
    from rpk.topic.consume_follow import TopicFollower
    from rpk.topic.consume_watch import PartitionWatch
    from rpk.topic.filters import Predicate
    from rpk.topic.offsets import OffsetRange
    from rpk.topic.schemas import Decoder
    from rpk.topic.time_range import TimeRange

FETCH_WAIT_S = 0.1
LONG_IDLE_S = 2.0
"""After this time without records, a read no longer counts as brief."""
Record = Any


class Source(Protocol):
    """A consumer of records. `reached` maps each partition to the offset at which its end was last reached."""

    reached: dict[TopicPartition, int]

    def fetch(self, timeout_s: float) -> list[Record]:
        """Return the records that arrive within `timeout_s`."""

    def check_readable(self) -> None:
        """Raise RpkError if corrupt data is blocking a partition."""

    def awaits_verdict(self) -> bool:
        """Return whether a broker is about to decide whether the records that block a partition are lost."""

    def check_overdue(self) -> None:
        """Raise the error that a pending verdict has held back."""

    def add(self, starts: Mapping[TopicPartition, int]) -> None:
        """Also read these partitions, from these offsets."""

    def drop(self, topic: str) -> None:
        """Stop reading a topic that was added."""

    def finish(self, partitions: Sequence[TopicPartition]) -> None:
        """Stop fetching these partitions."""

    def positions(self) -> dict[TopicPartition, int]:
        """Return the next offset of each partition that is being read."""

    def prepare_to_wait(self, must_wait: Callable[[], bool]) -> None:
        """Change to the long fetch wait if the read `must_wait` for new records."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """Which records to deliver and when to stop. A limit of 0 means no limit."""

    records: int = 0
    per_partition: int = 0
    idle_s: float = 0.0
    total_s: float = 0.0
    full_scan: bool = False
    """Whether the records of a time range are searched for up to the end of the log."""
    predicate: Predicate | None = None
    decoder: Decoder | None = None
    """Decodes records before the predicate sees them."""
    cancelled: Callable[[], bool] = field(default=lambda: False)
    watch: PartitionWatch | None = None
    """Detects outages and deleted topics. Without it, any time without records is idle time."""
    follower: TopicFollower | None = None
    """Finds the partitions that appear during a read without an end."""
    warn: Callable[[str], None] = field(default=lambda _: None)
    advise: Callable[[str], None] = field(default=lambda _: None)

    def exceeds(self, available: Sequence[int]) -> bool:
        """Return whether this many records of each partition leave the limits unreached."""
        if self.per_partition:
            if min(available, default=0) >= self.per_partition:
                return False
            available = [min(count, self.per_partition) for count in available]
        return not 0 < self.records <= sum(available)


@dataclass(slots=True, kw_only=True)
class Progress:
    """The counters of a read. `timed_out` means that it timed out before all requested records arrived."""

    timed_out: bool = False
    idle_s: float = 0.0
    scanned: int = 0
    shown: int = 0
    by_partition: dict[TopicPartition, int] = field(default_factory=dict)
    deleted: int = 0
    """Requested offsets that were deleted before they were read."""


def read_range(
    source: RecordConsumer | BatchConsumer,
    partitions: Sequence[TopicPartition],
    offsets: OffsetRange,
    selection: Selection,
    open_searcher: Callable[[], RecordConsumer] | None = None,
) -> ConsumeSession:
    """Position `source` at the start of the range, and return the session that yields its records.

    The range `-N:end` is the newest N records of each partition. Raises RpkError if the offsets cannot be listed.

    open_searcher: returns a consumer that finds those records, or the late ones of a time range, in place of `source`.
    """

    def searching() -> AbstractContextManager[RecordConsumer | BatchConsumer]:
        return nullcontext(source) if open_searcher is None else closing(open_searcher())

    resolver = BoundsResolver(partitions, source.offsets_at)
    bounds, times = resolver.resolve_all(offsets, full_scan=selection.full_scan)
    # Offset 0 commonly stands for the oldest record.
    if offsets.start.kind == "offset" and offsets.start.number > 0:
        for key, item in bounds.items():
            if lost := range(item.floor, item.start if item.end is None else min(item.start, item.end)):
                selection.warn(f"offsets {lost[0]} to {lost[-1]} of {key[0]}/{key[1]} have been deleted")
    if count := records_before_end(offsets):
        end_s = time.monotonic() + (selection.total_s or float("inf"))
        started_s = time.monotonic()

        def is_over() -> bool:
            if selection.watch is not None:
                selection.watch.check(partitions, time.monotonic() - started_s)
            return selection.cancelled() or time.monotonic() >= end_s

        with searching() as searcher:
            bounds = start_at_last_records(
                searcher, bounds, resolver.at(EARLIEST), resolver.at(LATEST), count, is_over
            )
    bounds = {key: item for key, item in bounds.items() if not item.empty}
    if bounds:
        if offsets.end is None:
            latest = resolver.at(LATEST)
            available = [latest[key] - item.start for key, item in bounds.items()]
            source.prepare_to_wait(lambda: selection.exceeds(available))
        source.assign({key: item.start for key, item in bounds.items()})
    if times is None:
        return ConsumeSession(source, selection, bounds)
    return TimeRangeSession(source, selection, bounds, times, searching)


class ConsumeSession:
    """An iterable of record batches."""

    def __init__(
        self,
        source: RecordConsumer | BatchConsumer,
        selection: Selection,
        bounds: dict[TopicPartition, PartitionBounds],
        times: TimeRange | None = None,
    ) -> None:
        self._times = times
        self._source: Source = source
        self.bounds = bounds
        self._unfinished = dict(bounds)
        self._gaps: list[tuple[TopicPartition, range]] = getattr(source, "gaps", [])
        self._truncations: list[tuple[TopicPartition, range]] = getattr(source, "truncations", [])
        self._idle_since_s = time.monotonic()
        self._behind_since_s: float | None = None
        self._selection = selection
        self.progress = Progress()
        self.end_s = float("inf")
        """When --timeout expires, once the read has begun."""
        # Check each record's offset only if a range or a per-partition limit can end within a batch.
        self._needs_bounds_check = bool(selection.per_partition) or any(
            b.end is not None or b.floor > b.start for b in self._unfinished.values()
        )
        self._has_end_offsets = any(b.end is not None for b in self._unfinished.values())
        self._passed: set[TopicPartition] = set()
        """Partitions whose last record within the range is in the current batch."""

    def __iter__(self) -> Iterator[Sequence[RecordView]]:
        """Yield records until the range ends, a limit is reached or the read is cancelled; an idle fetch yields none."""
        selection, watch = self._selection, self._selection.watch
        last_record_s = self._idle_since_s = time.monotonic()
        end_s = self.end_s = last_record_s + selection.total_s if selection.total_s else float("inf")
        while not selection.cancelled() and not self._done():
            if time.monotonic() >= end_s:
                self._on_timeout()
                return
            if selection.follower is not None:
                for topic, warning in selection.follower.take_lost().items():
                    selection.warn(warning)
                    self._drop(topic)
                if found := selection.follower.poll():
                    self._follow(found)
            records = self._source.fetch(self._wait_s(end_s))
            self._report_gaps()
            while self._truncations:
                self._on_truncation(*self._truncations.pop(0))
            if records:
                if self._needs_bounds_check:
                    records = self._cut(records)
                if selection.decoder is not None:
                    records = [selection.decoder.decoded(record) for record in records]
                yield from self._deliver(records)
                # Time spent on a slow reader is not idle time.
                last_record_s = self._idle_since_s = time.monotonic()
                self._behind_since_s = None
            else:
                if self._is_waiting() or (watch is not None and watch.problem is not None):
                    self._idle_since_s = time.monotonic()
                self.progress.idle_s = time.monotonic() - self._idle_since_s
                if self.progress.idle_s >= LONG_IDLE_S:
                    self._source.prepare_to_wait(self._has_reached_ends)
                yield ()
                if 0 < selection.idle_s <= self.progress.idle_s and self._is_caught_up():
                    self.progress.timed_out = not self._done() and self._is_incomplete()
                    return
            if watch is not None:
                watch.check(self._watched(), time.monotonic() - last_record_s)

    def acknowledge(self, records: Sequence[RecordView]) -> None:
        """Mark the next records of the current batch as completely written. Only a group keeps track."""

    def abandon(self, count: int) -> None:
        """Record that the last `count` records of the current batch are not delivered."""
        self.progress.shown -= count
        self.progress.timed_out = time.monotonic() >= self.end_s and self._is_incomplete()

    def _delivered(self, records: Sequence[Record], elapsed_s: float) -> None:
        """Hook: these records were written or filtered out, which took `elapsed_s`."""

    def _range_ended(self, key: TopicPartition, end: int) -> None:
        """Hook: all records of the partition before `end` were delivered."""

    def _follow(self, starts: dict[TopicPartition, int]) -> None:
        """Read these new partitions too."""
        for key, start in starts.items():
            self._unfinished[key] = PartitionBounds(start=start, floor=start, end=None)
            if start:
                self._selection.warn(f"offsets 0 to {start - 1} of {key[0]}/{key[1]} have been deleted")
        self._source.add(starts)

    def _drop(self, topic: str) -> None:
        """Stop reading a topic that was picked up after the start."""
        for key in [key for key in self._unfinished if key[0] == topic]:
            del self._unfinished[key]
        self._source.drop(topic)
        if self._selection.watch is not None:
            self._selection.watch.forget(topic)

    def _expected_positions(self) -> dict[TopicPartition, int]:
        """Return the next offset of each partition whose records this read must wait for."""
        positions = self._source.positions()
        return {key: positions.get(key, -1) for key in self._unfinished}

    def _is_waiting(self) -> bool:
        """Hook: whether the consumer cannot fetch yet."""
        return False

    def _has_reached_ends(self) -> bool:
        """Return whether only new records can continue the read, as when offsets turned out to be markers."""
        reached = self._source.reached
        return all(0 <= at <= reached.get(key, -1) for key, at in self._source.positions().items())

    def _watched(self) -> Collection[TopicPartition]:
        return self._unfinished

    def _is_caught_up(self) -> bool:
        """Confirm with the brokers that no record is waiting; otherwise restart the idle time."""
        self._source.check_readable()
        watch = self._selection.watch
        if watch is None:
            return True
        follower = self._selection.follower
        if follower is not None and (found := follower.search_now()):
            self._follow(found)
        problem = None if follower is None else follower.problem
        positions = self._expected_positions()
        ends = watch.end_offsets(positions)
        now_s = self._idle_since_s = time.monotonic()
        if ends is None:
            return False
        behind = [key for key, end in ends.items() if positions[key] < end]
        if not behind and problem is None:
            return True
        if self._behind_since_s is None or self._source.awaits_verdict():
            self._behind_since_s = now_s
        if now_s - self._behind_since_s >= watch.outage_s:
            if problem is not None:
                raise problem
            topic, partition = behind[0]
            raise TransientError(
                f"{topic}/{partition} has unread records, but none arrived for {watch.outage_s:g}s",
                hint="check the brokers with rpk cluster health; --timeout sets how long to wait",
                name="TIMED_OUT",
            )
        return False

    def _on_timeout(self) -> None:
        """Note whether requested records are missing; raise RpkError if a partition is unavailable."""
        self._source.check_overdue()
        self.progress.timed_out = self._is_incomplete()
        watch = self._selection.watch
        if watch is not None and watch.end_offsets(self._watched()) is None:
            raise watch.outage(f"timed out after reading {self.progress.shown} records")

    def _is_incomplete(self) -> bool:
        """Whether records are missing: of the requested number, or of a range."""
        return self._selection.records > self.progress.shown or (
            self._has_end_offsets and bool(self._unfinished)
        )

    def _wait_s(self, end_s: float) -> float:
        if self._selection.idle_s:
            end_s = min(end_s, self._idle_since_s + self._selection.idle_s)
        return max(0.0, min(FETCH_WAIT_S, end_s - time.monotonic()))

    def _report_gaps(self) -> None:
        while self._gaps:
            key, gap = self._gaps.pop(0)
            if (bounds := self._unfinished.get(key)) is None:
                continue
            stop = gap.stop if bounds.end is None else min(gap.stop, bounds.end)
            if lost := range(max(gap.start, bounds.floor), stop):
                self.progress.deleted += len(lost)
                self._selection.warn(
                    f"offsets {lost[0]} to {lost[-1]} of {key[0]}/{key[1]} were deleted before they were read"
                )

    def _on_truncation(self, key: TopicPartition, lost: range) -> None:
        """Follow the source back to a truncation. Raises RpkError if the range has an end, which is now void."""
        if (bounds := self._unfinished.get(key)) is None:
            return
        if bounds.end is not None:
            from rpk.client.records.consumer import records_deleted

            raise records_deleted(truncation_text(key, lost), hint="run the command again")
        if bounds.floor <= lost.stop:  # otherwise the read still waits for the offset that was requested
            self._unfinished[key] = bounds._replace(start=lost.start, floor=lost.start)
        self._selection.warn(f"{truncation_text(key, lost)}; the read resumes there")

    def _deliver(self, records: list[Record]) -> Iterator[Sequence[RecordView]]:
        selection, started_s = self._selection, time.monotonic()
        if selection.decoder is not None and (at := selection.decoder.first_blocking(records)) is not None:
            if at == 0:
                raise selection.decoder.blocked(records[0])
            # The preceding records may reach a limit, after which this one is not wanted.
            yield from self._deliver(records[:at])
            if not self._has_all_records():
                rest = records[at:]
                yield from self._deliver(self._cut(rest) if self._needs_bounds_check else rest)
            return
        self.progress.scanned += len(records)
        shown: Sequence[RecordView] = records
        if (predicate := selection.predicate) is not None:
            with text_header_names():
                shown = [record for record in records if predicate(record)]
        # Records after a limit were neither printed nor filtered out, so they do not count as delivered.
        if selection.per_partition:
            shown, last_offsets = self._limit_partitions(shown)
            if last_offsets:
                records = [
                    record
                    for record in records
                    if record.offset() <= last_offsets.get((record.topic(), record.partition()), OFFSET_MAX)
                ]
        if selection.records and self.progress.shown + len(shown) >= selection.records:
            shown = shown[: selection.records - self.progress.shown]
            records = records[: next(at for at, record in enumerate(records) if record is shown[-1]) + 1]
        if shown:
            self.progress.shown += len(shown)
            yield shown
        if selection.decoder is not None:
            selection.decoder.report(records)
        self._delivered(records, time.monotonic() - started_s)

    def _cut(self, records: list[Record]) -> list[Record]:
        """Return the records within the bounds of their partitions."""
        kept = []
        bounds_of, times = self._unfinished, self._times
        for record in records:
            key = (record.topic(), record.partition())
            bounds = bounds_of.get(key)
            if bounds is None:
                continue
            offset, end = record.offset(), bounds.end
            if end is not None and offset >= end - 1:
                self._passed.add(key)
                if offset >= end:
                    continue
            if offset >= bounds.floor and (times is None or times.selects(key, record)):
                kept.append(record)
        if times is not None:
            self._passed |= times.passed
        return kept

    def _limit_partitions(
        self, records: Sequence[RecordView]
    ) -> tuple[list[RecordView], dict[TopicPartition, int]]:
        """Return the records within the per-partition limit, and the last offset of each partition that reached it."""
        limit, counts = self._selection.per_partition, self.progress.by_partition
        kept = []
        last_offsets = {}
        for record in records:
            key = (record.topic() or "", record.partition() or 0)
            count = counts.get(key, 0)
            if count < limit:
                kept.append(record)
                counts[key] = count + 1
                if count + 1 == limit:
                    last_offsets[key] = record.offset() or 0
        self._close(set(last_offsets))
        return kept, last_offsets

    def _close(self, keys: set[TopicPartition]) -> None:
        keys = keys & self._unfinished.keys()
        if keys:
            for key in keys:
                del self._unfinished[key]
            self._source.finish(sorted(keys))

    def _has_all_records(self) -> bool:
        return 0 < self._selection.records <= self.progress.shown

    def _done(self) -> bool:
        """Close the partitions whose range has been delivered, and return whether the read is complete."""
        if self._has_all_records():
            return True
        if self._has_end_offsets:
            passed, self._passed = self._passed, set()
            reached = self._source.reached
            ended = {
                key: bounds.end
                for key, bounds in self._unfinished.items()
                if bounds.end is not None and (key in passed or reached.get(key, -1) >= bounds.end)
            }
            self._close(set(ended))
            for key, end in ended.items():
                self._range_ended(key, end)
        return not self._unfinished


class TimeRangeSession(ConsumeSession):
    """A session that also searches a small remainder of the logs for late records of its time range."""

    _times: TimeRange

    def __init__(
        self,
        source: RecordConsumer | BatchConsumer,
        selection: Selection,
        bounds: dict[TopicPartition, PartitionBounds],
        times: TimeRange,
        searching: Callable[[], AbstractContextManager[RecordConsumer | BatchConsumer]],
    ) -> None:
        super().__init__(source, selection, bounds, times)
        self._searching = searching

    def __iter__(self) -> Iterator[Sequence[RecordView]]:
        yield from super().__iter__()
        selection, times = self._selection, self._times
        if self._unfinished or self._has_all_records() or selection.cancelled():
            return
        for fetched in times.read_remainder(self._search, selection.warn, selection.advise, self.end_s):
            keyed = (((record.topic(), record.partition()), record) for record in fetched)
            records = [record for key, record in keyed if times.selects(key, record)]
            if selection.decoder is not None:
                records = [selection.decoder.decoded(record) for record in records]
            yield from self._deliver(records)
            if self._has_all_records() or selection.cancelled():
                return

    def abandon(self, count: int) -> None:
        super().abandon(count)
        if time.monotonic() >= self.end_s and not self.progress.timed_out:
            self._selection.warn(incomplete_search("--timeout expired"))

    def _search(self, ranges: dict[TopicPartition, range], stalled_s: float) -> Iterator[list[Record]]:
        with self._searching() as searcher:
            yield from read_ranges(searcher, ranges, stalled_s)
