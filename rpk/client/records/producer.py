"""A librdkafka producer that collects delivery reports in arrival order.

librdkafka batches, compresses and retries. This module limits the records and bytes in flight, so that
librdkafka's queue never rejects a record and ordering is preserved.
"""

from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import confluent_kafka

from rpk.client.deadline import Deadline
from rpk.client.kafka.errors import RequiredAcls
from rpk.client.records import codes
from rpk.client.records.header_names import check_header_name
from rpk.client.records.librdkafka import (
    FATAL_CAUSE_S,
    SOCKET_TIMEOUT_MS,
    library_error,
    librdkafka_settings,
)
from rpk.client.records.partitioners import PARTITIONERS, Partitioner
from rpk.client.records.tokens import ExpiredToken, ExpiryWatch
from rpk.client.same_cluster import KAFKA, require_same_cluster
from rpk.out.errors import OperationFailed, UsageError

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.client.records.epoch_records import EpochProducer
    from rpk.config.run import Run

COMPRESSIONS = ("none", "gzip", "snappy", "lz4", "zstd")
RECORDS_IN_FLIGHT_MAX = 200_000
BYTES_IN_FLIGHT_MAX = 64 << 20
DELIVERY_TIMEOUT_DEFAULT_MS = 120_000
RECORD_BYTES_MAX = 1_048_588
"""Kafka's default max.message.bytes, so that the client accepts every record that fits a default topic."""
BATCH_BYTES_MAX = 1_000_000
"""librdkafka's batch.size. A larger record is sent alone."""
TRANSACTION_TIMEOUT_MS = 900_000
"""The brokers' default for the maximum transaction timeout."""
UNSAFE_RETRY_MS = 60_000
"""The socket timeout without idempotence, where a retry can duplicate. Brokers throttle for up to 30 s."""
RETRY_BACKOFF_S = 0.08
"""librdkafka's shortest pause before a retry."""
_STATISTICS_MS = 250
_BATCH = 10_000
_RECORD_OVERHEAD_BYTES = 36
"""librdkafka adds this to a record's size before comparing it with message.max.bytes."""
_NUMBERED_RECORDS_MAX = _NUMBERED_BYTES_MIN = 1000
"""The largest batch in which every record gets its own callback. Callbacks slow bulk loads, so in a bigger
batch only the larger values get one.
"""
_CAPACITY_WAIT_S = 0.05
_STEP_S = 0.004
_FIRST_ACK_POLLS = (5, 20)
"""The number of polls before each metadata request that prompts for the producer id."""
_METADATA_S = 1.0
_ZERO_TIMESTAMP_RECORDS_MAX = 5_000
_ZERO_TIMESTAMP_BYTES_MAX = 500_000
_PLAIN_ARGUMENTS: tuple[str, ...] = ("value", "key", "partition", "timestamp")

OutgoingRecord = dict[str, Any]
"""A record with the keys value, key, partition, timestamp and headers. A missing key means unset, and None
means null.
"""

Headers = Sequence[tuple[str, bytes | None]]


class Origin(NamedTuple):
    """Details of a failed record that its delivery report lacks."""

    numbers: tuple[int, int]
    """The inclusive range of input record numbers that contains it."""
    timestamp: int
    """The record's timestamp, or -1 if the caller gave none."""


class ProducerOptions(NamedTuple):
    """Producer options. `acks` is -1, 0 or 1; a `max_message_bytes` of -1 selects the default of 1 MiB.

    With `reports` False, only failures get a delivery report. `keep_headers` keeps each record's headers for
    its report, since librdkafka's reports omit them.
    """

    acks: int = -1
    compression: str = "snappy"
    delivery_timeout_ms: int = DELIVERY_TIMEOUT_DEFAULT_MS
    max_message_bytes: int = -1
    reports: bool = True
    keep_headers: bool = False
    transactional_id: str | None = None
    """If set, all records are produced in one transaction: call `begin` first and `end` last."""
    partitioner: Partitioner = PARTITIONERS["java"]

    @property
    def record_bytes_max(self) -> int:
        """The client's own limit on `record_bytes`."""
        return self.max_message_bytes if self.max_message_bytes > 0 else RECORD_BYTES_MAX


def record_bytes(record: OutgoingRecord) -> int:
    """Return the uncompressed size of a record as librdkafka counts it."""
    size = _RECORD_OVERHEAD_BYTES + len(record.get("key") or b"") + len(record.get("value") or b"")
    for name, value in record.get("headers") or ():
        for length in (len(name.encode()), len(value or b"")):
            size += length + max((2 * length).bit_length() + 6, 7) // 7  # and its zigzag varint
    return size


