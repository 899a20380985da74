"""A compacted topic under transactions that commit and abort, and a check of every replica against a model.

Compaction and tombstone retention take a fraction of a second, so every outage outlasts both. Deleted keys are never written
again, and each transaction adds a key of its own, so later writes cannot hide a resurrected or aborted record. Each transaction
also writes a receipt to an uncompacted topic, which settles those whose outcome the producer did not learn.
"""

import random
import threading
import time
import urllib.error
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from tests.chaos.workload import SHORT_TIMEOUTS
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.waiting import wait_until

TOPIC, RECEIPTS = "compacted", "compacted-receipts"
PARTITIONS = 2
COMPACTION_INTERVAL_MS = 100
TOMBSTONE_RETENTION_MS = 200
FAST_COMPACTION = {"log_compaction_interval_ms": COMPACTION_INTERVAL_MS}
"""The cluster properties that this load needs."""
ANY_TIMESTAMP = {"message.timestamp.after.max.ms": str(10 * 365 * 86_400_000)}  # wall clocks jump
TOPIC_CONFIG = {
    "cleanup.policy": "compact",
    "segment.bytes": "1024",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": str(TOMBSTONE_RETENTION_MS),
    **ANY_TIMESTAMP,
}
LIVE_KEYS_MAX = 20
ABORT_SHARE = 0.3
PAUSE_SECONDS = 0.02
TIMEOUT_SECONDS = 60
EXAMPLES_MAX = 20
LAST = "last"
"""Every transaction sets this key to its number in every partition, so a reader knows when it has seen the final one."""

Key = tuple[int, str]
"""Partition and record key."""


@dataclass(slots=True)
class Transaction:
    """The writes of one transaction; a value of None is a tombstone."""

    number: int
    writes: dict[Key, str | None]
    is_committed: bool | None = None
    """None if the producer did not learn the outcome."""


class Snapshot(NamedTuple):
    """The result of reading a topic with read_committed."""

    state: dict[Key, str]
    records: int
    tombstones: int


def committed_state(transactions: Sequence[Transaction], receipts: Collection[int]) -> dict[Key, str]:
    """Return the model: the result of the transactions that have a receipt."""
    state: dict[Key, str | None] = {}
    for transaction in transactions:
        if transaction.number in receipts:
            state.update(transaction.writes)
    return {key: value for key, value in state.items() if value is not None}


def wrong_outcomes(transactions: Sequence[Transaction], receipts: Collection[int]) -> Iterator[str]:
    """Describe the transactions whose receipt contradicts the outcome that the producer observed."""
    for each in transactions:
        if each.is_committed not in {None, each.number in receipts}:
            yield f"transaction {each.number} was {'committed, but is missing' if each.is_committed else 'aborted, but is visible'}"


def state_differences(model: Mapping[Key, str], served: Mapping[Key, str]) -> Iterator[str]:
    """Describe the keys that a replica serves differently from the model."""
    for key in sorted(model.keys() | served.keys()):
        if model.get(key) != served.get(key):
            yield f"{key[0]}/{key[1]} is {served.get(key)}, expected {model.get(key)}"


