"""Diagnosis of failed Kafka connections, with errors that name the setting to correct.

Clear failures, such as a refused connection or an unknown host, are reported directly. If the peer closed the
connection or sent unexpected bytes, it is probed briefly for TLS and HTTP. Only the address that the user
gave is contacted or blamed.

A broker reports clients that use the wrong protocol. Another protocol is therefore tried only after the peer has
rejected the configured one twice, and never after a timeout, which is what a busy broker causes.
"""

import errno
import socket
from contextlib import suppress
from enum import Enum, auto
from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.http.messages import NoResponse, Request
from rpk.client.net.broken_connection import NotKafka, PeerClosed, WireError, broken
from rpk.client.net.dns import LookupTimedOut
from rpk.config.endpoints import Endpoint
from rpk.config.settings import ADMIN_PORT, is_on_this_host, split_address
from rpk.config.tls_profile import tls_hint
from rpk.out.errors import AuthError, ConfigError, OperationFailed, RpkError, TransientError
from rpk.out.fix import setting_fix

if TYPE_CHECKING:
    from rpk.client.kafka.connection import Connection

PROBE_TIMEOUT_S = 1.0
_TLS_RECORDS = (0x14, 0x15, 0x16)
_ERROR_PAGE_BYTES_MAX = 4096
_PROBE_CLIENT_ID = "rpk / HTTP/1.0\r\n\r\n"
"""Makes a valid Kafka request end like an HTTP request, so that a server of either protocol responds."""


class _Reply(Enum):
    """How a peer reacted to a probe."""

    KAFKA = auto()
    HTTP = auto()
    TLS = auto()
    SILENT = auto()
    REJECTED = auto()


def connection_error(connection: Connection, error: Exception) -> RpkError:
    """Return the error for a connection that failed before completing its handshakes."""
    address = connection.address
    if isinstance(error, (socket.gaierror, LookupTimedOut)):
        host = split_address(address)[0]
        return TransientError(
            f"cannot resolve host {host}",
            cause=f"DNS: {error.strerror or error}",
            hint="check the spelling of brokers (rpk profile current --explain shows where it is set)",
            name="DNS_FAILED",
        )
    if isinstance(error, ConnectionRefusedError):
        return TransientError(
            f"nothing is listening on {address}",
            cause="connection refused",
            hint=setting_fix("start a local cluster with rpk container start, or set {}", "brokers=HOST:PORT")
            if is_on_this_host(address)
            else setting_fix(
                "check in the broker's log that it is ready and on which port, or set {}", "brokers=HOST:PORT"
            ),
            name="CONNECTION_REFUSED",
        )
    if isinstance(error, TimeoutError) and connection.dialing:
        return TransientError(
            f"cannot connect to {address}",
            cause=f"connection timed out after {connection.dial_timeout_s:g}s",
            hint=setting_fix("check the firewall, or wait longer with {}", "globals.dial_timeout=10s"),
            name="DIAL_TIMED_OUT",
        )
    if connection.tls is not None and _is_tls_error(error):
        return _tls_failed(connection, error)
    return _unexpected_peer(connection, error)


def first_request_error(connection: Connection, error: Exception) -> RpkError:
    """Return the error for a connection that failed on the first request after the handshakes."""
    hung_up = isinstance(error, (PeerClosed, ConnectionError))
    if hung_up and connection.sasl is None and _requires_sasl(connection):
        # Brokers that require SASL respond to ApiVersions and disconnect on any other request (KIP-43).
        return AuthError(
            f"broker {connection.address} closed the connection on the first request",
            cause="the broker requires SASL, but no user is set",
            hint=setting_fix(
                "set {} and RPK_PASS=…, or save the user in the profile (rpk profile set user=NAME)",
                "user=NAME",
            ),
            name="SASL_REQUIRED",
        )
    return broken(connection.address, error)


def _requires_sasl(connection: Connection) -> bool:
    """Return whether the broker requires SASL; False if the probe fails."""
    try:
        return connection.requires_sasl()
    except RpkError, OSError, PeerClosed, NotKafka, WireError:
        return False


