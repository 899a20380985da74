"""OffsetFetch 1-10: returns committed offsets (KIP-320).

Supports require_stable (KIP-447), batched groups from version 8 (KIP-709), and topic ids from version 10.
"""

from collections.abc import Container, Iterable, Mapping, Sized
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias, cast
from uuid import UUID

from engine.coordinator.groups.messages import CommittedOffset, FetchedOffsets
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import CloseConnection, ColdApi
from engine.kafka.large_messages import ResponsePacer, Rows
from engine.model.ids import NO_TOPIC_ID, TopicPartition
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire.request_types import OffsetFetchRequest

Topic: TypeAlias = dict[str, Any]

TOP_LEVEL_ERROR_FROM = 2
BATCH_FROM = 8
TOPIC_IDS_FROM = 10
OFFSETS_PER_ITERATION = 2_000
GROUP_COST = 20
"""Looking up a group takes about as long as listing this many of its offsets."""

COORDINATOR_ERRORS = frozenset({ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE})

NO_COMMITTED_OFFSET = CommittedOffset(offset=-1, leader_epoch=-1, metadata="", commit_timestamp_ms=-1)

_new_tuple = tuple.__new__
"""Creates a named tuple in half the time of its constructor, which is a Python function."""


def _partition(
    offsets: Mapping[TopicPartition, CommittedOffset],
    unstable: Container[TopicPartition],
    key: TopicPartition,
) -> object:
    """Return a partition's response. A success is a tuple, for speed; the audit log finds errors by field name."""
    if unstable and key in unstable:
        return _partition_error(key.partition, ErrorCode.UNSTABLE_OFFSET_COMMIT)
    offset = offsets.get(key, NO_COMMITTED_OFFSET)
    return key.partition, offset.offset, offset.leader_epoch, offset.metadata, 0


def _partition_error(index: int, error: ErrorCode) -> dict[str, object]:
    return {
        "partition_index": index,
        "committed_offset": -1,
        "committed_leader_epoch": -1,
        "metadata": "",
        "error_code": error,
    }


def _topic(name: str, topic_id: UUID | None, partitions: Sized, version: int) -> Topic:
    if version >= BATCH_FROM:  # only the batched format has a topic id field
        return {"name": name, "topic_id": topic_id, "partitions": partitions}
    return {"name": name, "partitions": partitions}


def _all_topics(fetched: FetchedOffsets, *, require_stable: bool, context: RequestContext) -> list[Topic]:
    by_topic: dict[str, list[TopicPartition]] = {}
    for partition in fetched.offsets:
        by_topic.setdefault(partition.topic, []).append(partition)
    row = partial(_partition, fetched.offsets, fetched.unstable if require_stable else ())
    topics = []
    for name, partitions in by_topic.items():
        metadata = context.services.controller.topics.get(name)
        if metadata is None and context.api_version >= TOPIC_IDS_FROM:
            continue  # the topic was just deleted, so its id is unknown
        topic_id = metadata.topic_id if metadata is not None else None
        topics.append(_topic(name, topic_id, Rows(row, partitions), context.api_version))
    return topics


def _fetch(
    group_id: str,
    topics: Iterable[OffsetFetchRequest.Topics | OffsetFetchRequest.Groups.Topics] | None,
    *,
    require_stable: bool,
    context: RequestContext,
    member_id: str | None = None,
    member_epoch: int = -1,
) -> tuple[ErrorCode, list[Topic]]:
    """Return the group's error and topics. A group error is repeated for each requested partition, as version
    1 requires.
    """
    services, version = context.services, context.api_version
    if topics is None:
        fetched = services.coordinator.fetch_offsets(group_id, member_id=member_id, member_epoch=member_epoch)
        if fetched.error:
            return fetched.error, []
        return fetched.error, _all_topics(fetched, require_stable=require_stable, context=context)
    requested_topics = []
    requested_partitions: list[TopicPartition] = []
    for topic in topics:
        name: str | None = topic.name
        topic_id = None
        if version >= TOPIC_IDS_FROM:
            topic_id = cast("OffsetFetchRequest.Groups.Topics", topic).topic_id or NO_TOPIC_ID
            metadata = services.controller.topic_by_id.get(topic_id)
            name = metadata.name if metadata is not None else None
        keys = []
        if name is not None:
            for index in topic.partition_indexes:
                keys.append(_new_tuple(TopicPartition, (name, index)))
        requested_topics.append((topic, topic_id, keys))
        requested_partitions += keys
    fetched = services.coordinator.fetch_offsets(
        group_id, requested_partitions, member_id=member_id, member_epoch=member_epoch
    )
    offsets, unstable = fetched.offsets, fetched.unstable if require_stable else ()
    results = []
    for topic, topic_id, keys in requested_topics:
        partitions: list[object] = []
        if keys and not fetched.error:
            for key in keys:
                partitions.append(_partition(offsets, unstable, key))
        else:
            for index in topic.partition_indexes:
                partitions.append(_partition_error(index, fetched.error or ErrorCode.UNKNOWN_TOPIC_ID))
        results.append(_topic(topic.name, topic_id, partitions, version))
    return fetched.error, results


def _close_on_coordinator_error(error: ErrorCode, group_id: str, *, stable: bool) -> None:
    """Raise `CloseConnection` instead of returning a coordinator error to a starting consumer.

    librdkafka (2.16, its issue 5586) treats these two errors as fatal here: the application gets an error and
    the partitions are never consumed. After a disconnect, all clients look up the coordinator and retry. Only
    starting consumers request stable offsets, so other callers still get the error code.
    """
    if stable and error in COORDINATOR_ERRORS:
        raise CloseConnection(f"group {group_id!r} has another coordinator: the client must look it up again")


async def handle(request: OffsetFetchRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the stored offsets, with -1 for unknown groups and for partitions without a commit."""
    stable = bool(request.require_stable)
    if context.api_version < BATCH_FROM:
        error, topics = _fetch(request.group_id, request.topics, require_stable=stable, context=context)
        _close_on_coordinator_error(error, request.group_id, stable=stable)
        if error is not ErrorCode.NONE and context.api_version >= TOP_LEVEL_ERROR_FROM:
            topics = []
        return {"throttle_time_ms": 0, "topics": topics, "error_code": error}
    groups = []
    pacer = ResponsePacer(context, OFFSETS_PER_ITERATION) if len(request.groups) > 1 else None
    for group in request.groups:
        error, topics = _fetch(
            group.group_id,
            group.topics,
            require_stable=stable,
            context=context,
            member_id=group.member_id,
            member_epoch=group.member_epoch,
        )
        if error:
            _close_on_coordinator_error(error, group.group_id, stable=stable)
            topics = []
        groups.append({"group_id": group.group_id, "topics": topics, "error_code": error})
        if pacer is not None:
            await pacer.spend(GROUP_COST + sum(len(topic["partitions"]) for topic in topics))
    return {"throttle_time_ms": 0, "groups": groups}


API = ColdApi(
    key=ApiKey.OFFSET_FETCH,
    versions=(1, 10),
    handle=handle,
    starts_inline=True,
    kips=(88, 320, 447, 482, 709, 848, 1073, 1251),
    deviations=(
        "a request for stable offsets that reaches the wrong broker closes the connection instead of returning an error",
    ),
)
