"""Loads that librdkafka sends. Each connects, then yields the function that runs a window."""

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from functools import partial

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

from benchmarks.comparison.generator import Sample
from benchmarks.comparison.raw_loads import RunWindow
from benchmarks.comparison.topics import Topic
from tests.support.waiting import wait_until

TIMEOUT_SECONDS = 60
COORDINATOR_STARTING = {
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
}


@contextmanager
def offset_commits(topic: Topic) -> Iterator[RunWindow]:
    """Commit an offset for every partition, synchronously, in each operation."""
    offsets = [TopicPartition(topic.name, partition, 0) for partition in range(len(topic.leader_ports))]
    with closing(_consumer(topic)) as consumer:

        def operation() -> None:
            for committed in consumer.commit(offsets=offsets, asynchronous=False):
                if committed.error:
                    raise RuntimeError(f"an offset commit failed: {committed.error}")

        wait_until(partial(_has_coordinator, consumer, offsets), "the group's coordinator")
        yield partial(_repeat, operation)


def _has_coordinator(consumer: Consumer, offsets: list[TopicPartition]) -> bool:
    """Return whether the group's coordinator is ready. The first group must wait for the offsets topic to be
    created and loaded.
    """
    try:
        consumer.committed(offsets, TIMEOUT_SECONDS)
    except KafkaException as error:
        if error.args[0].code() in COORDINATOR_STARTING:
            return False
        raise
    return True


@contextmanager
def transactions(topic: Topic, *, partitions: int) -> Iterator[RunWindow]:
    """Run transactions that each write one record of 100 B to `partitions` partitions."""
    producer = _producer(topic, {"transactional.id": topic.name, "linger.ms": 0})
    producer.init_transactions(TIMEOUT_SECONDS)

    def operation() -> None:
        producer.begin_transaction()
        for partition in range(partitions):
            producer.produce(topic.name, bytes(100), partition=partition)
        producer.commit_transaction(TIMEOUT_SECONDS)

    yield partial(_repeat, operation)


def _repeat(operation: Callable[[], None], seconds: float) -> Sample:
    latencies = []
    start = now = time.perf_counter()
    while now < start + seconds:
        operation()
        before, now = now, time.perf_counter()
        latencies.append(now - before)
    return Sample(operations=len(latencies), seconds=now - start, latencies=latencies)


def _producer(topic: Topic, settings: Mapping[str, object]) -> Producer:
    def failed(error: KafkaError, _: Message) -> None:
        raise RuntimeError(f"a record was not delivered: {error}")

    reports = {"on_delivery": failed, "delivery.report.only.error": True}
    producer = Producer({"bootstrap.servers": topic.cluster.bootstrap, "log_level": 0, **reports, **settings})
    producer.list_topics(topic.name, TIMEOUT_SECONDS)
    return producer


def _flush(producer: Producer) -> None:
    if left := producer.flush(TIMEOUT_SECONDS):
        raise RuntimeError(f"{left} records were not acknowledged within {TIMEOUT_SECONDS} s")


def _consumer(topic: Topic) -> Consumer:
    settings = {"group.id": topic.name, "enable.auto.commit": False, "log_level": 0}
    return Consumer({"bootstrap.servers": topic.cluster.bootstrap, **settings})
