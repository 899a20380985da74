"""The part of a topic that `rpk topic copy --offset` selects: the records that `consume` prints for that range."""

import time
from contextlib import closing
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.records.batch_source import BatchSource
from rpk.client.records.cluster import Cluster
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.out.errors import UsageError
from rpk.topic.consume.monitor import Monitor
from rpk.topic.consume.ranges import read_range
from rpk.topic.consume.session import Context, Selection
from rpk.topic.copy_reader import Extent
from rpk.topic.offsets import END, OffsetRange, parse_offset_range

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.config.run import Run
    from rpk.topic.bounds import PartitionBounds
    from rpk.topic.copy_reader import Chunk


def parse_range(text: str) -> OffsetRange:
    """Parse the value of `--offset`. Raises UsageError."""
    offsets = parse_offset_range(text, int(time.time() * 1000))
    if offsets.start == END:
        raise UsageError(
            f"--offset {text} selects no records, because a copy does not wait for new ones",
            hint="start earlier, as in -o -100 or -o @-1h",
        )
    return offsets


class SourceRange(NamedTuple):
    """A range resolved against the source. A partition without `bounds` has no records in it."""

    offsets: OffsetRange
    bounds: Mapping[int, PartitionBounds]
    times_ms: range | None

    @classmethod
    def resolve(cls, run: Run, topic: Topic, offsets: OffsetRange) -> SourceRange:
        """Raises RpkError if the offsets cannot be listed, or the first has been deleted."""
        options = ConsumerOptions(read_committed=True)
        with closing(Cluster(run)) as cluster:

            def open_source(options: ConsumerOptions) -> BatchSource:
                return BatchSource(run, cluster, options, control_records=False)

            cluster.covering([topic])
            keys = [(topic.name, partition.index) for partition in topic.partitions]
            context = Context(run.out, Monitor(run, cluster, options))
            with closing(open_source(options)) as source:
                session = read_range(context, source, open_source, keys, offsets, Selection(), full_scan=True)
        times = session.selection.times
        return cls(
            offsets, {key[1]: each for key, each in session.bounds.items()}, times.times_ms if times else None
        )

    @property
    def fixed_times(self) -> str | None:
        """A range of times as text that selects the same records later; None for a range of offsets."""
        start, end = self.offsets
        first, last = (
            f"{each.number:013}" if each and each.kind == "timestamp" else "" for each in (start, end)
        )
        return f"@{first}:{last}".removesuffix(":") if first or last else None

    def limited(self, extents: Mapping[int, Extent]) -> dict[int, Extent]:
        """Return the part of each partition that the range covers."""
        limited = dict.fromkeys(extents, Extent(0, 0, 0))
        for index, bounds in self.bounds.items():
            _, stable, end = extents[index]
            if bounds.floor < (end := min(end, bounds.stop)):
                limited[index] = Extent(bounds.floor, min(stable, end), end)
        return limited

    def selected(self, chunks: Iterable[Chunk], ranges: Mapping[TopicPartition, range]) -> Iterator[Chunk]:
        """Drop the records that the range's times exclude from the chunks read for `ranges`."""
        # The offset of a start time may be that of a marker or an aborted record, which earlier times can follow.
        early = {
            index: since_ms
            for (_, index), offsets in ranges.items()
            if offsets
            and offsets.start == self.bounds[index].floor
            and (since_ms := self.bounds[index].since_ms) is not None
        }
        for chunk in chunks:
            records = chunk.records
            if self.times_ms is not None:
                records = [each for each in records if each[1] in self.times_ms]
            elif (since_ms := early.get(chunk.partition)) is not None:
                records = records[
                    next((at for at, each in enumerate(records) if each[1] >= since_ms), len(records)) :
                ]
                if records:
                    del early[chunk.partition]
            if records:
                yield chunk._replace(records=records)
