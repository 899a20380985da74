"""Detection of truncated logs by leader epochs (KIP-320).

A log that loses its end reuses those offsets in a higher epoch. A reader's offset is therefore valid only if
the epoch of the record before it has not ended earlier.
"""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition
    from rpk.out.errors import RpkError

NO_EPOCH = -1


class Position(NamedTuple):
    """The next offset to read, and a leader epoch that reached it."""

    offset: int
    epoch: int = NO_EPOCH

    @classmethod
    def of(cls, offset: int, epoch: int | None) -> Position:
        """Convert librdkafka's pair, in which an unknown epoch is None."""
        return cls(offset, NO_EPOCH if epoch is None else epoch)


def epoch_ends(
    client: KafkaClient, positions: Mapping[TopicPartition, Position]
) -> dict[TopicPartition, int | RpkError]:
    """Return the offset at which the epoch of each position ends; -1 if its broker cannot tell."""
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

    return call_leaders(client, positions, send, "checking leader epochs")
