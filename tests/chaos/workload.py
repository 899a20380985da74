"""The clients of a chaos run: idempotent producers, a standalone consumer, a group with churn, and a commit
watcher.

Each runs in a thread until stopped and records its observations in a shared `Ledger`.
"""

import logging
import random
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)

from tests.chaos.history import refresh_leaders
from tests.chaos.ledger import Ledger, SparseArray, decode_value, encode_value, identity
from tests.chaos.verdict import GROUP_VIEW

GROUP = "workers"
COMMIT_SECONDS = 0.3
DELAYED_COMMIT_SECONDS = 3.0
"""A slower commit may have been sent twice: the timeout of an earlier heartbeat also closes the connection."""
FLUSH_SECONDS = 120.0
SHORT_TIMEOUTS = {
    "reconnect.backoff.ms": 20,
    "reconnect.backoff.max.ms": 250,
    "retry.backoff.ms": 20,
    "retry.backoff.max.ms": 250,
    "socket.timeout.ms": 5000,
    "topic.metadata.refresh.interval.ms": 10_000,
}
"""Short timeouts, because faults come every few seconds and by default a client waits a minute for a paused broker."""
SPURIOUS_TRUNCATION_ERROR = "log truncation detected"
"""librdkafka also reports this for intact logs (see the README). The final check detects real truncation."""
_CLIENT_LOGGER = logging.getLogger("tests.chaos.clients")
_CLIENT_LOGGER.propagate = False
_CLIENT_LOGGER.setLevel(logging.DEBUG)
_CLIENT_LOGGER.addHandler(logging.NullHandler())


def log_clients(path: Path) -> None:
    """Write librdkafka's logs to `path`."""
    handler = logging.FileHandler(path, delay=True)
    handler.setFormatter(logging.Formatter("%(asctime)s %(message)s"))
    _CLIENT_LOGGER.addHandler(handler)


