"""DescribeShareGroupOffsets 0-1: the start offset and lag of share groups in each partition (KIP-932, KIP-1226)."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from engine.coordinator.groups.share.records import StateKey
from engine.coordinator.groups.share.state import NO_OFFSET, ShareState
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.log_ranges import fetch_log_ranges
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.tables.topics import TopicMetadata
    from engine.wire.request_types import DescribeShareGroupOffsetsRequest

LAG_FROM = 1
"""First version whose response includes the lag."""
UNKNOWN_LAG = -1


async def handle(request: DescribeShareGroupOffsetsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return one result per group, in request order."""
    groups = [await _group(requested.group_id, requested.topics, context) for requested in request.groups]
    return {"throttle_time_ms": 0, "groups": groups}


async def _group(
    group_id: str,
    requested: Iterable[DescribeShareGroupOffsetsRequest.Groups.Topics] | None,
    context: RequestContext,
) -> dict[str, object]:
    offsets = context.services.coordinator.share_offsets(group_id)
    if offsets.error is not ErrorCode.NONE:
        message = (
            f"Share group {group_id} not found." if offsets.error is ErrorCode.GROUP_ID_NOT_FOUND else None
        )
        return {"group_id": group_id, "error_code": offsets.error, "error_message": message, "topics": []}
    topics = context.services.controller.topics
    names = {topic.topic_id: name for name, topic in topics.items()} if requested is None else {}
    indexes_by_topic: dict[str, list[int]] = {}
    if requested is None:
        for key in sorted(offsets.states):
            name = names.get(key.topic_id)  # type: ignore[call-overload]  # a topic id is a UUID
            if name is not None and context.permissions.may(Operation.DESCRIBE, Resource.TOPIC, name):
                indexes_by_topic.setdefault(name, []).append(key.partition)
    else:
        indexes_by_topic = {topic.topic_name: list(topic.partitions) for topic in requested}
    log_ranges = await fetch_log_ranges(indexes_by_topic, context) if context.api_version >= LAG_FROM else {}
    return {
        "group_id": group_id,
        "error_code": ErrorCode.NONE,
        "topics": [
            _topic(group_id, name, partitions, topics.get(name), offsets.states, log_ranges, context)
            for name, partitions in indexes_by_topic.items()
        ],
    }


def _topic(
    group_id: str,
    name: str,
    partitions: Iterable[int],
    topic: TopicMetadata | None,
    states: Mapping[StateKey, ShareState],
    log_ranges: Mapping[int, tuple[int, int]],
    context: RequestContext,
) -> dict[str, object]:
    if not context.permissions.require(Operation.DESCRIBE, Resource.TOPIC, name):
        refused = {"start_offset": NO_OFFSET, "error_code": ErrorCode.TOPIC_AUTHORIZATION_FAILED}
        return {
            "topic_name": name,
            "partitions": [{"partition_index": partition_index} | refused for partition_index in partitions],
        }
    results = []
    for index in partitions:
        state = None if topic is None else states.get(StateKey(group_id, topic.topic_id, index))
        start, lag = NO_OFFSET, UNKNOWN_LAG
        if state is not None and topic is not None and state.start != NO_OFFSET:
            end = log_ranges.get(topic.partitions[index].log_id) if index < len(topic.partitions) else None
            start = state.start
            lag = UNKNOWN_LAG if end is None else max(0, end[1] - max(start, end[0]) - state.done)
        results.append(
            {
                "partition_index": index,
                "start_offset": start,
                "leader_epoch": 0 if state is None else state.leader_epoch,
                "lag": lag,
                "error_code": ErrorCode.NONE,
            }
        )
    return {
        "topic_name": name,
        "topic_id": None if topic is None else topic.topic_id,
        "partitions": results,
    }


API = ColdApi(key=ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, versions=(0, 1), handle=handle, kips=(932, 1226))
