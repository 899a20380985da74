"""Heartbeat 0-4: keeps a member's session alive, and tells it to rejoin during a rebalance (KIP-345)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.groups.messages import HeartbeatRequest
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire import request_types


async def handle(request: request_types.HeartbeatRequest, context: RequestContext) -> Mapping[str, object]:
    error = await context.services.coordinator.heartbeat(
        HeartbeatRequest(
            group_id=request.group_id,
            generation=request.generation_id,
            member_id=request.member_id,
            group_instance_id=request.group_instance_id,
        )
    )
    return {"throttle_time_ms": 0, "error_code": error}


API = ColdApi(key=ApiKey.HEARTBEAT, versions=(0, 4), handle=handle, kips=(345, 482), starts_inline=True)
