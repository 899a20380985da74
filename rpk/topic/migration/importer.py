"""Copies committed batches to the same offsets in the destination, without decompressing them. Only reads the source."""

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
from rpk.topic.copy_stalls import Stalls
from rpk.topic.migration.topics import TopicSet, extents, source_changed

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run
    from rpk.topic.interrupt import Interrupt

FETCH = ConsumerOptions(read_committed=True, fetch_max_bytes=4 << 20, fetch_max_partition_bytes=1 << 20)
FETCH_S = 0.2
REFRESH_S = 1.0
REQUEST_S = 60.0


class Importer:
    """One process's copy. Any number may run at once, and each may be killed at any time.

    A partition that fails waits for the next refresh, which finds a trim, a cutover or another copy's progress.
    If it keeps failing at the same offset, its topic is stopped.
    """

    def __init__(
        self, run: Run, target: Run, names: Sequence[str] | None, *, is_endless: bool = False
    ) -> None:
        """An importer that `is_endless` retries transient errors without a limit."""
        self._out = run.out
        self._is_endless = is_endless
        self.timeout_s = run.timeout_s(REQUEST_S)
        self.source, self.destination = connect(run), connect(target)
        self.topics = TopicSet(target, self.source, self.destination, names, self.timeout_s)
        self.originals: dict[TopicPartition, Extent] = {}
        """The source's offsets at the last refresh. A partition that was unavailable then is absent."""
        self.positions: dict[TopicPartition, int] = {}
        """The offset below which the destination has each partition of `originals`."""
        self._consumer = BatchConsumer(
            run, FETCH, control_records=False, on_error=self._fail, request_s=self.timeout_s
        )
        self._producer = BatchProducer(acks=-1, timeout_ms=int(self.timeout_s * 400))
        self._stalls = Stalls(run.out)
        self._trimmed: set[str] = set()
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
        return all(
            key in goals and self.positions.get(key, -1) >= goals[key].stable
            for key in self.topics.partitions
        )

    def refresh_all(self, interrupt: Interrupt, *, dry_run: bool = False) -> None:
        """Refresh until the offsets of every active partition are known. Raises RpkError."""
        while not self._attempt(lambda: self.refresh(dry_run=dry_run)) or any(
            key not in self.positions for key in self.topics.partitions
        ):
            interrupt.end()
            time.sleep(FETCH_S)

    def refresh(self, *, dry_run: bool = False) -> None:
        """Follow the source's topics, partitions and trims, and continue at the destination's end. Raises RpkError."""
        began_s = time.monotonic()
        self.renew()
        self.topics.sync(dry_run=dry_run)
        keys, missing = self.topics.partitions, self.topics.missing
        # The destination is read first, so that another copy cannot make it appear ahead of the source.
        copies = dict.fromkeys(missing, Extent(0, 0, 0)) | self._extents(
            self.destination, set(keys) - missing
        )
        originals = self._extents(self.source, copies)
        for (name, index), original in originals.items():
            if original.end < (end := copies[name, index].end) and name in self.topics.active:
                cause = f"partition {index} of the source was truncated to offset {original.end}, and the copy ends at {end}"
                self.topics.stop(name, source_changed(name, cause, self.destination.settings))
        failed = () if dry_run else self._follow_trims(originals, copies)
        self.originals = {
            key: originals[key] for key in self.topics.partitions if key in originals and key not in failed
        }
        self.positions = {key: max(copies[key].end, each.start) for key, each in self.originals.items()}
        self._stalls.observe(self.positions, self.originals, self.topics.active)
        # A partition that continues where it is keeps its state, such as how long it has been unreadable.
        self._consumer.finish(
            [key for key, each in self._consumer.positions().items() if self.positions.get(key) != each]
        )
        self._consumer.add(self.positions)
        # With many partitions, refreshing must not displace copying.
        self._refresh_at_s = time.monotonic() + min(
            max(REFRESH_S, 4 * (time.monotonic() - began_s)), 10 * REFRESH_S
        )

    def _extents(self, client: KafkaClient, keys: Collection[TopicPartition]) -> dict[TopicPartition, Extent]:
        client.renew(self.timeout_s / 3)  # an unreachable broker delays the other partitions by half of this
        results = extents(client, keys)
        self._fail_each(results)
        return {key: each for key, each in results.items() if isinstance(each, Extent)}

    def _follow_trims(
        self, originals: Mapping[TopicPartition, Extent], copies: Mapping[TopicPartition, Extent]
    ) -> set[TopicPartition]:
        """Move the copies' start offsets to those of the source, and return the partitions that failed."""
        starts = {
            key: each.start
            for key, each in originals.items()
            if each.start > copies[key].start and key[0] in self.topics.active
        }
        for (name, index), start in starts.items():
            if 0 < (end := copies[name, index].end) < start and name not in self._trimmed:
                self._trimmed.add(name)
                self._out.warning(
                    f"the source deleted offsets {end} to {start - 1} of {name}/{index} before they were copied; "
                    "further trims of this topic are not reported"
                )
        failed = self._write(
            {key: restored_batches(b"", copies[key].end, start) for key, start in starts.items()}
        )
        if starts := {key: start for key, start in starts.items() if key not in failed}:
            self.destination.renew(self.timeout_s)
            failed |= self._fail_each(self.destination.topics.delete_records(starts))
        return failed

    def step(self) -> None:
        """Copy one fetch. Raises the error of a whole cluster if it lasts."""
        self._attempt(self._copy)

    def _attempt(self, action: Callable[[], None]) -> bool:
        """Run an action, and return whether it succeeded. Raises an error that has lasted too long."""
        began_s = time.monotonic()
        try:
            action()
        except RpkError as error:
            self._refresh_at_s = 0.0
            self._failing_since_s = self._failing_since_s or began_s
            if self._gives_up(error, time.monotonic() - self._failing_since_s):
                raise
            self._stalls.retrying(error, time.monotonic() - self._failing_since_s)
            time.sleep(FETCH_S)
            return False
        self._failing_since_s = None
        return True

    def _gives_up(self, error: RpkError, failing_s: float) -> bool:
        if error.retryable:
            return not self._is_endless and failing_s > self.timeout_s
        return failing_s > 5 * REFRESH_S

    def _fail(self, key: TopicPartition, error: RpkError) -> None:
        self._consumer.finish([key])
        if self._gives_up(error, self._stalls.fail(key, error)) and key[0] in self.topics.active:
            self.topics.stop(key[0], error)

    def _fail_each(self, results: Mapping[TopicPartition, object]) -> set[TopicPartition]:
        errors = {key: each for key, each in results.items() if isinstance(each, RpkError)}
        for key, error in errors.items():
            self._fail(key, error)
        return set(errors)

    def _copy(self) -> None:
        if time.monotonic() >= self._refresh_at_s:
            self.refresh()
        if not self._consumer.positions():
            time.sleep(FETCH_S)
            return
        parts: dict[TopicPartition, list[bytes]] = {}
        for batch in self._consumer.fetch_batches(FETCH_S):
            parts.setdefault(batch.key, []).extend((plain_header(batch), batch.body))
        self._write(
            {
                key: restored_batches(b"".join(parts.pop(key, ())), self.positions[key], end)
                for key, end in self._consumer.positions().items()
                if end > self.positions[key]
            }
        )
        self.positions |= self._consumer.positions()  # a partition whose write failed is no longer assigned
        self._stalls.throttled(self.source, "source", "consumer_byte_rate", self._consumer.throttle_ms)
        self._stalls.throttled(
            self.destination, "destination", "producer_byte_rate", self._producer.throttle_ms
        )
        self._consumer.throttle_ms = self._producer.throttle_ms = 0

    def _write(self, batches: Mapping[TopicPartition, Sequence[bytearray]]) -> set[TopicPartition]:
        """Append the batches, and return the partitions that failed."""
        failed: set[TopicPartition] = set()
        for first in range(0, max(map(len, batches.values()), default=0), BATCHES_MAX):
            if runs := {
                key: Batch(encode_run(run), 0)
                for key, each in batches.items()
                if key not in failed and (run := each[first : first + BATCHES_MAX])
            }:
                self.destination.renew(self.timeout_s)
                failed |= self._fail_each(self._producer.send(self.destination, runs))
        return failed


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
