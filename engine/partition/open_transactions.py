"""Reports transactions that hold a partition's last stable offset back for long."""

import logging
from collections.abc import Iterable
from typing import TYPE_CHECKING

from engine.base.conditions import Kind
from engine.base.survey import Survey

if TYPE_CHECKING:
    from engine.partition.partition import Partition

BLOCKED_S = 90.0
"""Longer than clients' default transaction timeout of 60 s, after which the coordinator aborts."""

OPEN_TRANSACTION = Kind(
    name="open_transaction",
    area="transactions",
    summary="an open transaction blocks read_committed consumers of topic {subject}",
    fix="find the producer's transactional id with rpk cluster txn list, then run rpk cluster txn abort ID; "
    "if it is not listed, run rpk cluster txn abort --hanging --older-than 1m -t {subject}",
    logger=logging.getLogger("engine.partition"),
    resource="topic",
)


class OpenTransactions:
    """A periodic check of the partitions that a shard leads. Loop thread only."""

    def __init__(self) -> None:
        self._survey = Survey(OPEN_TRANSACTION)

    def check(self, partitions: Iterable[Partition], now_s: float) -> None:
        """Report the topics in which one transaction has been the oldest open one for `BLOCKED_S`."""
        for partition in partitions:
            transactions = partition.producers.transactions
            # Damage can hold the last stable offset too, but no abort ends that.
            if not transactions or not partition.leads or transactions.has_unreadable:
                continue
            producer_id = min(transactions.producers, key=transactions.first_offset)
            first_offset = transactions.first_offset(producer_id)
            open_s = self._survey.unchanged_s(partition.log.log_id, first_offset, now_s)
            blocked = partition.high_watermark - partition.last_stable_offset
            if open_s >= BLOCKED_S and blocked > 0:
                topic, index = partition.topic_partition
                self._survey.report(
                    topic,
                    f"producer id {producer_id} has had a transaction open at offset {first_offset} of partition "
                    f"{index} for at least {open_s:.0f} s; it holds back {blocked} offsets"
                    + (", also from compaction" if partition.config.compacted else ""),
                )
        self._survey.end_pass()