class CompactedLoad:
    """Runs transactions in a thread while used as a context manager. Call `finish` once the cluster is healed."""

    def __init__(self, cluster: ClusterProcesses, seed: int = 0) -> None:
        self._cluster = cluster
        self._random = random.Random(seed)
        self._transactions: list[Transaction] = []
        self._live: list[Key] = []
        self._stopping = threading.Event()
        self._abandoned = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True, name="compacted load")
        self._last_error: KafkaException | None = None
        self.summary = "the compacted topic was not read"

    def __enter__(self) -> CompactedLoad:
        create_topic(self._cluster, TOPIC, PARTITIONS, TOPIC_CONFIG)
        create_topic(self._cluster, RECEIPTS, 1, {"retention.ms": "-1", **ANY_TIMESTAMP})
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._abandoned.set()

    def wait_for_commits(self) -> None:
        """Return when enough further transactions have committed to fill a segment."""
        target = len(self._committed()) + 8
        wait_until(lambda: len(self._committed()) >= target, "transactions commit")

    def outlast_compaction(self) -> None:
        """Return when more segments have been written, and their tombstones have had time to expire."""
        self.wait_for_commits()
        time.sleep((TOMBSTONE_RETENTION_MS + 2 * COMPACTION_INTERVAL_MS) / 1000)

    def wait_for_purged_tombstones(self) -> None:
        """Return when the leaders have removed tombstones."""

        def are_purged() -> bool:
            committed = self._committed()
            written = sum(value is None for each in committed for value in each.writes.values())
            return self._read(TOPIC, PARTITIONS, committed[-1].number).tombstones < written

        wait_until(are_purged, "tombstones are removed")

    def finish(self) -> dict[str, list[str]]:
        """Stop writing, read the topic from each replica in turn, and return the violations by kind."""
        self._stopping.set()
        self._thread.join(2 * TIMEOUT_SECONDS)
        if self._thread.is_alive() or not self._transactions[-1].is_committed:
            return {"compacted topic stuck": [f"no transaction commits: {self._last_error}"]}
        try:
            violations = self._check()
        except (AssertionError, KafkaException) as error:
            return {"compacted topic stuck": [str(error)]}
        return {kind: examples[:EXAMPLES_MAX] for kind, examples in violations.items() if examples}

    def _committed(self) -> list[Transaction]:
        return [transaction for transaction in self._transactions if transaction.is_committed]

    # Writing.

    def _run(self) -> None:
        producer = None
        while not self._abandoned.wait(PAUSE_SECONDS):
            is_final = self._stopping.is_set()
            try:
                producer = producer or self._producer()
                self._transact(producer, commits=is_final or self._random.random() >= ABORT_SHARE)
            except KafkaException as error:
                # The next producer's initialization ends the open transaction, either way.
                producer, self._last_error = None, error
            else:
                if is_final:
                    return

    def _producer(self) -> Producer:
        settings = {"transactional.id": TOPIC, "transaction.timeout.ms": 20_000, "linger.ms": 0}
        producer = Producer(
            {"bootstrap.servers": self._cluster.bootstrap, "log_level": 0, **settings, **SHORT_TIMEOUTS}
        )
        producer.init_transactions(TIMEOUT_SECONDS)
        # Otherwise librdkafka looks the topics up in its next periodic scan, up to a second later.
        for topic in (TOPIC, RECEIPTS):
            producer.list_topics(topic, TIMEOUT_SECONDS)
        return producer

    def _transact(self, producer: Producer, *, commits: bool) -> None:
        number = len(self._transactions)
        value = f"{number:<{self._random.randint(20, 200)}}"
        added = number % PARTITIONS, f"key-{number}"
        writes: dict[Key, str | None] = {added: value}
        if self._live:
            writes[self._random.choice(self._live)] = value
            if self._random.randrange(LIVE_KEYS_MAX) < len(self._live):
                writes[self._random.choice(self._live)] = None
        writes.update({(partition, LAST): str(number) for partition in range(PARTITIONS)})
        transaction = Transaction(number, writes)
        self._transactions.append(transaction)
        producer.begin_transaction()
        for (partition, key), written in writes.items():
            producer.produce(TOPIC, written, key, partition=partition)
        producer.produce(RECEIPTS, "", str(number), partition=0)
        producer.produce(RECEIPTS, str(number), LAST, partition=0)
        producer.flush(TIMEOUT_SECONDS)  # an abort would discard unsent records
        end: Callable[[float], None] = producer.commit_transaction if commits else producer.abort_transaction
        end(TIMEOUT_SECONDS)
        transaction.is_committed = commits
        if commits:
            self._live = [key for key in (*self._live, added) if writes.get(key, "") is not None]

    # Checking.

    def _check(self) -> dict[str, list[str]]:
        self._keep_tombstones()
        final = self._transactions[-1].number
        receipts = {int(key) for _, key in self._read(RECEIPTS, 1, final).state if key != LAST}
        model = committed_state(self._transactions, receipts)
        values = [
            value for each in self._transactions if each.number in receipts for value in each.writes.values()
        ]
        snapshots = [self._read_replica(node, final) for node in range(len(self._cluster.brokers))]
        self.summary = (
            f"compacted topic: {len(receipts):,} of {final + 1:,} transactions committed {len(values):,} records "
            f"({values.count(None):,} tombstones); the replicas keep "
            + ", ".join(f"{each.records:,} ({each.tombstones:,})" for each in snapshots)
        )
        return {
            "wrong outcome": list(wrong_outcomes(self._transactions, receipts)),
            "wrong state": [
                f"broker {node}: {difference}"
                for node, snapshot in enumerate(snapshots)
                for difference in state_differences(model, snapshot.state)
            ],
            "not compacted": [self.summary] if all(each.records >= len(values) for each in snapshots) else [],
        }

    def _keep_tombstones(self) -> None:
        """Raise the retention: a reader that takes longer than it may see a value and miss its tombstone."""
        entry = ConfigEntry("delete.retention.ms", "86400000", incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource("topic", TOPIC, incremental_configs=[entry])
        admin = AdminClient({"bootstrap.servers": self._cluster.bootstrap, "log_level": 0})
        admin.incremental_alter_configs([resource])[resource].result(TIMEOUT_SECONDS)

    def _read_replica(self, node: int, final: int) -> Snapshot:
        """Make `node` the leader and read the topic. Repeats only if the leader balancer interferes."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            wait_until(lambda: self._transfer_to(node), f"broker {node} leads the compacted topic")
            snapshot = self._read(TOPIC, PARTITIONS, final)
            if not self._led_by_others(node):
                return snapshot
            assert time.monotonic() < deadline, f"broker {node} does not stay the leader"

    def _led_by_others(self, node: int) -> list[str]:
        paths = [f"/v1/partitions/kafka/{TOPIC}/{partition}" for partition in range(PARTITIONS)]
        return [path for path in paths if self._cluster.admin(path, at=node)["leader_id"] != node]

    def _transfer_to(self, node: int) -> bool:
        """Request the leaderships that `node` lacks; return whether it already had all of them."""
        paths = self._led_by_others(node)
        for path in paths:
            try:
                self._cluster.admin(f"{path}/transfer_leadership?target={node}", at=node, method="POST")
            except urllib.error.HTTPError as error:
                raise AssertionError(
                    f"{path} cannot be transferred to broker {node}: {error.read()!r}"
                ) from error
        return not paths

    def _read(self, topic: str, partitions: int, final: int) -> Snapshot:
        """Read each partition through transaction `final` and on to its end."""
        settings = {
            "isolation.level": "read_committed",
            "enable.partition.eof": True,
            "fetch.wait.max.ms": 10,
        }
        consumer = Consumer(
            {
                "bootstrap.servers": self._cluster.bootstrap,
                "group.id": TOPIC,
                "enable.auto.commit": False,
                "check.crcs": True,
                "log_level": 0,
                **settings,
                **SHORT_TIMEOUTS,
            }
        )
        state: dict[Key, str] = {}
        records = tombstones = 0
        unfinished = set(range(partitions))
        deadline = time.monotonic() + TIMEOUT_SECONDS
        try:
            consumer.list_topics(topic, TIMEOUT_SECONDS)
            consumer.assign([TopicPartition(topic, partition, 0) for partition in unfinished])
            while unfinished:
                assert time.monotonic() < deadline, f"a reader does not reach the end of {topic} {unfinished}"
                if (message := consumer.poll(0.1)) is None:
                    continue
                partition = message.partition()
                if (error := message.error()) is not None:
                    if (
                        error.code() == KafkaError._PARTITION_EOF
                        and int(state.get((partition, LAST), -1)) >= final
                    ):
                        unfinished.discard(partition)
                    continue
                records += 1
                key = partition, message.key().decode()
                if message.value() is None:
                    tombstones += 1
                    state.pop(key, None)
                else:
                    state[key] = message.value().decode()
        finally:
            consumer.close()
        return Snapshot(state, records, tombstones)
