"""SASL authentication with kafka-python's mechanisms, plus the checks and the deadline that they lack."""

import re
import struct
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from kafka.net.sasl import get_sasl_mechanism
from kafka.net.sasl.oauth import AbstractTokenProvider

from rpk.client.deadline import Deadline, timed_out
from rpk.config.settings import GSSAPI, Sasl
from rpk.out.errors import AuthError, ConfigError

SCRAM_ITERATIONS_MIN = 4096
"""The minimum iteration count (RFC 7677). With fewer, a server could cheaply brute-force the password from
the client's proof.
"""
STEPS_MAX = 10
KERBEROS_HINT = (
    "get a ticket with kinit, and check that the brokers' principal (SERVICE/HOST) matches "
    "sasl.kerberos.service_name and sasl.kerberos.host"
)
_ITERATIONS = re.compile(rb",i=(\d{1,9})(?:,|$)")


class ExchangeFailed(Exception):
    """The server violated the SASL exchange, or did not prove that it knows the password."""


class _Token(AbstractTokenProvider):  # type: ignore[misc]  # kafka-python has no types
    def __init__(self, token: str) -> None:
        self._token = token

    def token(self) -> str:
        return self._token


def log_in(sasl: Sasl, host: str, deadline: Deadline, send: Callable[[bytes], bytes]) -> None:
    """Run the exchange with the broker at `host`; `send` takes a message and returns the reply.

    Raises ExchangeFailed, or RpkError if there is no Kerberos ticket.
    """
    is_scram = sasl.mechanism.startswith("SCRAM-")
    malformed: tuple[type[Exception], ...] = (ValueError, KeyError, struct.error)
    if sasl.mechanism == GSSAPI:
        malformed += (_gss_error(),)
        mechanism = _kerberos(sasl, sasl.kerberos_host or host, deadline)
    else:
        mechanism = get_sasl_mechanism(sasl.mechanism)(
            sasl_mechanism=sasl.mechanism,
            # kafka-python does not escape the name (RFC 5802, section 5.1).
            sasl_plain_username=sasl.user.replace("=", "=3D").replace(",", "=2C") if is_scram else sasl.user,
            sasl_plain_password=sasl.password,
            sasl_oauth_token_provider=_Token(sasl.password),
        )
    for step in range(STEPS_MAX):
        reply = send(mechanism.auth_bytes())
        if is_scram:
            _check_scram(reply, is_first=step == 0)
        try:
            mechanism.receive(reply)  # SCRAM verifies the server's nonce and signature here
        except malformed as error:
            raise ExchangeFailed(f"invalid SASL response from the broker: {error}") from error
        if mechanism.is_done():
            break
    if not mechanism.is_authenticated():
        raise ExchangeFailed("the broker did not complete authentication")


def _check_scram(reply: bytes, *, is_first: bool) -> None:
    if reply.startswith(b"e="):
        raise ExchangeFailed(reply[2:100].decode("utf-8", "replace"))
    if is_first and min(map(int, _ITERATIONS.findall(reply)), default=0) < SCRAM_ITERATIONS_MIN:
        raise ExchangeFailed(f"the broker requested fewer than {SCRAM_ITERATIONS_MIN} iterations")
    if is_first and reply.count(b",i=") > 1:
        raise ExchangeFailed("the broker sent more than one iteration count")


def _gss_error() -> type[Exception]:
    try:
        from gssapi.raw.misc import GSSError
    except (ImportError, OSError) as error:
        from rpk.system.extras import install_fix

        raise ConfigError(
            "sasl.mechanism GSSAPI needs the package gssapi",
            cause=str(error),
            hint=install_fix("kerberos"),
        ) from error
    kind: type[Exception] = GSSError
    return kind


def _kerberos(sasl: Sasl, host: str, deadline: Deadline) -> Any:  # noqa: ANN401 - kafka-python has no types
    """Return the GSSAPI mechanism with a ticket for the broker. The KDC request runs in a thread, as libkrb5
    has no timeout.
    """
    principal = f"{sasl.kerberos_service}/{host}"
    result: Future[Any] = Future()

    def get_ticket() -> None:
        try:
            kind = get_sasl_mechanism(GSSAPI)
            result.set_result(kind(sasl_kerberos_service_name=sasl.kerberos_service, host=host))
        except Exception as error:  # noqa: BLE001 - raised again in the waiting thread
            result.set_exception(error)

    threading.Thread(target=get_ticket, name="kerberos", daemon=True).start()
    try:
        return result.result(deadline.remaining_s())
    except TimeoutError:
        raise timed_out(f"the Kerberos KDC sent no ticket for {principal}", deadline.seconds) from None
    except _gss_error() as error:
        raise AuthError(
            f"cannot get a Kerberos ticket for {principal}",
            cause=" ".join(str(error).split()),
            hint=KERBEROS_HINT,
            name="NO_KERBEROS_TICKET",
        ) from error
