"""Detection of truncated logs by leader epochs (KIP-320).

A log that loses its end reuses those offsets in a higher epoch. A reader's offset is therefore valid only if
the epoch of the record before it has not ended earlier.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error
from rpk.out.errors import RpkError, result_or_raise

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition

NO_EPOCH = -1


class Position(NamedTuple):
    """The next offset to read, and a leader epoch that reached it."""

    offset: int
    epoch: int = NO_EPOCH

    @classmethod
    def of(cls, offset: int, epoch: int | None) -> Position:
        """Convert librdkafka's pair, in which an unknown epoch is None."""
        return cls(offset, NO_EPOCH if epoch is None else epoch)


class EpochHistory:
    """The epochs of one partition's delivered offsets, which are committed in order, but later."""

    def __init__(self) -> None:
        self._changes: list[Position] = []

    def note(self, position: Position) -> None:
        if not self._changes or self._changes[-1].epoch != position.epoch:
            self._changes.append(position)

    def epoch_at(self, offset: int) -> int:
        """Return the epoch of a noted offset, and forget those before it."""
        changes = self._changes
        while len(changes) > 1 and changes[1].offset <= offset:
            del changes[0]
        return changes[0].epoch if changes and changes[0].offset <= offset else NO_EPOCH


def find_truncations(
    client: KafkaClient, positions: Mapping[TopicPartition, Position]
) -> dict[TopicPartition, range]:
    """Return the offsets that each log has lost before its position, if any. Raises RpkError."""
    from rpk.client.kafka.leaders import call_leaders

    def send(leader: int, keys: Sequence[TopicPartition]) -> dict[TopicPartition, int | RpkError]:
        connection = client.node(leader)
        if not connection.supports("OffsetForLeaderEpoch", 2):
            return dict.fromkeys(keys, -1)
        topics: dict[str, list[dict[str, int]]] = {}
        for key in keys:
            topics.setdefault(key[0], []).append(
                {"partition": key[1], "current_leader_epoch": NO_EPOCH, "leader_epoch": positions[key].epoch}
            )
        response = connection.call(
            "OffsetForLeaderEpoch",
            4,
            lowest=2,
            topics=[{"topic": name, "partitions": items} for name, items in topics.items()],
        )
        return {
            (topic.topic, item.partition): broker_error(
                item.error_code, f"cannot check {topic.topic}/{item.partition} for a truncation"
            )
            if item.error_code
            else item.end_offset
            for topic in response.topics
            for item in topic.partitions
        }

    ends = call_leaders(client, positions, send, "checking leader epochs")
    lost = {key: range(result_or_raise(end), positions[key].offset) for key, end in ends.items()}
    return {key: offsets for key, offsets in lost.items() if offsets and offsets.start >= 0}


def truncation_text(key: TopicPartition, lost: range) -> str:
    """Describe a truncation for a warning or an error."""
    return f"{key[0]}/{key[1]} was truncated, and lost the records at offsets {lost[0]} to {lost[-1]}"
