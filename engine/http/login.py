"""Authenticates Schema Registry and HTTP Proxy requests against the Kafka API's users."""

from typing import Protocol

from starlette.types import Scope

from engine.base.errors import OperatingError
from engine.http.credentials import CredentialVerifier, credentials
from engine.security.errors import TOKEN_FIX, LoginFailed, LoginPostponed

TOKEN_EXPIRES = "token_expires"
"""Scope key of a valid bearer token's expiry time, in Unix seconds."""


class LoginRefused(OperatingError):
    """Authentication failed; `status` is the HTTP status to respond with.

    The client gets only `message`. `reason` and `fix` are for the condition, whose own fix is for passwords.
    """

    def __init__(self, status: int, message: str, reason: str = "", fix: str | None = None) -> None:
        super().__init__(message)
        self.status = status
        self.message = message
        self.reason = reason or message
        self.fix = fix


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
            raise _missing_credentials(scope)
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
    except LoginFailed as error:
        refusal = (
            LoginRefused(401, "Unauthorized: the token was rejected", str(error), TOKEN_FIX)
            if presented.is_token
            else LoginRefused(401, "Unauthorized: unknown user or wrong password")
        )
    if rules.login_required(server_port(scope)):
        raise refusal
    return None  # some libraries always send credentials


def _missing_credentials(scope: Scope) -> LoginRefused:
    message = "authentication is required: use HTTP Basic with a user of the cluster"
    if credentials(scope, tokens=True) is None:
        return LoginRefused(401, message)
    return LoginRefused(
        401,
        message,
        "the client sends a token, but http_authentication does not include OIDC",
        "give the client a user and password, or add OIDC to the cluster property http_authentication",
    )
