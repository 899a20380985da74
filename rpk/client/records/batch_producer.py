"""A producer of already encoded record batches. It sends one batch per partition at a time, through a
`KafkaClient`.

With acks=all the batches carry a producer id and sequence numbers, so that retries are idempotent.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from rpk.client.deadline import Deadline
from rpk.client.kafka import request_limit
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.leaders import call_leaders
from rpk.client.kafka.model import TopicPartition
from rpk.out.errors import RpkError

PRODUCE_VERSION_MAX = 9
_NO_PRODUCER = (-1, -1)
_SEQUENCES = 1 << 31
_LIMIT_REQUEST_S = 1.0


class ProducerFields(NamedTuple):
    """The producer fields of a batch header; all -1 without idempotence."""

    producer_id: int
    epoch: int
    sequence: int


class Batch(NamedTuple):
    """An encoded batch and its record count."""

    data: bytes
    records: int


class Appended(NamedTuple):
    """The offset of a batch's first record, and its log append time or -1."""

    offset: int
    append_time_ms: int


class BatchProducer:
    """Sends encoded batches. Call `begin`, build batches with `producer_fields`, and `send` them. `acks` is -1 or 1."""

    def __init__(self, *, acks: int, timeout_ms: int) -> None:
        self._acks = acks
        self._timeout_ms = timeout_ms
        self._producer = _NO_PRODUCER
        self._sequences: dict[TopicPartition, int] = {}
        self.throttle_ms = 0
        """The longest delay that a quota has imposed; the caller may reset it."""

    def begin(self, client: KafkaClient) -> None:
        """Request a producer id, if one is needed and missing. Raises RpkError."""
        if self._acks != -1 or self._producer != _NO_PRODUCER:
            return

        def attempt() -> tuple[int, int]:
            response = client.bootstrap().call(
                "InitProducerId",
                4,
                transactional_id=None,
                transaction_timeout_ms=60_000,
                producer_id=-1,
                producer_epoch=-1,
            )
            if response.error_code:
                raise broker_error(
                    response.error_code,
                    "cannot get a producer id",
                    required_acls=client.required_acls(cluster=("idempotent_write", "")),
                )
            return response.producer_id, response.producer_epoch

        self._producer = client.retry(attempt, "getting a producer id")
        self._sequences.clear()

    def producer_fields(self, key: TopicPartition) -> ProducerFields:
        """Return the producer fields for the partition's next batch."""
        return ProducerFields(
            *self._producer, -1 if self._producer == _NO_PRODUCER else self._sequences.get(key, 0)
        )

    def send(
        self, client: KafkaClient, batches: Mapping[TopicPartition, Batch]
    ) -> dict[TopicPartition, Appended | RpkError]:
        """Produce the batches and wait for their acknowledgements."""
        results = call_leaders(
            client, batches, lambda leader, keys: self._produce_to(client, leader, keys, batches), "producing"
        )
        for key, batch in batches.items():
            if isinstance(results[key], RpkError):
                # The batch may have been written, so its sequence numbers cannot be reused. Start over with a
                # new producer id.
                self._producer = _NO_PRODUCER
            else:
                self._sequences[key] = (self._sequences.get(key, 0) + batch.records) % _SEQUENCES
        return results

    def _produce_to(
        self,
        client: KafkaClient,
        leader: int,
        keys: Sequence[TopicPartition],
        batches: Mapping[TopicPartition, Batch],
    ) -> dict[TopicPartition, Appended | RpkError]:
        topics: dict[str, list[dict[str, object]]] = {}
        for key in keys:
            topics.setdefault(key[0], []).append({"index": key[1], "records": batches[key].data})
        try:
            response = client.node(leader).call(
                "Produce",
                PRODUCE_VERSION_MAX,
                lowest=3,
                transactional_id=None,
                acks=self._acks,
                timeout_ms=self._timeout_ms,
                topic_data=[{"name": name, "partition_data": items} for name, items in topics.items()],
            )
        except RpkError as error:
            if error.name == "CONNECTION_CLOSED":
                _name_request_limit(error, client, leader, sum(len(batches[key].data) for key in keys))
            raise
        self.throttle_ms = max(self.throttle_ms, response.throttle_time_ms or 0)
        appended: dict[TopicPartition, Appended | RpkError] = {}
        for topic in response.responses:
            for each in topic.partition_responses:
                appended[topic.name, each.index] = (
                    broker_error(
                        each.error_code,
                        f"cannot produce to {topic.name}/{each.index}",
                        each.error_message,
                        required_acls=client.required_acls(topic=("write", topic.name)),
                    )
                    if each.error_code
                    else Appended(each.base_offset, each.log_append_time_ms)
                )
        return appended


def _name_request_limit(error: RpkError, client: KafkaClient, leader: int, size_bytes: int) -> None:
    """Give a lost connection's error its cause, if the request was above the broker's limit."""
    # One attempt, so that a broker that is down does not delay the search for the next leader.
    with KafkaClient(client.settings, Deadline(_LIMIT_REQUEST_S, retry_s=0.0), debug=client.debug) as probe:
        limit = request_limit.request_limit(probe, leader)
    if limit is not None and size_bytes > limit:
        error.cause, error.hint = request_limit.describe_excess(size_bytes, leader, limit), request_limit.HINT
        error.commands = (request_limit.COMMAND,)
