"""Tracks whether an authentication is still valid, for long-lived streams, polls and consumers.

As for Kafka connections, access ends when the user is deleted, when the token expires, or, for an anonymous
client, when the listener starts to require authentication. A password change does not end it.
"""

from collections.abc import Callable
from typing import NamedTuple

from engine.base.clock import Clock
from engine.proxy.errors import UNAUTHENTICATED, ProxyError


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

    def __init__(
        self, account: Callable[[str], object], login_required: Callable[[int], bool], clock: Clock
    ) -> None:
        """`account` returns a user's account or None, and `login_required` whether a port requires authentication."""
        self._account = account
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
        account = self._account(user)
        return Login(lambda: "" if account and self._account(user) is account else f"user {user} was deleted")
