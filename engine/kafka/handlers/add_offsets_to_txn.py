"""AddOffsetsToTxn 0-4: a producer is about to commit offsets of a group in its transaction (KIP-98, KIP-890 part 1)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.errors import CoordinatorError
from engine.coordinator.transactions.messages import AddRequest
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.transaction_check import producer_error
from engine.model.ids import TopicPartition
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire.request_types import AddOffsetsToTxnRequest

FENCED_FROM = 2


async def handle(request: AddOffsetsToTxnRequest, context: RequestContext) -> Mapping[str, object]:
    """Add the group's offsets partition to the transaction, and respond once that is stored. The group need
    not exist.
    """
    services = context.services
    try:
        partition = await services.coordinator.locate(request.group_id)
    except CoordinatorError as error:
        return {"throttle_time_ms": 0, "error_code": error.code}
    code = await services.transaction_coordinator.add(
        AddRequest(
            transactional_id=request.transactional_id,
            producer_id=request.producer_id,
            producer_epoch=request.producer_epoch,
            partitions=frozenset({TopicPartition(CONSUMER_OFFSETS, partition)}),
        )
    )
    supports_producer_fenced = context.api_version >= FENCED_FROM
    return {
        "throttle_time_ms": 0,
        "error_code": producer_error(code, supports_producer_fenced=supports_producer_fenced),
    }


API = ColdApi(key=ApiKey.ADD_OFFSETS_TO_TXN, versions=(0, 4), handle=handle, kips=(98, 360, 890))
