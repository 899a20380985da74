"""OffsetCommit 2-10: stores a group's consumed offsets (KIP-320 leader epochs, 345, 848 version 9, topic ids at 10)."""

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING

from engine.coordinator.groups.messages import OffsetCommitRequest, OffsetToCommit
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.model.ids import NO_TOPIC_ID, TopicPartition
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire import request_types

GROUP_ID_NOT_FOUND_FROM = 9
TOPIC_IDS_FROM = 10

_OFFSET_COMMIT = ApiKey.OFFSET_COMMIT
"""Cached, because an enum lookup is slow."""
_new_tuple = tuple.__new__
"""Creates a named tuple in half the time of its constructor, which is a Python function."""


async def handle(request: request_types.OffsetCommitRequest, context: RequestContext) -> Mapping[str, object]:
    """Commit the offsets of existing partitions, and respond once they are stored. `retention_time_ms` is ignored."""
    controller = context.services.controller
    has_topic_ids = context.api_version >= TOPIC_IDS_FROM
    topics = []
    offsets: list[OffsetToCommit] = []
    offset_rows = []  # the response's entry for each of `offsets`
    has_rejections = False
    for topic in request.topics:
        metadata = (
            controller.topic_by_id.get(topic.topic_id or NO_TOPIC_ID)
            if has_topic_ids
            else controller.topics.get(topic.name)
        )
        rows: list[dict[str, int]] = []
        topics.append({"name": topic.name, "topic_id": topic.topic_id, "partitions": rows})
        count = 0 if metadata is None else len(metadata.partitions)
        for partition in topic.partitions:
            index = partition.partition_index
            row = {"partition_index": index}
            rows.append(row)
            if metadata is not None and 0 <= index < count:
                offset_rows.append(row)
                offsets.append(
                    OffsetToCommit(
                        partition=_new_tuple(TopicPartition, (metadata.name, index)),
                        offset=partition.committed_offset,
                        leader_epoch=partition.committed_leader_epoch,
                        metadata=partition.committed_metadata or "",
                        topic_id=metadata.topic_id,
                    )
                )
            else:
                has_rejections = True
                is_unknown_id = metadata is None and has_topic_ids
                row["error_code"] = (
                    ErrorCode.UNKNOWN_TOPIC_ID if is_unknown_id else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
                )
    if offsets or not has_rejections:
        stored = await context.services.coordinator.commit_offsets(
            OffsetCommitRequest(
                group_id=request.group_id,
                generation=request.generation_id_or_member_epoch,
                member_id=request.member_id,
                group_instance_id=request.group_instance_id,
                offsets=tuple(offsets),
                supports_new_error_codes=context.api_version >= GROUP_ID_NOT_FOUND_FROM,
            ),
            on_queued=partial(context.allow_next, _OFFSET_COMMIT),
        )
        if stored.error or any(stored.partitions.values()):  # an omitted error code is NONE
            for row, entry in zip(offset_rows, offsets, strict=True):
                row["error_code"] = stored.error or stored.partitions[entry.partition]
    return {"throttle_time_ms": 0, "topics": topics}


API = ColdApi(
    key=ApiKey.OFFSET_COMMIT,
    versions=(2, 10),
    handle=handle,
    kips=(211, 320, 345, 482, 848, 1073, 1251),
    starts_inline=True,
    deviations=(
        "retention_time_ms of versions 2-4 is ignored: the broker's offset retention always applies",
    ),
)
