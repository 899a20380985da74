"""Supplies bearer tokens to librdkafka, and detects an expired one, which librdkafka would retry forever."""

import time
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.records import codes
from rpk.client.token_expiry import expiry_error
from rpk.config.token import expiry_of

if TYPE_CHECKING:
    from confluent_kafka import KafkaError

    from rpk.config.settings import Sasl
    from rpk.out.errors import AuthError

_SASL_AUTHENTICATION_FAILED = 58
_FIXED_TOKEN_S = 3600.0
_REREAD_MIN_S, _REREAD_MAX_S = 1.0, 60.0


def supply_token(sasl: Sasl) -> tuple[str, float]:
    """Return the current token, and the Unix time before which librdkafka must request it again.

    That is not the token's expiry: librdkafka would not send an expired token, which a broker may still accept.
    """
    token, now_s = sasl.refreshed().password, time.time()
    if not sasl.token_file:
        return token, now_s + _FIXED_TOKEN_S
    return token, now_s + min(max(_REREAD_MIN_S, (expiry_of(token) - now_s) / 2), _REREAD_MAX_S)


class ExpiredToken(NamedTuple):
    """The cause of a record's failure, in place of a `KafkaError`. `library_error` converts both."""

    error: AuthError

    def code(self) -> int:
        """Return librdkafka's error code."""
        return codes.AUTHENTICATION


class ExpiryWatch:
    """Detects that brokers reject a client's expired token. Pass librdkafka's errors to `on_error`."""

    def __init__(self, sasl: Sasl | None) -> None:
        self._sasl = sasl
        self._error: AuthError | None = None

    def on_error(self, error: KafkaError) -> None:
        """Record a failed login if the token has expired."""
        if self._sasl is not None and error.code() == codes.AUTHENTICATION:
            self._sasl = self._sasl.refreshed()
            self._error = expiry_error(
                self._sasl, "a broker", "SASL_AUTHENTICATION_FAILED", _SASL_AUTHENTICATION_FAILED
            )

    def failure(self) -> AuthError | None:
        """Return the error for the rejected token, unless the token has been renewed since."""
        if self._error is not None and self._sasl is not None and self._sasl.refreshed() != self._sasl:
            self._error = None
        return self._error

    def check(self) -> None:
        """Raise the `failure`, if there is one."""
        if (error := self.failure()) is not None:
            raise error
