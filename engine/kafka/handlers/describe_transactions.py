"""DescribeTransactions 0: the transactions of some transactional ids (KIP-664)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.transactions.records import by_topic
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.coordinator.transactions.messages import TransactionView
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import DescribeTransactionsRequest


async def handle(request: DescribeTransactionsRequest, context: RequestContext) -> Mapping[str, object]:
    """Describe each distinct transactional id."""
    ids = dict.fromkeys(request.transactional_ids)
    return {
        "throttle_time_ms": 0,
        "transaction_states": [
            _describe(transactional_id, context)
            async for transactional_id in ResponsePacer(context).each(ids)
        ],
    }


def _describe(transactional_id: str, context: RequestContext) -> Mapping[str, object]:
    transaction: TransactionView | ErrorCode = ErrorCode.INVALID_REQUEST
    if transactional_id:
        transaction = context.services.transaction_coordinator.describe(transactional_id)
    if isinstance(transaction, ErrorCode):
        return {"transactional_id": transactional_id, "error_code": transaction}
    return {
        "transactional_id": transactional_id,
        "error_code": ErrorCode.NONE,
        "transaction_state": transaction.state.title,
        "transaction_timeout_ms": transaction.timeout_ms,
        "transaction_start_time_ms": transaction.started_ms,
        "producer_id": transaction.producer_id,
        "producer_epoch": transaction.producer_epoch,
        "topics": by_topic(transaction.partitions),
    }


API = ColdApi(key=ApiKey.DESCRIBE_TRANSACTIONS, versions=(0, 0), handle=handle, kips=(664,))
