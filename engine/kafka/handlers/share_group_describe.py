"""ShareGroupDescribe 1: members of share groups, with their subscriptions and assignments (KIP-932)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.groups.share.assignor import SIMPLE
from engine.kafka import group_descriptions
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.coordinator.groups.share.messages import ShareGroupDescription
    from engine.wire.request_types import ShareGroupDescribeRequest


def _details(group: ShareGroupDescription, context: RequestContext) -> dict[str, object]:
    return {
        "assignment_epoch": group.epoch,
        "assignor_name": SIMPLE,
        "members": [
            {
                "member_id": member.member_id,
                "rack_id": member.subscription.rack_id,
                "member_epoch": member.epoch,
                "client_id": member.subscription.client_id,
                "client_host": member.subscription.client_host,
                "subscribed_topic_names": sorted(member.subscription.topics),
                "assignment": group_descriptions.assignment(member.assigned, context),
            }
            for member in group.members
        ],
    }


async def handle(request: ShareGroupDescribeRequest, context: RequestContext) -> Mapping[str, object]:
    describe = context.services.coordinator.describe_share_group
    return await group_descriptions.describe_groups(
        request, context, describe, lambda group: group.topics, lambda group: _details(group, context)
    )


API = ColdApi(key=ApiKey.SHARE_GROUP_DESCRIBE, versions=(1, 1), handle=handle, kips=(932,))
