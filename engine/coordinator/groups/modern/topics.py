"""The topic metadata that server-side assignment needs."""

import hashlib
from collections.abc import Collection, Iterable, Sequence
from typing import Protocol
from uuid import UUID

from msgspec import Struct

from engine.coordinator.groups.modern.partitions import IdPartition, Partitions
from engine.model.ids import TopicPartition


class KnownTopic(Struct, frozen=True):
    """A topic that exists."""

    name: str
    topic_id: UUID
    partitions: int


class Topics(Protocol):
    """A non-blocking view of the cluster's topics."""

    @property
    def version(self) -> int:
        """A broker-local number that changes whenever the topics change."""
        ...

    def names(self) -> Collection[str]:
        """Return the names of all topics, including internal ones, which regexes match as in Apache Kafka."""
        ...

    def find(self, name: str) -> KnownTopic | None:
        """Return the topic with this name, if it exists."""
        ...

    def is_known(self, topic_id: UUID) -> bool:
        """Return whether a topic with this id exists."""
        ...

    def count_initial_partitions(self, topic_id: UUID) -> int:
        """Return the number of partitions with which the topic was created, or 0 if it does not exist."""
        ...


class NoTopics:
    """A `Topics` implementation without any topics."""

    version = 0

    def names(self) -> Collection[str]:
        return ()

    def find(self, _name: str) -> KnownTopic | None:
        return None

    def is_known(self, _topic_id: UUID) -> bool:
        return False

    def count_initial_partitions(self, _topic_id: UUID) -> int:
        return 0


def existing_topics(topics: Topics, names: Iterable[str]) -> list[KnownTopic]:
    """Return the named topics that exist, sorted by name."""
    lookups = (topics.find(name) for name in sorted(names))
    return [topic for topic in lookups if topic is not None]


def to_id_partitions(partitions: Collection[TopicPartition], topics: Topics) -> Partitions:
    """Convert partitions from topic names to topic ids, omitting topics that do not exist."""
    lookups = {name: topics.find(name) for name in {partition.topic for partition in partitions}}
    return frozenset(
        IdPartition(topic.topic_id, number)
        for name, number in partitions
        if (topic := lookups[name]) is not None
    )


def metadata_hash_of(topics: Sequence[KnownTopic]) -> int:
    """Return an int64 hash that changes when a topic is created, deleted or given more partitions."""
    text = "".join(f"{topic.name} {topic.topic_id} {topic.partitions}\n" for topic in topics).encode()
    try:
        digest = hashlib.blake2b(text, digest_size=8, usedforsecurity=False).digest()
    except TypeError, ValueError:
        # RHEL's Python in FIPS mode. A stored hash of the other kind only starts one more group epoch.
        digest = hashlib.sha256(text).digest()[:8]
    return int.from_bytes(digest, "big", signed=True) if topics else 0