def check_record(record: OutgoingRecord, options: ProducerOptions) -> None:
    """Raise OperationFailed for a record that the producer cannot send unchanged."""
    for name, _ in record.get("headers") or ():
        if not name.isascii():
            check_header_name(name)
        if "\0" in name:
            raise OperationFailed(
                f"the header name {name!a} contains a null character",
                cause="the client library would cut the name off there",
                hint="rename the header; rpk topic copy copies such records as they are",
            )
    if record.get("timestamp") == 0 and options.transactional_id is not None:
        raise OperationFailed("a record with timestamp 0 cannot be part of a transaction")


class RecordProducer:
    """A producer. `acked` collects the delivery reports of both delivered and failed records (`message.error()`)."""

    def __init__(self, run: Run, options: ProducerOptions) -> None:
        require_same_cluster(run, KAFKA)
        self._exception = confluent_kafka.KafkaException
        self.acked: list[Any] = []
        self.acked_headers: dict[int, Headers] = {}
        self._keep_headers = options.keep_headers
        self.failed_origins: dict[int, Origin] = {}
        """The origin of each failed record, by its index in `acked`."""
        acked, failed_origins = self.acked, self.failed_origins

        def on_delivery(first: int, last: int, timestamp: int, error: object, message: object) -> None:
            if error is not None:
                failed_origins[len(acked)] = Origin((first, last), timestamp)
            acked.append(message)

        self._on_delivery = on_delivery
        self._expiry = ExpiryWatch(run.settings.sasl)
        config: dict[str, Any] = dict(librdkafka_settings(run.settings))
        config |= {
            "acks": options.acks,
            "enable.idempotence": options.acks == -1,
            "compression.type": options.compression,
            "message.timeout.ms": options.delivery_timeout_ms,
            "partitioner": options.partitioner.librdkafka_name,
            "linger.ms": 5,
            "queue.buffering.max.messages": RECORDS_IN_FLIGHT_MAX * 2,
            "queue.buffering.max.kbytes": 2_000_000,
            "delivery.report.only.error": not options.reports,
            "error_cb": self._expiry.on_error,  # each record reports any other failure
        }
        self.throttles: list[float] = []
        """The throttle delays, in seconds, that brokers have imposed; the caller removes them."""
        self._statistics: deque[str] = deque(maxlen=1)
        throttles = self.throttles
        config["throttle_cb"] = lambda event: throttles.append(event.throttle_time)
        if options.acks != -1 and run.settings.is_default("globals.request_timeout_overhead"):
            config["socket.timeout.ms"] = max(
                min(UNSAFE_RETRY_MS, options.delivery_timeout_ms // 2), SOCKET_TIMEOUT_MS
            )
        if options.acks == 1:
            config |= {"statistics.interval.ms": _STATISTICS_MS, "stats_cb": self._statistics.append}
        if options.transactional_id is not None:
            config["transactional.id"] = options.transactional_id
            config["transaction.timeout.ms"] = TRANSACTION_TIMEOUT_MS
            # No record may outlive its transaction.
            config["message.timeout.ms"] = min(options.delivery_timeout_ms, TRANSACTION_TIMEOUT_MS)
        self.record_bytes_max = options.record_bytes_max
        """The size above which librdkafka rejects a record."""
        config["message.max.bytes"] = self.record_bytes_max
        try:
            self._producer = confluent_kafka.Producer(config)
        except (confluent_kafka.KafkaException, ValueError) as error:
            raise UsageError("invalid producer settings", cause=str(error)) from error
        self._awaits_producer_id = options.acks == -1
        """Whether nothing has been acknowledged yet, so that librdkafka may still be waiting for its producer id."""
        self._topic = ""
        self._sizes: deque[tuple[int, int]] = deque()
        self._bytes = 0
        self._sent = 0
        self.fatal: Any = None
        """The `KafkaError` or `ExpiredToken` that stopped the producer. It is also the cause of the failures of the
        records in flight.
        """
        self._waiting = run.waiting
        self._run, self._options = run, options
        self._zero_timestamp_records: list[tuple[str, OutgoingRecord]] = []
        """Pending (topic, record) pairs with timestamp 0, which librdkafka cannot send."""
        self._zero_timestamp_bytes = 0
        self._zero_timestamp_numbers = (0, 0)
        self._epoch_producer: EpochProducer | None = None

    def begin(self, timeout_s: float, topic: str | None = None) -> None:
        """Begin the transaction, if one is configured, fencing earlier producers with its id. Raises RpkError.

        topic: an existing topic, which spares the metadata of all others.
        """
        if self._options.transactional_id is not None:
            # The first response closes the bootstrap connection, and the second request opens another. Without
            # one, librdkafka delays its search for the coordinator by half a second.
            with suppress(self._exception), self._waiting("the brokers"):
                for _ in range(2):
                    self._producer.list_topics(topic, timeout=_METADATA_S)
            self._in_transaction("begin", lambda: self._producer.init_transactions(timeout_s))
            self._in_transaction("begin", self._producer.begin_transaction)

    def end(self, timeout_s: float, *, keep: bool) -> bool:
        """Commit the transaction if `keep`, otherwise abort it. Return whether there was one. Raises RpkError."""
        if self._options.transactional_id is None:
            return False
        if keep:
            self._in_transaction("commit", lambda: self._producer.commit_transaction(timeout_s))
        elif self.fatal is None:
            with suppress(self._exception):  # the coordinator aborts it when it times out
                self._producer.abort_transaction(timeout_s)
        return True

    def _in_transaction(self, action: str, step: Callable[[], None]) -> None:
        try:
            with self._waiting(f"the transaction's {action}"):
                step()
        except self._exception as failure:
            self._poll(0)
            self._expiry.check()
            name, settings = self._options.transactional_id or "", self._run.settings
            acls = RequiredAcls(
                settings.principal, {"transactional-id": ("write", name)}, settings.client_address
            )
            raise library_error(
                failure.args[0], f"cannot {action} the transaction of {name}", acls
            ) from failure

    @property
    def in_flight(self) -> int:
        """The number of unacknowledged records plus delivery reports not yet polled."""
        return len(self._producer) + len(self._zero_timestamp_records)

    def send_plain(
        self, topic: str, records: list[OutgoingRecord], size_bytes: int, partition: int = -1, first: int = 1
    ) -> list[tuple[int, Any]]:
        """Send records that have only a key and a value, to one partition or by key. This is the fastest
        path.

        size_bytes: their approximate total size. first: the first record's number, for `failed_origins`.
        Returns the index and the `KafkaError` of each record that librdkafka rejected.
        """
        refused: list[tuple[int, Any]] = []
        self._topic = topic
        for start in range(0, len(records), _BATCH):
            batch = records[start : start + _BATCH] if len(records) > _BATCH else records
            self._wait_for_capacity(len(batch))
            base = first + start
            floor = 0 if len(batch) <= _NUMBERED_RECORDS_MAX else _NUMBERED_BYTES_MIN
            for at in [at for at, record in enumerate(batch) if len(record.get("value") or b"") >= floor]:
                batch[at]["callback"] = partial(self._on_delivery, base + at, base + at, -1)
            others = partial(self._on_delivery, base, base + len(batch) - 1, -1)
            if self._producer.produce_batch(topic, batch, partition, on_delivery=others) != len(batch):
                refused += [
                    (at, self._cause(record["_error"]))
                    for at, record in enumerate(batch, start)
                    if "_error" in record
                ]
            self._sent += len(batch)
            self._poll(0)
        self._count_bytes(size_bytes)
        return refused

    def send(self, topic: str, record: OutgoingRecord, number: int = 0) -> object | None:
        """Send one record; `number` identifies it in `failed_origins`. Return the `KafkaError` if librdkafka
        rejects it.
        """
        check_record(record, self._options)
        if record.get("timestamp") == 0:
            self._zero_timestamp_numbers = (
                self._zero_timestamp_numbers[0] if self._zero_timestamp_records else number,
                number,
            )
            self._zero_timestamp_records.append((topic, record))
            self._zero_timestamp_bytes += len(record.get("value") or b"") + len(record.get("key") or b"")
            if (
                len(self._zero_timestamp_records) >= _ZERO_TIMESTAMP_RECORDS_MAX
                or self._zero_timestamp_bytes >= _ZERO_TIMESTAMP_BYTES_MAX
            ):
                self._send_zero_timestamp_records()
            return None
        if self._zero_timestamp_records:
            self._send_zero_timestamp_records()
        self._wait_for_capacity(1)
        self._topic = topic
        headers = record.get("headers")
        arguments: OutgoingRecord = {name: record[name] for name in _PLAIN_ARGUMENTS if name in record}
        report = arguments["on_delivery"] = partial(
            self._on_delivery, number, number, record.get("timestamp", -1)
        )
        if headers:
            arguments["headers"] = headers
            if self._keep_headers:
                arguments["on_delivery"] = self._with_headers(headers, report)
        try:
            self._producer.produce(topic, **arguments)
        except self._exception as error:
            return self._cause(error.args[0])
        self._sent += 1
        self._count_bytes(len(record.get("value") or b"") + len(record.get("key") or b""))
        return None

    def _cause(self, rejection: confluent_kafka.KafkaError) -> object:
        """Return the reason why a record was rejected: `rejection`, or the fatal error that caused it."""
        if rejection.code() != codes.FATAL:
            return rejection
        deadline = Deadline(FATAL_CAUSE_S)
        while self.fatal is None and not deadline.is_expired:
            self._poll(_STEP_S)
        self.fatal = self.fatal or rejection
        return self.fatal

    def _send_zero_timestamp_records(self) -> None:
        """Send the pending records with timestamp 0, after flushing the earlier records from librdkafka."""
        from rpk.client.records.epoch_records import EpochProducer

        while len(self._producer):
            self._poll(_CAPACITY_WAIT_S)
        if self._epoch_producer is None:
            options = self._options
            self._epoch_producer = EpochProducer(
                self._run,
                acks=options.acks,
                timeout_ms=options.delivery_timeout_ms,
                partitioner=options.partitioner,
            )
        records, self._zero_timestamp_records, self._zero_timestamp_bytes = (
            self._zero_timestamp_records,
            [],
            0,
        )
        for message in self._epoch_producer.send(records):
            if self._keep_headers and (headers := message.headers()):
                self.acked_headers[len(self.acked)] = headers
            self._on_delivery(*self._zero_timestamp_numbers, 0, message.error(), message)

    def _with_headers(self, headers: Headers, report: Callable[[object, object], None]) -> object:
        def on_delivery(error: object, message: object) -> None:
            self.acked_headers[len(self.acked)] = headers
            report(error, message)

        return on_delivery

    def poll(self, timeout_s: float) -> None:
        """Collect delivery reports in `acked`, waiting up to `timeout_s` for the first.

        Pending records with timestamp 0 are sent synchronously.
        """
        if self._zero_timestamp_records:
            self._send_zero_timestamp_records()
            return
        if not timeout_s:
            self._poll(0)
            return
        with self._waiting("acknowledgements"):
            if self._awaits_producer_id and self._sent:
                self._wait_for_first()
            else:
                self._poll(timeout_s)

    def _poll(self, timeout_s: float) -> None:
        """Serve librdkafka's callbacks. It raises a fatal error only once, so that is stored in `fatal`."""
        try:
            self._producer.poll(timeout_s)
        except self._exception as error:
            self.fatal = error.args[0]
            self._producer.purge(in_queue=True, in_flight=True, blocking=False)
        # An idle producer does not fail: its token may be renewed before the next record.
        if (expired := self._expiry.failure()) is not None and len(self._producer):
            self.fatal = self.fatal or ExpiredToken(expired)
            self._producer.purge(in_queue=True, in_flight=True, blocking=False)

    def _wait_for_first(self) -> None:
        """Wait briefly for the first acknowledgement; if none arrives, prompt librdkafka to request its
        producer id.

        librdkafka tries every half second and whenever it receives metadata, so a metadata request speeds
        it up. The first may come too early for a distant broker, to which no connection is open yet.
        """
        self._awaits_producer_id = False
        for polls in _FIRST_ACK_POLLS:
            for _ in range(polls):
                self._poll(_STEP_S)
                if len(self._producer) < self._sent:
                    return
            with suppress(self._exception):
                self._producer.list_topics(self._topic, timeout=_METADATA_S)

    def resent_records(self) -> int:
        """Return how many records were sent again without idempotence. Waits for librdkafka's next statistics."""
        import json

        self._poll(0)
        self._statistics.clear()
        deadline = Deadline(10 * _STATISTICS_MS / 1000)
        while self._options.acks == 1 and not self._statistics and not deadline.is_expired:
            self._poll(_CAPACITY_WAIT_S)
        return max(int(json.loads(self._statistics[0])["txmsgs"]) - self._sent, 0) if self._statistics else 0

    def purge(self) -> None:
        """Fail all unacknowledged records."""
        self._producer.purge(in_queue=True, in_flight=True, blocking=False)
        self._poll(0)

    def _wait_for_capacity(self, records: int) -> None:
        while len(self._producer) + records > RECORDS_IN_FLIGHT_MAX or self._bytes > BYTES_IN_FLIGHT_MAX:
            self.poll(_CAPACITY_WAIT_S)
            self._forget_acked()

    def _count_bytes(self, size_bytes: int) -> None:
        self._bytes += size_bytes
        self._sizes.append((self._sent, size_bytes))
        if len(self._sizes) > 1000:
            self._forget_acked()

    def _forget_acked(self) -> None:
        done = self._sent - len(self._producer)
        while self._sizes and self._sizes[0][0] <= done:
            self._bytes -= self._sizes.popleft()[1]
