"""Authenticates Schema Registry and HTTP Proxy requests against the Kafka API's users."""

from typing import Protocol

from starlette.types import Scope

from engine.base.errors import OperatingError
from engine.http.credentials import CredentialVerifier, credentials
from engine.security.errors import LoginFailed, LoginPostponed

TOKEN_EXPIRES = "token_expires"
"""Scope key of a valid bearer token's expiry time, in Unix seconds."""


class LoginRefused(OperatingError):
    """Authentication failed; `status` is the HTTP status to respond with."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status
        self.message = message


class LoginRules(Protocol):
    """The authentication settings of an HTTP server."""

    @property
    def users(self) -> CredentialVerifier:
        """The credential verifier."""
        ...

    def login_required(self, port: int) -> bool:
        """Return whether the listener on `port` requires authentication."""
        ...

    def tokens(self) -> bool:
        """Return whether bearer tokens are accepted."""
        ...

    async def check_token(self, token: str) -> tuple[str, float]:
        """Return the token's user and expiry time. Raises `LoginFailed`, `LoginPostponed`."""
        ...


def server_port(scope: Scope) -> int:
    """Return the local port that received the request."""
    return int((scope.get("server") or ("", 0))[1] or 0)


def client_host(scope: Scope) -> str:
    return str((scope.get("client") or ("",))[0])


async def authenticate_request(rules: LoginRules, scope: Scope) -> str | None:
    """Authenticate a request and return its user, or None for permitted anonymous access. Raises `LoginRefused`."""
    presented = credentials(scope, tokens=rules.tokens())
    if presented is None:
        if rules.login_required(server_port(scope)):
            raise LoginRefused(401, "authentication is required: use HTTP Basic with a user of the cluster")
        return None
    try:
        if presented.is_token:
            user, scope[TOKEN_EXPIRES] = await rules.check_token(presented.text.decode("ascii"))
            return user
        return await presented.user(rules.users, scope)
    except ValueError:
        refusal = LoginRefused(400, "Malformed Authorization header")
    except LoginPostponed as error:
        raise LoginRefused(503, f"the credentials cannot be verified now, try again: {error}") from None
    except LoginFailed:
        refusal = LoginRefused(401, "Unauthorized: unknown user or wrong password")
    if rules.login_required(server_port(scope)):
        raise refusal
    return None  # some libraries always send credentials
