"""DescribeProducers 0: the idempotent producers that a replica of a partition remembers (KIP-664)."""

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer
from engine.model.topic_name import CONSUMER_OFFSETS, topic_name_error
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.partition.partition import Partition
    from engine.wire.request_types import DescribeProducersRequest


async def handle(request: DescribeProducersRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the active producers, or an error, for each requested partition."""
    pacer = ResponsePacer(context)
    topics = []
    for topic in request.topics:
        partitions = []
        for index in topic.partition_indexes:
            partitions.append(_describe(topic.name, index, context))
            await pacer.spend(1 + len(partitions[-1]["active_producers"]))
        topics.append({"name": topic.name, "partitions": partitions})
    return {"throttle_time_ms": 0, "topics": topics}


def _describe(topic: str, index: int, context: RequestContext) -> Mapping[str, Any]:
    partitions = context.services.partitions
    partition: Partition | None = partitions.get(topic, index)
    if (
        partition is None
    ):  # followers also track producers, unless their log was truncated since they last led
        follower = partitions.replica(topic, index)
        if follower is not None and follower.log.take_snapshot is not None:
            partition = follower
    if partition is None:
        code = partitions.missing_error(topic, index)
        if topic_name_error(topic) is not None:
            code = ErrorCode.INVALID_TOPIC_EXCEPTION
        return {
            "partition_index": index,
            "error_code": code,
            "error_message": code.meaning,
            "active_producers": [],
        }
    producers: dict[object, Mapping[str, object]] = {
        producer_id: {
            "producer_id": producer_id,
            "producer_epoch": entry.epoch,
            "last_sequence": entry.last_sequence,
            "last_timestamp": entry.last_timestamp_ms,
            "coordinator_epoch": entry.coordinator_epoch,
            "current_txn_start_offset": partition.transaction_start(producer_id),
        }
        for producer_id, entry in partition.producers.items()
    }
    if topic == CONSUMER_OFFSETS:
        producers |= {
            producer["producer_id"]: producer
            for producer in _producers_with_pending_offsets(index, partition, context)
        }
    return {
        "partition_index": index,
        "error_code": 0,
        "error_message": None,
        "active_producers": [*producers.values()],
    }


def _producers_with_pending_offsets(
    index: int, partition: Partition, context: RequestContext
) -> Iterator[dict[str, object]]:
    """Yield the producers with pending transactional offsets, which are not stored as transactional batches."""
    for producer_id, producer in context.services.coordinator.open_transactions(index).items():
        yield {
            "producer_id": producer_id,
            "producer_epoch": producer.producer_epoch,
            "last_sequence": -1,
            "last_timestamp": producer.last_timestamp_ms,
            "coordinator_epoch": -1,
            "current_txn_start_offset": partition.log_start_offset,
        }


API = ColdApi(
    key=ApiKey.DESCRIBE_PRODUCERS,
    versions=(0, 0),
    handle=handle,
    kips=(664,),
    deviations=(
        "a producer's last timestamp is the broker's time of its last write, not a record timestamp",
    ),
)
