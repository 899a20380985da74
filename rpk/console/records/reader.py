"""Reads ranges of offsets of one topic with the bounds, source and monitor of `rpk topic consume`, in little memory."""

from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Self

from rpk.client.kafka.caching_client import CachingClient
from rpk.client.kafka.model import LATEST, Topic
from rpk.client.records.batch_source import BatchSource
from rpk.client.records.cluster import Cluster
from rpk.client.records.consumer import RecordConsumer
from rpk.client.records.leader_epochs import NO_EPOCH
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.source import Record, Source
from rpk.config.run import Run
from rpk.console.allocator import release_free_memory
from rpk.console.call import POLL_S
from rpk.console.records.fetch_size import FETCH_BYTES_MAX, fetch_bytes
from rpk.console.records.transactions import Position, State, transaction_states
from rpk.out.errors import NotFound, OperationFailed, RpkError, TransientError
from rpk.topic.bounds import PartitionBounds, resolve_bounds, time_range
from rpk.topic.consume.monitor import Monitor
from rpk.topic.consume.session import Context, Selection, Session
from rpk.topic.offsets import END, START, OffsetRange
from rpk.topic.read_replicas import staleness

WHOLE_TOPIC = OffsetRange(START, END)
READS_PER_SAMPLE = 8
"""The number of reads after which the compression ratio, and so the fetch size, is estimated again."""
PREFETCHED_FETCH_BYTES_MIN = 16 << 10
"""The smallest fetch size for the prefetching `RecordConsumer`. Smaller fetches use `BatchSource`, which is
slower, does not read ahead and has no minimum size.
"""
PREFETCH_BYTES = 2 << 20
PREFETCH_RECORDS = 10_000
RANGE_WAIT_MS = 10
"""Fetch wait for range reads. It is short, because a fetch that waits at the end of a partition delays the
next range.
"""
TAIL_WAIT_MS = 200
IDLE_S = 30.0
"""Timeout of a read that returns no records; long enough for a read from object storage."""
GAP_MAX = 1000
"""Selected records that are closer than this are read as one range."""
_DOCTOR_HINT = "check the cluster with rpk doctor"
_HINTS = {
    "OPEN_TRANSACTION": "try again after it has ended, or include uncommitted records; rpk cluster txn list shows it",
    "ALL_BROKERS_DOWN": _DOCTOR_HINT,
    "TIMED_OUT": _DOCTOR_HINT,
}
"""Replacements for the hints that name flags of `rpk topic consume`, by error name."""


class TopicRecreated(OperationFailed):
    """The topic has another ID than it had when its records were read. The page then reloads its table."""

    def __init__(self, topic: str) -> None:
        super().__init__(
            f"topic {topic} was deleted and created again",
            cause="the records that were shown no longer exist, and other records may have their offsets",
            hint="check the records of the new topic, then try again",
            name="TOPIC_RECREATED",
        )


