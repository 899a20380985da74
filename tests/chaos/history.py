"""A client workload that records its acknowledgements, and a check of that history against the final log."""

import threading
import time
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

FLUSH_SECONDS = 60
_LEADER_CHANGE_ERRORS = frozenset(
    {
        KafkaError._UNKNOWN_PARTITION,
        KafkaError.NOT_LEADER_FOR_PARTITION,
        KafkaError.LEADER_NOT_AVAILABLE,
    }
)


@dataclass(slots=True)
class History:
    """The clients' observations: acknowledged and consumed records by (partition, offset), and the last
    acknowledged commits.
    """

    acked: dict[tuple[int, int], bytes] = field(default_factory=dict)
    seen: dict[tuple[int, int], bytes] = field(default_factory=dict)
    committed: dict[int, int] = field(default_factory=dict)
    errors: list[str] = field(default_factory=list)
    sent: int = 0


class Load:
    """An idempotent producer (acks=all) and a committing consumer on one topic, which run inside a `with` block."""

    def __init__(
        self,
        bootstrap: str,
        topic: str,
        partitions: int,
        *,
        name: str = "load",
        pause_seconds: float = 0.004,
        keys: int = 0,
    ) -> None:
        """`keys` is the number of distinct keys to cycle through, or 0 for records without keys."""
        self.pause_seconds = pause_seconds
        self.keys = keys
        self.bootstrap, self.topic, self.partitions, self.name = bootstrap, topic, partitions, name
        self.history = History()
        self._stopping = threading.Event()
        self._abandoned = False
        self._threads = [threading.Thread(target=each, daemon=True) for each in (self._produce, self._commit)]

    def __enter__(self) -> Load:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if error is None:
            self.stop()
        else:
            self._abandoned = True
            self._stopping.set()

    def stop(self) -> None:
        """Stop the clients. Afterwards every record is either acknowledged or reported in `history.errors`."""
        self._stopping.set()
        for thread in self._threads:
            thread.join(FLUSH_SECONDS + 30)
            assert not thread.is_alive(), "the load did not stop"

    def wait_for_progress(self, records: int = 1, seconds: float = 30) -> None:
        """Wait until `records` more records have been acknowledged."""
        target = len(self.history.acked) + records
        deadline = time.monotonic() + seconds
        while len(self.history.acked) < target:
            assert time.monotonic() < deadline, f"nothing was acked in {seconds} s: {self.history.errors[:3]}"
            time.sleep(0.005)

    def _on_delivery(self, error: KafkaError | None, message: Message) -> None:
        if error is not None:
            self.history.errors.append(str(error))
            return
        position = (message.partition(), message.offset())
        if position in self.history.acked:
            self.history.errors.append(f"two records acked at {position}")
        self.history.acked[position] = message.value()

    def _on_consumed(self, position: tuple[int, int], value: bytes) -> None:
        if self.history.seen.setdefault(position, value) != value:
            self.history.errors.append(f"{position} was read as two different records")

    def _produce(self) -> None:
        producer = Producer(
            {
                "bootstrap.servers": self.bootstrap,
                "enable.idempotence": True,
                "linger.ms": 1,
                "batch.num.messages": 50,
                "reconnect.backoff.ms": 10,
                "reconnect.backoff.max.ms": 100,
                "retry.backoff.ms": 20,
                "message.timeout.ms": 300_000,
                "queue.buffering.max.messages": 5000,  # or a slow machine falls minutes behind
                "log_level": 0,
            }
        )
        number = 0
        while not self._stopping.is_set():
            try:
                producer.produce(
                    self.topic,
                    f"{self.name}-{number}".encode() + b"." * (number % 700),
                    key=str(number % self.keys).encode() if self.keys else None,
                    partition=number % self.partitions,
                    on_delivery=self._on_delivery,
                )
                number += 1
            except BufferError:
                producer.poll(0.05)
            producer.poll(0)
            if number % 20 == 0:
                time.sleep(self.pause_seconds)
        self.history.sent = number
        if self._abandoned:
            producer.purge()
            return
        if left := producer.flush(FLUSH_SECONDS):
            self.history.errors.append(f"{left} records neither acked nor failed")

    def _commit(self) -> None:
        consumer = _consumer(self.bootstrap, f"group-{self.topic}")
        consumer.assign([TopicPartition(self.topic, partition, 0) for partition in range(self.partitions)])
        seen: dict[int, int] = {}
        try:
            while not self._stopping.is_set():
                for message in consumer.consume(100, timeout=0.05):
                    if message.error() is None:
                        seen[message.partition()] = message.offset() + 1
                        self._on_consumed((message.partition(), message.offset()), message.value())
                if seen:
                    offsets = [
                        TopicPartition(self.topic, partition, offset) for partition, offset in seen.items()
                    ]
                    try:
                        done = consumer.commit(offsets=offsets, asynchronous=False)
                    except Exception:  # a commit interrupted by a kill is not acknowledged
                        continue
                    for each in done or []:
                        if each.error is None:
                            self.history.committed[each.partition] = each.offset
        finally:
            consumer.close()


