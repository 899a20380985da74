"""Reads the committed records of a topic for `rpk topic copy`, and counts and checksums them."""

import hashlib
import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from itertools import islice
from typing import NamedTuple

from kafka.record.util import decode_varint

from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.model import EARLIEST, LATEST, Topic, TopicPartition
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.ranges import read_batches
from rpk.client.records.raw_records import RawRecord
from rpk.config.run import Run
from rpk.out.errors import result_or_raise

_OPTIONS = ConsumerOptions(read_committed=True, fetch_max_bytes=8 << 20, fetch_max_partition_bytes=2 << 20)
_CHUNK_RECORDS = 10_000
_FRAME = struct.Struct(">qI")
_KEY_FRAME = struct.Struct(">qi")


class Checksum:
    """Count and SHA-256 of a partition's records in their order: timestamp, key, value and headers, without offsets."""

    def __init__(self) -> None:
        self.records = 0
        self._hash = hashlib.sha256()

    def add(self, records: Sequence[RawRecord]) -> None:
        pack = _FRAME.pack
        self._hash.update(b"".join([pack(timestamp, len(data)) + data for _, timestamp, data in records]))
        self.records += len(records)

    @property
    def text(self) -> str:
        """The digest in hexadecimal."""
        return self._hash.hexdigest()


class KeyChecksum(Checksum):
    """A checksum of what an on-write transform keeps: timestamps and keys. `whole` covers the entire records."""

    def __init__(self) -> None:
        super().__init__()
        self.whole = Checksum()
        self._first_timestamp: int | None = None
        self.has_one_timestamp = True

    def add(self, records: Sequence[RawRecord]) -> None:
        for _, timestamp, data in records:
            size, at = decode_varint(data, 0)
            self._hash.update(_KEY_FRAME.pack(timestamp, size) + data[at : at + max(size, 0)])
            if self._first_timestamp is None:
                self._first_timestamp = timestamp
            elif timestamp != self._first_timestamp:
                self.has_one_timestamp = False
        self.records += len(records)
        self.whole.add(records)


class Extent(NamedTuple):
    """A partition's log start offset, last stable offset and high watermark."""

    start: int
    stable: int
    end: int


class Chunk(NamedTuple):
    """One or more consecutive records of a batch, and its compression codec."""

    partition: int
    codec: int
    records: list[RawRecord]


def extents(client: KafkaClient, topic: Topic) -> dict[int, Extent]:
    """Return the extent of every partition. Raises RpkError."""
    keys = [(topic.name, partition.index) for partition in topic.partitions]

    def offsets(time: int, *, committed: bool = False) -> Iterator[int]:
        listed = client.offsets.list(dict.fromkeys(keys, time), read_committed=committed)
        return (result_or_raise(listed[key]).offset for key in keys)

    # In this order, a transaction that is open at the end offset shows as a stable offset below it.
    starts, ends, stables = (
        list(offsets(EARLIEST)),
        list(offsets(LATEST)),
        list(offsets(LATEST, committed=True)),
    )
    return {
        key[1]: Extent(start, max(start, min(stable, end)), end)
        for key, start, stable, end in zip(keys, starts, stables, ends, strict=True)
    }


def read(
    run: Run, ranges: dict[TopicPartition, range], timeout_s: float, on_progress: Callable[[int, int], None]
) -> Iterator[Chunk]:
    """Yield the committed records of `ranges`, which changes as in `read_ranges`. Raises RpkError.

    `on_progress` is called with the number of offsets processed and a quota's delay in milliseconds, even while no
    records arrive.
    """
    requested = dict(ranges)
    with closing(BatchConsumer(run, _OPTIONS, control_records=False, request_s=timeout_s)) as consumer:
        for batches in read_batches(consumer, ranges):
            for batch in batches:
                decoded = batch.raw_records(requested[batch.key].stop)
                while batch.key in ranges and (records := list(islice(decoded, _CHUNK_RECORDS))):
                    yield Chunk(batch.key[1], batch.header.compression_type, records)
            done = (
                min(at, requested[key].stop) - requested[key].start for key, at in consumer.reached.items()
            )
            on_progress(sum(done), consumer.throttle_ms)
            consumer.throttle_ms = 0