class Workload:
    """All clients of one topic. Use it in a `with` block and call `stop`."""

    def __init__(
        self,
        bootstrap: str,
        topic: str,
        ledger: Ledger,
        *,
        producers: int = 3,
        members: int = 3,
        records_per_second: float = 1500.0,
        seed: int = 0,
    ) -> None:
        self.bootstrap, self.topic, self.ledger = bootstrap, topic, ledger
        self.records_per_second = records_per_second / producers
        self.errors: dict[str, int] = {}
        """Counts of client errors by message. They are diagnostics, not violations."""
        self._seed = seed
        self._producing = threading.Event()
        self._reading = threading.Event()
        self._producing.set()
        self._reading.set()
        self._producers = [self._thread(self._produce, number) for number in range(producers)]
        self._readers = [
            self._thread(self._read, "reader"),
            self._thread(self._watch),
            *(self._thread(self._work, number) for number in range(members)),
        ]

    def _thread(self, target: Callable[..., None], *arguments: object) -> threading.Thread:
        def run() -> None:
            try:
                target(*arguments)
            except Exception as error:
                self.ledger.add_violation("client died", f"{target.__name__}{arguments}: {error!r}")

        return threading.Thread(target=run, daemon=True, name=f"{target.__name__}{arguments}")

    def __enter__(self) -> Workload:
        for thread in (*self._producers, *self._readers):
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._producing.clear()
        self._reading.clear()

    def stop(self, ends: Callable[[], Mapping[int, int]], seconds: float = 120) -> None:
        """Stop the producers, wait until the consumers have read and committed up to `ends()`, then stop the
        consumers.
        """
        self._producing.clear()
        self._join(self._producers, FLUSH_SECONDS + 30)
        targets = ends()
        deadline = time.monotonic() + seconds
        while late := [
            (partition, self.ledger.committed.get(partition, 0), end)
            for partition, end in targets.items()
            if self.ledger.committed.get(partition, 0) < end
            or len(self.ledger.view("reader")[partition]) < end
        ]:
            if time.monotonic() > deadline:
                self.ledger.add_violation(
                    "stuck", f"(partition, committed, end) {late} {seconds} s after all was whole"
                )
                break
            time.sleep(0.1)
        self._reading.clear()
        self._join(self._readers, 60)

    def _join(self, threads: list[threading.Thread], seconds: float) -> None:
        deadline = time.monotonic() + seconds
        for thread in threads:
            thread.join(max(deadline - time.monotonic(), 0))
            if thread.is_alive():
                self.ledger.add_violation("stuck", f"{thread.name} does not end")

    def _count_error(self, client_name: str, error: object) -> None:
        text = f"{client_name}: {error}"
        self.errors[text] = self.errors.get(text, 0) + 1

    # Producers.

    def _produce(self, number: int) -> None:
        ledger, partitions = self.ledger, self.ledger.partitions
        producer = Producer(
            {
                "bootstrap.servers": self.bootstrap,
                "enable.idempotence": True,
                "linger.ms": 5,
                "message.timeout.ms": 3_600_000,  # retry until acknowledged
                "queue.buffering.max.messages": 5000,
                "debug": "eos",
                **SHORT_TIMEOUTS,
            },
            logger=_CLIENT_LOGGER,
        )

        def delivered(error: KafkaError | None, message: Message) -> None:
            decoded = decode_value(message.value())
            if error is not None or decoded is None:
                ledger.add_violation("refused", f"{decoded}: {error}")
            else:
                ledger.ack(*decoded, message.offset())

        began, count = time.monotonic(), 0
        while self._producing.is_set():
            partition = count % partitions
            sequence = ledger.sent[number, partition]
            try:
                producer.produce(
                    self.topic,
                    encode_value(number, partition, sequence),
                    key=f"{number}-{sequence % 1000}",
                    partition=partition,
                    on_delivery=delivered,
                )
                ledger.sent[number, partition] = sequence + 1
                count += 1
            except BufferError:
                producer.poll(0.05)
                began, count = (
                    time.monotonic(),
                    count % partitions,
                )  # restart the pacing instead of catching up
            if count % 16 == 0:
                producer.poll(0)
                ahead = count / self.records_per_second - (time.monotonic() - began)
                if ahead > 0:
                    producer.poll(min(ahead, 0.1))
                elif ahead < -1:
                    began, count = time.monotonic(), count % partitions
        if left := producer.flush(FLUSH_SECONDS):
            ledger.add_violation(
                "stuck", f"{left} records of producer {number} are neither acked nor refused"
            )

    # Consumers.

    def _consumer(self, group: str, **more: object) -> Consumer:
        return Consumer(
            {
                "bootstrap.servers": self.bootstrap,
                "group.id": group,
                "enable.auto.commit": False,
                "auto.offset.reset": "error",  # a truncated log must be reported, not skipped
                "check.crcs": True,
                "fetch.wait.max.ms": 100,
                "fetch.error.backoff.ms": 50,
                **SHORT_TIMEOUTS,
                **more,
            },
            # No Python logger for group members: the rebalance callback holds the GIL while it waits for
            # librdkafka's main thread, which deadlocks if that thread is logging to Python.
            **({"logger": _CLIENT_LOGGER} if group != GROUP else {}),
        )

    def _consume_available(
        self, consumer: Consumer, name: str, view: str, next_offset: dict[int, int]
    ) -> None:
        """Consume the available records and check that their offsets are consecutive."""
        for message in consumer.consume(500, timeout=0.1):
            error = message.error()
            partition, offset = message.partition(), message.offset()
            if error is not None:
                if error.code() in {KafkaError._AUTO_OFFSET_RESET, KafkaError.OFFSET_OUT_OF_RANGE}:
                    if SPURIOUS_TRUNCATION_ERROR not in error.str():
                        self.ledger.add_violation(
                            "out of range", f"{name} at {partition}/{next_offset.get(partition)}: {error}"
                        )
                    if partition in next_offset:
                        self._resume_at(consumer, partition, next_offset[partition])
                elif error.code() == KafkaError._LOG_TRUNCATION:
                    self.ledger.add_violation(
                        "truncated", f"{name} at {partition}/{next_offset.get(partition)}: {error}"
                    )
                self._count_error(name, error)
                continue
            expected = next_offset.get(partition, offset)
            # A group member may get duplicates after a rebalance, but no consumer may skip a record.
            if offset > expected or (offset < expected and view == name):
                self.ledger.add_violation(
                    "skipped", f"{name} was given {partition}/{offset} after {expected - 1}"
                )
            next_offset[partition] = max(offset + 1, expected)
            self.ledger.record_consumed(view, partition, offset, message.value())

    def _resume_at(self, consumer: Consumer, partition: int, offset: int) -> None:
        """Resume at `offset` by reassigning the partition, because seek fails after the client has stopped
        fetching it.
        """
        assignment = [TopicPartition(self.topic, partition, offset)]
        with suppress(KafkaException):  # a rebalance may have revoked the partition
            consumer.incremental_unassign(assignment)
            consumer.incremental_assign(assignment)

    def _read(self, name: str) -> None:
        consumer = self._consumer("nobody")
        partitions = range(self.ledger.partitions)
        consumer.assign([TopicPartition(self.topic, partition, OFFSET_BEGINNING) for partition in partitions])
        next_offset: dict[int, int] = {}
        try:
            while self._reading.is_set():
                self._consume_available(consumer, name, name, next_offset)
        finally:
            consumer.close()

    def _work(self, number: int) -> None:
        """Run one group member after another, each for 15 to 60 seconds."""
        rng = random.Random(f"{self._seed} {number}")
        while self._reading.is_set():
            until = time.monotonic() + rng.uniform(15, 60)
            _Member(self, f"member {number}").work(
                lambda until=until: time.monotonic() < until and self._reading.is_set()
            )

    def _watch(self) -> None:
        """Poll the committed offsets and check that they never regress."""
        consumer = self._consumer(GROUP)
        topic_partitions = [
            TopicPartition(self.topic, partition) for partition in range(self.ledger.partitions)
        ]
        try:
            while self._reading.is_set():
                floor = self.ledger.floor()
                try:
                    fetched = consumer.committed(topic_partitions, timeout=5)
                except KafkaException as error:
                    self._count_error("watcher", error)
                else:
                    offsets = {each.partition: each.offset for each in fetched if each.error is None}
                    self.ledger.check_committed("the watcher", floor, offsets)
                time.sleep(0.5)
        finally:
            consumer.close()


