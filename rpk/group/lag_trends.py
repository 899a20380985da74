"""Classifies each partition's lag by its age and trend, for `rpk group why`, `rpk doctor` and the console. Pure."""

from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.model import TopicPartition

SKEW_FACTOR = 3
"""How many times the average writes of the other partitions a skewed partition receives."""


class Trend(Enum):
    """The reason why a partition's backlog does not clear."""

    STOPPED = "its consumer commits nothing"
    STUCK = "its consumer commits only other partitions"
    SKEWED = "it receives most of the records, and more than its consumer reads"
    SLOW = "its consumer reads less than is written"


class Progress(NamedTuple):
    """One partition during a sampling period."""

    member: str
    """Its consumer. Unique to the partition if the consumer is unknown."""
    is_behind: bool
    """Whether old records were still pending at the end."""
    written: int
    read: int


def classify(partitions: Mapping[TopicPartition, Progress]) -> dict[Trend, set[TopicPartition]]:
    """Return the partitions of each trend. Those that are current or catching up have none."""
    by_member: dict[str, list[TopicPartition]] = {}
    for key, each in partitions.items():
        by_member.setdefault(each.member, []).append(key)
    trends: dict[Trend, set[TopicPartition]] = {trend: set() for trend in Trend}
    for keys in by_member.values():
        if trend := _member_trend([partitions[key] for key in keys]):
            trends[trend].update(key for key in keys if partitions[key].is_behind)
    if len(trends[Trend.SLOW]) == 1:
        (slow,) = trends[Trend.SLOW]
        others = [each.written for key, each in partitions.items() if key[0] == slow[0] and key != slow]
        if others and partitions[slow].written * len(others) >= SKEW_FACTOR * sum(others):
            trends[Trend.SKEWED].add(trends[Trend.SLOW].pop())
    return trends


def _member_trend(assigned: Sequence[Progress]) -> Trend | None:
    # A consumer works through one partition's fetched records at a time, so its backlogs are judged together.
    behind = [each for each in assigned if each.is_behind]
    if not (read := sum(each.read for each in behind)):
        return Trend.STUCK if any(each.read for each in assigned) else Trend.STOPPED
    return Trend.SLOW if sum(each.written for each in behind) > read else None
