"""The steps of `rpk topic copy`: compare the destination's records, copy the rest, and read everything back.

No state is stored between runs. A destination that holds a prefix of the source is resumed, and any other is
rejected. If it has an on-write transform, only keys and timestamps are compared.
"""

from collections import defaultdict
from contextlib import closing
from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed, RpkError
from rpk.out.progress import Progress
from rpk.topic.copy_reader import Checksum, KeyChecksum, read
from rpk.topic.copy_stalls import Stalls

if TYPE_CHECKING:
    from collections.abc import Generator, Mapping

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.raw_records import RawRecord
    from rpk.config.run import Run
    from rpk.topic.copy_destination import Destination
    from rpk.topic.copy_range import SourceRange
    from rpk.topic.copy_reader import Chunk, Extent
    from rpk.topic.copy_schemas import SchemaCheck
    from rpk.topic.interrupt import Interrupt

PENDING_BYTES_MAX = 8 << 20
_RECORD_OVERHEAD_BYTES = 150
"""Python's memory overhead per record, besides its payload."""


class CopySession:
    """The state of one copy. Per partition, `expected` has the source's checksum and `present` the number of
    records already copied.
    """

    def __init__(
        self,
        run: Run,
        client: KafkaClient,
        source: str,
        extents: Mapping[int, Extent],
        destination: Destination,
        *,
        part: SourceRange | None,
        schemas: SchemaCheck | None,
        interrupt: Interrupt,
        timeout_s: float,
    ) -> None:
        self._run = run
        self._client = client
        self._stalls = Stalls(run.out)
        self._checksum = KeyChecksum if destination.transform else Checksum
        self._source = source
        self._destination = destination
        self._part = part
        self._schemas = schemas
        self._interrupt = interrupt
        self._timeout_s = timeout_s
        self._whole = {partition: range(each.start, each.stable) for partition, each in extents.items()}
        self._left = dict(self._whole)
        self.expected = {partition: self._checksum() for partition in extents}
        self.present = dict.fromkeys(extents, 0)

    def compare(self) -> None:
        """Skip the records that the destination already has. Raises OperationFailed unless they are a prefix
        of the source.
        """
        checksums = self._checksums(self._destination.extents, "reading the destination")
        ranges = {
            (self._source, index): self._left[index] for index, each in checksums.items() if each.records
        }
        with closing(self._read_source(ranges, "comparing the source")) as chunks:
            for partition, _, records in chunks:
                checksum = self.expected[partition]
                records = records[: checksums[partition].records - checksum.records]
                self._take(partition, records)
                self._left[partition] = range(records[-1][0] + 1, self._left[partition].stop)
                if checksum.records == checksums[partition].records:
                    del ranges[self._source, partition]
        for partition, checksum in checksums.items():
            if checksum.text != self.expected[partition].text:
                raise self._different_records(partition, checksum.records)
            self.present[partition] = checksum.records
        self._check_transformed(checksums)

    def _different_records(self, partition: int, count: int) -> OperationFailed:
        destination, source = self._destination, self._source
        whole, hint = source, destination.start_over
        causes = "retention or compaction of either topic since an earlier copy"
        if self._part is not None:
            whole, causes = (
                f"this range of {source}",
                f"a range that moves, such as @-1h or -100, or {causes}",
            )
            hint += (
                f"; to append the records without a check for duplicates, run rpk topic consume {source} -o START:END "
                f"-f json | {destination.command('produce')} -f json"
            )
        return OperationFailed(
            f"topic {destination.name} already contains different records",
            cause=f"its {count} records in partition {partition} are not a prefix of {whole}; {causes} can also cause this",
            hint=hint,
            name="DESTINATION_CONFLICT",
        )

    def _check_transformed(self, checksums: Mapping[int, Checksum]) -> None:
        """Check what equal keys and timestamps leave open: where to resume, and whether the records are originals."""
        destination, is_changed = self._destination, False
        for partition, stored in checksums.items():
            expected = self.expected[partition]
            if not (stored.records and isinstance(stored, KeyChecksum) and isinstance(expected, KeyChecksum)):
                continue
            if stored.whole.text == expected.whole.text:
                continue
            is_changed = True
            if stored.has_one_timestamp and (
                destination.extents[partition].start or self._left[partition].start != stored.records
            ):
                raise OperationFailed(
                    f"cannot tell which records of {self._source}/{partition} topic {destination.name} already has",
                    cause=f"its on-write transform changes values, all its {stored.records} records in that partition "
                    "have one timestamp, and earlier records of either topic have been deleted",
                    hint=destination.start_over,
                    name="DESTINATION_CONFLICT",
                )
        if destination.transform and not is_changed and any(self.present.values()):
            raise OperationFailed(
                f"topic {destination.name} may hold unmasked records",
                cause=f"all its {sum(self.present.values())} records equal those of the source, so they may precede "
                f"its on-write transform {destination.transform.name}, which does not change stored records",
                hint=destination.start_over,
                name="DESTINATION_CONFLICT",
            )

    def check_size(self) -> None:
        """Raise OperationFailed if a partition of the source exceeds the destination's smaller retention.bytes."""
        destination, sizes = self._destination, dict.fromkeys(self._whole, 0)
        if (limit := destination.partition_bytes_max) is None:
            return
        with closing(self._portions(self._whole, "measuring")) as portions:
            for pending, codecs in portions:
                for partition, records in pending.items():
                    sizes[partition] += destination.stored_bytes(partition, records, codecs[partition])
                    if sizes[partition] > limit:
                        raise OperationFailed(
                            f"topic {destination.name} would delete records that the source keeps",
                            cause=f"{self._source}/{partition} exceeds its retention.bytes of {limit}",
                            hint=f"{destination.command('alter-config')} --set retention.bytes=-1, or the value of the source",
                            name="DESTINATION_CONFLICT",
                        )

    def copy(self, description: str) -> None:
        """Write the remaining records. Raises RpkError."""
        with closing(self._portions(self._left, description)) as portions:
            for pending, codecs in portions:
                for partition, records in pending.items():
                    self._take(partition, records)
                self._destination.write(pending, codecs)
        self._destination.create()

    def _portions(
        self, offsets: Mapping[int, range], description: str
    ) -> Generator[tuple[dict[int, list[RawRecord]], dict[int, int]]]:
        """Yield the source's records and compression codecs by partition, about `PENDING_BYTES_MAX` at a time."""
        pending: dict[int, list[RawRecord]] = defaultdict(list)
        codecs: dict[int, int] = {}
        size = 0
        ranges = {(self._source, index): each for index, each in offsets.items()}
        with closing(self._read_source(ranges, description)) as chunks:
            for partition, codec, records in chunks:
                pending[partition] += records
                codecs[partition] = codec or codecs.get(partition, 0)
                size += sum(len(record[2]) for record in records) + len(records) * _RECORD_OVERHEAD_BYTES
                if size >= PENDING_BYTES_MAX:
                    yield pending, codecs
                    pending, codecs, size = defaultdict(list), {}, 0
        if pending:
            yield pending, codecs

    def read_back(self) -> dict[int, Checksum]:
        """Read the whole destination and return each partition's checksum."""
        return self._checksums(self._destination.current_extents(), "verifying")

    def _take(self, partition: int, records: list[RawRecord]) -> None:
        if self._schemas is not None:
            self._schemas.check(self._source, self._destination.name, records)
        self.expected[partition].add(records)

    def _checksums(self, extents: Mapping[int, Extent], description: str) -> dict[int, Checksum]:
        checksums = {partition: self._checksum() for partition in extents}
        destination = self._destination
        ranges = {
            (destination.name, index): range(each.start, each.stable) for index, each in extents.items()
        }
        for chunk in self._read(destination.run, destination.client, destination.name, ranges, description):
            checksums[chunk.partition].add(chunk.records)
        return checksums

    def _read_source(self, ranges: dict[TopicPartition, range], description: str) -> Generator[Chunk]:
        with closing(self._read(self._run, self._client, self._source, ranges, description)) as chunks:
            yield from chunks if self._part is None else self._part.selected(chunks, ranges)

    def _read(
        self, run: Run, client: KafkaClient, topic: str, ranges: dict[TopicPartition, range], description: str
    ) -> Generator[Chunk]:
        total = sum(map(len, ranges.values()))
        if not total:
            return
        side = "source" if client is self._client else "destination"
        with Progress(run.out, description, total=total) as progress:

            def on_progress(done: int, throttle_ms: int) -> None:
                self._interrupt.end()
                self._stalls.throttled(client, side, "consumer_byte_rate", throttle_ms)
                progress.update(done, "offsets")

            try:
                for chunk in read(run, ranges, self._timeout_s, on_progress):
                    self._interrupt.end()
                    yield chunk
            except RpkError as error:
                run.settings.selection.apply_to_error(error)
                if error.name != "OFFSET_OUT_OF_RANGE":
                    raise
                raise OperationFailed(
                    f"records of {topic} were deleted before they were read",
                    cause=f"{error.message}: {error.cause}",
                    hint=f"raise its retention or stop trimming it, then {self._destination.start_over}",
                    name=error.name,
                    code=error.code,
                ) from error
