"""ShareFetch 1-2: acknowledges records, and acquires new ones for a share group member (KIP-932)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.share.messages import ShareFetch, TopicIdPartition
from engine.kafka import share_messages
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.model.ids import NO_TOPIC_ID
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.coordinator.share.messages import SharePartitionResponse
    from engine.wire.request_types import ShareFetchRequest

RECORD_LIMIT = 1
"""The acquire mode in which `max_records` is a strict limit (KIP-1206)."""
RECORDS_DEFAULT = 500
"""The record limit for requests that specify none."""


async def handle(request: ShareFetchRequest, context: RequestContext) -> Mapping[str, object]:
    """Respond once records are available or `max_wait_ms` has passed."""
    refused = share_messages.refusal(request, context)
    if refused is not None:
        return refused
    if request.is_renew_ack and (request.max_bytes or request.max_records or request.max_wait_ms):
        message = "a request that renews acknowledgements cannot fetch records: its fetch limits must be 0"
        return {"error_code": ErrorCode.INVALID_REQUEST, "error_message": message}
    leader, connection = share_messages.leader_of(context)
    response = await leader.fetch(
        ShareFetch(
            group_id=request.group_id or "",
            member_id=request.member_id or "",
            epoch=request.share_session_epoch,
            acknowledged=share_messages.parse_acknowledgements(request.topics),
            is_renewing=request.is_renew_ack,
            on_lost=connection.on_lost,
            may_read=share_messages.may_read(context),
            topic_partitions=[
                TopicIdPartition(topic.topic_id or NO_TOPIC_ID, partition.partition_index)
                for topic in request.topics
                for partition in topic.partitions
            ],
            forgotten=[
                TopicIdPartition(topic.topic_id or NO_TOPIC_ID, index)
                for topic in request.forgotten_topics_data
                for index in topic.partitions
            ],
            wait_ms=request.max_wait_ms,
            bytes_max=min(request.max_bytes, context.services.limits.fetch_bytes_max),
            records_max=request.max_records if request.max_records > 0 else RECORDS_DEFAULT,
            is_strict=request.share_acquire_mode == RECORD_LIMIT,
        )
    )
    throttle = context.services.throttle
    if throttle is not None:
        size = sum(len(result.records) for result in response.topic_partitions.values())
        connection.mute_for(throttle.fetched(size, connection.meters, context.services.clock.monotonic()))
    return share_messages.body(response, context, _partition)


def _partition(result: SharePartitionResponse) -> dict[str, object]:
    return {
        "acknowledge_error_code": result.acknowledge_error,
        "records": result.records,
        "acquired_records": [
            {
                "first_offset": acquired_range.first,
                "last_offset": acquired_range.last,
                "delivery_count": acquired_range.deliveries,
            }
            for acquired_range in result.acquired
        ],
    }


API = ColdApi(
    key=ApiKey.SHARE_FETCH,
    versions=(1, 2),
    handle=handle,
    kips=(932, 1206, 1222),
    deviations=(
        "min_bytes is a hint: the broker responds as soon as it has a record",
        "batch_size is ignored: acquired ranges are not split to that size",
    ),
)
