"""DeleteRecords: deletes the records below an offset.

Versions 0-2. KIP-107.
"""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.dispatch import ColdApi
from engine.model.topic_name import OWN_TOPICS
from engine.partition.errors import PartitionError
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import DeleteRecordsRequest

CONCURRENT_PARTITIONS = 64
"""Partitions trimmed concurrently. Each waits for a checkpoint and, with tiered storage, for the controller
and the bucket.
"""


async def handle(request: DeleteRecordsRequest, context: RequestContext) -> Mapping[str, object]:
    """Trim each requested partition, and return its low watermark or error."""
    topics: list[Mapping[str, object]] = []
    for topic in request.topics:
        partitions: list[dict[str, object]] = []
        for at in range(0, len(topic.partitions), CONCURRENT_PARTITIONS):
            batch = topic.partitions[at : at + CONCURRENT_PARTITIONS]
            partitions += await asyncio.gather(
                *(_delete(topic.name, requested, context) for requested in batch)
            )
        topics.append({"name": topic.name, "partitions": partitions})
    return {"topics": topics}


async def _delete(
    topic: str, requested: DeleteRecordsRequest.Topics.Partitions, context: RequestContext
) -> dict[str, object]:
    index = requested.partition_index
    if topic in OWN_TOPICS:
        return _result(index, -1, ErrorCode.INVALID_TOPIC_EXCEPTION)
    partition = context.services.partitions.get(topic, index)
    if partition is None:
        return _result(index, -1, context.services.partitions.missing_error(topic, index))
    try:
        low_watermark = await context.services.partitions.delete_records(partition, requested.offset)
    except PartitionError as error:
        return _result(index, -1, error.code)
    return _result(index, low_watermark, ErrorCode.NONE)


def _result(index: int, low_watermark: int, code: ErrorCode) -> dict[str, object]:
    return {"partition_index": index, "low_watermark": low_watermark, "error_code": int(code)}


API = ColdApi(
    key=ApiKey.DELETE_RECORDS,
    versions=(0, 2),
    handle=handle,
    kips=(107,),
    deviations=("timeout_ms is ignored: the broker responds when each deletion has finished or failed",),
)
