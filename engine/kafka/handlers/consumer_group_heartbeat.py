"""ConsumerGroupHeartbeat 0-1: members join, stay in and leave groups whose partitions the brokers assign (KIP-848)."""

import asyncio
from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING
from uuid import uuid4

from engine.coordinator.groups.conditions import heartbeat_rejected
from engine.coordinator.groups.consumer.messages import ConsumerHeartbeat
from engine.coordinator.groups.modern.member import JOINING_EPOCH
from engine.coordinator.groups.modern.partitions import by_topic, from_topics
from engine.coordinator.topic_patterns import BadPattern, check_pattern
from engine.kafka.conditions.rejection import describe_client
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.model.ids import NO_TOPIC_ID
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire.request_types import ConsumerGroupHeartbeatRequest

CLIENT_GENERATED_MEMBER_ID_FROM = 1


async def handle(request: ConsumerGroupHeartbeatRequest, context: RequestContext) -> Mapping[str, object]:
    """Process the heartbeat, and respond once the resulting state is stored."""
    if request.subscribed_topic_regex:
        try:
            await asyncio.to_thread(check_pattern, request.subscribed_topic_regex)
        except BadPattern as bad:
            return {"error_code": ErrorCode.INVALID_REGULAR_EXPRESSION, "error_message": str(bad)}
    member_id = request.member_id
    if (
        not member_id
        and context.api_version < CLIENT_GENERATED_MEMBER_ID_FROM
        and request.member_epoch == JOINING_EPOCH
    ):
        member_id = str(uuid4())
    permissions = context.permissions

    def visible(topics: Collection[str]) -> frozenset[str]:
        return frozenset(name for name in topics if permissions.may(Operation.DESCRIBE, Resource.TOPIC, name))

    names, owned = request.subscribed_topic_names, request.topic_partitions
    response = await context.services.coordinator.consumer_heartbeat(
        ConsumerHeartbeat(
            group_id=request.group_id,
            member_id=member_id,
            member_epoch=request.member_epoch,
            instance_id=request.instance_id,
            rack_id=request.rack_id,
            rebalance_timeout_ms=request.rebalance_timeout_ms,
            topics=frozenset(names) if names is not None else None,
            regex=request.subscribed_topic_regex,
            assignor=request.server_assignor,
            owned=from_topics((topic.topic_id or NO_TOPIC_ID, topic.partitions) for topic in owned)
            if owned is not None
            else None,
            client_id=context.client_id or "",
            client_host=f"/{context.session.host}",
            visible=visible,
        )
    )
    if response.error:
        client = describe_client(context.session, context.client_id)
        heartbeat_rejected(request.group_id, client, response.error, response.message)
    assignment = None
    if response.assignment is not None:
        assignment = {
            "topic_partitions": [
                {"topic_id": topic_id, "partitions": indexes}
                for topic_id, indexes in by_topic(response.assignment).items()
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


API = ColdApi(
    key=ApiKey.CONSUMER_GROUP_HEARTBEAT,
    versions=(0, 1),
    handle=handle,
    starts_inline=True,
    kips=(848, 1082),
)
