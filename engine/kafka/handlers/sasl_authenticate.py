"""SaslAuthenticate 0-2: exchanges SASL messages and reports the session lifetime (KIP-152, KIP-368)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.dispatch import CloseConnection, ColdApi
from engine.security.errors import CredentialsRejected, LoginFailed, LoginPostponed
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import SaslAuthenticateRequest

REFUSED = "authentication failed: wrong user name, password, token or mechanism"
"""The message for every authentication failure. Only the broker's log has the actual reason."""


def _refused(code: ErrorCode, message: str) -> Mapping[str, object]:
    return {"error_code": code, "error_message": message, "auth_bytes": b"", "session_lifetime_ms": 0}


async def handle(request: SaslAuthenticateRequest, context: RequestContext) -> Mapping[str, object]:
    """Process the next SASL message. If authentication fails, the client gets an error and the connection is closed."""
    login = context.login
    if login is None:
        return _refused(ErrorCode.ILLEGAL_SASL_STATE, "this listener does not authenticate with SASL")
    try:
        response, lifetime_ms = await login.step(bytes(request.auth_bytes))
    except LoginFailed as error:
        refusal = _refused(ErrorCode.SASL_AUTHENTICATION_FAILED, REFUSED)
        raise CloseConnection(
            str(error), refusal, is_misuse=not isinstance(error, CredentialsRejected)
        ) from error
    except LoginPostponed as error:  # most clients treat an error response as fatal
        raise CloseConnection(str(error)) from None
    return {
        "error_code": 0,
        "error_message": None,
        "auth_bytes": response,
        "session_lifetime_ms": lifetime_ms,
    }


API = ColdApi(key=ApiKey.SASL_AUTHENTICATE, versions=(0, 2), handle=handle, kips=(152, 368))
