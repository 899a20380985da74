"""Identifiers as distinct types. They are plain ints and strings at run time and cost nothing."""

from typing import NamedTuple, NewType
from uuid import UUID, uuid4

NodeId = NewType("NodeId", int)
"""A broker's id, 0 … 2^31-1; -1 means none."""

LeaderEpoch = NewType("LeaderEpoch", int)
"""Raft term and Kafka leader epoch: one number; -1 means unknown."""

ProducerId = NewType("ProducerId", int)
"""An idempotent producer; -1 means none."""

TopicId = NewType("TopicId", UUID)
"""A topic's identity, which a topic recreated under the same name does not share."""

NO_TOPIC_ID = TopicId(UUID(int=0))
NO_NODE = NodeId(-1)
NO_EPOCH = LeaderEpoch(-1)
NO_PRODUCER = ProducerId(-1)
NO_TOPIC_ID = TopicId(UUID(int=0))
_SUBSTITUTE_VERSION = 8
"""The UUID version that RFC 9562 leaves to applications. Ordinary topic IDs have version 4."""


def substitute_topic_id() -> UUID:
    """Return a random ID for an existing topic whose own ID was lost with the cluster's metadata."""
    return UUID(int=uuid4().int & ~(0xF << 76) | _SUBSTITUTE_VERSION << 76)


def is_substitute(topic_id: UUID) -> bool:
    """Return whether the ID came from `substitute_topic_id`, so that state with an unknown ID may belong to its topic."""
    return topic_id.version == _SUBSTITUTE_VERSION


class TopicPartition(NamedTuple):
    """One partition of one topic."""

    topic: str
    partition: int

    def __str__(self) -> str:
        return f"{self.topic}/{self.partition}"
