"""Transaction requests to transaction coordinators and partition leaders."""

from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.leaders import call_coordinators, call_leaders, find_coordinator, find_leaders
from rpk.client.kafka.model import TopicPartition
from rpk.out.errors import NotFound, RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.protocol import Message

_STATE_TOPIC = "__transaction_state"
_KIND = "transactional-id"
_FENCE_TIMEOUT_MS = 1
"""The transaction timeout sent when fencing a producer. No transaction is ever started with it."""


class ListedTransaction(NamedTuple):
    """One transactional id, with the broker that coordinates it."""

    coordinator: int
    transactional_id: str
    producer_id: int
    state: str


class Transaction(NamedTuple):
    """The state of a transactional id. If `error` is set, the rest may be empty. `started_ms` is -1 before
    the first transaction.
    """

    transactional_id: str
    coordinator: int
    producer_id: int = -1
    producer_epoch: int = -1
    state: str = ""
    started_ms: int = -1
    timeout_ms: int = -1
    partitions: tuple[TopicPartition, ...] = ()
    error: RpkError | None = None


class PartitionProducer(NamedTuple):
    """A producer's state in a partition. `transaction_start` is -1 without an open transaction."""

    leader: int
    producer_id: int
    producer_epoch: int
    last_sequence: int
    last_timestamp_ms: int
    coordinator_epoch: int
    transaction_start: int


