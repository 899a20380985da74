"""Topic metadata and topic creation for the group coordinator, backed by the controller."""

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING
from uuid import UUID

from engine.controller.decisions.commands import UNSET, NewTopic
from engine.controller.errors import ControllerError
from engine.coordinator.groups.modern.topics import KnownTopic
from engine.coordinator.groups.streams.topology import InternalTopicSpec
from engine.model.ids import TopicId
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller


class ControllerTopics:
    """The `Topics` implementation that reads the controller's metadata."""

    def __init__(self, controller: Controller) -> None:
        self._controller = controller

    @property
    def version(self) -> int:
        return self._controller.epoch

    def names(self) -> Collection[str]:
        return tuple(self._controller.topics)

    def find(self, name: str) -> KnownTopic | None:
        topic = self._controller.topics.get(name)
        return None if topic is None else KnownTopic(name, topic.topic_id, len(topic.partitions))

    def is_known(self, topic_id: UUID) -> bool:
        return TopicId(topic_id) in self._controller.topic_by_id

    def count_initial_partitions(self, topic_id: UUID) -> int:
        topic = self._controller.topic_by_id.get(TopicId(topic_id))
        return 0 if topic is None else topic.count_initial_partitions()


async def create_topics(controller: Controller, topics: Sequence[InternalTopicSpec]) -> str:
    """Create the internal topics of a streams group. Return an error message, or "" on success."""
    new_topics = [
        NewTopic(
            name=topic.name,
            partitions=topic.partitions,
            replication_factor=topic.replication_factor or UNSET,
            configs=tuple(topic.configs),
        )
        for topic in topics
    ]
    try:
        outcomes = await controller.create_topics(new_topics)
    except ControllerError as error:
        return f"cannot create topics: {error}"
    failed = [
        outcome
        for outcome in outcomes
        if not outcome.ok and outcome.error is not ErrorCode.TOPIC_ALREADY_EXISTS
    ]
    return "; ".join(
        f"cannot create topic {outcome.name}: {outcome.message or outcome.error.name}" for outcome in failed
    )
