"""Reads records from a stream and produces them, printing acknowledgements as they come.

Input is read as it arrives, but no faster than it is acknowledged (`produce_pacing`).
"""

import time
from collections.abc import Callable
from typing import Any, NamedTuple, cast

from rpk.client.records.producer import RETRY_BACKOFF_S, OutgoingRecord, RecordProducer
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.records.incoming import InputRecord, Reader
from rpk.topic.acknowledged import DeliveryReports
from rpk.topic.interrupt import Interrupt
from rpk.topic.produce_pacing import Pacer
from rpk.topic.produce_retention import RetentionCheck
from rpk.topic.record_streams import InputStream
from rpk.topic.stalled import StallDetector

_ACK_WAIT_S = 0.01
_IDLE_S = 1.0
"""How often an idle producer is polled, so that its events do not accumulate."""
_INTERRUPTED_FLUSH_S = 1.5


class RecordDefaults(NamedTuple):
    """Default fields for records. With `topic_wins`, the command line's topic overrides the record's."""

    topic: str | None = None
    topic_wins: bool = False
    key: bytes | None = None
    partition: int = -1
    headers: tuple[tuple[str, bytes | None], ...] = ()
    empty_is_null: bool = False

    def topic_of(self, record: InputRecord) -> str | None:
        """Return the topic to which a record goes."""
        return (self.topic if self.topic_wins else None) or record.get("topic") or self.topic

    def complete(self, record: InputRecord) -> tuple[str, OutgoingRecord]:
        """Apply the defaults in place, and return the record with its topic. Raises OperationFailed without one."""
        topic = self.topic_of(record)
        if topic is None:
            raise OperationFailed("the record has no topic, and none was given on the command line")
        outgoing = cast("OutgoingRecord", record)
        if outgoing.get("key") is None and self.key is not None:
            outgoing["key"] = self.key
        if self.empty_is_null:
            outgoing["value"] = outgoing.get("value") or None
        if "partition" not in outgoing and self.partition >= 0:
            outgoing["partition"] = self.partition
        if self.headers:
            outgoing["headers"] = [*self.headers, *outgoing.get("headers", ())]
        return topic, outgoing

    def check_empty_input(self, reader: Reader) -> None:
        """Raise OperationFailed if the flags name a key to delete, which takes an empty line."""
        if self.empty_is_null and self.key is not None and reader.fields == {"value"}:
            raise OperationFailed(
                "no tombstone was produced",
                cause="the input is empty, and each record takes a line",
                hint="pipe an empty line to the command, as in echo | rpk topic produce TOPIC -k KEY -Z",
            )


def with_record_number(error: RpkError, number: int) -> None:
    """Prefix the error's message with the record that caused it."""
    error.message = f"record {number} of the input: {error.message}"


