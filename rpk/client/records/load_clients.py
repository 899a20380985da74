"""The producers and the consumer of a load test, polled from one thread without blocking."""

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from engine.model.placeholder_group import PLACEHOLDER_GROUP
from rpk.client.deadline import Deadline
from rpk.client.kafka.errors import RequiredAcls
from rpk.client.records import codes
from rpk.client.records.librdkafka import (
    FATAL_CAUSE_S,
    FETCH_WAIT_MS,
    SOCKET_TIMEOUT_MS,
    library_error,
    librdkafka_settings,
)
from rpk.client.records.tokens import ExpiryWatch
from rpk.out.errors import RpkError, UsageError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from rpk.config.settings import Settings

DELIVERY_TIMEOUT_S = 30
_READ_MAX = 10_000
_BATCH_BYTES = 1_000_000
_RECORD_OVERHEAD_BYTES = 1000
_METADATA_S = 1.0


class LoadClients:
    """Clients of one topic. The caller bounds the records in flight, and calls `close`."""

    def __init__(
        self, settings: Settings, topic: str, *, producers: int, acks: int, linger_ms: int, record_bytes: int
    ) -> None:
        self._settings = settings
        self._topic = topic
        self._expiry = ExpiryWatch(settings.sasl)
        self._common = librdkafka_settings(settings) | {
            "allow.auto.create.topics": False,
            "message.max.bytes": max(_BATCH_BYTES, record_bytes + _RECORD_OVERHEAD_BYTES),
            "error_cb": self._expiry.on_error,  # each record reports any other failure
        }
        config = self._common | {
            "acks": acks,
            "enable.idempotence": acks == -1,
            "linger.ms": linger_ms,
            "message.timeout.ms": DELIVERY_TIMEOUT_S * 1000,
            "queue.buffering.max.messages": 0,
        }
        try:
            self._producers: list[Any] = [Producer(config) for _ in range(producers)]
        except (KafkaException, ValueError) as error:
            raise UsageError(
                f"cannot start {producers} producers",
                cause=str(error),
                hint="check the profile and --clients",
            ) from error
        self._consumer: Any = None

    def connect(self) -> None:
        """Fetch metadata, which makes a producer request its producer ID now instead of in half a second."""
        self.poll()  # runs the callback that supplies an OAuth token
        with suppress(KafkaException):  # the first record reports the cause
            for producer in self._producers:
                producer.list_topics(self._topic, timeout=_METADATA_S)

    def read_from(self, offsets: Mapping[int, int]) -> None:
        """Start the consumer at an offset of each partition. It joins no group and commits nothing."""
        self._consumer = Consumer(
            self._common
            | {
                "group.id": PLACEHOLDER_GROUP,
                "enable.auto.commit": False,
                "enable.auto.offset.store": False,
                "auto.offset.reset": "earliest",
                "isolation.level": "read_uncommitted",
                "check.crcs": True,
                "fetch.wait.max.ms": FETCH_WAIT_MS,
                "socket.timeout.ms": FETCH_WAIT_MS + SOCKET_TIMEOUT_MS,
                "fetch.queue.backoff.ms": 1,  # the default of a second would count as latency
            }
        )
        self._consumer.assign([TopicPartition(self._topic, *each) for each in offsets.items()])

    def send(self, producer: int, partition: int, value: bytes, done: Callable[[Any, Any], None]) -> None:
        """Queue a record. `done` is called once, with the error or None, and the message.

        Raises RpkError if the producer cannot continue.
        """
        try:
            self._producers[producer].produce(self._topic, value, None, partition, done)
        except KafkaException as error:
            if error.args[0].code() == codes.FATAL:
                deadline = Deadline(FATAL_CAUSE_S)
                while not deadline.is_expired:
                    self.poll()  # raises the cause
                raise self.failure(error.args[0]) from error
            done(error.args[0], None)

    def poll(self) -> None:
        """Run the callbacks of completed records. Raises RpkError if a producer cannot continue."""
        try:
            for producer in self._producers:
                producer.poll(0)
        except KafkaException as error:
            raise self.failure(error.args[0]) from error
        self._expiry.check()

    def read(self) -> list[bytes]:
        """Return the values that the consumer has received. Raises RpkError if it cannot continue."""
        values = []
        for message in self._consumer.consume(_READ_MAX, 0):
            error = message.error()
            if error is None:
                values.append(message.value() or b"")
            elif not self._is_harmless(error):
                raise library_error(
                    error, f"cannot read from topic {self._topic}", self._required_acls("read")
                )
        return values

    @staticmethod
    def _is_harmless(error: KafkaError) -> bool:
        # librdkafka looks up the coordinator of the unused group, which ACLs may deny.
        unused_group = error.code() == KafkaError.GROUP_AUTHORIZATION_FAILED
        return unused_group or error.code() in codes.RECOVERABLE or (error.retriable() and not error.fatal())

    def failure(self, error: object) -> RpkError:
        """Convert an error that was passed to `done` to an RpkError."""
        return library_error(error, f"cannot produce to topic {self._topic}", self._required_acls("write"))

    def _required_acls(self, operation: str) -> RequiredAcls:
        needed = {"topic": (operation, self._topic), "cluster": (operation, f"topic {self._topic}")}
        return RequiredAcls(self._settings.principal, needed, self._settings.client_address)

    def close(self) -> None:
        """Drop the records in flight, without running their callbacks, and disconnect."""
        for producer in self._producers:
            producer.purge(in_queue=True, in_flight=True, blocking=False)
        self._producers.clear()
        if self._consumer is not None:
            self._consumer.close()
