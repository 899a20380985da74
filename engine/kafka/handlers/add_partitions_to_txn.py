"""AddPartitionsToTxn 0-3: the partitions that a producer is about to write to in its transaction (KIP-98).

Versions 4 and 5 are for brokers, which have their own protocol here.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.transactions.messages import AddRequest
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.transaction_check import producer_error
from engine.model.ids import TopicPartition
from engine.model.topic_name import OWN_TOPICS
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import AddPartitionsToTxnRequest

FENCED_FROM = 2


async def handle(request: AddPartitionsToTxnRequest, context: RequestContext) -> Mapping[str, object]:
    """Add all partitions to the transaction, or none if any is invalid. Respond once they are stored."""
    controller = context.services.controller
    errors = {
        TopicPartition(topic.name, partition): _error(topic.name, partition, controller)
        for topic in request.v3_and_below_topics
        for partition in topic.partitions
    }
    if any(errors.values()):
        errors = {
            partition: error or ErrorCode.OPERATION_NOT_ATTEMPTED for partition, error in errors.items()
        }
    else:
        error = await context.services.transaction_coordinator.add(
            AddRequest(
                transactional_id=request.v3_and_below_transactional_id,
                producer_id=request.v3_and_below_producer_id,
                producer_epoch=request.v3_and_below_producer_epoch,
                partitions=frozenset(errors),
            )
        )
        errors = dict.fromkeys(
            errors, producer_error(error, supports_producer_fenced=context.api_version >= FENCED_FROM)
        )
    return {
        "throttle_time_ms": 0,
        "results_by_topic_v3_and_below": [
            {
                "name": topic.name,
                "results_by_partition": [
                    {
                        "partition_index": partition,
                        "partition_error_code": errors[TopicPartition(topic.name, partition)],
                    }
                    for partition in topic.partitions
                ],
            }
            for topic in request.v3_and_below_topics
        ],
    }


def _error(topic: str, partition: int, controller: Controller) -> ErrorCode:
    if topic in OWN_TOPICS:
        return ErrorCode.TOPIC_AUTHORIZATION_FAILED
    metadata = controller.topics.get(topic)
    if metadata is None or not 0 <= partition < len(metadata.partitions):
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return ErrorCode.NONE


API = ColdApi(
    key=ApiKey.ADD_PARTITIONS_TO_TXN,
    versions=(0, 3),
    handle=handle,
    kips=(98, 360),
    deviations=("the inter-broker versions 4 and 5 are not supported",),
)
