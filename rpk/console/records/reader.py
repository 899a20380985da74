"""Reads ranges of offsets of one topic, with little memory."""

from __future__ import annotations

from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Self

from rpk.client.kafka.caching_client import CachingClient
from rpk.client.kafka.model import EARLIEST, LATEST, Topic
from rpk.client.records.batch_source import BatchSource
from rpk.client.records.cluster import Cluster
from rpk.client.records.consumer import RecordConsumer
from rpk.client.records.leader_epochs import Position as StartPosition
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.source import Record, Source
from rpk.config.run import Run
from rpk.console.allocator import release_free_memory
from rpk.console.call import POLL_S
from rpk.console.records.fetch_size import FETCH_BYTES_MAX, fetch_bytes
from rpk.console.records.transactions import Position, State, transaction_states
from rpk.out.errors import NotFound, RpkError, TransientError
from rpk.topic.bounds import PartitionBounds
from rpk.topic.consume.monitor import Monitor
from rpk.topic.consume.session import Context, Selection, Session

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
OUTAGE_S = 10.0
GAP_MAX = 1000
"""Selected records that are closer than this are read as one range."""


class Reader:
    """A consumer without a group. One thread at a time; use as a context manager."""

    def __init__(
        self, run: Run, topic: str, *, read_committed: bool = False, wait_ms: int = RANGE_WAIT_MS
    ) -> None:
        self._run = run
        self._topic = topic
        self._read_committed = read_committed
        self._reads = 0
        self._client = CachingClient(run, timeout_s=POLL_S)
        """Sends every request except the consumer's, because each new connection costs several round trips."""
        self._options = ConsumerOptions(
            read_committed=read_committed,
            fetch_max_bytes=FETCH_BYTES_MAX,
            fetch_max_partition_bytes=FETCH_BYTES_MAX // 2,
            fetch_max_wait_ms=wait_ms,
            prefetch_bytes=PREFETCH_BYTES,
            prefetch_records=PREFETCH_RECORDS,
        )
        self._cluster = Cluster(run)
        self._source: Source = RecordConsumer(run, self._cluster, self._options)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self._source.close()
        self._cluster.close()
        self._client.close()
        release_free_memory()

    def layout(self) -> tuple[str, set[int]]:
        """Return the topic's ID and its partitions that have a leader. Raises RpkError if it does not exist."""
        topic = self._describe()
        return str(topic.topic_id), {each.index for each in topic.partitions if each.leader >= 0}

    def offset_ranges(
        self, only: int | None, from_ms: int = EARLIEST, until_ms: int | None = None
    ) -> tuple[dict[int, range], dict[int, RpkError]]:
        """Return the offsets of each partition between two times, and the errors of unavailable partitions.

        Raises RpkError if the topic or the partition `only` does not exist, or no partition is available.
        """
        topic = self._describe()
        partitions = [each for each in topic.partitions if only in (None, each.index)]
        if not partitions:
            raise NotFound(f"topic {topic.name} has no partition {only}")
        errors: dict[int, RpkError] = {
            each.index: TransientError(f"partition {topic.name}/{each.index} has no leader")
            for each in partitions
            if each.leader < 0
        }
        if isinstance(self._source, RecordConsumer):
            # librdkafka connects to a leader only for an assignment. Let it do so while the offsets are listed.
            by_leader = {each.leader: each.index for each in partitions if each.leader >= 0}
            self._source.add({(topic.name, index): StartPosition(LATEST) for index in by_leader.values()})

        def offsets_at(time_ms: int) -> dict[int, int]:
            keys = {(topic.name, each.index): time_ms for each in partitions if each.index not in errors}
            self._client.renew(self._run.timeout_s(POLL_S))
            results = self._client.offsets.list(keys, read_committed=self._read_committed)
            errors.update({key[1]: each for key, each in results.items() if isinstance(each, RpkError)})
            return {key[1]: each.offset for key, each in results.items() if not isinstance(each, RpkError)}

        starts = offsets_at(from_ms)
        stops = {} if until_ms is None else offsets_at(until_ms)
        ends = offsets_at(LATEST)
        if not ends:
            raise next(iter(errors.values()))
        # The offset for a time is negative if no record is that recent.
        ends.update(
            {index: min(stops[index], end) for index, end in ends.items() if stops.get(index, -1) >= 0}
        )
        return {
            index: range(end if starts[index] < 0 else starts[index], end) for index, end in ends.items()
        }, errors

    def read(self, ranges: Mapping[int, range]) -> Iterator[Sequence[Record]]:
        """Yield the records in these ranges, and an empty batch while none arrive.

        A range ends at a fetch position, never at an empty poll: its last offsets may be markers or compacted.
        """
        self._adjust_fetch_size({index: each.start for index, each in ranges.items() if each})
        session = self._session(
            {index: (each.start, each.stop) for index, each in ranges.items() if each}, IDLE_S
        )
        yield from session
        if session.progress.timed_out:
            raise TransientError(
                f"the brokers returned no records of {self._topic} for {IDLE_S:g} s",
                hint="check the cluster with rpk doctor",
            )
        session.check_complete()

    def follow(self, starts: Mapping[int, int]) -> Iterator[Sequence[Record]]:
        """Yield records from these offsets on, without end."""
        # The last batch is the best estimate of those to come.
        self._adjust_fetch_size({index: start - 1 for index, start in starts.items() if start})
        session = self._session({index: (start, None) for index, start in starts.items()}, 0)
        yield from session
        session.check_complete()

    def read_positions(self, positions: Sequence[tuple[int, int]]) -> Iterator[Record | None]:
        """Yield the records at these partitions and offsets in that order, and None while waiting.

        Raises NotFound at the first one that no longer exists.
        """
        partitions = {partition for partition, _ in positions}
        extents, errors = self.offset_ranges(min(partitions) if len(partitions) == 1 else None)
        for partition, offsets in offset_runs(positions, GAP_MAX):
            if partition not in extents:
                raise errors.get(partition) or NotFound(f"topic {self._topic} has no partition {partition}")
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
                raise NotFound(
                    f"{self._topic}/{partition} has no record at offset {min(missing)}",
                    cause="it was deleted or compacted, or the offset is that of a transaction marker",
                )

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

    def _session(self, limits: Mapping[int, tuple[int, int | None]], idle_s: float) -> Session:
        bounds = {
            (self._topic, index): PartitionBounds(start=start, floor=start, end=end)
            for index, (start, end) in limits.items()
        }
        monitor = Monitor(self._run, self._cluster, self._options, outage_s=OUTAGE_S)
        return Session(Context(self._run.out, monitor), self._source, bounds, Selection(idle_s=idle_s))


def offset_runs(positions: Sequence[tuple[int, int]], gap_max: int) -> list[tuple[int, list[int]]]:
    """Sort (partition, offset) pairs into runs of offsets that are at most `gap_max` apart."""
    result: list[tuple[int, list[int]]] = []
    for partition, offset in sorted(set(positions)):
        if result and result[-1][0] == partition and offset - result[-1][1][-1] <= gap_max:
            result[-1][1].append(offset)
        else:
            result.append((partition, [offset]))
    return result
