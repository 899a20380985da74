"""TxnOffsetCommit 0-6: commits a group's offsets as part of a transaction (KIP-98).

Version 3 adds member validation (KIP-447). From version 5 (transaction protocol v2, KIP-890), the request
itself adds the group's offsets partition to the transaction. Version 6 adds topic ids, GROUP_ID_NOT_FOUND and
STALE_MEMBER_EPOCH (KIP-1319).
"""

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING

from engine.coordinator.groups.messages import OffsetToCommit, PartitionErrors, TransactionalCommitRequest
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.model.ids import NO_TOPIC_ID, TopicPartition
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.tables.topics import TopicMetadata
    from engine.wire.request_types import TxnOffsetCommitRequest

ABORTABLE_FROM = 4
"""First version whose clients know TRANSACTION_ABORTABLE."""
ADDS_PARTITION_FROM = 5
TOPIC_IDS_FROM = 6


def for_client(code: ErrorCode, version: int) -> ErrorCode:
    """Translate the transaction coordinator's error code for the client."""
    if code is ErrorCode.PRODUCER_FENCED:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    if code is ErrorCode.TRANSACTION_ABORTABLE and version < ABORTABLE_FROM:
        return ErrorCode.INVALID_TXN_STATE
    # Clients would attribute NOT_COORDINATOR to the group coordinator, and treat the other errors as fatal.
    return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS if code.retriable else code


async def handle(request: TxnOffsetCommitRequest, context: RequestContext) -> Mapping[str, object]:
    """Add the offsets of existing partitions to the transaction, and respond once they are stored."""
    services, version = context.services, context.api_version
    offsets: dict[TopicPartition, OffsetToCommit] = {}
    by_id, controller = version >= TOPIC_IDS_FROM, services.controller
    topics = [
        (
            topic,
            controller.topic_by_id.get(topic.topic_id or NO_TOPIC_ID)
            if by_id
            else controller.topics.get(topic.name),
        )
        for topic in request.topics
    ]
    for topic, topic_metadata in topics:
        for partition in topic.partitions:
            if topic_metadata is not None and 0 <= partition.partition_index < len(topic_metadata.partitions):
                topic_partition = TopicPartition(topic_metadata.name, partition.partition_index)
                offsets[topic_partition] = OffsetToCommit(
                    partition=topic_partition,
                    offset=partition.committed_offset,
                    leader_epoch=partition.committed_leader_epoch,
                    metadata=partition.committed_metadata or "",
                    topic_id=topic_metadata.topic_id,
                )

    async def verify(partition: TopicPartition) -> ErrorCode:
        if services.transactions is None:
            return ErrorCode.INVALID_TXN_STATE
        codes = await services.transactions.verify(
            request.transactional_id,
            request.producer_id,
            request.producer_epoch,
            [partition],
            add=version >= ADDS_PARTITION_FROM,
        )
        return for_client(codes[partition], version)

    stored = PartitionErrors()
    if offsets:
        stored = await services.coordinator.commit_in_transaction(
            TransactionalCommitRequest(
                group_id=request.group_id,
                generation=request.generation_id_or_member_epoch,
                member_id=request.member_id,
                group_instance_id=request.group_instance_id,
                offsets=tuple(offsets.values()),
                supports_new_error_codes=by_id,
                producer_id=request.producer_id,
                producer_epoch=request.producer_epoch,
            ),
            verify,
            on_queued=partial(context.allow_next, ApiKey.TXN_OFFSET_COMMIT),
        )

    def error(topic_metadata: TopicMetadata | None, index: int) -> ErrorCode:
        if topic_metadata is None:
            return ErrorCode.UNKNOWN_TOPIC_ID if by_id else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        topic_partition = TopicPartition(topic_metadata.name, index)
        if topic_partition not in offsets:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return stored.error or stored.partitions[topic_partition]

    return {
        "throttle_time_ms": 0,
        "topics": [
            {
                "name": topic.name,
                "topic_id": topic.topic_id,
                "partitions": [
                    {
                        "partition_index": partition.partition_index,
                        "error_code": error(topic_metadata, partition.partition_index),
                    }
                    for partition in topic.partitions
                ],
            }
            for topic, topic_metadata in topics
        ],
    }


API = ColdApi(
    key=ApiKey.TXN_OFFSET_COMMIT,
    versions=(0, 6),
    handle=handle,
    kips=(98, 447, 890, 1319),
    deviations=("an unreachable transaction coordinator always results in COORDINATOR_LOAD_IN_PROGRESS",),
)
