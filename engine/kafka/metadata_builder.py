"""Builds the body of a Metadata response from the request and the cluster state, without I/O."""

from collections.abc import Container, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING
from uuid import UUID

from engine.kafka.cluster_view import controller_of, live_brokers
from engine.kafka.permissions import CLUSTER_OPERATIONS, OPERATIONS_NOT_REQUESTED, TOPIC_OPERATIONS
from engine.model.ids import TopicId
from engine.model.topic_name import topic_name_error
from engine.security.acls import Operation, Resource
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.controller.tables.topics import TopicMetadata
    from engine.kafka.context import Services
    from engine.kafka.encoded_topics import EncodedTopics
    from engine.kafka.permissions import Permissions
    from engine.wire.cold import Message

IDS_FROM = 10
"""The first Metadata version that can request topics by id."""
WORK_PER_STEP = 500
"""The number of topics looked up, plus partitions encoded, after which a step ends: about 2 ms."""


def requested_topics(version: int, request: Message) -> list[str | UUID] | None:
    """Return the distinct requested topic names and ids in order, or None for all topics.

    A null list means all topics and an empty list none, except in version 0, where empty means all. An id
    takes precedence over the name, because the Java client sends an empty name with it.
    """
    if request.topics is None or (version == 0 and not request.topics):
        return None
    requested: dict[str | UUID, None] = {}
    for topic in request.topics:
        topic_id = topic.topic_id if version >= IDS_FROM else None
        if topic_id is None and topic.name is not None:
            requested[topic.name] = None
        else:
            requested[topic_id or UUID(int=0)] = None
    return list(requested)


def missing_names(controller: Controller, requested: Iterable[str | UUID]) -> list[str]:
    """Valid names of topics that do not exist: candidates for auto-creation."""
    return [
        name
        for name in requested
        if isinstance(name, str) and name not in controller.topics and topic_name_error(name) is None
    ]


class MetadataBuilder:
    """An incremental builder of one Metadata response.

    `refused` maps topic names to their auto-creation errors. Topics that `permissions` does not allow describing
    get an error if they were requested explicitly, and are omitted otherwise.
    """

    def __init__(
        self,
        services: Services,
        listener: str,
        request: Message,
        requested: list[str | UUID] | None,
        refused: Mapping[str, ErrorCode],
        permissions: Permissions,
        topics: EncodedTopics,
    ) -> None:
        self._services = services
        self._listener = listener
        self._request = request
        self._requested = requested
        self._refused = refused
        self._permissions = permissions
        self._topics = topics
        self._parts: list[bytes] = []
        self._topic_count = 0
        self.unknown_topics: list[str] = []
        """The requested topics that do not exist."""
        self.error_free = True
        """True while no topic has an error. Such a response stays valid for the whole metadata epoch."""

    def steps(self) -> Iterator[bool]:
        """Add the topics, yielding True after each `WORK_PER_STEP`. A small response takes no yield."""
        work = 0
        for cost in self._add_topics():
            work += cost
            if work >= WORK_PER_STEP:
                work = 0
                yield True

    def _denial(self, topic: str) -> ErrorCode:
        """Return the error for a requested topic that the client may not describe."""
        if self._permissions.is_outdated:
            return ErrorCode.LEADER_NOT_AVAILABLE
        self._permissions.require(Operation.DESCRIBE, Resource.TOPIC, topic)  # reports the denial
        return ErrorCode.TOPIC_AUTHORIZATION_FAILED

    def _add_topics(self) -> Iterator[int]:
        """Add the entry of each topic, yielding the amount of work done since the last yield."""
        controller: Controller = self._services.controller
        permissions, topics = self._permissions, self._topics
        for item in list(controller.topics.values()) if self._requested is None else self._requested:
            topic = find_topic(controller, item)
            name = item if isinstance(item, str) else None if topic is None else topic.name
            if name is not None and not permissions.may(Operation.DESCRIBE, Resource.TOPIC, name):
                if isinstance(item, (str, UUID)):
                    self._add_error(item, self._denial(name))
                    self._end_topic(None)
            elif topic is not None:
                encoded = topics.get(topic)
                if encoded.partitions_left:
                    yield from topics.complete(encoded)
                self._parts += encoded.parts
                self._end_topic(name)
            elif isinstance(item, (str, UUID)):
                self._add_error(item, self._missing_error(item))
                self._end_topic(name)  # kafka-python 2 requires the operations of unknown topics too
            yield 1

    def _missing_error(self, item: str | UUID) -> ErrorCode:
        if isinstance(item, UUID):
            return ErrorCode.UNKNOWN_TOPIC_ID
        if topic_name_error(item) is not None:
            return ErrorCode.INVALID_TOPIC_EXCEPTION
        return self._refused.get(item, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

    def _add_error(self, item: str | UUID, code: ErrorCode) -> None:
        """Start an entry that reveals no identifier except the one that the client sent."""
        self.error_free = False
        name, topic_id = (item, None) if isinstance(item, str) else (None, item)
        if code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION and name is not None:
            self.unknown_topics.append(name)
        self._parts.append(self._topics.encoder.topic_start(code, name, topic_id))

    def _end_topic(self, name: str | None) -> None:
        """End the current entry, with the client's authorized operations on `name` if it requested them."""
        operations = OPERATIONS_NOT_REQUESTED
        if name is not None and self._request.include_topic_authorized_operations:
            operations = self._permissions.operations(TOPIC_OPERATIONS, Resource.TOPIC, name)
        self._parts.append(self._topics.encoder.topic_end(operations))
        self._topic_count += 1

    def body(self, omitted_brokers: Container[int] = ()) -> bytes:
        """Return the encoded response body. Call this after `steps` is exhausted."""
        services, encoder = self._services, self._topics.encoder
        operations = OPERATIONS_NOT_REQUESTED
        if self._request.include_cluster_authorized_operations:
            operations = self._permissions.operations(CLUSTER_OPERATIONS, Resource.CLUSTER)
        brokers = [
            each for each in live_brokers(services, self._listener) if each.node_id not in omitted_brokers
        ]
        controller_id = controller_of(services)
        start = encoder.response_start(
            brokers,
            services.controller.cluster_id,
            services.node_id if controller_id in omitted_brokers else controller_id,
            self._topic_count,
        )
        return b"".join([start, *self._parts, encoder.response_end(operations)])


def find_topic(controller: Controller, item: str | UUID | TopicMetadata) -> TopicMetadata | None:
    """Return the topic for a name or id, or None if it does not exist. A topic is returned as it is."""
    if isinstance(item, str):
        return controller.topics.get(item)
    return controller.topic_by_id.get(TopicId(item)) if isinstance(item, UUID) else item
