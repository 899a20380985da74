"""Delivery reports of `rpk topic produce`: counts, a line per acknowledgement, and the first failures."""

from collections.abc import Callable, Sequence
from typing import Any

from rpk.client.kafka.errors import RequiredAcls
from rpk.client.records import codes
from rpk.client.records.librdkafka import library_error
from rpk.client.records.producer import COMPRESSIONS, Origin, OutgoingRecord, RecordProducer, record_bytes
from rpk.client.records.tokens import ExpiredToken
from rpk.config.settings import Settings
from rpk.out.errors import AuthError, NotFound, OperationFailed, RpkError
from rpk.out.records.view import Headers, RecordProxy, Render
from rpk.topic.produce_diagnosis import Diagnosis

FAILURES_SHOWN_MAX = 10
# Errors that affect only one record, so producing continues: too large (10, 18), bad timestamp (32), invalid
# record (87).
_PER_RECORD_ERRORS = frozenset((10, 18, 32, 87))
_TOO_LARGE = 10
_UNSUPPORTED_CODEC = (43, 76)
"""UNSUPPORTED_FOR_MESSAGE_FORMAT, with which Azure Event Hubs rejects snappy, and UNSUPPORTED_COMPRESSION_TYPE."""
Message = Any


def over_client_limit(size_bytes: int, limit: int) -> RpkError:
    """Return the error for a record above --max-message-bytes."""
    return OperationFailed(
        "the record is too large",
        cause=f"MESSAGE_TOO_LARGE: the record exceeds the client's limit of {limit} bytes (--max-message-bytes): "
        f"it takes {size_bytes}",
        hint="raise --max-message-bytes, and the topic's max.message.bytes if necessary",
        name="MESSAGE_TOO_LARGE",
        code=_TOO_LARGE,
    )


def _payload_bytes(message: Message) -> int:
    return len(message.key() or b"") + len(message.value() or b"")


class AckedRecord(RecordProxy):
    """A delivery report extended with the record's headers and codec, which only the producer knows."""

    __slots__ = ("_codec", "_headers", "value")

    def __init__(self, message: Message, headers: Headers | None, codec: int) -> None:
        super().__init__(message)
        self._headers = headers
        self._codec = codec
        self.value = message.value

    def headers(self) -> Headers | None:
        return self._headers

    def attributes(self) -> int:
        """Return the batch attribute bits for the requested codec and the timestamp type."""
        return self._codec | (8 if self.timestamp()[0] == 2 else 0)

    def producer_id(self) -> int:
        """Return -1: librdkafka does not expose the producer id."""
        return -1

    def producer_epoch(self) -> int:
        """Return -1: librdkafka does not expose the producer epoch."""
        return -1

    def log_start(self) -> None:
        """Return None: delivery reports lack the log start offset."""

    def last_stable(self) -> None:
        """Return None: delivery reports lack the last stable offset."""

    def high_watermark(self) -> None:
        """Return None: delivery reports lack the high watermark."""