class Reader:
    """A consumer without a group. One thread at a time; use as a context manager."""

    def __init__(
        self,
        run: Run,
        topic: str,
        topic_id: str | None = None,
        *,
        span: OffsetRange = WHOLE_TOPIC,
        read_committed: bool = False,
        wait_ms: int = RANGE_WAIT_MS,
    ) -> None:
        """topic_id: the ID that the topic must have; by default the one that it has at the first request.

        span: every read is limited to it.
        """
        self.topic_id = topic_id or ""
        """Empty if the brokers have no topic IDs."""
        self.fetched = 0
        """The number of records fetched so far, including those outside the span."""
        self.withheld: dict[int, int] = {}
        """The partitions that `offset_ranges` ended at an open transaction, with its first offset."""
        self._run = run
        self._topic = topic
        self._span = span
        self._reads = 0
        self._epochs: dict[int, int] = {}
        self._client = CachingClient(run, timeout_s=POLL_S)
        """Sends the reader's own requests, because each new connection and leader lookup costs round trips."""
        self._listing = Cluster(run, self._client)
        self._options = ConsumerOptions(
            read_committed=read_committed,
            fetch_max_bytes=FETCH_BYTES_MAX,
            fetch_max_partition_bytes=FETCH_BYTES_MAX // 2,
            fetch_max_wait_ms=wait_ms,
            prefetch_bytes=PREFETCH_BYTES,
            prefetch_records=PREFETCH_RECORDS,
        )
        self._cluster = Cluster(run)
        """Serves the source and the monitor, which need current metadata."""
        self._times = time_range(span, self._cluster, full_scan=True)
        self._source: Source = RecordConsumer(run, self._cluster, self._options)
        self._monitor: Monitor | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self._source.close()
        self._cluster.close()
        self._listing.close()
        release_free_memory()

    @property
    def blocker(self) -> str | None:
        """The open transaction that the current read is waiting for, if any."""
        return self._monitor.blocker if self._monitor else None

    def layout(self) -> tuple[str, set[int]]:
        """Return the topic's current ID and its partitions that have a leader. Raises RpkError if it does not exist."""
        topic = self._describe()
        return topic.topic_id, {each.index for each in topic.partitions if each.leader >= 0}

    def check_topic(self) -> None:
        """Raise RpkError if the topic was deleted or recreated, so that records may have come from another log."""
        self._identify(self._describe())

    def staleness(self) -> RpkError | None:
        """Return the error for a topic that is a stale read replica."""
        return staleness(self._run, self._listing.read_replicas)

    def offset_ranges(self, only: int | None) -> tuple[dict[int, range], dict[int, RpkError]]:
        """Return the offsets that can be read without waiting, and the errors of partitions without a leader.

        Raises RpkError if the topic or the partition `only` does not exist, or no partition has a leader.
        """
        leaders = self._leaders(only)
        errors: dict[int, RpkError] = {
            index: TransientError(f"partition {self._topic}/{index} has no leader", hint=_DOCTOR_HINT)
            for index, leader in leaders.items()
            if leader < 0
        }
        if len(errors) == len(leaders):
            raise next(iter(errors.values()))
        ranges = self._resolve(leaders.keys() - errors.keys())
        if self._options.read_committed:
            keys = [(self._topic, index) for index in ranges]
            stable = self._listing.all_offsets(keys, LATEST, read_committed=True)
            self.withheld = {
                index: end.offset
                for (_, index), end in stable.items()
                if ranges[index] and end.offset < ranges[index].stop
            }
            ranges |= {index: range(ranges[index].start, end) for index, end in self.withheld.items()}
        return ranges, errors

    def complete_ranges(self, only: int | None) -> dict[int, range]:
        """Return the offsets of every partition, also behind open transactions. Waits for leaders; raises RpkError."""
        return self._resolve(self._leaders(only))

    def read(self, ranges: Mapping[int, range]) -> Iterator[Sequence[Record]]:
        """Yield the records of the span in these ranges, and an empty batch while none arrive.

        A range ends at a fetch position, never at an empty poll: its last offsets may be markers or compacted.
        """
        self._adjust_fetch_size({index: each.start for index, each in ranges.items() if each})
        yield from self._read(
            {index: (each.start, each.stop) for index, each in ranges.items() if each}, IDLE_S
        )

    def offsets_left(self, ranges: Mapping[int, range]) -> int:
        """Return the number of offsets that the current read of these ranges has not reached."""
        return sum(
            len(ranges[index][max(0, at - ranges[index].start) :])
            for (_, index), at in self._source.positions().items()
        )

    def follow(self, starts: Mapping[int, int]) -> Iterator[Sequence[Record]]:
        """Yield records from these offsets on, without end."""
        # The last batch is the best estimate of those to come.
        self._adjust_fetch_size({index: start - 1 for index, start in starts.items() if start})
        yield from self._read({index: (start, None) for index, start in starts.items()}, 0)

    def read_positions(self, positions: Sequence[tuple[int, int]]) -> Iterator[Record | None]:
        """Yield the records at these partitions and offsets in that order, and None while waiting.

        Raises NotFound at the first one that no longer exists. The records are valid only once the iterator ends.
        """
        partitions = {partition for partition, _ in positions}
        if absent := partitions - self._leaders(None).keys():
            raise NotFound(f"topic {self._topic} has no partition {min(absent)}")
        extents = self._resolve(partitions)
        for partition, offsets in offset_runs(positions, GAP_MAX):
            missing = set(offsets)
            extent = extents[partition]
            offset_range = range(max(offsets[0], extent.start), min(offsets[-1] + 1, extent.stop))
            for records in self.read({partition: offset_range}):
                yield None
                for record in records:
                    if record.offset() in missing:
                        missing.remove(record.offset())
                        yield record
            if missing:
                self.check_topic()
                raise NotFound(
                    f"{self._topic}/{partition} has no record at offset {min(missing)}",
                    cause="it was deleted or compacted, or the offset is that of a transaction marker",
                )
        self.check_topic()

    def transaction_states(
        self, positions: Iterable[Position]
    ) -> Generator[None, None, dict[Position, State]]:
        """Return the state of each of these existing records that is not committed. Yields while it waits."""
        return transaction_states(self._run, self._client, self._topic, positions)

    def states(self, positions: Iterable[Position]) -> dict[Position, State]:
        """Run `transaction_states` to completion."""
        steps = self.transaction_states(positions)
        try:
            while True:
                next(steps)
        except StopIteration as end:
            states: dict[Position, State] = end.value
            return states

    def uncommitted(self, positions: Iterable[Position]) -> set[Position]:
        """Return those of these existing records that belong to an aborted or open transaction."""
        return set(self.states(positions))

    def _describe(self) -> Topic:
        self._client.forget()
        self._client.renew(self._run.timeout_s(POLL_S))
        (topic,) = self._client.named_topics([self._topic])
        return topic

    def _identify(self, topic: Topic) -> None:
        self.topic_id = self.topic_id or topic.topic_id
        if topic.topic_id not in ("", self.topic_id):
            raise TopicRecreated(self._topic)

    def _leaders(self, only: int | None) -> dict[int, int]:
        """Return the leader of each partition, or of `only`; negative if it has none."""
        topic = self._describe()
        self._identify(topic)
        self._cluster.covering([topic])
        leaders = {each.index: each.leader for each in topic.partitions if only in (None, each.index)}
        if not leaders:
            raise NotFound(f"topic {topic.name} has no partition {only}")
        return leaders

    def _resolve(self, partitions: Iterable[int]) -> dict[int, range]:
        keys = [(self._topic, index) for index in sorted(partitions)]
        bounds = resolve_bounds(self._listing, keys, self._span)
        self._epochs = {index: each.epoch for (_, index), each in bounds.items()}
        return {index: range(each.start, each.stop) for (_, index), each in bounds.items()}

    def _adjust_fetch_size(self, starts: Mapping[int, int]) -> None:
        """Replace the consumer if the records at these offsets need much smaller fetches."""
        if not starts:
            return
        self._reads += 1
        if self._reads % READS_PER_SAMPLE != 1:
            return
        keyed = {(self._topic, index): start for index, start in starts.items()}
        size = fetch_bytes(self._run, self._client, keyed)
        if 2 * size <= self._options.fetch_max_bytes:
            self._options = replace(self._options, fetch_max_bytes=size, fetch_max_partition_bytes=size)
            previous = self._source
            if size < PREFETCHED_FETCH_BYTES_MIN:
                self._source = BatchSource(self._run, self._cluster, self._options, control_records=False)
            else:
                self._source = RecordConsumer(self._run, self._cluster, self._options)
            previous.close()

    def _read(
        self, limits: Mapping[int, tuple[int, int | None]], idle_s: float
    ) -> Iterator[Sequence[Record]]:
        bounds = {
            (self._topic, index): PartitionBounds(start, start, end, self._epochs.get(index, NO_EPOCH))
            for index, (start, end) in limits.items()
        }
        self._monitor = Monitor(self._run, self._cluster, self._options)
        selection = Selection(idle_s=idle_s, times=self._times)
        session = Session(Context(self._run.out, self._monitor), self._source, bounds, selection)
        fetched = self.fetched
        try:
            for records in session:
                self.fetched = fetched + session.progress.fetched
                yield records
            session.check_complete()
        except RpkError as error:
            self._check_cause()
            error.hint = _HINTS.get(error.name, error.hint)
            raise

    def _check_cause(self) -> None:
        """Raise the error for a recreated topic, which a read can report as a truncation or as deleted records."""
        topic = None
        with suppress(RpkError):
            topic = self._describe()
        if topic is not None:
            self._identify(topic)


def offset_runs(positions: Sequence[tuple[int, int]], gap_max: int) -> list[tuple[int, list[int]]]:
    """Sort (partition, offset) pairs into runs of offsets that are at most `gap_max` apart."""
    result: list[tuple[int, list[int]]] = []
    for partition, offset in sorted(set(positions)):
        if result and result[-1][0] == partition and offset - result[-1][1][-1] <= gap_max:
            result[-1][1].append(offset)
        else:
            result.append((partition, [offset]))
    return result
