"""A confluent-kafka workload with default settings, and a check that it saw no errors, losses or duplicates.

`history.Load` tunes its clients for fast failover. These clients keep librdkafka's default timeouts, backoffs
and auto-commit (every five seconds and on close), so a failure here would affect ordinary applications.
"""

import threading
import time
from collections import Counter

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.history import read_all

PAUSE_SECONDS = 0.002
QUEUED_MAX = 20_000
FLUSH_SECONDS = 120
FRESH_CLIENT_RECORDS = 20
FRESH_CLIENT_SECONDS_MAX = 45.0
TRANSIENT_ERRORS = frozenset({KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN})
"""Transient errors that librdkafka reports when a broker is down, and recovers from by itself."""


class DefaultClients:
    """A producer of numbered records and a group of `members` consumers, which run inside a `with` block."""

    def __init__(self, bootstrap: str, topic: str, partitions: int, *, members: int = 2) -> None:
        self.bootstrap, self.topic, self.partitions = bootstrap, topic, partitions
        self.acked: dict[tuple[int, int], bytes] = {}
        self.delivered: list[tuple[int, int, bytes]] = []
        self.errors: list[str] = []
        """Errors that an application would have to handle."""
        self.assignments: list[int] = []
        """Sizes of the assignments the members were given, in order."""
        self.sent = 0
        self._stopping = threading.Event()
        self._produced = threading.Event()
        self._threads = [
            threading.Thread(target=self._produce, daemon=True),
            *(threading.Thread(target=self._consume, daemon=True) for _ in range(members)),
        ]

    def __enter__(self) -> DefaultClients:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, error: object, *_: object) -> None:
        self._stopping.set()
        if error is not None:
            self._produced.set()
            return
        for thread in self._threads:
            thread.join(FLUSH_SECONDS + 60)
            assert not thread.is_alive(), "the clients did not stop"

    def wait_for_progress(self, records: int = 500, seconds: float = 60) -> None:
        """Wait until `records` more records have been acknowledged and consumed."""
        acked, delivered = len(self.acked) + records, len(self.delivered) + records
        deadline = time.monotonic() + seconds
        while len(self.acked) < acked or len(self.delivered) < delivered:
            assert time.monotonic() < deadline, (
                f"{acked - len(self.acked)} acks and {delivered - len(self.delivered)} records are missing "
                f"after {seconds} s: {self.errors[:3]}"
            )
            time.sleep(0.01)

    def wait_for_assignments(self, seconds: float = 60) -> None:
        """Wait for the initial rebalance to finish, so that any later rebalance has another cause."""
        members = len(self._threads) - 1
        deadline = time.monotonic() + seconds
        while sum(self.assignments[-members:]) != self.partitions or len(self.assignments) < members:
            assert time.monotonic() < deadline, self.assignments
            time.sleep(0.05)

    def _on_error(self, error: KafkaError) -> None:
        if error.fatal() or error.code() not in TRANSIENT_ERRORS:
            self.errors.append(f"reported: {error}")

    def _produce(self) -> None:
        settings = {"enable.idempotence": True, "error_cb": self._on_error, "log_level": 0}
        producer = Producer({"bootstrap.servers": self.bootstrap, **settings})

        def acked(error: KafkaError | None, message: Message) -> None:
            if error is not None:
                self.errors.append(f"not delivered: {error}")
                return
            position = (message.partition(), message.offset())
            if position in self.acked:
                self.errors.append(f"two records acked at {position}")
            self.acked[position] = message.value()

        while not self._stopping.is_set():
            if len(producer) < QUEUED_MAX:
                producer.produce(
                    self.topic, f"{self.sent}".encode() + b"." * (self.sent % 700), on_delivery=acked
                )
                self.sent += 1
            producer.poll(PAUSE_SECONDS if self.sent % 4 == 0 else 0)
            if self.sent % 4 == 0:
                time.sleep(PAUSE_SECONDS)
        if left := producer.flush(FLUSH_SECONDS):
            self.errors.append(f"{left} records neither acked nor failed")
        self._produced.set()

    def _consume(self) -> None:
        settings = {"error_cb": self._on_error, "log_level": 0, "auto.offset.reset": "earliest"}
        consumer = Consumer(
            {"bootstrap.servers": self.bootstrap, "group.id": f"group-{self.topic}", **settings}
        )
        consumer.subscribe([self.topic], on_assign=lambda _, given: self.assignments.append(len(given)))
        deadline = None
        while True:
            message = consumer.poll(0.1)
            if message is not None:
                if message.error() is not None:
                    self.errors.append(f"consumed: {message.error()}")
                else:
                    self.delivered.append((message.partition(), message.offset(), message.value()))
            if self._produced.is_set():
                deadline = deadline or time.monotonic() + FLUSH_SECONDS
                if len(self.delivered) >= len(self.acked) or time.monotonic() > deadline:
                    break
        consumer.close()

    def committed(self) -> dict[int, int]:
        """Return the group's committed offsets by partition."""
        consumer = Consumer(
            {"bootstrap.servers": self.bootstrap, "group.id": f"group-{self.topic}", "log_level": 0}
        )
        try:
            topic_partitions = [TopicPartition(self.topic, partition) for partition in range(self.partitions)]
            return {each.partition: each.offset for each in consumer.committed(topic_partitions, timeout=20)}
        finally:
            consumer.close()

    def check(self) -> None:
        """Assert that every record was acknowledged, stored at its acknowledged offset, consumed once and committed."""
        assert self.errors == []
        assert len(self.acked) == self.sent
        log = read_all(self.bootstrap, self.topic, self.partitions)
        assert log == self.acked, f"{len(log)} records in the log, {len(self.acked)} acked"
        delivered = Counter(self.delivered)
        lost = [position for position, value in log.items() if (*position, value) not in delivered]
        assert not lost, f"{len(lost)} records were not delivered, first {sorted(lost)[:3]}"
        repeated = [position[:2] for position, times in delivered.items() if times > 1]
        assert not repeated, (
            f"{len(repeated)} records were delivered again, first {sorted(repeated)[:3]}; assignments {self.assignments}"
        )
        ends = Counter(partition for partition, _ in log)
        assert self.committed() == {partition: ends[partition] for partition in range(self.partitions)}


