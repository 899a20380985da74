"""The search for transactions that are open in partitions, and for the coordinators' view of them."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition
    from rpk.client.kafka.transactions import PartitionProducer, Transaction


class OpenTransaction(NamedTuple):
    """A transaction that is open in one partition."""

    key: TopicPartition
    producer: PartitionProducer
    owner: Transaction | None
    """The transactional id that currently has the producer id, if this user may describe it."""

    @property
    def is_tracked(self) -> bool:
        """Whether a coordinator will end it. Otherwise it hangs, unless the search was incomplete."""
        return self.owner is not None and self.key in self.owner.partitions

    def idle_s(self, now_s: float) -> float:
        """Return the time since its last record's timestamp."""
        return max(0.0, now_s - self.producer.last_timestamp_ms / 1000)


class Search(NamedTuple):
    """The open transactions by partition and first offset, and the errors that make the search incomplete."""

    transactions: list[OpenTransaction]
    partition_errors: dict[TopicPartition, RpkError]
    coordinator_errors: dict[int, RpkError]

    @property
    def blocking(self) -> dict[TopicPartition, OpenTransaction]:
        """The oldest transaction of each partition, which holds back its last stable offset."""
        return {each.key: each for each in reversed(self.transactions)}


def find_open(client: KafkaClient, keys: Iterable[TopicPartition], before_ms: int | None = None) -> Search:
    """Find the transactions that stay open during the search. before_ms: only those without a later record."""
    errors: dict[TopicPartition, RpkError] = {}

    def open_in(
        partitions: Iterable[TopicPartition],
    ) -> dict[tuple[TopicPartition, int], PartitionProducer]:
        found = {}
        for key, producers in client.transactions.producers(partitions).items():
            if isinstance(producers, RpkError):
                errors[key] = producers
                continue
            for each in producers:
                if each.transaction_start >= 0 and (before_ms is None or each.last_timestamp_ms < before_ms):
                    found[key, each.transaction_start] = each
        return found

    if not (first := open_in(keys)):
        return Search([], errors, {})
    described, coordinator_errors = client.transactions.find(
        producer_ids={each.producer_id for each in first.values()}
    )
    owners = {each.producer_id: each for each in described}
    # A transaction that ended before its coordinator was queried would look as if it were hanging.
    lasting = [
        OpenTransaction(key, each, owners.get(each.producer_id))
        for (key, start), each in sorted(open_in({key for key, _ in first}).items())
        if (key, start) in first
    ]
    return Search(lasting, errors, coordinator_errors)
