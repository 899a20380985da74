"""Cluster metadata types. Per-item errors are stored as values.

They are named tuples to keep start-up fast (see `rpk.config.settings`).
"""

from collections.abc import Iterable
from typing import NamedTuple

from rpk.out.errors import RpkError

TopicPartition = tuple[str, int]
"""(topic, partition index)."""

EARLIEST = -2
LATEST = -1
MAX_TIMESTAMP = -3
LATEST_TIERED = -5
READ_REPLICA_EPOCH = 1 << 30
"""The lowest leader epoch of a read replica in the bundled engine."""
SHARE = "share"
"""The protocol type of groups whose members share partitions (KIP-932)."""


class Broker(NamedTuple):
    """A broker as it advertises itself."""

    node_id: int
    host: str
    port: int
    rack: str | None = None

    @property
    def address(self) -> str:
        """The address as `host:port`, with brackets around an IPv6 host."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Partition(NamedTuple):
    """A partition's metadata. `leader` is -1 without a leader; `leader_epoch` is -1 if unknown."""

    index: int  # type: ignore[assignment]  # hides tuple.index, which nobody calls on a partition
    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    in_sync: tuple[int, ...]
    offline: tuple[int, ...]
    error: RpkError | None = None


class Topic(NamedTuple):
    """A topic's metadata. If `error` is set, the rest is empty. `topic_id` is 32 hex digits or empty."""

    name: str
    topic_id: str
    internal: bool
    partitions: tuple[Partition, ...]
    error: RpkError | None = None

    @property
    def replication_factor(self) -> int:
        """The replica count of the first partition, or 0 without partitions."""
        return len(self.partitions[0].replicas) if self.partitions else 0


class Metadata(NamedTuple):
    """Cluster metadata: brokers sorted by id and topics by name. `controller_id` is -1 without a controller."""

    cluster_id: str | None
    controller_id: int
    brokers: tuple[Broker, ...]
    topics: tuple[Topic, ...]

    def topic(self, name: str) -> Topic | None:
        return next((topic for topic in self.topics if topic.name == name), None)


def by_topic(partitions: Iterable[TopicPartition]) -> dict[str, list[int]]:
    """Group partition indexes by topic, as requests list them."""
    grouped: dict[str, list[int]] = {}
    for topic, index in partitions:
        grouped.setdefault(topic, []).append(index)
    return grouped
