"""The topics of Metadata responses in encoded form, which all responses of one metadata epoch share."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from engine.kafka.cluster_view import alive_nodes, brokers_of, partition_entries
from engine.kafka.conditions.topics import topic_exists
from engine.wire.error_codes import ErrorCode
from engine.wire.metadata import MetadataEncoder

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.controller.tables.topics import TopicMetadata
    from engine.kafka.context import Services

PARTITIONS_PER_PAGE = 100
"""The number of a topic's partitions that are encoded without interruption."""


class View(NamedTuple):
    """Everything apart from the metadata epoch on which the encoding of a topic depends."""

    version: int
    reachable: frozenset[int]
    """The brokers that have an address on the client's listener."""
    alive: frozenset[int]

    @classmethod
    def of(cls, services: Services, version: int, listener: str) -> View:
        """Return the current view of a client on `listener`."""
        reachable = frozenset(broker.node_id for broker in brokers_of(services, listener))
        return cls(version, reachable, alive_nodes(services.controller))


class EncodedTopic:
    """A topic's entry up to its authorized operations. It is complete once `partitions_left` is 0."""

    __slots__ = ("partitions_left", "parts", "topic")

    def __init__(self, topic: TopicMetadata, start: bytes) -> None:
        self.topic = topic
        self.parts = [start]
        self.partitions_left = len(topic.partitions)


class EncodedTopics:
    """The topics of one view, each encoded when it is first requested. Holds nothing that depends on permissions.

    Only a response that starts in the epoch in which this object was created may use it.
    """

    def __init__(self, controller: Controller, view: View) -> None:
        self.encoder = MetadataEncoder(view.version)
        self._controller = controller
        self._view = view
        self._by_name: dict[str, EncodedTopic] = {}

    def get(self, topic: TopicMetadata) -> EncodedTopic:
        """Return the topic's entry, which may be incomplete."""
        encoded = self._by_name.get(topic.name)
        if encoded is None or encoded.topic is not topic:  # a topic can change while a response is built
            topic_exists(topic.name)
            start = self.encoder.topic_start(
                ErrorCode.NONE,
                topic.name,
                topic.topic_id,
                is_internal=topic.internal,
                partition_count=len(topic.partitions),
            )
            encoded = self._by_name[topic.name] = EncodedTopic(topic, start)
        return encoded

    def complete(self, encoded: EncodedTopic) -> Iterator[int]:
        """Encode the remaining partitions in pages, yielding the size of each. Several callers may alternate."""
        topic, view = encoded.topic, self._view
        while encoded.partitions_left:
            first = len(topic.partitions) - encoded.partitions_left
            page = topic.partitions[first : first + PARTITIONS_PER_PAGE]
            entries = partition_entries(self._controller, topic, view.reachable, page, view.alive)
            encoded.parts.append(self.encoder.partitions(entries))
            encoded.partitions_left -= len(page)
            yield len(page)
