"""ConsumerGroupDescribe 0-1: members of KIP-848 groups, with their current and target assignments."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka import group_descriptions
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.coordinator.groups.consumer.messages import ConsumerGroupDescription
    from engine.wire.request_types import ConsumerGroupDescribeRequest

CLASSIC_MEMBER, CONSUMER_MEMBER = 0, 1
"""Values of `member_type`, which identifies the member's group protocol."""


def _details(group: ConsumerGroupDescription, context: RequestContext) -> dict[str, object]:
    return {
        "assignment_epoch": group.target_epoch,
        "assignor_name": group.assignor,
        "members": [
            {
                "member_id": member.member_id,
                "instance_id": member.subscription.instance_id,
                "rack_id": member.subscription.rack_id,
                "member_epoch": member.current.epoch,
                "client_id": member.subscription.client_id,
                "client_host": member.subscription.client_host,
                "subscribed_topic_names": sorted(member.subscription.topics),
                "subscribed_topic_regex": member.subscription.regex or "",
                "assignment": group_descriptions.assignment(member.current.assigned, context),
                "target_assignment": group_descriptions.assignment(member.target, context),
                "member_type": CONSUMER_MEMBER if member.subscription.classic is None else CLASSIC_MEMBER,
            }
            for member in group.members
        ],
    }


async def handle(request: ConsumerGroupDescribeRequest, context: RequestContext) -> Mapping[str, object]:
    describe = context.services.coordinator.describe_consumer_group
    return await group_descriptions.describe_groups(
        request, context, describe, lambda group: group.topics, lambda group: _details(group, context)
    )


API = ColdApi(key=ApiKey.CONSUMER_GROUP_DESCRIBE, versions=(0, 1), handle=handle, kips=(848, 1043))
