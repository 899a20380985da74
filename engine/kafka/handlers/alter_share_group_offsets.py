"""AlterShareGroupOffsets 0: sets the start offsets of an empty share group (KIP-932)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING
from uuid import UUID

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.log_ranges import fetch_log_ranges
from engine.storage.bounds import LogBounds
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.tables.topics import PartitionMetadata
    from engine.wire.request_types import AlterShareGroupOffsetsRequest


async def handle(request: AlterShareGroupOffsetsRequest, context: RequestContext) -> Mapping[str, object]:
    """Set the offsets of existing partitions and respond once they are stored. Unknown partitions get an error."""
    indexes = {each.topic_name: [item.partition_index for item in each.partitions] for each in request.topics}
    log_ranges = await fetch_log_ranges(indexes, context)
    starts: dict[tuple[UUID, int], int] = {}
    responses = []
    for requested in request.topics:
        topic = context.services.controller.topics.get(requested.topic_name)
        partitions = []
        for partition in requested.partitions:
            code = ErrorCode.NONE
            if topic is None or not 0 <= partition.partition_index < len(topic.partitions):
                code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            elif partition.start_offset < 0:
                code = ErrorCode.INVALID_REQUEST
            else:
                # The leader would report the deleted records after a lower offset as skipped.
                first = _deleted_below(topic.partitions[partition.partition_index], log_ranges)
                starts[topic.topic_id, partition.partition_index] = max(partition.start_offset, first)
            partitions.append({"partition_index": partition.partition_index, "error_code": code})
        topic_id = None if topic is None else topic.topic_id
        responses.append({"topic_name": requested.topic_name, "topic_id": topic_id, "partitions": partitions})
    if starts:
        error = await context.services.coordinator.set_share_offsets(request.group_id, starts)
        if error is not ErrorCode.NONE:
            message = "The group is not empty." if error is ErrorCode.NON_EMPTY_GROUP else None
            return {"error_code": error, "error_message": message, "responses": []}
    return {"throttle_time_ms": 0, "error_code": ErrorCode.NONE, "responses": responses}


def _deleted_below(partition: PartitionMetadata, log_ranges: Mapping[int, tuple[int, int]]) -> int:
    """Return the first offset that is not known to be deleted. Enabling remote reads can lower the log start."""
    log_start, _ = log_ranges.get(partition.log_id, (0, 0))
    archive = partition.archive
    if archive is None:
        return log_start
    return LogBounds(log_start, archive.start_offset, archive.end_offset).deleted_below


API = ColdApi(key=ApiKey.ALTER_SHARE_GROUP_OFFSETS, versions=(0, 0), handle=handle, kips=(932,))
