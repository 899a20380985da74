"""The conditions of client listeners: connections that are refused or closed, and why."""

import logging
from typing import Self

from engine.base.conditions import RECENT_S, Kind
from engine.net.frames import FrameError

logger = logging.getLogger("engine.net")

_TEXT_AS_LENGTH_MIN = 0x2020_2020
"""Four printable ASCII characters, read as a frame length, are at least this much."""


def _closed(
    name: str, area: str, summary: str, fix: str, *, after_s: float = 0.0, expires_s: float = RECENT_S
) -> Kind:
    # The listeners log each closed connection themselves.
    return Kind(
        name=name,
        area=area,
        summary=summary,
        fix=fix,
        logger=logger,
        after_s=after_s,
        expires_s=expires_s,
        log_level=logging.DEBUG,
    )


CONNECTION_LIMIT = _closed(
    "connection_limit",
    "limits",
    "new Kafka connections are refused: the connection limit kafka_connections_max is reached",
    "close the connections that a client leaks (rpk cluster connections list), "
    "or raise the limit: rpk cluster config set kafka_connections_max N",
)
ADDRESS_CONNECTION_LIMIT = _closed(
    "address_connection_limit",
    "limits",
    "new Kafka connections from {subject} are refused: the connection limit kafka_connections_max_per_ip is reached",
    "close the connections that the client leaks (rpk cluster connections list), "
    "or raise the limit: rpk cluster config set kafka_connections_max_per_ip N",
)
DESCRIPTORS_RESERVED = Kind(
    name="open_file_connection_limit",
    area="limits",
    summary="new connections are refused: the broker's open-file limit leaves no room for them",
    fix="close the connections that clients leak (rpk cluster connections list, or ss -tn for the HTTP APIs), "
    "or raise the open-file limit (LimitNOFILE in the systemd unit, or ulimit -n) and restart the broker",
    logger=logger,
    expires_s=RECENT_S,
)
REQUEST_TOO_LARGE = _closed(
    "request_too_large",
    "limits",
    "clients at {subject} are disconnected for requests above the size limit",
    "send smaller requests (the producer's max.request.size and batch.size), "
    "or raise the limit: rpk cluster config set kafka_request_max_bytes N",
)
# The delays below exclude single attempts, such as port scans and rpk's own protocol probes.
NOT_KAFKA = _closed(
    "not_kafka_protocol",
    "network",
    "a program at {subject} keeps sending another protocol to a Kafka listener",
    "correct the port in that program; HTTP health checks belong on the Admin API's /v1/status/ready",
    after_s=10.0,
    expires_s=45.0,
)
TLS_NOT_ENABLED = _closed(
    "tls_client_on_plaintext_listener",
    "tls",
    "clients at {subject} use TLS on a plaintext listener",
    "turn TLS off in those clients (security.protocol PLAINTEXT or SASL_PLAINTEXT), or point them at a TLS listener",
    after_s=1.0,
)
TLS_REQUIRED = _closed(
    "plaintext_client_on_tls_listener",
    "tls",
    "clients at {subject} connect without TLS to a listener that requires it",
    "turn TLS on in those clients (security.protocol SSL or SASL_SSL, https:// for HTTP APIs, -X tls.enabled=true for rpk)",
    after_s=1.0,
)
TLS_HANDSHAKE_FAILED = _closed(
    "tls_handshake_failed",
    "tls",
    "TLS handshakes with clients at {subject} fail",
    "check that those clients trust the broker's CA and connect to a name in its certificate, and that the "
    "broker's cert_file includes any intermediate certificates; rpk security status shows the certificates",
    after_s=1.0,
)
TLS_HANDSHAKE_SLOW = _closed(
    "tls_handshake_timeout",
    "network",
    "TLS handshakes with clients at {subject} time out",
    "check the broker and those clients for CPU overload, and the network for packet loss; if many clients "
    "connect at once, raise their socket.connection.setup.timeout.ms and reconnect.backoff.ms",
    after_s=1.0,
)
STALLED_CLIENT = _closed(
    "stalled_client",
    "network",
    "clients at {subject} are disconnected because they stop reading responses or sending a request",
    "check those clients for pauses (garbage collection, overload), and the network to them for packet loss",
)
DISCONNECTED = _closed(
    "clients_disconnected",
    "clients",
    "clients at {subject} keep being disconnected",
    "correct or upgrade those clients; the broker's log has the reason for each closed connection",
    after_s=20.0,
    expires_s=70.0,
)
"""For the reasons that have no kind of their own."""
CONNECTION_CHURN = Kind(
    name="connection_churn",
    area="network",
    summary="clients open and close connections at a high rate, most of them from {subject}",
    fix="reuse one producer or consumer instead of creating one per request, and raise reconnect.backoff.ms; "
    "rpk cluster connections list --state CLOSED names the clients",
    logger=logger,
    after_s=4.0,
    expires_s=20.0,
    log_level=logging.INFO,
)
REQUEST_MEMORY_FULL = Kind(
    name="request_memory_full",
    area="memory",
    summary="a broker delays reading requests because its memory for requests and responses is used up",
    fix="look for a slow disk or for consumers that do not read their responses; "
    "a broker with less than 512 MiB needs a higher rpk redpanda start --memory",
    logger=logger,
    after_s=30.0,
    expires_s=3.0,
    log_level=logging.INFO,
)