def silent_peer(connection: Connection) -> RpkError:
    """Return the error for a peer that accepts connections but never responds."""
    return TransientError(
        f"{connection.address} accepts connections but is not responding",
        cause="the first request timed out",
        hint="the broker may be starting or overloaded; check that this is the Kafka API port",
        name="NO_ANSWER",
    )


def advertised_error(node_id: int, address: str, bootstrap: str, cause: RpkError) -> RpkError:
    """Return the error for a broker whose advertised address is unreachable although the bootstrap address works."""
    return TransientError(
        f"cannot reach broker {node_id} at its advertised address {address}; the bootstrap address {bootstrap} works",
        cause=f"{cause.message}" + (f" ({cause.cause})" if cause.cause else ""),
        hint=f"if broker {node_id} is up (rpk cluster health), it must advertise an address that this host can reach"
        " (advertised_kafka_api)",
        name="ADVERTISED_ADDRESS_UNREACHABLE",
    )


def _is_tls_error(error: Exception) -> bool:
    import ssl

    return isinstance(error, (ssl.CertificateError, OSError, PeerClosed))  # SSLError is an OSError


def _tls_failed(connection: Connection, error: Exception) -> RpkError:
    import ssl

    address = connection.address
    if isinstance(error, ssl.SSLCertVerificationError):
        from rpk.client.net.tls import not_trusted

        return not_trusted(address, error, "tls.ca")
    reason = getattr(error, "reason", None) or str(error)
    if "ALERT" in str(reason) and "CERTIFICATE" in str(reason):
        return AuthError(
            f"{address} did not accept the client certificate",
            cause=str(reason),
            hint=setting_fix(
                "the certificate has expired: get a new one from its CA and set {} {}",
                "tls.cert=FILE",
                "tls.key=FILE",
            )
            if "EXPIRED" in str(reason)
            else setting_fix("set a client certificate with {} {}", "tls.cert=FILE", "tls.key=FILE"),
            name="CLIENT_CERTIFICATE_REFUSED",
        )
    reply = _Reply.SILENT if isinstance(error, TimeoutError) else _probe_tls(connection)
    if reply is _Reply.REJECTED:
        reply = _probe_plain(connection)
    if reply is _Reply.KAFKA:
        return ConfigError(
            f"TLS is enabled, but {address} uses plaintext Kafka",
            cause=str(reason),
            hint=setting_fix(
                "set {} and remove SSL:// from brokers, or use the port of the TLS listener",
                "tls.enabled=false",
            ),
            name="TLS_TO_PLAINTEXT",
        )
    if reply is _Reply.HTTP:
        return _http_peer(connection)
    return TransientError(f"the TLS handshake with {address} failed", cause=str(reason), name="TLS_FAILED")


def _unexpected_peer(connection: Connection, error: Exception) -> RpkError:
    address = connection.address
    received = error.received if isinstance(error, (PeerClosed, NotKafka)) else b""
    if received[:4] == b"HTTP":
        return _http_peer(connection)
    looks_tls = len(received) > 1 and received[0] in _TLS_RECORDS and received[1] == 3
    reply = None
    if connection.tls is None:
        reply = _Reply.TLS if looks_tls else _probe_plain(connection)
    if reply is _Reply.REJECTED and not isinstance(error, TimeoutError):
        reply = _probe_tls(connection)
    if reply is _Reply.HTTP:
        return _http_peer(connection)
    if reply is _Reply.TLS:
        return ConfigError(
            f"{address} requires TLS, but TLS is disabled",
            cause="the server accepts a TLS handshake and closes plaintext connections",
            hint=tls_hint(address, "tls"),
            name="PLAINTEXT_TO_TLS",
        )
    if isinstance(error, TimeoutError):
        return silent_peer(connection)
    if isinstance(error, (NotKafka, WireError)):
        return OperationFailed(
            f"{address} does not speak the Kafka protocol",
            cause=f"the server sent {received[:16]!r}" if received else str(error),
            hint="check the port in brokers; the Kafka API usually listens on 9092",
            name="NOT_KAFKA",
        )
    if isinstance(error, OSError) and error.errno in (errno.EHOSTUNREACH, errno.ENETUNREACH):
        return TransientError(f"no route to {address}", cause=error.strerror, name="NO_ROUTE")
    return TransientError(
        f"{address} closed the connection before its first response",
        cause=str(error) or type(error).__name__,
        hint="the broker may be starting or out of connections; check that this is the Kafka API port",
        name="CONNECTION_CLOSED",
    )