def _consumer(bootstrap: str, group: str) -> Consumer:
    return Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": group,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "reconnect.backoff.ms": 10,
            "reconnect.backoff.max.ms": 100,
            "socket.timeout.ms": 5000,
            "log_level": 0,
            "check.crcs": True,
        }
    )


def refresh_leaders(consumer: Consumer, topic: str) -> None:
    """Request the topic's metadata. Offset queries do not: they use a cached "no leader" for minutes."""
    with suppress(KafkaException):  # the caller's next query reports an unreachable cluster
        consumer.list_topics(topic, timeout=5)


def high_watermarks(bootstrap: str) -> dict[str, dict[int, int]]:
    """Return the high watermarks by topic and partition, including those of internal topics."""
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "ends",
            "isolation.level": "read_uncommitted",
            "log_level": 0,
        }
    )
    try:
        return {
            name: {index: end_offset(consumer, TopicPartition(name, index)) for index in topic.partitions}
            for name, topic in sorted(consumer.list_topics(timeout=20).topics.items())
        }
    finally:
        consumer.close()


def end_offset(consumer: Consumer, partition: TopicPartition) -> int:
    """Return the high watermark, retrying after leader changes because librdkafka does not."""
    deadline = time.monotonic() + 60
    while True:
        try:
            _, end = consumer.get_watermark_offsets(partition, timeout=20)
        except KafkaException as error:
            code = error.args[0].code()
            if code not in _LEADER_CHANGE_ERRORS:
                raise
            if time.monotonic() > deadline:
                seen = consumer.list_topics(partition.topic, timeout=20).topics[partition.topic].partitions
                leaders = {index: (each.leader, each.error) for index, each in seen.items()}
                raise AssertionError(
                    f"no end of {partition} for a minute; the leaders are {leaders}"
                ) from error
            time.sleep(0.1)
            refresh_leaders(consumer, partition.topic)
        else:
            return int(end)


def read_all(bootstrap: str, topic: str, partitions: int) -> dict[tuple[int, int], bytes]:
    """Return every record below the high watermarks, by (partition, offset)."""
    consumer = _consumer(bootstrap, f"check-{topic}")
    records: dict[tuple[int, int], bytes] = {}
    try:
        ends = {}
        for partition in range(partitions):
            ends[partition] = end_offset(consumer, TopicPartition(topic, partition))
        consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
        deadline = time.monotonic() + 120
        waiting = {partition for partition, end in ends.items() if end > 0}
        while waiting:
            assert time.monotonic() < deadline, f"partitions {waiting} could not be read to their end {ends}"
            for message in consumer.consume(10_000, timeout=1):
                assert message.error() is None, message.error()
                records[message.partition(), message.offset()] = message.value()
                if message.offset() >= ends[message.partition()] - 1:
                    waiting.discard(message.partition())
    finally:
        consumer.close()
    return records


def committed_offsets(bootstrap: str, topic: str, partitions: int) -> dict[int, int]:
    """Return the committed offsets of the load's group by partition."""
    consumer = _consumer(bootstrap, f"group-{topic}")
    try:
        topic_partitions = [TopicPartition(topic, partition) for partition in range(partitions)]
        return {each.partition: each.offset for each in consumer.committed(topic_partitions, timeout=20)}
    finally:
        consumer.close()


def check(history: History, records: dict[tuple[int, int], bytes], committed: dict[int, int]) -> None:
    """Assert that no record was lost, moved or duplicated, that offsets have no gaps, and that no commit regressed."""
    missing = [position for position, value in history.acked.items() if records.get(position) != value]
    assert not missing, (
        f"{len(missing)} acked records are not at their acknowledged offsets, first {sorted(missing)[:5]}"
    )
    moved = [position for position, value in history.seen.items() if records.get(position) != value]
    assert not moved, f"{len(moved)} consumed records are missing or changed, first {sorted(moved)[:5]}"
    repeated = [value for value, count in Counter(records.values()).items() if count > 1]
    assert not repeated, f"{len(repeated)} records are duplicated, first {repeated[:3]!r}"
    for partition in {position[0] for position in records}:
        offsets = sorted(offset for part, offset in records if part == partition)
        assert offsets == list(range(offsets[-1] + 1)), f"offsets of partition {partition} have gaps"
    for partition, offset in history.committed.items():
        assert committed.get(partition, -1) >= offset, f"the commit of partition {partition} regressed"


def check_load(bootstrap: str, load: Load) -> None:
    """Assert that a stopped load had no errors, that all its records were acknowledged, and that the log agrees."""
    history = load.history
    assert history.errors == []
    assert len(history.acked) == history.sent > 0
    records = read_all(bootstrap, load.topic, load.partitions)
    check(history, records, committed_offsets(bootstrap, load.topic, load.partitions))