class ProduceSession:
    """The loop that reads input, produces records and collects delivery reports."""

    def __init__(
        self,
        reader: Reader,
        producer: RecordProducer,
        acks: DeliveryReports,
        defaults: RecordDefaults,
        check_topic: Callable[[str], object],
        stall: StallDetector,
        retention: RetentionCheck,
    ) -> None:
        self._retention = retention
        self._reader = reader
        self._stall = stall
        self._pacer = Pacer()
        self._producer = producer
        self._acks = acks
        self._defaults = defaults
        self._check_topic = check_topic
        self._checked: set[str] = {defaults.topic} if defaults.topic else set()
        own_topic = "topic" in reader.fields and not (defaults.topic_wins and defaults.topic)
        self._plain = (
            not own_topic
            and not defaults.headers
            and not reader.fields & {"headers", "timestamp", "partition"}
        )
        self._reading_error: RpkError | None = None
        self.has_read_all = False

    def run(
        self, source: InputStream, interrupt: Interrupt, report: Callable[[int], None] = lambda _: None
    ) -> RpkError | None:
        """Produce until the input ends, a signal arrives or a fatal error occurs. Return the command's error,
        if any.

        report: called frequently with the number of completed records.
        """
        while not (self._is_stopped(interrupt) or self._acks.has_fatal_error or self._reading_error):
            in_flight, now_s = self._producer.in_flight, time.monotonic()
            report(self._completed())
            while self._producer.throttles:
                self._pacer.throttled(self._producer.throttles.pop(), now_s)
            allowed = self._pacer.allowed_bytes(now_s)
            try:
                chunk = source.read(0.0 if in_flight else _IDLE_S, allowed) if allowed else None
            except RpkError as error:
                self._reading_error = error
                break
            if chunk is None:
                # Without success reports, no event ends the poll early.
                wait_s = min(max(self._pacer.waited_s(now_s) / 4, 0.001), _ACK_WAIT_S)
                self._producer.poll(wait_s if in_flight or not allowed else 0)
                self._acks.drain()
                if in_flight:
                    self._stall.check(self._completed())
                continue
            now_s = time.monotonic()
            if not chunk:
                self.has_read_all = True
                self._take(self._reader.finish(), 0)
                self._pacer.sent(self._acks.read, 0, now_s)
                break
            self._take(self._reader.feed(chunk), len(chunk))
            self._pacer.sent(self._acks.read, len(chunk), now_s)
        self._flush(interrupt, report)
        return self._acks.error(self._reading_error)

    def possible_duplicates(self) -> int:
        """Return how many records a retry may have stored twice."""
        self._completed()
        return self._producer.resent_records() if self._pacer.slowest_s >= RETRY_BACKOFF_S else 0

    def _is_stopped(self, interrupt: Interrupt) -> bool:
        return bool(interrupt.signal_number) or self._acks.output_error is not None

    def _completed(self) -> int:
        count = max(self._acks.read - self._producer.in_flight, 0)
        self._pacer.completed(count, time.monotonic())
        return count

    def _take(self, records: list[InputRecord], size_bytes: int) -> None:
        self._reading_error = self._reader.error
        if not records:
            return
        try:
            if self._plain and self._defaults.topic is not None:
                self._send_plain(self._defaults.topic, cast("list[OutgoingRecord]", records), size_bytes)
            else:
                self._send_each(records)
        except RpkError as error:
            self._reading_error = error
        self._acks.drain()

    def _send_plain(self, topic: str, records: list[OutgoingRecord], size_bytes: int) -> None:
        defaults = self._defaults
        if defaults.key is not None and "key" not in self._reader.fields:
            for record in records:
                record["key"] = defaults.key
        if defaults.empty_is_null:
            for record in records:
                record["value"] = record.get("value") or None
        first = self._acks.read + 1
        self._acks.read += len(records)
        for at, error in self._producer.send_plain(topic, records, size_bytes, defaults.partition, first):
            self._acks.record_unsent(error, topic, first + at, records[at])

    def _send_each(self, records: list[InputRecord]) -> None:
        self._retention.check(records, self._acks.read + 1)
        for record in records:
            number = self._acks.read + 1
            try:
                topic, outgoing = self._defaults.complete(record)
                if topic not in self._checked:
                    self._check_topic(topic)
                    self._checked.add(topic)
                refused: Any = self._producer.send(topic, outgoing, number)
            except RpkError as error:
                with_record_number(error, number)
                raise
            self._acks.read = number
            if refused is not None:
                self._acks.record_unsent(refused, topic, number, outgoing)
        self._producer.poll(0)

    def _flush(self, interrupt: Interrupt, report: Callable[[int], None]) -> None:
        """Wait for the records in flight; after a signal or the loss of stdout, only briefly."""
        waited_s = 0.0
        while self._producer.in_flight:
            report(self._completed())
            self._producer.poll(_ACK_WAIT_S)
            self._acks.drain()
            self._stall.check(self._completed())
            if self._is_stopped(interrupt):
                waited_s += _ACK_WAIT_S
                if waited_s > _INTERRUPTED_FLUSH_S:
                    self._producer.purge()
        self._acks.drain()
        self._acks.finalize_counts()
