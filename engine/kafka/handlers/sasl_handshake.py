"""SaslHandshake 0-1: selects the SASL mechanism (KIP-43, KIP-152)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.conditions.access import SASL_DISABLED
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import SaslHandshakeRequest


async def handle(request: SaslHandshakeRequest, context: RequestContext) -> Mapping[str, object]:
    """Start SASL authentication. With version 0, the SASL messages that follow have no Kafka request header.

    An empty mechanism only requests the enabled mechanisms, so it is not reported as a failed login.
    """
    login, logins, connection = context.login, context.services.logins, context.connection
    if login is None:  # no SASL on this listener; disconnecting would look like a broker outage
        if request.mechanism and logins is not None and connection is not None:
            logins.report(SASL_DISABLED, connection, "it gets ILLEGAL_SASL_STATE")
        return {"error_code": ErrorCode.ILLEGAL_SASL_STATE, "mechanisms": []}
    if not request.mechanism and logins is not None:
        return {"error_code": ErrorCode.UNSUPPORTED_SASL_MECHANISM, "mechanisms": logins.rules.mechanisms}
    offered = login.begin(request.mechanism, raw=context.api_version == 0)
    if offered is None:
        return {"error_code": 0, "mechanisms": [request.mechanism]}
    return {"error_code": ErrorCode.UNSUPPORTED_SASL_MECHANISM, "mechanisms": offered}


API = ColdApi(key=ApiKey.SASL_HANDSHAKE, versions=(0, 1), handle=handle, kips=(43, 152))
