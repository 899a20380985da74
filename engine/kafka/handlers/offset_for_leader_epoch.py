"""OffsetForLeaderEpoch: the end offset of an epoch, with which a consumer detects log truncation.

Versions 2-4. KIP-101, KIP-279, KIP-320.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.dispatch import ColdApi
from engine.partition.errors import PartitionError
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import OffsetForLeaderEpochRequest


async def handle(request: OffsetForLeaderEpochRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the epoch's end offset, or an error, for each requested partition."""
    return {
        "topics": [
            {
                "topic": topic.topic,
                "partitions": [
                    await _look_up(topic.topic, requested, context) for requested in topic.partitions
                ],
            }
            for topic in request.topics
        ]
    }


async def _look_up(
    topic: str, requested: OffsetForLeaderEpochRequest.Topics.Partitions, context: RequestContext
) -> dict[str, object]:
    index = requested.partition
    partition = context.services.partitions.get(topic, index)
    if partition is None:
        return {
            "partition": index,
            "error_code": int(context.services.partitions.missing_error(topic, index)),
        }
    fenced = partition.check_leader_epoch(requested.current_leader_epoch)
    if fenced is not None:
        return {"partition": index, "error_code": int(fenced)}
    try:
        epoch, end_offset = await context.services.partitions.epoch_end_offset(
            partition, requested.leader_epoch
        )
    except PartitionError as error:
        return {"partition": index, "error_code": int(error.code)}
    return {"partition": index, "error_code": 0, "leader_epoch": epoch, "end_offset": end_offset}


API = ColdApi(
    key=ApiKey.OFFSET_FOR_LEADER_EPOCH,
    versions=(2, 4),
    handle=handle,
    kips=(101, 279, 320),
    deviations=("replica_id is ignored: every request is treated as a consumer's",),
)
