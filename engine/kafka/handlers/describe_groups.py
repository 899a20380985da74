"""DescribeGroups 0-6: state, members and assignments of groups (KIP-345, KIP-430).

From version 6, an unknown group gets GROUP_ID_NOT_FOUND (KIP-1043).
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer
from engine.kafka.permissions import GROUP_OPERATIONS, OPERATIONS_NOT_REQUESTED
from engine.security.acls import Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.coordinator.groups.messages import GroupDescription
    from engine.wire.request_types import DescribeGroupsRequest

NOT_FOUND_FROM = 6


def _group(description: GroupDescription, operations: int, version: int) -> dict[str, object]:
    error, message = description.error, None
    if error is ErrorCode.GROUP_ID_NOT_FOUND:
        if version < NOT_FOUND_FROM:
            error = ErrorCode.NONE
        else:
            message = f"Group {description.group_id} not found."
    # After other errors, such as a coordinator that is still loading, the state is unknown.
    has_state = description.error in (ErrorCode.NONE, ErrorCode.GROUP_ID_NOT_FOUND)
    return {
        "error_code": error,
        "error_message": message,
        "group_id": description.group_id,
        "group_state": description.state.value if has_state else "",
        "protocol_type": description.protocol_type,
        "protocol_data": description.protocol_name,
        "members": [
            {
                "member_id": member.member_id,
                "group_instance_id": member.group_instance_id,
                "client_id": member.client_id,
                "client_host": member.client_host,
                "member_metadata": member.metadata,
                "member_assignment": member.assignment,
            }
            for member in description.members
        ],
        "authorized_operations": OPERATIONS_NOT_REQUESTED if error else operations,
    }


async def handle(request: DescribeGroupsRequest, context: RequestContext) -> Mapping[str, object]:
    def operations(group_id: str) -> int:
        if not request.include_authorized_operations:
            return OPERATIONS_NOT_REQUESTED
        return context.permissions.operations(GROUP_OPERATIONS, Resource.GROUP, group_id)

    groups = []
    pacer = ResponsePacer(context)
    for group_id in dict.fromkeys(request.groups):
        description = context.services.coordinator.describe(group_id)
        groups.append(_group(description, operations(group_id), context.api_version))
        await pacer.spend(1 + len(description.members))
    return {"throttle_time_ms": 0, "groups": groups}


API = ColdApi(key=ApiKey.DESCRIBE_GROUPS, versions=(0, 6), handle=handle, kips=(345, 430, 482, 1043))
