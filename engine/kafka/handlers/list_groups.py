"""ListGroups 0-5: every group coordinated here, filtered by state (KIP-518, 4+) and type (KIP-848, 5+)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.listing import shard_by_shard
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire.request_types import ListGroupsRequest


async def handle(request: ListGroupsRequest, context: RequestContext) -> Mapping[str, object]:
    """List the matching groups. Filters are case-insensitive, and unknown values match nothing."""
    runtime = context.services.coordinator.runtime
    groups = shard_by_shard(runtime.serving(), lambda shard: shard.list())
    states = {state.lower() for state in request.states_filter}
    types = {kind.lower() for kind in request.types_filter}
    return {
        "throttle_time_ms": 0,
        "error_code": ErrorCode.COORDINATOR_LOAD_IN_PROGRESS if runtime.is_loading else ErrorCode.NONE,
        "groups": [
            {
                "group_id": group.group_id,
                "protocol_type": group.protocol_type,
                "group_state": group.state.value,
                "group_type": group.group_type.value,
            }
            async for group in ResponsePacer(context).each(groups)
            if (not states or group.state.lower() in states)
            and (not types or group.group_type.value in types)
        ],
    }


API = ColdApi(key=ApiKey.LIST_GROUPS, versions=(0, 5), handle=handle, kips=(482, 518, 848))
