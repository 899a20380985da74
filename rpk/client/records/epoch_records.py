"""A producer for records with timestamp 0 (the Unix epoch), which librdkafka would replace with the current
time.

The records are sent in separate uncompressed batches through a `KafkaClient`, idempotently with acks=all.
Each call waits for its acknowledgements.
"""

import random
from collections.abc import Sequence
from typing import TYPE_CHECKING

from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.model import TopicPartition
from rpk.client.records import codes
from rpk.client.records.batch_producer import Batch, BatchProducer
from rpk.client.records.batch_view import RecordFields
from rpk.client.records.compression import NONE
from rpk.client.records.partitioners import PARTITIONERS, Partitioner
from rpk.client.records.raw_records import build_batch, encode_payload
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from rpk.client.records.producer import OutgoingRecord
    from rpk.config.run import Run

BATCH_BYTES_MAX = 1 << 30
"""Effectively unlimited: callers send little at a time, and the broker rejects oversized batches."""


class SentRecord(RecordFields):
    """A delivery report with the interface of librdkafka's messages."""

    __slots__ = ("_append_time_ms", "_error")

    def __init__(
        self,
        topic: str,
        record: OutgoingRecord,
        error: object | None,
        *,
        partition: int = -1,
        offset: int = -1,
        append_time_ms: int = -1,
    ) -> None:
        self._topic = topic
        self._key, self._value, self._headers = record.get("key"), record.get("value"), record.get("headers")
        self._error = error
        self._partition = partition
        self._offset = offset
        self._append_time_ms = append_time_ms

    def error(self) -> object | None:
        """Return librdkafka's `KafkaError`, or None if the record was acknowledged."""
        return self._error

    def timestamp(self) -> tuple[int, int]:
        """Return the timestamp type (1: create time, 2: log append time) and the timestamp in milliseconds."""
        return (1, 0) if self._append_time_ms < 0 else (2, self._append_time_ms)

    def leader_epoch(self) -> int:
        """Return -1: acknowledgements do not include the leader epoch."""
        return -1


class EpochProducer:
    """Produces records with timestamp 0. `acks` and `timeout_ms` are as in `ProducerOptions`, but acks=0 is
    treated as 1.
    """

    def __init__(
        self, run: Run, *, acks: int, timeout_ms: int, partitioner: Partitioner = PARTITIONERS["java"]
    ) -> None:
        self._partitioner = partitioner
        self._run = run
        self._timeout_ms = timeout_ms
        self._producer = BatchProducer(acks=acks or 1, timeout_ms=timeout_ms)

    def send(self, records: Sequence[tuple[str, OutgoingRecord]]) -> list[SentRecord]:
        """Produce (topic, record) pairs in order, and return their delivery reports, grouped by partition."""
        with connect(self._run, timeout_s=self._timeout_ms / 1000) as client:
            try:
                partitioned = self._by_partition(client, records)
                self._producer.begin(client)
            except RpkError as error:
                return [SentRecord(topic, record, _library_error(error)) for topic, record in records]
            batches = {key: self._batch(key, group) for key, group in partitioned.items()}
            results = self._producer.send(client, batches)
        sent: list[SentRecord] = []
        for key, group in partitioned.items():
            result = results[key]
            if isinstance(result, RpkError):
                failure = _library_error(result)
                sent += [SentRecord(key[0], record, failure, partition=key[1]) for record in group]
                continue
            base, append_time_ms = result
            sent += [
                SentRecord(
                    key[0],
                    record,
                    None,
                    partition=key[1],
                    offset=base + at if base >= 0 else -1,
                    append_time_ms=append_time_ms,
                )
                for at, record in enumerate(group)
            ]
        return sent

    def _by_partition(
        self, client: KafkaClient, records: Sequence[tuple[str, OutgoingRecord]]
    ) -> dict[TopicPartition, list[OutgoingRecord]]:
        """Group the records by partition."""
        topics = client.named_topics(list(dict.fromkeys(topic for topic, _ in records)))
        counts = {topic.name: len(topic.partitions) for topic in topics}
        sticky = {name: random.randrange(count) for name, count in counts.items()}
        partitioned: dict[TopicPartition, list[OutgoingRecord]] = {}
        for topic, record in records:
            partition, key = record.get("partition", -1), record.get("key")
            if partition < 0:
                hashed = None if key is None else self._partitioner.hash(key)
                partition = sticky[topic] if hashed is None else hashed % counts[topic]
            partitioned.setdefault((topic, partition), []).append(record)
        return partitioned

    def _batch(self, key: TopicPartition, records: Sequence[OutgoingRecord]) -> Batch:
        raw = [
            (0, 0, encode_payload(each.get("key"), each.get("value"), each.get("headers") or ()))
            for each in records
        ]
        return Batch(build_batch(raw, self._producer.producer_fields(key), NONE, BATCH_BYTES_MAX), len(raw))


def _library_error(error: RpkError) -> object:
    """Convert an RpkError to librdkafka's `KafkaError`."""
    from confluent_kafka.cimpl import KafkaError

    code = codes.MESSAGE_TIMED_OUT if error.code is None else error.code
    return KafkaError(code, error.message)