class FreshClients:
    """A loop that starts fresh clients: a new group consumes from the beginning, then a topic is created and
    deleted.
    """

    def __init__(self, bootstrap: str, topic: str) -> None:
        self.errors: list[str] = []
        self.started_count = 0
        self._bootstrap, self._topic = bootstrap, topic
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> FreshClients:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        self._thread.join(2 * FRESH_CLIENT_SECONDS_MAX + 60)
        assert not self._thread.is_alive(), "the fresh clients did not stop"

    def _run(self) -> None:
        while not self._stopping.is_set():
            self._read()
            self._create_and_delete_topic()
            self.started_count += 1

    def _read(self) -> None:
        settings = {
            "group.id": f"newcomer-{self.started_count}",
            "auto.offset.reset": "earliest",
            "log_level": 0,
        }
        consumer = Consumer({"bootstrap.servers": self._bootstrap, **settings})
        consumer.subscribe([self._topic])
        deadline = time.monotonic() + FRESH_CLIENT_SECONDS_MAX
        read = 0
        while read < FRESH_CLIENT_RECORDS:
            message = consumer.poll(0.1)
            if message is not None and message.error() is not None:
                self.errors.append(f"newcomer {self.started_count}: {message.error()}")
            elif message is not None:
                read += 1
            if time.monotonic() > deadline:
                self.errors.append(
                    f"newcomer {self.started_count} got {read} records in {FRESH_CLIENT_SECONDS_MAX} s"
                )
                break
        consumer.close()

    def _create_and_delete_topic(self) -> None:
        admin = AdminClient({"bootstrap.servers": self._bootstrap, "log_level": 0})
        name = f"newcomer-{self.started_count}"
        try:
            admin.create_topics([NewTopic(name, 3, 3)])[name].result(FRESH_CLIENT_SECONDS_MAX)
            admin.delete_topics([name])[name].result(FRESH_CLIENT_SECONDS_MAX)
        except KafkaException as error:
            self.errors.append(f"topic {name}: {error}")
