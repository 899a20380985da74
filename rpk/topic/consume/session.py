"""Turns the events of a source and the reports of a monitor into the records of a range, filtered and limited.

It prints no record. A batch counts as delivered only once the caller requests the next one.
"""

import math
import time
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import EARLIEST
from rpk.client.records.header_names import text_header_names
from rpk.client.records.leader_epochs import Position
from rpk.client.records.source import End, Failure, Gap, Record, Records, Start, Truncation, records_deleted
from rpk.out.errors import NotFound, TransientError
from rpk.topic.bounds import PartitionBounds
from rpk.topic.consume.monitor import HEALTH_HINT
from rpk.topic.consume.probe import Wanted
from rpk.topic.offsets import OFFSET_MAX

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.source import Event, Source
    from rpk.out.output import Output
    from rpk.topic.consume.monitor import Monitor
    from rpk.topic.consume.probe import Report
    from rpk.topic.filters import Predicate
    from rpk.topic.schemas import Decoder
    from rpk.topic.time_range import TimeRange

FETCH_WAIT_S = 0.1
CONFIRMING_WAIT_S = 0.01
SHORT_OF_END_S = 0.2
"""How long a partition that has ended before its range may be silent, before its transactions are examined."""
LONG_IDLE_S = 2.0
"""After this time without records, a read no longer counts as brief."""
_APPEND_TIME = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """Which records to deliver and when to stop. A limit of 0 means no limit."""

    records: int = 0
    per_partition: int = 0
    idle_s: float = 0.0
    total_s: float = 0.0
    times: TimeRange | None = None
    predicate: Predicate | None = None

    @property
    def has_limit(self) -> bool:
        """Whether the read stops by itself, even if its range has no end."""
        return bool(self.records or self.per_partition or self.idle_s or self.total_s)

    def exceeds(self, available: Sequence[int]) -> bool:
        """Return whether this many records of each partition leave the limits unreached."""
        if self.per_partition:
            if min(available, default=0) >= self.per_partition:
                return False
            available = [min(count, self.per_partition) for count in available]
        return not 0 < self.records <= sum(available)


class Context(NamedTuple):
    """The objects that all sessions of one command share. The decoder runs before the predicate."""

    out: Output
    monitor: Monitor
    cancelled: Callable[[], bool] = lambda: False
    decoder: Decoder | None = None


@dataclass(slots=True, kw_only=True)
class Progress:
    """The counters of a read. `timed_out` means that it timed out before all requested records arrived."""

    timed_out: bool = False
    idle_s: float = 0.0
    fetched: int = 0
    scanned: int = 0
    """The fetched records that are within the range."""
    shown: int = 0
    by_partition: dict[TopicPartition, int] = field(default_factory=dict)
    deleted: int = 0
    """Requested offsets that were deleted before they were read."""


