"""Detection of hanging transactions, which are open in a partition but unknown to any coordinator."""

import time
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.open_transactions import OpenTransaction, find_open
from rpk.cluster.txn.describe_producers import select_partitions
from rpk.cluster.txn.output import incomplete_list_error
from rpk.config.durations import parse_duration
from rpk.config.run import current
from rpk.out.output import ItemResult

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient

OLDER_THAN = "15m"
"""The default of `--older-than`: the brokers' default for the maximum transaction timeout."""


class SearchResult(NamedTuple):
    """The hanging transactions, the partitions that could not be checked, and the number of partitions queried."""

    transactions: list[OpenTransaction]
    failed: list[ItemResult]
    queried: int


def find_hanging(client: KafkaClient, topics: list[str] | None, older_than: str) -> SearchResult:
    """Find hanging transactions in these topics (None: all) whose last record is older than `older_than`.
    Raises RpkError.
    """
    before_ms = int((time.time() - parse_duration(older_than, option_name="--older-than")) * 1000)
    partitions = select_partitions(client, topics, set(), everything=not topics)
    if not partitions:
        current().out.notice(
            f"no partitions were checked: there are no topics that {client.principal} is authorized to describe"
        )
    search = find_open(client, partitions, before_ms)
    if search.coordinator_errors:  # a failed coordinator's transactions would appear to be hanging
        raise incomplete_list_error(search.coordinator_errors, len(client.brokers()))
    failed = [
        ItemResult(f"{topic}/{index}", error) for (topic, index), error in search.partition_errors.items()
    ]
    return SearchResult(
        [each for each in search.transactions if not each.is_tracked], failed, len(partitions)
    )
