"""ListTransactions 0-2: the transactional ids that this broker coordinates (KIP-664, KIP-994, KIP-1152)."""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.listing import shard_by_shard
from engine.coordinator.topic_patterns import BadPattern, check_pattern, match_names
from engine.coordinator.transactions.states import IDLE, IN_KAFKA_ONLY, STATES_BY_NAME
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.coordinator.transactions.messages import TransactionView
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import ListTransactionsRequest


async def handle(request: ListTransactionsRequest, context: RequestContext) -> Mapping[str, object]:
    """List the matching transactions. Unknown state filters match nothing and are reported in the response."""
    pattern = request.transactional_id_pattern
    if pattern:
        try:
            await asyncio.to_thread(check_pattern, pattern)
        except BadPattern:
            return {"error_code": ErrorCode.INVALID_REGULAR_EXPRESSION, "transaction_states": ()}
    runtime = context.services.transaction_coordinator.runtime
    views = shard_by_shard(runtime.serving(), lambda shard: shard.views())
    unknown = [
        name for name in request.state_filters if name not in STATES_BY_NAME and name not in IN_KAFKA_ONLY
    ]
    states, producer_ids = set(request.state_filters), set(request.producer_id_filters)
    now_ms = context.services.clock.wall_ms()

    def is_wanted(view: TransactionView) -> bool:
        if states and view.state.title not in states:
            return False
        if producer_ids and view.producer_id not in producer_ids:
            return False
        if request.duration_filter < 0:
            return True
        return view.state not in IDLE and now_ms - view.started_ms > request.duration_filter

    error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS if runtime.is_loading else ErrorCode.NONE
    wanted = {
        view.transactional_id: view async for view in ResponsePacer(context).each(views) if is_wanted(view)
    }
    matches = await asyncio.to_thread(match_names, pattern, wanted) if pattern else wanted
    return {
        "throttle_time_ms": 0,
        "error_code": error,
        "unknown_state_filters": unknown,
        "transaction_states": [
            {
                "transactional_id": view.transactional_id,
                "producer_id": view.producer_id,
                "transaction_state": view.state.title,
            }
            async for view in ResponsePacer(context).each(wanted.values())
            if view.transactional_id in matches
        ],
    }


API = ColdApi(
    key=ApiKey.LIST_TRANSACTIONS,
    versions=(0, 2),
    handle=handle,
    kips=(664, 994, 1152),
    deviations=("transactions that have ended have no duration",),
)
