"""DeleteShareGroupOffsets 0: deletes the offsets of an empty share group for some topics (KIP-932)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire.request_types import DeleteShareGroupOffsetsRequest


async def handle(request: DeleteShareGroupOffsetsRequest, context: RequestContext) -> Mapping[str, object]:
    """Delete the offsets and respond once the deletion is stored."""
    topics = context.services.controller.topics
    by_name = {requested.topic_name: topics.get(requested.topic_name) for requested in request.topics}
    error = await context.services.coordinator.delete_share_offsets(
        request.group_id, [topic.topic_id for topic in by_name.values() if topic is not None]
    )
    if error is not ErrorCode.NONE:
        message = "The group is not empty." if error is ErrorCode.NON_EMPTY_GROUP else None
        return {"error_code": error, "error_message": message, "responses": []}
    return {
        "throttle_time_ms": 0,
        "error_code": ErrorCode.NONE,
        "responses": [
            {
                "topic_name": name,
                "topic_id": None if topic is None else topic.topic_id,
                "error_code": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if topic is None else ErrorCode.NONE,
            }
            for name, topic in by_name.items()
        ],
    }


API = ColdApi(key=ApiKey.DELETE_SHARE_GROUP_OFFSETS, versions=(0, 0), handle=handle, kips=(932,))
