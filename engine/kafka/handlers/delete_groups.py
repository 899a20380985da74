"""DeleteGroups 0-3: remove empty groups and their offsets (KIP-229)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire.request_types import DeleteGroupsRequest


async def handle(request: DeleteGroupsRequest, context: RequestContext) -> Mapping[str, object]:
    """Delete the groups and respond once the tombstones are stored. A group listed twice gets one result."""
    group_ids = list(dict.fromkeys(request.groups_names))
    errors = await context.services.coordinator.delete_groups(group_ids)
    return {
        "throttle_time_ms": 0,
        "results": [
            {"group_id": group_id, "error_code": error}
            for group_id, error in zip(group_ids, errors, strict=True)
        ],
    }


API = ColdApi(key=ApiKey.DELETE_GROUPS, versions=(0, 3), handle=handle, kips=(229, 482))
