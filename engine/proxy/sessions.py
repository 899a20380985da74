"""Tracks whether an authentication is still valid, for long-lived streams, polls and consumers.

As for Kafka connections, access ends when the user is deleted or gets another password, when the token expires, or, for an anonymous
client, when the listener starts to require authentication.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from engine.base.clock import Clock
from engine.proxy.errors import UNAUTHENTICATED, ProxyError

if TYPE_CHECKING:
    from engine.kafka.login import Logins


class Login(NamedTuple):
    """One client's authentication. Each field returns why it is no longer valid, or an empty string."""

    revocation: Callable[[], str] = str
    """Revocation is permanent, and also applies to the user's other requests."""
    expiry: Callable[[], str] = str
    """After expiry, the same user may continue with a new token."""

    def check(self) -> None:
        """Raise `ProxyError` if the authentication was revoked or has expired."""
        reason = self.revocation() or self.expiry()
        if reason:
            raise ProxyError(UNAUTHENTICATED, f"Unauthorized: {reason}")


class Sessions:
    """Issues the `Login` objects of one proxy. Loop thread only."""

    def __init__(self, logins: Logins, login_required: Callable[[int], bool], clock: Clock) -> None:
        """`login_required` returns whether a port requires authentication."""
        self._logins = logins
        self._login_required = login_required
        self._clock = clock

    def login(self, user: str | None, port: int, token_expires_s: float | None) -> Login:
        """Return the `Login` of a newly authenticated request. `token_expires_s` is None without a bearer token."""
        if user is None:
            return Login(
                lambda: "the listener now requires authentication" if self._login_required(port) else ""
            )
        if token_expires_s is not None:  # a token's user need not exist in the cluster
            expires_ms = token_expires_s * 1000
            return Login(expiry=lambda: "the token has expired" if self._clock.wall_ms() > expires_ms else "")
        logins = self._logins
        account, credentials = logins.account(user), logins.credentials(user)

        def revocation() -> str:
            if not account or logins.account(user) is not account:
                return f"user {user} was deleted"
            return (
                "" if credentials <= logins.credentials(user) else f"the password of user {user} was changed"
            )

        return Login(revocation)