class Session:
    """An iterable of record batches. It replaces the partitions of `source` with those of `bounds`."""

    def __init__(
        self,
        context: Context,
        source: Source,
        bounds: Mapping[TopicPartition, PartitionBounds],
        selection: Selection,
    ) -> None:
        self._out, self._monitor, self._cancelled, self._decoder = context
        self._source = source
        self.selection = selection
        self.bounds = {key: each for key, each in bounds.items() if not each.empty}
        self._unfinished = dict(self.bounds)
        self._early = {key for key, each in self.bounds.items() if each.since_ms is not None}
        """The partitions whose first record has not arrived: a time's offset may be that of a marker or an aborted record."""
        self._is_short_of_end = False
        self._has_end = any(each.end is not None for each in bounds.values())
        self._reached: dict[TopicPartition, int] = {}
        self._idle_since_s = time.monotonic()
        self._behind_since_s: float | None = None
        self.progress = Progress()
        self.end_s = math.inf
        """When --timeout expires, once the read has begun."""
        source.finish(list(source.positions()))
        source.add({key: Position(each.start, each.epoch) for key, each in self.bounds.items()})

    def __iter__(self) -> Iterator[Sequence[Record]]:
        """Yield records until the range ends, a limit is reached or the read is cancelled. A batch may be empty."""
        selection, progress = self.selection, self.progress
        last_record_s = self._idle_since_s = time.monotonic()
        self.end_s = last_record_s + (selection.total_s or math.inf)
        while not self._cancelled() and not self._done():
            if time.monotonic() >= self.end_s:
                self._on_timeout()
                return
            fetched = progress.fetched
            for event in self._source.fetch(self._wait_s()):
                if isinstance(event, Records):
                    yield from self._take(event)
                elif not self._has_all_records():
                    self._handle(event)
            if progress.deleted and not (self._has_end or selection.has_limit):
                return  # or the exit status would never tell
            if progress.fetched > fetched:
                # Time spent on a slow reader is not idle time.
                last_record_s = self._idle_since_s = time.monotonic()
                self._behind_since_s = None
            elif self._is_waiting() or self._monitor.problem is not None:
                self._idle_since_s = time.monotonic()
            progress.idle_s = time.monotonic() - self._idle_since_s
            if progress.fetched == fetched:
                if progress.idle_s >= LONG_IDLE_S:
                    self._source.prepare_to_wait(self._has_reached_ends)
                yield ()
            if not self._has_all_records() and self._supervise(time.monotonic() - last_record_s):
                progress.timed_out = not self._done() and self._is_incomplete()
                return

    def acknowledge(self, records: Sequence[Record]) -> None:
        """Mark the next records of the current batch as completely written. Only a group keeps track."""

    def abandon(self, count: int) -> None:
        """Record that the last `count` records of the current batch are not delivered."""
        self.progress.shown -= count
        self.progress.timed_out = time.monotonic() >= self.end_s and self._is_incomplete()

    def check_topics(self) -> None:
        """Raise NotFound if a topic has been recreated, so that its offsets may have been used for another log."""
        for topic, is_recreated in self._monitor.lost_topics(self._monitor.cluster.current_ids()).items():
            if is_recreated:
                raise _lost(topic, is_recreated=True)

    def check_complete(self) -> None:
        """Raise RpkError if requested records were deleted, or did not arrive in time."""
        progress, limit = self.progress, self.selection.records
        if progress.deleted:
            hint = "raise the topic's retention, or read it faster"
            raise records_deleted(f"{progress.deleted} offsets were skipped", hint=hint)
        if progress.timed_out:
            expected = f"of {limit} records" if limit else "records, before the end of the range"
            raise TransientError(
                f"timed out after reading {progress.shown} {expected}",
                hint="raise --timeout or --idle-timeout to wait longer",
                name="TIMED_OUT",
            )

    # --- hooks for a group

    def _delivered(self, records: Sequence[Record], elapsed_s: float) -> None:
        """These records were written or filtered out, which took `elapsed_s`."""

    def _passed(self, key: TopicPartition, position: Position) -> None:
        """All records of the partition before this position were delivered."""

    def _is_waiting(self) -> bool:
        """Whether the source cannot fetch yet."""
        return False

    # --- events

    def _handle(self, event: Event) -> None:
        match event:
            case Failure():
                self._on_failure(event)
            case Start(key, position) | End(key, position) if key in self._unfinished:
                self._reached[key] = position.offset
                self._advance_to(key, position)
                self._is_short_of_end |= isinstance(event, End) and self._has_end and key in self._unfinished
            case Gap(key, offsets) if bounds := self._unfinished.get(key):
                if lost := range(max(offsets.start, bounds.floor), min(offsets.stop, bounds.stop)):
                    self.progress.deleted += len(lost)
                    where = f"{lost[0]} to {lost[-1]} of {key[0]}/{key[1]}"
                    self._out.warning(f"offsets {where} were deleted before they were read")
            case Truncation(key, offsets) if key in self._unfinished:
                self._on_truncation(key, offsets)

    def _advance_to(self, key: TopicPartition, position: Position) -> None:
        end = self._unfinished[key].end
        self._passed(key, position if end is None else position._replace(offset=min(position.offset, end)))
        if end is not None and position.offset >= end:
            self._close([key])

    def _on_truncation(self, key: TopicPartition, lost: range) -> None:
        """Follow the source back to a truncation. Raises RpkError if that voids the end of the range."""
        bounds = self._unfinished[key]
        text = f"{key[0]}/{key[1]} was truncated, and lost the records at offsets {lost[0]} to {lost[-1]}"
        if (
            bounds.end is not None and bounds.start >= 0
        ):  # a group's commit is checked before its start is known
            raise records_deleted(text, hint="run the command again")
        if bounds.floor <= lost.stop:  # otherwise the read still waits for the offset that was requested
            self._unfinished[key] = bounds._replace(floor=min(bounds.floor, lost.start))
        self._out.warning(f"{text}; the read resumes there")

    def _on_failure(self, failure: Failure) -> None:
        (topic, partition), error = failure
        monitor = self._monitor
        if partition is not None and partition >= 0 and failure.key not in self._unfinished:
            return
        lost = monitor.lost_topics(monitor.cluster.current_ids())
        if topic in lost:
            self._on_lost(topic, is_recreated=lost[topic])
        elif error.code == UNKNOWN_TOPIC_OR_PARTITION and monitor.cluster.topic_ids:
            pass  # one broker's metadata is behind
        elif error.code != TOPIC_AUTHORIZATION_FAILED or not self._is_late(topic):
            raise error
        elif topic in monitor.cluster.topic_ids:
            self._out.warning(
                f"the new topic {topic} may not be read ({error.cause}); the read continues without it; "
                "to include it, allow reading it and run the command again"
            )
            self._drop(topic, is_denied=True)

    def _is_late(self, topic: str) -> bool:
        """Whether a pattern matched the topic after the start. Losing it does not end the read."""
        return bool(self._monitor.initial_topics) and topic not in self._monitor.initial_topics

    def _on_lost(self, topic: str, *, is_recreated: bool) -> None:
        if not self._is_late(topic):
            raise _lost(topic, is_recreated=is_recreated)
        self._out.warning(
            f"the new topic {topic} was deleted; the read continues, and takes up a recreated one from its start"
        )
        self._drop(topic, is_denied=False)

    def _drop(self, topic: str, *, is_denied: bool) -> None:
        self._monitor.forget(topic, is_denied=is_denied)
        self._close([key for key in self._unfinished if key[0] == topic])

    def _follow(self, keys: Sequence[TopicPartition]) -> None:
        """Read these new partitions too, from their start."""
        self._unfinished |= dict.fromkeys(keys, PartitionBounds(start=0, floor=0, end=None))
        self._source.add_unchecked(dict.fromkeys(keys, Position(EARLIEST)))

    # --- supervision

    def _wanted(self) -> dict[TopicPartition, Wanted]:
        """Return the partitions whose records this read must wait for."""
        positions = self._source.positions()
        return {key: Wanted(positions.get(key, -1), each.end) for key, each in self._unfinished.items()}

    def _supervise(self, silent_s: float) -> bool:
        """Act on the monitor's report, if there is one. Return whether it confirms that the idle time is up."""
        monitor, idle_s = self._monitor, self.selection.idle_s
        confirms = 0 < idle_s <= self.progress.idle_s or (
            self._is_short_of_end and silent_s >= SHORT_OF_END_S
        )
        if (report := monitor.poll(self._wanted, silent_s, confirms=confirms)) is None:
            return False
        self._is_short_of_end = False
        added, wanted = monitor.new_partitions(report), self._wanted()
        unmoved = {key for key, each in report.wanted.items() if wanted.get(key) == each}
        losses = monitor.confirmed_losses(report)
        for topic, is_recreated in losses.items():
            self._on_lost(topic, is_recreated=is_recreated)
        for failure in report.failures:
            if failure.key in unmoved:
                self._on_failure(failure)
        self._on_exhausted(
            [key for key in unmoved.intersection(report.exhausted) if wanted[key].end is not None]
        )
        if added:
            self._follow(added)
        is_current = report.is_thorough and 0 < idle_s <= report.started_s - self._idle_since_s
        is_current = is_current and len(unmoved) == len(wanted)
        return is_current and not (report.problem or losses) and self._is_caught_up(report)

    def _on_exhausted(self, keys: Collection[TopicPartition]) -> None:
        self._close(keys)

    def _is_caught_up(self, report: Report) -> bool:
        """Whether the report shows that no record is waiting. Raises RpkError if some do not arrive."""
        behind, now_s = self._behind(report), time.monotonic()
        if self._behind_since_s is None or report.storage_error or not behind:
            self._behind_since_s = now_s
        if now_s - self._behind_since_s >= self._monitor.outage_s:
            topic, partition = behind[0]
            raise TransientError(
                f"{topic}/{partition} has unread records, but none arrived for {self._monitor.outage_s:g}s",
                hint=HEALTH_HINT,
                name="TIMED_OUT",
            )
        return not (behind or report.blocked)

    def _behind(self, report: Report) -> list[TopicPartition]:
        positions = self._source.positions()
        return [key for key in self._unfinished if positions.get(key, -1) < report.ends.get(key, OFFSET_MAX)]

    def _has_reached_ends(self) -> bool:
        """Return whether only new records can continue the read, as when offsets turned out to be markers."""
        return all(0 <= at <= self._reached.get(key, -1) for key, at in self._source.positions().items())

    def _on_timeout(self) -> None:
        """Note whether requested records are missing; raise RpkError if the cluster shows why."""
        self.progress.timed_out = self._is_incomplete()
        if (error := self._monitor.timeout_error(self._wanted(), self.progress.shown)) is not None:
            raise error

    def _is_incomplete(self) -> bool:
        """Whether records are missing: of the requested number, or of a range."""
        return self.selection.records > self.progress.shown or (self._has_end and bool(self._unfinished))

    def _wait_s(self) -> float:
        now_s, idle_s = time.monotonic(), self.selection.idle_s
        idle_left_s = max(self._idle_since_s + (idle_s or math.inf) - now_s, CONFIRMING_WAIT_S)
        return max(0.0, min(FETCH_WAIT_S, idle_left_s, self.end_s - now_s))

    # --- records

    def _take(self, event: Records) -> Iterator[Sequence[Record]]:
        records, positions = event
        self.progress.fetched += len(records)
        ended: set[TopicPartition] = set()
        if self.selection.times or not all(self._is_within(*each) for each in positions.items()):
            records = self._cut(records, ended)
        if self._decoder is not None:
            records = [self._decoder.decoded(record) for record in records]
        yield from self._deliver(records)
        if not self._has_all_records():
            self._close(ended)
            for key in positions.keys() & self._unfinished.keys():
                if positions[key].offset >= self._unfinished[key].stop:
                    self._advance_to(key, positions[key])

    def _is_within(self, key: TopicPartition, position: Position) -> bool:
        """Whether all of a partition's records before this position are wanted."""
        bounds = self._unfinished.get(key)
        is_started = bounds and bounds.floor <= bounds.start and key not in self._early
        return bool(bounds and is_started and position.offset <= bounds.stop)

    def _cut(self, records: list[Record], ended: set[TopicPartition]) -> list[Record]:
        """Return the records within the range. Add the partitions whose time range is over to `ended`."""
        kept, bounds_of, times = [], self._unfinished, self.selection.times
        for record in records:
            key = (record.topic(), record.partition())
            bounds = bounds_of.get(key)
            if bounds is None or key in ended or not bounds.floor <= record.offset() < bounds.stop:
                continue
            if key in self._early:
                if record.timestamp()[1] < (bounds.since_ms or 0) and record.offset() < bounds.listed_end:
                    continue
                self._early.remove(key)
            if times is not None:
                kind, time_ms = record.timestamp()
                if time_ms not in times.times_ms:
                    if times.ends_at(key[0], time_ms, is_append_time=kind == _APPEND_TIME):
                        ended.add(key)
                    continue
            kept.append(record)
        return kept

    def _deliver(self, records: list[Record]) -> Iterator[Sequence[Record]]:
        selection, decoder, started_s = self.selection, self._decoder, time.monotonic()
        if decoder is not None and (at := decoder.first_blocking(records)) is not None:
            if at == 0:
                raise decoder.blocked(records[0])
            # The preceding records may reach a limit, after which this one is not wanted.
            yield from self._deliver(records[:at])
            if not self._has_all_records():
                yield from self._deliver(self._cut(records[at:], set()))
            return
        self.progress.scanned += len(records)
        shown = records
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
        self.progress.shown += len(shown)
        yield shown
        if decoder is not None:
            decoder.report(records)
        self._delivered(records, time.monotonic() - started_s)

    def _limit_partitions(self, records: list[Record]) -> tuple[list[Record], dict[TopicPartition, int]]:
        """Return the records within the per-partition limit, and the last offset of each partition that reached it."""
        limit, counts = self.selection.per_partition, self.progress.by_partition
        kept = []
        last_offsets = {}
        for record in records:
            key = (record.topic(), record.partition())
            count = counts.get(key, 0)
            if count < limit:
                kept.append(record)
                counts[key] = count + 1
                if count + 1 == limit:
                    last_offsets[key] = record.offset()
        self._close(last_offsets)
        return kept, last_offsets

    def _close(self, keys: Collection[TopicPartition]) -> None:
        if closed := [key for key in keys if self._unfinished.pop(key, None)]:
            self._source.finish(closed)

    def _has_all_records(self) -> bool:
        return 0 < self.selection.records <= self.progress.shown

    def _done(self) -> bool:
        return self._has_all_records() or not self._unfinished


def _lost(topic: str, *, is_recreated: bool) -> NotFound:
    return NotFound(
        f"topic {topic} was {'recreated' if is_recreated else 'deleted'} while it was being read",
        hint="run the command again to read the new one"
        if is_recreated
        else "list the topics with rpk topic list",
        name="UNKNOWN_TOPIC_OR_PARTITION",
        code=UNKNOWN_TOPIC_OR_PARTITION,
    )