_CLIENT_CERTIFICATE_FIX = (
    "give those clients a valid certificate from a CA in the listener's truststore_file "
    "(ssl.keystore.location, or -X tls.cert and -X tls.key for rpk)"
)
_VERSION_FIX = "upgrade those clients' TLS library, or lower the cluster property tls_min_version and restart the brokers"
_HANDSHAKE_FIXES = {
    "CERTIFICATE_VERIFY_FAILED": _CLIENT_CERTIFICATE_FIX,
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": _CLIENT_CERTIFICATE_FIX,
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "renew the broker's certificate; rpk security status shows its expiry date",
    "UNSUPPORTED_PROTOCOL": _VERSION_FIX,
    "VERSION_TOO_LOW": _VERSION_FIX,
    "NO_SHARED_CIPHER": "enable ciphers in those clients that match the key of the broker's certificate",
}
"""By OpenSSL's reason code."""


class CloseReason(str):
    """The log text for a closed connection, and its condition. `kind` is None if there is nothing to report, or
    if other code reports the problem.
    """

    __slots__ = ("cause", "fix", "kind")
    kind: Kind | None
    cause: str
    fix: str | None

    def __new__(cls, text: str, kind: Kind | None, cause: str = "", fix: str | None = None) -> Self:
        reason = super().__new__(cls, text)
        reason.kind, reason.cause, reason.fix = kind, cause or text, fix
        return reason


def failed_handshake(text: str, error: BaseException) -> CloseReason:
    """Classify a failed TLS handshake."""
    return CloseReason(text, TLS_HANDSHAKE_FAILED, fix=_HANDSHAKE_FIXES.get(getattr(error, "reason", "")))


def invalid_frame(error: FrameError) -> CloseReason:
    """Classify an invalid frame length."""
    if error.protocol is None and error.limit_bytes < error.size < _TEXT_AS_LENGTH_MIN:
        cause = (
            f"a request has {error.size} bytes, and the limit is {error.limit_bytes} (kafka_request_max_bytes; "
            "lower before authentication, and at most a quarter of the broker's memory)"
        )
        return CloseReason(cause, REQUEST_TOO_LARGE)
    return CloseReason(str(error), TLS_NOT_ENABLED if error.protocol == "TLS" else NOT_KAFKA)


def report_closed(listener: str, peer: str, reason: str) -> None:
    """Report the condition that a closed connection reveals.

    `listener` describes the listener, and `peer` is host:port.
    """
    if not isinstance(reason, CloseReason):
        reason = CloseReason(reason, DISCONNECTED)
    if reason.kind is not None:
        reason.kind.report(peer.rpartition(":")[0] or peer, f"{listener}: {reason.cause}", fix=reason.fix)
