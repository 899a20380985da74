"""A connection to one broker: TCP, TLS, ApiVersions and SASL, then one request at a time.

Failures before the first response go to `diagnose`, because they usually come from a wrong setting.
"""

import struct
from typing import TYPE_CHECKING

from kafka.errors import IncompatibleBrokerVersion
from kafka.protocol.broker_version_data import BrokerVersionData

from rpk import __version__
from rpk.client.deadline import Deadline, timed_out
from rpk.client.kafka.errors import broker_error, error_name
from rpk.client.kafka.protocol import FieldTooNew, Message, decode_response, encode_request, message_class
from rpk.client.kafka.sasl import KERBEROS_HINT, ExchangeFailed, log_in
from rpk.client.net.broken_connection import NotKafka, PeerClosed, WireError, broken
from rpk.client.net.dial import dial
from rpk.client.token_expiry import expiry_error
from rpk.config.settings import GSSAPI, OAUTHBEARER, Sasl, Tls, split_address
from rpk.out.errors import AuthError, OperationFailed, RpkError, TransientError, UsageError
from rpk.out.fix import setting_fix
from rpk.out.output import NOT_SHOWN

if TYPE_CHECKING:
    import socket
    import ssl
    from collections.abc import Callable, Mapping, Sequence
    from contextlib import AbstractContextManager

METADATA_VERSION_MAX = 12
RESPONSE_BYTES_MAX = 256 * 1024 * 1024
UNSUPPORTED_SASL_MECHANISM = 33
ILLEGAL_SASL_STATE = 34
UNSUPPORTED_VERSION = 35
SASL_AUTHENTICATION_FAILED = 58


