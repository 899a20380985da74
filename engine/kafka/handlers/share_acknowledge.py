"""ShareAcknowledge 1-2: acknowledges records delivered to a share group member (KIP-932)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.coordinator.share.messages import ShareRequest
from engine.kafka import share_messages
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire.request_types import ShareAcknowledgeRequest


async def handle(request: ShareAcknowledgeRequest, context: RequestContext) -> Mapping[str, object]:
    """Apply the acknowledgements and respond once they are stored."""
    refused = share_messages.refusal(request, context)
    if refused is not None:
        return refused
    leader, connection = share_messages.leader_of(context)
    response = await leader.acknowledge(
        ShareRequest(
            group_id=request.group_id or "",
            member_id=request.member_id or "",
            epoch=request.share_session_epoch,
            acknowledged=share_messages.parse_acknowledgements(request.topics),
            is_renewing=request.is_renew_ack,
            on_lost=connection.on_lost,
            may_read=share_messages.may_read(context),
        )
    )
    return share_messages.body(response, context, lambda _result: {})


API = ColdApi(key=ApiKey.SHARE_ACKNOWLEDGE, versions=(1, 2), handle=handle, kips=(932, 1191, 1222))
