"""ShareGroupHeartbeat 1: maintains share group membership and returns the member's assignment (KIP-932)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.groups.modern.partitions import by_topic
from engine.coordinator.groups.share.messages import ShareHeartbeat
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire.request_types import ShareGroupHeartbeatRequest


async def handle(request: ShareGroupHeartbeatRequest, context: RequestContext) -> Mapping[str, object]:
    """Process the heartbeat, and respond once the resulting state is stored."""
    names = request.subscribed_topic_names
    response = await context.services.coordinator.share_heartbeat(
        ShareHeartbeat(
            group_id=request.group_id,
            member_id=request.member_id,
            member_epoch=request.member_epoch,
            rack_id=request.rack_id,
            topics=frozenset(names) if names is not None else None,
            client_id=context.client_id or "",
            client_host=f"/{context.session.host}",
        )
    )
    assignment = None
    if response.assignment is not None:
        assignment = {
            "topic_partitions": [
                {"topic_id": topic_id, "partitions": numbers}
                for topic_id, numbers in by_topic(response.assignment).items()
            ]
        }
    return {
        "throttle_time_ms": 0,
        "error_code": response.error,
        "error_message": response.message,
        "member_id": response.member_id,
        "member_epoch": response.member_epoch,
        "heartbeat_interval_ms": response.interval_ms,
        "assignment": assignment,
    }


API = ColdApi(key=ApiKey.SHARE_GROUP_HEARTBEAT, versions=(1, 1), handle=handle, kips=(932,))