class Transactions:
    """The transaction requests of a `KafkaClient`."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client

    def find(
        self, *, producer_ids: Collection[int] = (), states: Collection[str] = ()
    ) -> tuple[list[Transaction], dict[int, RpkError]]:
        """Describe the transactions of these producers in these states (default: all), with two requests per
        broker. The errors are those of `list`.
        """

        def send(node: int) -> list[Transaction]:
            if not (ids := [each.transactional_id for each in self._list_on(node, producer_ids, states)]):
                return []
            found = []
            response = self._client.node(node).call("DescribeTransactions", 0, transactional_ids=ids)
            for entry in response.transaction_states:
                with suppress(NotFound):  # it has expired since it was listed
                    found.append(self._transaction(node, entry))
            return found

        return self._from_coordinators(send)

    def _from_coordinators[V](
        self, send: Callable[[int], Sequence[V]]
    ) -> tuple[list[V], dict[int, RpkError]]:
        results = call_coordinators(self._client, _STATE_TOPIC, send, "listing transactions")
        errors = {node: result for node, result in results.items() if isinstance(result, RpkError)}
        return [each for one in results.values() if not isinstance(one, RpkError) for each in one], errors

    def _list_on(
        self, node: int, producer_ids: Collection[int] = (), states: Collection[str] = ()
    ) -> list[ListedTransaction]:
        response = self._client.node(node).call(
            "ListTransactions", 0, state_filters=[*states], producer_id_filters=[*producer_ids]
        )
        if response.error_code:
            raise broker_error(response.error_code, f"cannot list the transactions of broker {node}")
        return [
            ListedTransaction(node, each.transactional_id, each.producer_id, each.transaction_state)
            for each in response.transaction_states
        ]

    def list(self) -> tuple[list[ListedTransaction], dict[int, RpkError]]:
        """Return the transactions of all brokers, sorted by transactional id, and the error of each broker
        that failed or, under NO_COORDINATOR, of a missing coordinator.
        """
        listed, errors = self._from_coordinators(self._list_on)
        return sorted(listed, key=lambda entry: entry.transactional_id), errors

    def describe(self, transactional_ids: Iterable[str]) -> Sequence[Transaction]:
        """Describe each transactional id, in order. Raises RpkError if the cluster is unreachable."""
        self._client.brokers()
        results = []
        for transactional_id in transactional_ids:
            try:
                results.append(self._describe(transactional_id))
            except RpkError as error:
                results.append(Transaction(transactional_id=transactional_id, coordinator=-1, error=error))
        return results

    def _describe(self, transactional_id: str) -> Transaction:
        def attempt() -> Transaction:
            node = find_coordinator(self._client, _KIND, transactional_id)
            response = self._client.silent_brokers.call(
                node,
                lambda at: self._client.node(at).call(
                    "DescribeTransactions", 0, transactional_ids=[transactional_id]
                ),
            )
            return self._transaction(node, response.transaction_states[0])

        return self._client.retry(attempt, f"describing the transaction of {transactional_id}")

    def _transaction(self, node: int, entry: Message) -> Transaction:
        transactional_id = entry.transactional_id
        if entry.error_code:
            raise broker_error(
                entry.error_code,
                f"cannot describe the transaction of {transactional_id}",
                required_acls=self._client.required_acls(**{_KIND: ("describe", transactional_id)}),
            )
        return Transaction(
            transactional_id=transactional_id,
            coordinator=node,
            producer_id=entry.producer_id,
            producer_epoch=entry.producer_epoch,
            state=entry.transaction_state,
            started_ms=entry.transaction_start_time_ms,
            timeout_ms=entry.transaction_timeout_ms,
            partitions=tuple((topic.topic, index) for topic in entry.topics for index in topic.partitions),
        )

    def fence(self, transactional_id: str) -> None:
        """Abort the id's open transaction, if any, and fence its producer. Raises RpkError."""

        def attempt() -> None:
            node = find_coordinator(self._client, _KIND, transactional_id)
            response = self._client.node(node).call(
                "InitProducerId",
                4,
                transactional_id=transactional_id,
                transaction_timeout_ms=_FENCE_TIMEOUT_MS,
                producer_id=-1,
                producer_epoch=-1,
            )
            if response.error_code:  # CONCURRENT_TRANSACTIONS while it is being aborted
                raise broker_error(
                    response.error_code,
                    f"cannot abort the transaction of {transactional_id}",
                    required_acls=self._client.required_acls(**{_KIND: ("write", transactional_id)}),
                )

        self._client.retry(attempt, f"aborting the transaction of {transactional_id}")

    def abort_in(self, partition: TopicPartition, producer: PartitionProducer) -> None:
        """Abort a hanging transaction by having the partition's leader write an abort marker. Raises RpkError."""
        topic, index = partition

        def attempt() -> None:
            (leader,) = find_leaders(self._client, [partition]).grouped or (producer.leader,)
            response = self._client.node(leader).call(
                "WriteTxnMarkers",
                1,
                lowest=1,
                markers=[
                    {
                        "producer_id": producer.producer_id,
                        "producer_epoch": producer.producer_epoch,
                        "transaction_result": False,
                        "topics": [{"name": topic, "partition_indexes": [index]}],
                        # An epoch below the last marker's is rejected. Without a marker, any epoch is accepted.
                        "coordinator_epoch": max(producer.coordinator_epoch, 0),
                    }
                ],
            )
            code = response.markers[0].topics[0].partitions[0].error_code
            if code:
                raise broker_error(
                    code,
                    f"cannot abort the transaction of producer {producer.producer_id} in {topic}/{index}",
                    required_acls=self._client.required_acls(cluster=("alter", "")),
                )

        self._client.retry(attempt, f"aborting a transaction in {topic}/{index}")

    def producers(
        self, partitions: Iterable[TopicPartition]
    ) -> Mapping[TopicPartition, Sequence[PartitionProducer] | RpkError]:
        """Return the active producers of each partition, or its error."""

        def send(
            leader: int, led: Sequence[TopicPartition]
        ) -> dict[TopicPartition, Sequence[PartitionProducer] | RpkError]:
            topics: dict[str, list[int]] = {}
            for topic, index in led:
                topics.setdefault(topic, []).append(index)
            response = self._client.node(leader).call(
                "DescribeProducers",
                0,
                topics=[{"name": name, "partition_indexes": indexes} for name, indexes in topics.items()],
            )
            return {
                (topic.name, entry.partition_index): broker_error(
                    entry.error_code,
                    f"cannot describe the producers of {topic.name}/{entry.partition_index}",
                    entry.error_message,
                    required_acls=self._client.required_acls(topic=("read", topic.name)),
                )
                if entry.error_code
                else [
                    PartitionProducer(
                        leader=leader,
                        producer_id=producer.producer_id,
                        producer_epoch=producer.producer_epoch,
                        last_sequence=producer.last_sequence,
                        last_timestamp_ms=producer.last_timestamp,
                        coordinator_epoch=producer.coordinator_epoch,
                        transaction_start=producer.current_txn_start_offset,
                    )
                    for producer in entry.active_producers
                ]
                for topic in response.topics
                for entry in topic.partitions
            }

        return call_leaders(self._client, partitions, send, "describing producers", partial=True)
