"""Shared response building for ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe."""

from collections.abc import Callable, Iterable, Mapping, Sized
from typing import TYPE_CHECKING, Protocol

from engine.coordinator.groups.modern.partitions import by_topic
from engine.kafka.context import RequestContext
from engine.kafka.large_messages import ResponsePacer
from engine.kafka.permissions import GROUP_OPERATIONS, OPERATIONS_NOT_REQUESTED
from engine.model.ids import TopicId
from engine.security.acls import Operation, Resource
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from enum import Enum

    from engine.coordinator.groups.modern.partitions import Partitions
    from engine.wire.request_types import (
        ConsumerGroupDescribeRequest,
        ShareGroupDescribeRequest,
        StreamsGroupDescribeRequest,
    )


class GroupDescriptionFields(Protocol):
    """The fields common to the descriptions of all group types."""

    @property
    def group_id(self) -> str: ...
    @property
    def error(self) -> ErrorCode: ...
    @property
    def message(self) -> str | None: ...
    @property
    def state(self) -> Enum | None: ...
    @property
    def epoch(self) -> int: ...
    @property
    def members(self) -> Sized: ...


def assignment(partitions: Partitions, context: RequestContext) -> dict[str, object]:
    """Return an assignment as response fields, with topic names. Deleted topics are omitted."""
    topics = []
    for topic_id, indexes in by_topic(partitions).items():
        topic = context.services.controller.topic_by_id.get(TopicId(topic_id))
        if topic is not None:
            topics.append({"topic_id": topic_id, "topic_name": topic.name, "partitions": indexes})
    return {"topic_partitions": topics}


async def describe_groups[D: GroupDescriptionFields](
    request: ConsumerGroupDescribeRequest | ShareGroupDescribeRequest | StreamsGroupDescribeRequest,
    context: RequestContext,
    describe: Callable[[str], D],
    topics: Callable[[D], Iterable[str]],
    details: Callable[[D], Mapping[str, object]],
) -> Mapping[str, object]:
    """Describe the requested groups. `topics` returns a group's topics, and `details` the fields specific to
    its type.
    """

    def operations(group_id: str) -> int:
        if not request.include_authorized_operations:
            return OPERATIONS_NOT_REQUESTED
        return context.permissions.operations(GROUP_OPERATIONS, Resource.GROUP, group_id)

    def group(description: D) -> dict[str, object]:
        error, message = description.error, description.message
        if not all(
            context.permissions.require(Operation.DESCRIBE, Resource.TOPIC, name)
            for name in topics(description)
        ):
            error = ErrorCode.TOPIC_AUTHORIZATION_FAILED
            message = "The group uses topics that the client is not authorized to describe."
        common_fields: dict[str, object] = {
            "error_code": error,
            "error_message": message,
            "group_id": description.group_id,
        }
        if error is not ErrorCode.NONE:
            return common_fields
        return {
            **common_fields,
            "group_state": description.state.value if description.state is not None else "",
            "group_epoch": description.epoch,
            **details(description),
            "authorized_operations": operations(description.group_id),
        }

    groups = []
    pacer = ResponsePacer(context)
    for group_id in dict.fromkeys(request.group_ids):
        description = describe(group_id)
        groups.append(group(description))
        await pacer.spend(1 + len(description.members))
    return {"throttle_time_ms": 0, "groups": groups}
