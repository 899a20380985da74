"""The clients of the failover cells, which produce continuously and time every acknowledgement."""

import logging
import math
import select
import threading
import time
from collections.abc import Mapping, Sequence

from confluent_kafka import KafkaError, Message, Producer

from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.records import build_batch
from tests.support.clients.raw_kafka import Closed, RawKafka, frame

TIMEOUT_SECONDS = 60.0
LEADER_CHECK_SECONDS = 0.1
PRODUCE_VERSION, METADATA_VERSION, RESPONSE_HEADER_BYTES = 9, 9, 5
NONE = 0

SILENT = logging.getLogger("benchmarks.failover.client")
SILENT.addHandler(logging.NullHandler())
SILENT.propagate = False


class Writer:
    """A client that produces on its own thread until stopped, and records every acknowledgement."""

    name = ""

    def __init__(
        self,
        bootstrap: str,
        topic: str,
        partitions: Sequence[int] = (0,),
        interval: float = 0.001,
        settings: Mapping[str, bool] | None = None,
    ) -> None:
        self.topic = topic
        self.partitions = partitions
        self.interval = interval
        self.settings = settings or {}
        self.flush_seconds = TIMEOUT_SECONDS
        self.ack_times: dict[float, float] = {}
        """When each record was acknowledged, keyed by when it was submitted. Infinite while it is in flight."""
        self.bootstrap = bootstrap
        self.acked: dict[int, bytes] = {}
        """Acknowledged values by offset."""
        self.acked_without_offset: set[bytes] = set()
        self.error: BaseException | None = None
        self.stopping = threading.Event()
        self._killed_at = float("inf")
        self._recovered = threading.Event()
        self._recovery_seconds = 0.0
        self._thread = threading.Thread(target=self._guard, daemon=True)
        self._thread.start()

    def killed(self, at: float) -> None:
        """Record the monotonic time at which the leader was killed."""
        self._recovered.clear()
        self._killed_at = at

    def next_ack(self) -> float:
        """Wait for the first ack of a record submitted after the kill, and return the seconds since the kill."""
        if not self._recovered.wait(TIMEOUT_SECONDS):
            raise RuntimeError(f"{self.name}: nothing was acked in {TIMEOUT_SECONDS} s ({self.error!r})")
        return self._recovery_seconds

    def stop(self, flush_seconds: float = TIMEOUT_SECONDS) -> None:
        """Stop producing, and wait for the records in flight."""
        self.flush_seconds = flush_seconds
        self.stopping.set()
        self._thread.join(TIMEOUT_SECONDS)

    def record_ack(self, value: bytes, offset: int | None, submitted_at: float) -> None:
        """Record an acknowledgement. `offset` is None if librdkafka lost the response and inferred success
        from a later one.
        """
        self.ack_times[submitted_at] = time.monotonic()
        if offset is None:
            self.acked_without_offset.add(value)
        else:
            self.acked[offset] = value
        if submitted_at > self._killed_at:
            self._recovery_seconds = time.monotonic() - self._killed_at
            self._killed_at = float("inf")
            self._recovered.set()

    def _guard(self) -> None:
        try:
            self.write()
        except BaseException as error:
            self.error = error
            raise

    def write(self) -> None:
        """Produce records until `stopping` is set."""
        raise NotImplementedError


class Librdkafka(Writer):
    """A producer with librdkafka's defaults, apart from `settings`, that writes to the partitions in turn."""

    name = "confluent"

    def write(self) -> None:
        producer = Producer({"bootstrap.servers": self.bootstrap, **self.settings}, logger=SILENT)

        def delivered(error: KafkaError | None, message: Message) -> None:
            if error is not None:
                raise RuntimeError(f"a record was refused: {error}")
            value, offset = message.value(), message.offset()
            assert isinstance(value, bytes)
            self.record_ack(value, offset, float(value.split()[2]))

        number = 0
        while not self.stopping.is_set():
            submitted_at = time.monotonic()
            value = f"confluent {number} {submitted_at!r}".encode()
            try:
                producer.produce(
                    self.topic,
                    value,
                    partition=self.partitions[number % len(self.partitions)],
                    on_delivery=delivered,
                )
                self.ack_times[submitted_at] = math.inf
                number += 1
            except BufferError:
                pass
            producer.poll(self.interval)
            time.sleep(max(submitted_at + self.interval - time.monotonic(), 0))
        producer.flush(self.flush_seconds)


class Raw(Writer):
    """Sends one request at a time to the first partition, and follows its leader without waiting for a timeout."""

    name = "raw"

    def write(self) -> None:
        number = 0
        leader: RawKafka | None = None
        while not self.stopping.is_set():
            number += 1
            submitted_at = time.monotonic()
            self.ack_times[submitted_at] = math.inf
            value = f"raw {number} {submitted_at:.6f}".encode()
            while not self.stopping.is_set():
                try:
                    leader = leader or self._leader()
                    if leader is not None and (offset := self._produce(leader, value)) is not None:
                        self.record_ack(value, offset, submitted_at)
                        break
                except OSError, Closed:
                    pass
                if leader is not None:
                    leader.close()
                    leader = None
                time.sleep(0.01)
            time.sleep(self.interval)

    def _leader(self) -> RawKafka | None:
        """Connect to the leader named by the first broker that knows one; return None if none does."""
        for bootstrap in self.bootstrap.split(","):
            with RawKafka(bootstrap, seconds=1) as connection:
                try:
                    metadata = connection.ask(
                        ApiKey.METADATA, METADATA_VERSION, {"topics": [{"name": self.topic}]}
                    )
                except OSError, Closed:
                    continue
                addresses = {each.node_id: f"{each.host}:{each.port}" for each in metadata.brokers}
                by_index = {each.partition_index: each for each in metadata.topics[0].partitions}
                partition = by_index.get(self.partitions[0])
                if (
                    partition is not None
                    and partition.error_code == NONE
                    and partition.leader_id in addresses
                ):
                    return RawKafka(addresses[partition.leader_id], seconds=LEADER_CHECK_SECONDS)
        return None

    def _produce(self, leader: RawKafka, value: bytes) -> int | None:
        """Produce one record and return its offset, or None if it was rejected or the leader changed."""
        batch = bytes(build_batch([(None, value)], timestamp_ms=time.time_ns() // 1_000_000))
        data = [{"name": self.topic, "partition_data": [{"index": self.partitions[0], "records": batch}]}]
        leader.send(
            frame(ApiKey.PRODUCE, PRODUCE_VERSION, {"acks": -1, "timeout_ms": 30_000, "topic_data": data})
        )
        while not select.select([leader.connect()], [], [], LEADER_CHECK_SECONDS)[0]:
            if self.stopping.is_set() or (self._leader() or leader).address != leader.address:
                return None
        response = cold.decode_response(
            ApiKey.PRODUCE, PRODUCE_VERSION, leader.receive(), RESPONSE_HEADER_BYTES
        )
        partition = response.responses[0].partition_responses[0]
        return int(partition.base_offset) if partition.error_code == NONE else None
