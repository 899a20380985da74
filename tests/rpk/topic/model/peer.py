"""Writes and reads the broker's logs and commits with confluent-kafka, so that rpk never checks itself."""

from collections import Counter

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    IsolationLevel,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec

from tests.rpk.topic.model.draw import Library
from tests.rpk.topic.model.logs import Place, Record, Write, open_transaction_id
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

TRANSACTION_TIMEOUT_MS = 24 * 3600 * 1000
"""An open transaction must outlast the test run."""


class Peer:
    def __init__(self, bootstrap: str) -> None:
        self._config = {"bootstrap.servers": bootstrap, "retry.backoff.ms": 5, "log_level": 4}
        self._admin = AdminClient(self._config)
        self._plain = Producer(self._config | {"enable.idempotence": True, "batch.num.messages": 50})
        self._transactional = self._transactional_producer("peer")
        self._written: set[str] = set()
        self._consumer = Consumer(
            self._config
            | {"group.id": "peer", "enable.auto.commit": False, "enable.partition.eof": True}
            | {"isolation.level": "read_committed", "fetch.wait.max.ms": 5}
        )

    def close(self) -> None:
        self._consumer.close()
        del self._admin, self._plain, self._transactional

    def _transactional_producer(self, name: str) -> Producer:
        producer = Producer(
            self._config | {"transactional.id": name, "transaction.timeout.ms": TRANSACTION_TIMEOUT_MS}
        )
        producer.list_topics(
            "none", WAIT_SECONDS_MAX
        )  # without a connection, the next call waits for a timer
        producer.init_transactions(WAIT_SECONDS_MAX)
        return producer

    def create(self, topic: str, partitions: int) -> None:
        new = NewTopic(topic, partitions, 1, config={"retention.ms": "-1"})
        self._admin.create_topics([new])[topic].result()

        def has_leaders() -> bool:
            found = self._admin.list_topics(topic, WAIT_SECONDS_MAX).topics[topic].partitions.values()
            return sum(each.leader >= 0 for each in found) == partitions

        wait_until(has_leaders, f"leaders of {topic}")

    def delete(self, topic: str) -> None:
        self._admin.delete_topics([topic])[topic].result()

    def provide(self, library: Library) -> None:
        """Write a library, unless it exists."""
        if library.name in self._written:
            return
        for topic in library.topics:
            self.create(topic, len(library.of(topic)))
            for producer in (self._plain, self._transactional):
                producer.list_topics(topic, WAIT_SECONDS_MAX)
        for write in library.writes:
            self._write(write)
        if trims := [TopicPartition(*place, log.start) for place, log in library.logs.items() if log.start]:
            for future in self._admin.delete_records(trims).values():
                future.result()
        ends = {place: log.stable_end for place, log in library.logs.items()}
        wait_until(lambda: self._ends(ends, IsolationLevel.READ_COMMITTED) == ends, f"stable offsets {ends}")
        self._written.add(library.name)

    def _write(self, write: Write) -> None:
        if write.transaction == "open":
            producer = self._transactional_producer(open_transaction_id(write.records[0].topic))
            producer.list_topics(write.records[0].topic, WAIT_SECONDS_MAX)
        else:
            producer = self._transactional if write.transaction else self._plain
        if write.transaction:
            producer.begin_transaction()
        stored = Counter()
        for each in write.records:
            producer.produce(
                each.topic, each.value, each.key, each.partition, timestamp=each.timestamp,
                headers=list(each.headers),
                on_delivery=lambda error, message: stored.update([error or (message.partition(), message.offset())]),
            )  # fmt: skip
        producer.flush(WAIT_SECONDS_MAX)
        assert stored == Counter((each.partition, each.offset) for each in write.records)
        if write.transaction in ("committed", "aborted"):
            finish = (
                producer.commit_transaction
                if write.transaction == "committed"
                else producer.abort_transaction
            )
            finish(WAIT_SECONDS_MAX)
            # The markers follow the response, and the next write must not overtake them.
            ends = {(each.topic, each.partition): each.offset + 2 for each in write.records}
            wait_until(lambda: self._ends(ends, IsolationLevel.READ_UNCOMMITTED) == ends, f"markers {ends}")

    def _ends(self, places, isolation: IsolationLevel) -> dict[Place, int]:
        request = {TopicPartition(*place): OffsetSpec.latest() for place in places}
        futures = self._admin.list_offsets(request, isolation_level=isolation)
        return {(each.topic, each.partition): future.result().offset for each, future in futures.items()}

    def read(self, topic: str, partitions: int) -> list[list[Record]]:
        """Return the committed records of each partition, once no transaction is open."""
        places = [(topic, number) for number in range(partitions)]
        ends = self._ends(places, IsolationLevel.READ_UNCOMMITTED)
        wait_until(
            lambda: all(
                end >= ends[at] for at, end in self._ends(places, IsolationLevel.READ_COMMITTED).items()
            ),
            f"the end of the transaction on {topic}",
        )
        logs, unfinished = [[] for _ in places], set(range(partitions))
        self._consumer.list_topics(topic, WAIT_SECONDS_MAX)
        self._consumer.assign([TopicPartition(*place, 0) for place in places])
        while unfinished:
            message = self._consumer.poll(WAIT_SECONDS_MAX)
            assert message is not None, f"partitions {unfinished} of {topic} have no end"
            if error := message.error():
                if error.code() != KafkaError._PARTITION_EOF:
                    raise KafkaException(error)
                unfinished.discard(message.partition())
                continue
            record = Record(
                key=message.key(), value=message.value(), headers=tuple(message.headers() or ()), topic=topic,
                timestamp=message.timestamp()[1], partition=message.partition(), offset=message.offset(),
            )  # fmt: skip
            logs[message.partition()].append(record)
        self._consumer.unassign()
        return logs

    def commit(self, group: str, offsets: dict[Place, int], leader_epoch: int) -> None:
        if offsets:
            partitions = [
                TopicPartition(*at, offset, leader_epoch=leader_epoch) for at, offset in offsets.items()
            ]
            request = ConsumerGroupTopicPartitions(group, partitions)
            self._admin.alter_consumer_group_offsets([request])[group].result()
            assert self.commits(group) == offsets

    def commits(self, group: str) -> dict[Place, int]:
        found = self._admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result()
        return {
            (each.topic, each.partition): each.offset for each in found.topic_partitions if each.offset >= 0
        }