class DeliveryReports:
    """Prints and counts delivery reports in arrival order."""

    def __init__(
        self,
        producer: RecordProducer,
        render: Render | None,
        write: Callable[[bytes], None],
        failed: Callable[[str], None],
        *,
        wrap: bool,
        compression: str,
        settings: Settings,
        diagnosis: Diagnosis | None = None,
        outlasts_reader: bool = False,
    ) -> None:
        """outlasts_reader: a closed pipe only ends the printing, and is no `output_error`."""
        self._outlasts_reader = outlasts_reader
        self._diagnosis = diagnosis
        self._producer = producer
        self._render = render
        self._write = write
        self._failed = failed
        self._wrap = wrap
        self._codec = COMPRESSIONS.index(compression)
        self._settings = settings
        self.read = 0
        self.acked = 0
        self.failed = 0
        self.first_failure: RpkError | None = None
        self.has_fatal_error = False
        self.output_error: BrokenPipeError | RpkError | None = None
        """Why stdout took no more acknowledgements. Later ones are only counted."""
        self._reported: set[tuple[str, int, bool]] = set()
        self._largest_timed_out: dict[str, Message] = {}

    def drain(self) -> None:
        """Print the records acknowledged since the last call."""
        messages = self._producer.acked
        if not messages:
            return
        batch = messages.copy()
        messages.clear()
        headers = self._producer.acked_headers.copy()
        self._producer.acked_headers.clear()
        failures = [(at, message) for at, message in enumerate(batch) if message.error() is not None]
        records: Sequence[Any] = batch
        if failures:
            origins = self._producer.failed_origins.copy()
            self._producer.failed_origins.clear()
            self._record_failed_deliveries([(origins[at], message) for at, message in failures])
            records = [message for message in batch if message.error() is None]
        self.acked += len(records)
        if self._render is None or self.output_error is not None:
            return
        if self._wrap:
            records = [
                AckedRecord(message, headers.get(at), self._codec)
                for at, message in enumerate(batch)
                if message.error() is None
            ]
        if records:
            try:
                self._write(self._render(records))
            except (BrokenPipeError, RpkError) as error:
                if self._outlasts_reader and isinstance(error, BrokenPipeError):
                    self._render = None
                else:
                    self.output_error = error

    def _record_failed_deliveries(self, failures: list[tuple[Origin, Message]]) -> None:
        """Count failed deliveries; the records that caused the rejection of a batch are reported first."""
        others = []
        for (numbers, timestamp), message in failures:
            error = self._producer.fatal or message.error()
            violation = None
            if int(error.code()) == codes.MESSAGE_TIMED_OUT:
                largest = self._largest_timed_out.get(message.topic(), message)
                self._largest_timed_out[message.topic()] = max(largest, message, key=_payload_bytes)
            if self._diagnosis is not None and int(error.code()) in _PER_RECORD_ERRORS:
                violation = self._diagnosis.violation(message, timestamp)
            if violation is None:
                others.append((error, message.topic(), numbers))
            else:
                self.record_failure(error, message.topic(), numbers, violation)
        for each in others:
            self.record_failure(*each)

    def record_unsent(self, error: Any, topic: str, number: int, record: OutgoingRecord) -> None:  # noqa: ANN401 - librdkafka's KafkaError
        """Count a record that librdkafka rejected before sending, such as one above the client's size limit."""
        failure = None
        if int(error.code()) == _TOO_LARGE:
            failure = over_client_limit(record_bytes(record), self._producer.record_bytes_max)
        self.record_failure(error, topic, (number, number), failure)

    def record_failure(
        self,
        error: Any,  # noqa: ANN401 - librdkafka's KafkaError
        topic: str,
        numbers: tuple[int, int],
        failure: RpkError | None = None,
    ) -> None:
        """Count a record that was not produced, and report the first one for each topic and reason.

        numbers: the range of the input that contains the record. failure: the cause, where it is already known.
        """
        code = int(error.code())
        self.failed += 1
        self.has_fatal_error = self.has_fatal_error or code not in _PER_RECORD_ERRORS
        reason = (topic, code, failure is None)
        if reason in self._reported or len(self._reported) >= FAILURES_SHOWN_MAX:
            return
        self._reported.add(reason)
        failure = failure or self._explained(error, topic)
        self.first_failure = self.first_failure or failure
        if code not in codes.PURGED:  # records that a signal cancelled are only counted
            first, last = numbers
            record = f"record {first}" if first == last else f"at least one of records {first} to {last}"
            self._failed(f"{record} was not produced to {topic}: {failure.cause}")

    def _explained(self, error: Any, topic: str) -> RpkError:  # noqa: ANN401 - librdkafka's KafkaError
        code = int(error.code())
        needed = {"topic": ("write", topic), "cluster": ("write", f"topic {topic}")}
        required_acls = RequiredAcls(self._settings.principal, needed, self._settings.client_address)
        failure = library_error(error, f"cannot produce to topic {topic}", required_acls)
        if code in _UNSUPPORTED_CODEC and self._codec:
            failure.hint = f"the broker may not support {COMPRESSIONS[self._codec]} compression: try -z none"
        if self._diagnosis is None:
            return failure
        if code == codes.MESSAGE_TIMED_OUT:
            failure.cause = self._diagnosis.timeout(topic)
            failure.hint = "check rpk cluster health, or raise --delivery-timeout"
            largest = self._largest_timed_out.get(topic)
            if largest is not None and (excess := self._diagnosis.oversized_request(topic, largest)):
                from rpk.client.kafka.request_limit import COMMAND, HINT

                failure.cause, failure.hint = f"{failure.cause}; {excess}", HINT
                failure.commands = (COMMAND,)
        elif code == _TOO_LARGE and (limits := self._diagnosis.limits(topic)) and not limits.unchecked:
            return limits.batch_too_large()
        elif (topic, code, False) in self._reported:
            failure.cause = f"{failure.name}: the broker rejected its batch because of another record"
        return failure

    def finalize_counts(self) -> None:
        """Update the counts for the summary. Without success reports, a record is acked unless it has failed or is
        in flight.
        """
        if self._render is None:
            self.acked = max(self.read - self.failed - self._producer.in_flight, 0)

    @property
    def summary(self) -> str:
        """Records read, acked and failed, and any whose outcome is unknown."""
        rest = self.read - self.acked - self.failed
        unconfirmed = f", unconfirmed {rest}" if rest > 0 else ""
        return f"records read {self.read}, acked {self.acked}, failed {self.failed}{unconfirmed}"

    def error(self, reading: RpkError | None) -> RpkError | None:
        """Return the command's final error: the input error `reading`, a delivery failure, or None."""
        first = reading or self.first_failure
        if first is None:
            return None
        if reading is not None:
            return reading
        kind = (
            type(first) if self.acked == 0 and isinstance(first, (AuthError, NotFound)) else OperationFailed
        )
        if isinstance(self._producer.fatal, ExpiredToken):  # it ended the command, whatever preceded it
            kind, first = AuthError, self._producer.fatal.error
        return kind(
            f"{self.failed} of {self.read} records were not produced",
            cause=first.cause,
            hint=first.hint,
            name=first.name,
            code=first.code,
        )
