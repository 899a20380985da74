"""A topic that the console writes to: what it accepts, and the delivery of records."""

from collections.abc import Sequence
from dataclasses import dataclass

from engine.model.schema_tag import split_tag
from engine.model.topic_config import SCHEMA_CHECKS
from rpk.client.kafka import client as kafka
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.model import Topic
from rpk.client.records.librdkafka import library_error
from rpk.client.records.producer import (
    RECORD_BYTES_MAX,
    OutgoingRecord,
    ProducerOptions,
    RecordProducer,
    check_record,
    record_bytes,
)
from rpk.client.records.source import Record
from rpk.config.run import Run
from rpk.out.errors import OperationFailed
from rpk.topic.produce_limits import BATCH_HEADER_BYTES, TopicLimits

DELIVERY_MS = 20_000
FRAME_BYTES = 200
"""Upper bound on the overhead of a record in its batch."""
_BATCH_BYTES_MIN = 1000
"""The lowest message.max.bytes that librdkafka accepts."""
_BY_TOPIC = "TopicNameStrategy"
_OPTIONS = ProducerOptions(delivery_timeout_ms=DELIVERY_MS)


@dataclass(frozen=True, slots=True)
class Destination:
    """A topic that the user may write to. `limits` is empty if the user may not describe its configs."""

    name: str
    partitions: int
    limits: TopicLimits

    @classmethod
    def describe(cls, client: KafkaClient, topic: Topic) -> Destination:
        """Read a topic's limits. Raises RpkError if it accepts no records from this user."""
        limits = TopicLimits.describe(client, topic.name, _OPTIONS.compression)
        if refusal := limits.refusal(client):
            raise refusal
        return cls(topic.name, len(topic.partitions), limits)

    @property
    def warnings(self) -> list[str]:
        """What a plan could not check."""
        unchecked = f"The limits of {self.name} were not checked: you may not describe its configs."
        return [unchecked] if self.limits.unchecked else []

    def enforces_subject(self, side: str) -> bool:
        """Whether brokers accept only the schemas of the subject TOPIC-key or TOPIC-value for that side."""
        configs = self.limits.configs
        return any(
            configs.get(enabled) == "true" and configs.get(strategy, _BY_TOPIC).endswith(_BY_TOPIC)
            for enabled, strategy in SCHEMA_CHECKS[side]
        )

    def check(self, record: OutgoingRecord) -> None:
        """Raise RpkError if the producer or the topic would reject the record."""
        check_record(record, _OPTIONS)
        if violation := self.limits.violation(record, record_bytes(record)):
            if violation.name == "INVALID_RECORD":
                violation.hint = "give the record a key"  # the original hint names command-line flags
            raise violation
        for side, checks in SCHEMA_CHECKS.items():
            enabled = next((key for key, _ in checks if self.limits.configs.get(key) == "true"), None)
            if enabled and record[side] is not None and not split_tag(record[side], record["headers"], side):
                raise OperationFailed(
                    f"cannot produce to topic {self.name}",
                    cause=f"the {side} has no schema ID, which the topic's {enabled}=true requires",
                    hint="use the format JSON with schema",
                    name="INVALID_RECORD",
                )


def send(run: Run, records: Sequence[tuple[Destination, OutgoingRecord]]) -> list[Record]:
    """Produce the records and return their acknowledgements. Raises RpkError that says how many were written."""
    destinations = {destination.name: destination for destination, _ in records}
    with kafka.connect(run) as client:
        # A broker that creates topics automatically would bring back one that was deleted since the plan.
        client.named_topics(sorted(destinations))
        # An idempotent producer would report a missing permission as CLUSTER_AUTHORIZATION_FAILED.
        for each in destinations.values():
            if refusal := each.limits.refusal(client):
                raise refusal
    # This limit also sizes batches, so it is the smallest of the topics' unless a record needs more.
    batch_bytes = min(RECORD_BYTES_MAX, *(each.limits.batch_bytes_max for each in destinations.values()))
    largest = max(record_bytes(record) for _, record in records)
    limit = max(_BATCH_BYTES_MIN, batch_bytes - BATCH_HEADER_BYTES, largest + FRAME_BYTES)
    producer = RecordProducer(run, _OPTIONS._replace(max_message_bytes=limit))
    refusals = [producer.send(destination.name, record) for destination, record in records]
    while producer.in_flight:  # bounded by the delivery timeout
        producer.poll(0.1)
    written = [each for each in producer.acked if each.error() is None]
    errors = [each for each in (*refusals, *(each.error() for each in producer.acked)) if each is not None]
    if errors:
        error = library_error(producer.fatal or errors[0], "the record was not acknowledged")
        if len(records) > 1:
            error.message = f"only {len(written):,} of {len(records):,} records were acknowledged"
        raise error
    return written
