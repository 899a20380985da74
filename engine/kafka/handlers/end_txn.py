"""EndTxn 0-5: commits or aborts a producer's transaction (KIP-98).

From version 5 (transaction protocol v2, KIP-890), the response carries the producer's next epoch.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.transactions.messages import EndRequest
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.transaction_check import producer_error
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire.request_types import EndTxnRequest

FENCED_FROM = 2
BUMPS_EPOCH_FROM = 5


async def handle(request: EndTxnRequest, context: RequestContext) -> Mapping[str, object]:
    """Respond once the commit or abort decision is stored. The markers are written afterwards."""
    response = await context.services.transaction_coordinator.end(
        EndRequest(
            transactional_id=request.transactional_id,
            producer_id=request.producer_id,
            producer_epoch=request.producer_epoch,
            committed=request.committed,
            bumps_epoch=context.api_version >= BUMPS_EPOCH_FROM,
        )
    )
    return {
        "throttle_time_ms": 0,
        "error_code": producer_error(
            response.error, supports_producer_fenced=context.api_version >= FENCED_FROM
        ),
        "producer_id": response.producer_id,
        "producer_epoch": response.producer_epoch,
    }


API = ColdApi(key=ApiKey.END_TXN, versions=(0, 5), handle=handle, kips=(98, 360, 890))