def _http_peer(connection: Connection) -> RpkError:
    address = connection.address
    port = split_address(address)[1]
    admin = port == ADMIN_PORT or _probe_http(connection, path="/v1/status/ready") == 200
    action = "the Admin API" if admin else "an HTTP server"
    return ConfigError(
        f"{address} is {action}, not the Kafka API",
        cause="the server responded with HTTP",
        hint=setting_fix(
            "use {} for the Kafka API; {} for the Admin API", "brokers=HOST:9092", f"admin.hosts={address}"
        )
        if admin
        else setting_fix("set {} to the Kafka API port, usually 9092", "brokers=HOST:PORT"),
        name="ADMIN_PORT" if admin else "HTTP_PEER",
    )


def _probe(connection: Connection) -> socket.socket:
    timeout_s = connection.deadline.remaining_s(min(PROBE_TIMEOUT_S, connection.dial_timeout_s))
    return socket.create_connection(split_address(connection.address), timeout=timeout_s)


def _probe_http(connection: Connection, path: str) -> int:
    """Return the HTTP status of the peer's response, or 0 if it is not an HTTP server."""
    from rpk.client.http.session import Session

    deadline = Deadline(connection.deadline.remaining_s(min(PROBE_TIMEOUT_S, connection.dial_timeout_s)))
    session = Session(None, deadline.seconds, use_proxy=False)  # the Kafka connection used none either
    try:
        return session.send(Request("GET", Endpoint(connection.address, path=path), {}), deadline).status
    except NoResponse, RpkError:
        return 0


def _probe_tls(connection: Connection) -> _Reply:
    """Start a TLS handshake, with the connection's certificates if it has any. A TLS alert also counts as TLS."""
    import ssl

    from rpk.client.net.tls import context, server_name

    if connection.tls is not None:
        tls = context(connection.tls)
    else:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # the default one reads every CA of the host: 25 ms
        tls.check_hostname = False
        tls.verify_mode = ssl.CERT_NONE
    try:
        with (
            _probe(connection) as probe,
            tls.wrap_socket(probe, server_hostname=server_name(connection.address)),
        ):
            return _Reply.TLS
    except ssl.SSLCertVerificationError:
        return _Reply.TLS
    except ssl.SSLError as error:
        return _Reply.TLS if "ALERT" in str(error.reason) else _Reply.REJECTED
    except TimeoutError, ConnectionRefusedError:
        return _Reply.SILENT
    except OSError:
        return _Reply.REJECTED


def _probe_plain(connection: Connection) -> _Reply:
    """Send a Kafka request without TLS."""
    from rpk.client.kafka.protocol import encode_request

    try:
        with _probe(connection) as probe:
            probe.sendall(encode_request("ApiVersions", 0, {}, 1, _PROBE_CLIENT_ID))
            response = probe.recv(8)
            if response[:4] == b"HTTP":
                # Closing with unread data resets the connection, which servers log as an error.
                with suppress(OSError), probe.makefile("rb") as rest:
                    probe.shutdown(socket.SHUT_WR)
                    rest.read(_ERROR_PAGE_BYTES_MAX)
                return _Reply.HTTP
    except TimeoutError, ConnectionRefusedError:
        return _Reply.SILENT
    except OSError:
        return _Reply.REJECTED
    return _Reply.KAFKA if response[4:] == b"\x00\x00\x00\x01" else _Reply.REJECTED
