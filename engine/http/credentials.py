"""Request credentials: HTTP Basic (RFC 7617) for SASL users, or an OpenID Connect bearer token (RFC 6750)."""

from base64 import b64decode
from typing import TYPE_CHECKING, NamedTuple, Protocol

from engine.security.errors import LoginFailed

if TYPE_CHECKING:
    from starlette.types import Scope

CLAIMED_USER = "tried"
"""Scope key of the user name in the request's credentials, whether or not they are valid."""


class CredentialVerifier(Protocol):
    """Verifies passwords and bearer tokens."""

    async def has_password(self, name: str, password: str, address: str) -> bool:
        """Return whether the user exists and has this password.

        `address` is the client's; repeated failures from it are throttled. Raises `LoginPostponed`.
        """
        ...

    async def authenticate_token(self, token: str) -> str:
        """Validate a token and return its user. Raises `LoginFailed`, `LoginPostponed`."""
        ...


class Credentials(NamedTuple):
    """The content of an Authorization header."""

    is_token: bool
    text: bytes

    async def user(self, users: CredentialVerifier, scope: Scope) -> str:
        """Authenticate and return the user. Raises ValueError if malformed, `LoginFailed`, `LoginPostponed`."""
        if self.is_token:
            return await users.authenticate_token(self.text.decode("ascii"))
        name, colon, password = b64decode(self.text, validate=True).decode().partition(":")
        if not colon:
            raise ValueError("no password")
        scope[CLAIMED_USER] = name
        if not await users.has_password(name, password, (scope.get("client") or ("",))[0]):
            raise LoginFailed(f"user {name[:300]!r} does not exist or the password is wrong")
        return name


def credentials(scope: Scope, *, tokens: bool) -> Credentials | None:
    """Return the request's Basic credentials, or its bearer token if `tokens` is set.

    Other schemes are ignored, because they may be intended for a reverse proxy.
    """
    header = next((value for name, value in scope["headers"] if name == b"authorization"), b"")
    kind, _, encoded = header.partition(b" ")
    is_token = kind.lower() == b"bearer"
    if kind.lower() != b"basic" and not (is_token and tokens):
        return None
    return Credentials(is_token, encoded.strip())