class Connection:
    """A broker connection. Call `open`, then send requests with `call`."""

    def __init__(
        self,
        address: str,
        *,
        tls: Tls | None,
        sasl: Sasl | None,
        client_id: str,
        dial_timeout_s: float,
        deadline: Deadline,
        debug: Callable[[str], None] = lambda _: None,
        waiting: Callable[[str], AbstractContextManager[None]] = lambda _: NOT_SHOWN,
    ) -> None:
        self.address = address
        self.tls = tls
        self.sasl = sasl
        self.client_id = client_id
        self.dial_timeout_s = dial_timeout_s
        self.deadline = deadline
        self.debug = debug
        self.waiting = waiting
        self._versions = BrokerVersionData(api_versions={})
        self._correlation_id = 0
        self._response_count = 0
        self.dialing = False
        self.has_timed_out = False
        """Whether a request on this connection has timed out."""
        self.local_host = ""
        """The local IP address of the socket."""
        self._socket: socket.socket | ssl.SSLSocket | None = None

    def open(self, *, give_up_after_s: float | None = None) -> Connection:
        """Connect and perform the handshakes. Raises RpkError with a diagnosis.

        give_up_after_s: give up on an unresponsive peer after this time, without probing it. Use it when other
        brokers are available.
        """
        if give_up_after_s is not None:
            self.dial_timeout_s = min(self.dial_timeout_s, give_up_after_s)
        with self.waiting(self.address):
            return self._open(diagnosed=give_up_after_s is None)

    @property
    def closed(self) -> bool:
        """Whether the connection is closed or was never opened."""
        return self._socket is None

    def _open(self, *, diagnosed: bool) -> Connection:
        try:
            self._dial()
            self._negotiate()
            if self.sasl is not None:
                self._authenticate(self.sasl.refreshed())
        except RpkError:
            self.close()
            raise
        except (OSError, PeerClosed, NotKafka, WireError, ValueError) as error:
            from rpk.client.kafka import diagnose

            self.close()
            if isinstance(error, TimeoutError) and not self.dialing and not diagnosed:
                raise diagnose.silent_peer(self) from error
            raise diagnose.connection_error(self, error) from error
        return self

    def requires_sasl(self) -> bool:
        """Probe on a separate connection whether the broker requires SASL. Connection errors propagate."""
        probe = Connection(
            self.address,
            tls=self.tls,
            sasl=None,
            client_id=self.client_id,
            dial_timeout_s=self.dial_timeout_s,
            deadline=self.deadline,
            debug=self.debug,
        ).open()
        try:
            # Naming a mechanism would look like the login of a misconfigured client.
            error = probe._handshake_request("SaslHandshake", 1, mechanism="").error_code
        finally:
            probe.close()
        return error in (0, UNSUPPORTED_SASL_MECHANISM)

    def close(self) -> None:
        """Close the socket if it is open."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def certificate_expiry_s(self) -> float | None:
        """Return when the peer's certificate expires, as a Unix time, or None if no certificate was verified."""
        shown: dict[str, str] = getattr(self._socket, "getpeercert", dict)()
        if not shown:
            return None
        from ssl import cert_time_to_seconds

        return cert_time_to_seconds(shown["notAfter"])

    def supports(self, api: str, version: int = 0) -> bool:
        """Return whether the broker supports `api` in this version or a later one."""
        return bool(self._supported_versions(api)[1] >= version)

    def call(
        self, api: str, highest: int, *, lowest: int = 0, wait_s: float | None = None, **fields: Message
    ) -> Message:
        """Send a request of `api`, such as `ListOffsets`, in the highest common version, and return the
        response.

        Raises OperationFailed if there is no common version from `lowest` to `highest`, or if that version
        lacks a field with a non-default value. Raises TransientError if the connection fails.

        wait_s: the response timeout, capped by the deadline; by default, half of the time left.
        """
        kind = message_class(api)
        lowest = max(lowest, kind.valid_versions[0])
        try:
            version = self._versions.api_version(kind, min_version=lowest, max_version=highest)
            frame = self._request(api, version, fields, wait_s)
        except IncompatibleBrokerVersion:
            raise self._unsupported(api, f"rpk needs a version from {lowest} to {highest}") from None
        except FieldTooNew as error:
            raise self._unsupported(api, str(error)) from None
        try:
            return decode_response(api, version, frame)
        except WireError as error:
            raise OperationFailed(
                f"cannot decode the {api} response from {self.address}", cause=str(error)
            ) from error

    def metadata(self, topics: Sequence[str] | None, *, allow_auto_create: bool = False) -> Message:
        """Return the Metadata response for these topics; None requests all."""
        return self.call(
            "Metadata",
            METADATA_VERSION_MAX,
            lowest=4,  # earlier versions auto-create the requested topics
            topics=None if topics is None else [{"name": name} for name in topics],
            allow_auto_topic_creation=allow_auto_create,
        )

    def _supported_versions(self, api: str) -> tuple[int, int]:
        versions: tuple[int, int] = self._versions.api_versions.get(message_class(api).API_KEY, (0, -1))
        return versions

    def _unsupported(self, api: str, need: str) -> OperationFailed:
        low, high = self._supported_versions(api)
        return OperationFailed(
            f"broker {self.address} does not support this request",
            cause=f"{api}: {need}, but the broker supports " + (f"{low} to {high}" if high >= 0 else "none"),
            hint="upgrade the broker to use this feature",
            name="UNSUPPORTED_VERSION",
            code=UNSUPPORTED_VERSION,
        )

    def _request(self, api: str, version: int, fields: Mapping[str, Message], wait_s: float | None) -> bytes:
        if wait_s is None:
            wait_s = self.deadline.request_timeout_s(self.dial_timeout_s)
        try:
            with self.waiting(self.address):
                data = self._exchange(api, version, fields, wait_s)
            self._response_count += 1
        except TimeoutError as error:
            self.close()
            self.has_timed_out = True
            if self.deadline.is_expired:
                raise _timed_out(self) from error
            raise TransientError(
                f"broker {self.address} is not responding",
                cause="no response before the timeout",
                hint="check for down brokers with rpk cluster health",
                name="TIMED_OUT",
            ) from error
        except (OSError, PeerClosed, NotKafka) as error:
            self.close()
            if self._response_count == 0:
                from rpk.client.kafka import diagnose

                raise diagnose.first_request_error(self, error) from error
            raise broken(self.address, error) from error
        return data

    # -- opening ------------------------------------------------------------------------------------------------

    def _dial(self) -> None:
        self.debug(f"dialing {self.address}")
        self.dialing = True
        plain = dial(self.address, self.deadline.remaining_s(self.dial_timeout_s), self.debug)
        self.dialing = False
        self.local_host = str(plain.getsockname()[0])
        self._socket = plain
        if self.tls is not None:
            from rpk.client.net.tls import context, server_name

            # The dial timeout covers the handshake: a peer that accepts but never responds must not block rpk.
            self._socket = context(self.tls).wrap_socket(plain, server_hostname=server_name(self.address))
        self._socket.settimeout(self.deadline.remaining_s())

    def _negotiate(self) -> None:
        wait_s = self.deadline.remaining_s(self.dial_timeout_s)
        response = self._handshake_request(
            "ApiVersions", 3, wait_s, client_software_name="rpk", client_software_version=__version__
        )
        if response.error_code == UNSUPPORTED_VERSION:  # it lists only the versions of ApiVersions (KIP-511)
            response = self._handshake_request("ApiVersions", 0, wait_s)
        if response.error_code:
            raise broker_error(response.error_code, f"broker {self.address} rejected the ApiVersions request")
        offered = {each.api_key: (each.min_version, each.max_version) for each in response.api_keys or ()}
        self._versions = BrokerVersionData(api_versions=offered)

    def _authenticate(self, sasl: Sasl) -> None:
        self.debug(
            f"authenticating at {self.address} as {sasl.user or 'the Kerberos principal'} with {sasl.mechanism}"
        )
        response = self._handshake_request("SaslHandshake", 1, mechanism=sasl.mechanism)
        error, mechanisms = response.error_code, [name or "" for name in response.mechanisms or ()]
        if error == UNSUPPORTED_SASL_MECHANISM:
            raise AuthError(
                f"broker {self.address} does not offer SASL mechanism {sasl.mechanism}",
                cause=f"the broker offers {', '.join(mechanisms) or 'none'}",
                hint=setting_fix("{}", f"sasl.mechanism={mechanisms[0]}")
                if mechanisms
                else "remove the user setting: this listener does not use SASL",
                name="UNSUPPORTED_SASL_MECHANISM",
                code=error,
            )
        if error == ILLEGAL_SASL_STATE:  # Kafka's response on a listener without SASL
            raise AuthError(
                f"broker {self.address} does not use SASL on this port",
                cause=f"{_identity(sasl)} is set, but the listener does not require authentication",
                hint="remove the user setting, or connect to a SASL listener",
                name="ILLEGAL_SASL_STATE",
                code=error,
            )
        if error:
            raise self._sasl_error(sasl, error, None)
        host = split_address(self.address)[0]
        try:
            log_in(sasl, host, self.deadline, lambda message: self._sasl_step(sasl, message))
        except ExchangeFailed as failure:
            raise self._sasl_error(sasl, SASL_AUTHENTICATION_FAILED, str(failure)) from failure

    def _sasl_step(self, sasl: Sasl, message: bytes) -> bytes:
        try:
            response = self._handshake_request("SaslAuthenticate", 0, auth_bytes=message)
        except PeerClosed as error:
            raise self._sasl_error(
                sasl, SASL_AUTHENTICATION_FAILED, "the broker closed the connection"
            ) from error
        if response.error_code:
            raise self._sasl_error(sasl, response.error_code, response.error_message)
        return response.auth_bytes or b""

    def _sasl_error(self, sasl: Sasl, code: int, message: str | None) -> AuthError:
        name = error_name(code)
        return expiry_error(sasl, f"broker {self.address}", name, code) or AuthError(
            f"broker {self.address} refused {_identity(sasl)} ({sasl.mechanism})",
            cause=f"{name}: {message}" if message else name,
            hint=KERBEROS_HINT
            if sasl.mechanism == GSSAPI
            else "check user, password and mechanism; rpk profile current --explain shows where they are set",
            name=name,
            code=code,
        )

    # -- frames ---------------------------------------------------------------------------------------------------

    def _handshake_request(
        self, api: str, version: int, wait_s: float | None = None, **fields: Message
    ) -> Message:
        """Send a handshake request and return its response. The caller diagnoses failures."""
        return decode_response(api, version, self._exchange(api, version, fields, wait_s))

    def _exchange(self, api: str, version: int, fields: Mapping[str, Message], wait_s: float | None) -> bytes:
        """Send a request and return its response frame."""
        if self._socket is None:
            raise PeerClosed(b"")
        self._correlation_id += 1
        try:
            request = encode_request(api, version, fields, self._correlation_id, self.client_id)
        except struct.error as error:
            raise UsageError(
                f"a name or number is too large for a {api} request", cause=str(error)
            ) from error
        self.debug(f"{self.address}: {api} v{version}, {len(request)} bytes")
        self._socket.settimeout(self.deadline.remaining_s(wait_s))
        self._socket.sendall(request)
        first = self._receive(4)
        size = int.from_bytes(first, "big", signed=True)
        if not 4 <= size <= RESPONSE_BYTES_MAX:
            raise NotKafka(first)
        frame = self._receive(size)
        if int.from_bytes(frame[:4], "big") != self._correlation_id:
            raise NotKafka(first)
        return frame

    def _receive(self, count: int) -> bytes:
        if self._socket is None:
            raise PeerClosed(b"")
        parts: list[bytes] = []
        left = count
        while left:
            self._socket.settimeout(self.deadline.remaining_s(self._socket.gettimeout()))
            part = self._socket.recv(min(left, 1 << 20))
            if not part:
                raise PeerClosed(b"".join(parts))
            parts.append(part)
            left -= len(part)
        return b"".join(parts)


def _identity(sasl: Sasl) -> str:
    return {GSSAPI: "the Kerberos login", OAUTHBEARER: "the token"}.get(sasl.mechanism, f"user {sasl.user}")


def _timed_out(connection: Connection) -> TransientError:
    return timed_out(f"broker {connection.address} did not respond", connection.deadline.seconds)