class _Member:
    """One consumer of the group, from joining to leaving."""

    def __init__(self, workload: Workload, name: str) -> None:
        self._workload, self._ledger, self._name = workload, workload.ledger, name
        self._next: dict[int, int] = {}
        self._owned: set[int] = set()
        self._consumer = workload._consumer(
            GROUP,
            **{
                "session.timeout.ms": 8000,
                "heartbeat.interval.ms": 1000,
                "auto.offset.reset": "earliest",
                "log_level": 0,
            },
        )
        self._consumer.subscribe([workload.topic], on_assign=self._assigned, on_revoke=self._revoked)

    def work(self, is_running: Callable[[], bool]) -> None:
        """Consume and commit, then leave."""
        commit_at = time.monotonic() + COMMIT_SECONDS
        try:
            while is_running():
                self._workload._consume_available(self._consumer, self._name, GROUP_VIEW, self._next)
                if time.monotonic() >= commit_at:
                    self._commit()
                    commit_at = time.monotonic() + COMMIT_SECONDS
            self._commit()
        finally:
            self._consumer.close()

    def _commit(self) -> None:
        positions = {
            partition: offset for partition, offset in self._next.items() if partition in self._owned
        }
        offsets = [TopicPartition(self._workload.topic, *position) for position in positions.items()]
        if not offsets:
            return
        started = time.monotonic()
        try:
            done = self._consumer.commit(offsets=offsets, asynchronous=False)
        except KafkaException as error:
            self._workload._count_error("commit", error)  # the commit is not acknowledged
            return
        finally:
            if time.monotonic() - started > DELAYED_COMMIT_SECONDS:
                self._ledger.delayed_commits.update(positions.items())
        for each in done or []:
            if each.error is None:
                self._ledger.commit(each.partition, each.offset)

    def _assigned(self, consumer: Consumer, assignment: list[TopicPartition]) -> None:
        """Check on assignment that no committed offset is below an acknowledged commit."""
        self._next.clear()
        self._owned = {each.partition for each in assignment}
        floor = self._ledger.floor()
        for _ in range(10):
            try:
                fetched = consumer.committed(assignment, timeout=5)
            except KafkaException as error:
                self._workload._count_error("assigned", error)
                continue
            offsets = {each.partition: each.offset for each in fetched if each.error is None}
            self._ledger.check_committed(self._name, floor, offsets)
            return

    def _revoked(self, _: Consumer, __: list[TopicPartition]) -> None:
        self._commit()
        self._next.clear()
        self._owned.clear()


def read_log(
    bootstrap: str, topic: str, partitions: int, ledger: Ledger, seconds: float = 900
) -> dict[int, SparseArray]:
    """Read the whole topic and return the record at each offset, by partition."""
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "judge",
            "enable.auto.commit": False,
            "check.crcs": True,
            **SHORT_TIMEOUTS,
        },
        logger=_CLIENT_LOGGER,
    )
    log = {partition: SparseArray() for partition in range(partitions)}
    try:
        ends = end_offsets(consumer, topic, partitions)
        consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
        waiting = {partition for partition, end in ends.items() if end}
        deadline = time.monotonic() + seconds
        while waiting:
            assert time.monotonic() < deadline, f"partitions {waiting} cannot be read to their ends {ends}"
            for message in consumer.consume(10_000, timeout=1):
                if message.error() is not None:
                    continue
                partition, offset = message.partition(), message.offset()
                decoded = decode_value(message.value())
                if decoded is None or decoded[1] != partition:
                    ledger.add_violation("phantom", f"{partition}/{offset} holds {message.value()!r:.80}")
                else:
                    log[partition].put(offset, identity(decoded[0], decoded[2]))
                if offset >= ends[partition] - 1:
                    waiting.discard(partition)
    finally:
        consumer.close()
    return log


def end_offsets(consumer: Consumer, topic: str, partitions: int) -> dict[int, int]:
    """Return the high watermarks by partition."""
    ends = {}
    for partition in range(partitions):
        for attempt in range(20):
            try:
                _, ends[partition] = consumer.get_watermark_offsets(
                    TopicPartition(topic, partition), timeout=10
                )
                break
            except KafkaException:
                if attempt == 19:
                    raise
                time.sleep(0.5)
                refresh_leaders(consumer, topic)
    return ends


def committed_offsets(bootstrap: str, topic: str, partitions: int) -> dict[int, int]:
    """Return the group's committed offsets by partition."""
    consumer = Consumer(
        {"bootstrap.servers": bootstrap, "group.id": GROUP, **SHORT_TIMEOUTS}, logger=_CLIENT_LOGGER
    )
    try:
        topic_partitions = [TopicPartition(topic, partition) for partition in range(partitions)]
        return {each.partition: each.offset for each in consumer.committed(topic_partitions, timeout=30)}
    finally:
        consumer.close()
