"""Copies committed batches to the same offsets in the destination, without decompressing them. Only reads the source."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from engine.wire.imported_runs import BATCHES_MAX, encode_run
from engine.wire.restored_batches import restored_batches
from rpk.client.kafka.client import connect
from rpk.client.records.batch_consumer import BatchConsumer, Fetched
from rpk.client.records.batch_producer import Batch, BatchProducer
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.raw_records import HEADER, HEADER_BYTES, LENGTH_END
from rpk.out.errors import RpkError
from rpk.topic.copy_reader import Extent
from rpk.topic.migration.topics import TopicSet, extents, source_changed

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run

FETCH = ConsumerOptions(read_committed=True, fetch_max_bytes=4 << 20, fetch_max_partition_bytes=1 << 20)
FETCH_S = 0.2
REFRESH_S = 1.0
REQUEST_S = 60.0


class Importer:
    """One process's copy. Any number may run at once, and each may be killed at any time."""

    def __init__(self, run: Run, target: Run, names: Sequence[str] | None) -> None:
        self._out = run.out
        self.timeout_s = run.timeout_s(REQUEST_S)
        self.source, self.destination = connect(run), connect(target)
        self.topics = TopicSet(target, self.source, self.destination, names, self.timeout_s)
        self.originals: dict[TopicPartition, Extent] = {}
        """The source's offsets at the last refresh."""
        self.positions: dict[TopicPartition, int] = {}
        """The offset below which the destination has each partition."""
        self._consumer = BatchConsumer(run, FETCH, control_records=False, request_s=self.timeout_s)
        self._producer = BatchProducer(acks=-1, timeout_ms=int(self.timeout_s * 400))
        self._refresh_at_s = 0.0
        self._failing_since_s: float | None = None

    def close(self) -> None:
        for each in (self._consumer, self.source, self.destination):
            each.close()

    def renew(self) -> None:
        """Start new deadlines for the requests to both clusters."""
        self.source.renew(self.timeout_s)
        self.destination.renew(self.timeout_s)

    def lags(self) -> dict[str, int]:
        """Return the number of offsets that each topic's copy lacks, including those in open transactions."""
        lags = dict.fromkeys(self.topics.active, 0)
        for key, position in self.positions.items():
            if key[0] in lags:
                lags[key[0]] += max(0, self.originals[key].end - position)
        return lags

    def has_reached(self, goals: Mapping[TopicPartition, Extent]) -> bool:
        """Return whether the topics that are still active have the committed records of `goals`."""
        return all(self.positions.get(key, each.stable) >= each.stable for key, each in goals.items())

    def refresh(self, *, dry_run: bool = False) -> None:
        """Follow the source's topics, partitions and trims, and continue at the destination's end. Raises RpkError."""
        began_s = time.monotonic()
        self.renew()
        self.topics.sync(dry_run=dry_run)
        self.renew()
        keys, missing = self.topics.partitions, self.topics.missing
        # The destination is read first, so that another copy cannot make it appear ahead of the source.
        copies = dict.fromkeys(missing, Extent(0, 0, 0)) | extents(self.destination, set(keys) - missing)
        originals = extents(self.source, keys)
        for (name, index), original in originals.items():
            if original.end < (end := copies[name, index].end) and name in self.topics.active:
                cause = f"partition {index} of the source was truncated to offset {original.end}, and the copy ends at {end}"
                self.topics.stop(name, source_changed(name, cause))
        self.originals = {key: originals[key] for key in self.topics.partitions}
        self.positions = {key: max(copies[key].end, each.start) for key, each in self.originals.items()}
        if not dry_run:
            self._follow_trims(copies)
        self._consumer.assign(self.positions)
        # With many partitions, refreshing must not displace copying.
        self._refresh_at_s = time.monotonic() + min(
            max(REFRESH_S, 4 * (time.monotonic() - began_s)), 10 * REFRESH_S
        )

    def _follow_trims(self, copies: Mapping[TopicPartition, Extent]) -> None:
        starts = {key: each.start for key, each in self.originals.items() if each.start > copies[key].start}
        for key, start in starts.items():
            if 0 < copies[key].end < start:
                self._out.warning(
                    f"the source deleted offsets {copies[key].end} to {start - 1} of {key[0]}/{key[1]} before they were copied"
                )
        self._write({key: restored_batches(b"", copies[key].end, start) for key, start in starts.items()})
        if starts:
            raise_first(self.destination.topics.delete_records(starts).values())

    def step(self, *, is_endless: bool = False) -> None:
        """Copy one fetch. Raises an error that outlasts the timeout, unless it is transient and the copy `is_endless`."""
        try:
            if time.monotonic() >= self._refresh_at_s:
                self.refresh()
            self._copy()
        except RpkError as error:
            # A trim, a cutover or another copy also fails a request; the next refresh finds out.
            now_s = self._refresh_at_s = time.monotonic()
            self._failing_since_s = self._failing_since_s or now_s
            if now_s - self._failing_since_s > (self.timeout_s if error.retryable else 5 * REFRESH_S):
                if not (is_endless and error.retryable):
                    raise
                self._out.warning(f"{error.as_json()['message']}; retrying")
                self._failing_since_s = now_s
            time.sleep(FETCH_S)
        else:
            self._failing_since_s = None

    def _copy(self) -> None:
        if not self.positions:
            time.sleep(FETCH_S)
            return
        parts: dict[TopicPartition, list[bytes]] = {}
        for batch in self._consumer.fetch_batches(FETCH_S):
            parts.setdefault(batch.key, []).extend((plain_header(batch), batch.body))
        reached = self._consumer.positions()
        self._write(
            {
                key: restored_batches(b"".join(parts.pop(key, ())), self.positions[key], end)
                for key, end in reached.items()
                if end > self.positions[key]
            }
        )
        self.positions = reached

    def _write(self, batches: Mapping[TopicPartition, Sequence[bytearray]]) -> None:
        for first in range(0, max(map(len, batches.values()), default=0), BATCHES_MAX):
            runs = {
                key: Batch(encode_run(run), 0)
                for key, each in batches.items()
                if (run := each[first : first + BATCHES_MAX])
            }
            self.destination.renew(self.timeout_s)
            raise_first(self._producer.send(self.destination, runs).values())


def plain_header(batch: Fetched) -> bytes:
    """Encode a batch's header without its CRC, leader epoch and producer."""
    header = batch.header
    return HEADER.pack(
        header.base_offset, HEADER_BYTES - LENGTH_END + len(batch.body), -1, 2, 0, header.attributes,
        header.last_offset - header.base_offset, header.first_timestamp, header.max_timestamp, -1, -1, -1,
        header.records_count,
    )  # fmt: skip


def raise_first(results: Iterable[object]) -> None:
    """Raise the first error among the results of a batched request."""
    for each in results:
        if isinstance(each, RpkError):
            raise each
