"""Producers and consumers of numbered records, whose contents follow from their numbers."""

import random
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

PARTITIONS = 6
RECORD_BYTES = 16_000
BATCH_BYTES = 128 << 10
LIVE_KEYS = 101
LIVE_INTERVAL_S = 0.01
_NOISE = random.Random(0).randbytes(2 * RECORD_BYTES)


def _value(partition: int, offset: int) -> bytes:
    number = offset * PARTITIONS + partition
    start = number % RECORD_BYTES
    return number.to_bytes(8) + _NOISE[start : start + RECORD_BYTES - 8]


def _consumer(client: Mapping[str, object], topic: str) -> Consumer:
    settings = {"enable.auto.commit": False, "enable.partition.eof": True, "fetch.queue.backoff.ms": 10}
    consumer = Consumer({**client, **settings, "group.id": "unused"})
    consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(PARTITIONS)])
    return consumer


def fill(client: Mapping[str, object], topic: str, count: int, keys: int) -> None:
    """Write `count` records to each partition, cycling through `keys` keys."""
    # librdkafka hardly pipelines idempotent batches, so only the last records create producer state.
    bulk = max(count - 32, 0)
    _write({**client, "acks": "all", "retries": 0}, topic, range(bulk), keys)
    _write({**client, "enable.idempotence": True}, topic, range(bulk, count), keys)


def _write(client: Mapping[str, object], topic: str, offsets: range, keys: int) -> None:
    errors: list[KafkaError] = []
    producer = Producer(
        {
            **client,
            "linger.ms": 50,
            "batch.size": BATCH_BYTES,
            "queue.buffering.max.kbytes": 32 << 10,
            "on_delivery": lambda error, _: error and errors.append(error),
        }
    )
    for offset in offsets:
        for partition in range(PARTITIONS):
            while len(producer) >= 1000:
                producer.poll(0.1)
            producer.produce(topic, _value(partition, offset), str(offset % keys), partition)
        assert not errors
    assert producer.flush(300) == 0
    assert not errors


def read(client: Mapping[str, object], topic: str) -> Iterator[Message]:
    """Yield all records of a topic."""
    unfinished = set(range(PARTITIONS))
    with closing(_consumer(client, topic)) as consumer:
        while unfinished:
            message = consumer.poll(120)
            assert message is not None, f"partitions {unfinished} of {topic} are stuck"
            if (error := message.error()) is None:
                yield message
            else:
                assert error.code() == KafkaError._PARTITION_EOF, error
                unfinished.discard(message.partition())


def verify(client: Mapping[str, object], topic: str, required: range) -> None:
    """Check every record of a filled topic, and that each partition ends with the `required` offsets."""
    offsets: list[list[int]] = [[] for _ in range(PARTITIONS)]
    for message in read(client, topic):
        partition, offset = message.partition(), message.offset()
        assert message.value() == _value(partition, offset), f"{topic}/{partition} differs at {offset}"
        offsets[partition].append(offset)
    for partition, found in enumerate(offsets):
        assert found[-len(required) :] == list(required), f"{topic}/{partition} lost records"


class LiveTraffic:
    """An idempotent producer of 100 keyed records a second, and a consumer that follows it."""

    def __init__(self, client: Mapping[str, object], topic: str) -> None:
        self.latencies_ms: list[float] = []
        """For each record, from when it was due until its acknowledgment."""
        self.received: list[Message] = []
        self.sent = 0
        self._topic = topic
        self._errors: list[KafkaError] = []
        self._producer = Producer({**client, "enable.idempotence": True, "linger.ms": 0})
        self._consumer = _consumer(client, topic)
        self._stopping = threading.Event()
        self._started = time.monotonic()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        while not self._stopping.is_set():
            while (left := self._due(self.sent) - time.monotonic()) > 0:
                self._producer.poll(max(left, 0.001))
            key = str(self.sent % LIVE_KEYS)
            self._producer.produce(self._topic, f"{self.sent:0100}", key, on_delivery=self._delivered)
            self.sent += 1
            self.receive()

    def _due(self, number: int) -> float:
        return self._started + number * LIVE_INTERVAL_S

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        if error is not None:
            self._errors.append(error)
        self.latencies_ms.append((time.monotonic() - self._due(int(message.value()))) * 1000)

    def receive(self) -> bool:
        """Collect the records that have arrived, and return whether none is outstanding."""
        self.received += [message for message in self._consumer.consume(1000, 0) if not message.error()]
        return len(self.received) >= self.sent

    def finish(self) -> None:
        """Stop producing, and check that every record was acknowledged."""
        assert self._thread.is_alive()
        self._stopping.set()
        self._thread.join()
        assert self._producer.flush(120) == 0
        assert not self._errors

    def verify(self, messages: list[Message]) -> None:
        """Check that `messages` has every record once, in order for each key."""
        found = [int(each.value()) for each in sorted(messages, key=lambda each: int(each.key()))]
        assert found == sorted(range(self.sent), key=lambda number: number % LIVE_KEYS)

    def close(self) -> None:
        self._stopping.set()
        self._thread.join()
        self._producer.purge()
        self._consumer.close()
