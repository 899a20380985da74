"""Reads the committed records of a topic for `rpk topic copy`, and counts and checksums them."""

from __future__ import annotations

import hashlib
import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from itertools import islice
from typing import NamedTuple

from kafka.record.util import decode_varint

from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.model import EARLIEST, LATEST, Topic
from rpk.client.net.broken_connection import WireError
from rpk.client.records.batch_consumer import BatchConsumer, Fetched
from rpk.client.records.librdkafka import ConsumerOptions, corruption_error
from rpk.client.records.raw_records import RawRecord, raw_records
from rpk.config.run import Run
from rpk.out.errors import RpkError

_OPTIONS = ConsumerOptions(read_committed=True, fetch_max_bytes=8 << 20, fetch_max_partition_bytes=2 << 20)
_FETCH_S = 0.2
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
        for key in keys:
            item = listed[key]
            if isinstance(item, RpkError):
                raise item
            yield item.offset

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
    run: Run, topic: str, ranges: dict[int, range], timeout_s: float, on_progress: Callable[[int, int], None]
) -> Iterator[Chunk]:
    """Yield the committed records in each partition's offset range. Raises RpkError.

    A partition is removed from `ranges` once it is read; the caller may remove one sooner. `on_progress` is called
    with the number of offsets processed and a quota's delay in milliseconds, even while no records arrive.
    """
    passed = {partition: offsets.start for partition, offsets in ranges.items()}
    done = 0
    with closing(BatchConsumer(run, _OPTIONS, control_records=False, request_s=timeout_s)) as consumer:
        consumer.assign({(topic, partition): offset for partition, offset in passed.items()})
        while True:
            for partition, offset in list(passed.items()):
                offsets = ranges.get(partition)
                if offsets is not None:
                    passed[partition] = min(consumer.reached.get((topic, partition), offset), offsets.stop)
                    done += max(0, passed[partition] - offset)
                if offsets is None or passed[partition] >= offsets.stop:
                    ranges.pop(partition, None)
                    del passed[partition]
                    consumer.finish([(topic, partition)])
            on_progress(done, consumer.throttle_ms)
            consumer.throttle_ms = 0
            if not passed:
                return
            for batch in consumer.fetch_batches(_FETCH_S):
                yield from _chunks(batch, ranges)


def _chunks(batch: Fetched, ranges: dict[int, range]) -> Iterator[Chunk]:
    partition, header = batch.key[1], batch.header
    offsets = ranges.get(partition)
    if offsets is None or header.base_offset >= offsets.stop:
        return
    decoded = raw_records(header, batch.body)
    if header.base_offset < batch.start or header.last_offset >= offsets.stop:
        decoded = (record for record in decoded if batch.start <= record[0] < offsets.stop)
    try:
        while partition in ranges and (records := list(islice(decoded, _CHUNK_RECORDS))):
            yield Chunk(partition, header.compression_type, records)
    except WireError as error:
        raise corruption_error(batch.key, header.base_offset, str(error)) from error
