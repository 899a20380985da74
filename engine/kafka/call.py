"""One Kafka request, from its frame to its response. On the hot path, so compiled with Cython (`call.pxd`)."""

from typing import TYPE_CHECKING

# Import modules, not names: when compiled, their .pxd files bind the same names to C.
import engine.net.exchange as exchange
import engine.wire.header as wire_header

if TYPE_CHECKING:
    from collections.abc import Sequence

    from engine.kafka.connection import KafkaConnection
    from engine.kafka.traffic import ConnectionTraffic
    from engine.net.output import Part
    from engine.net.traffic import Usage
    from engine.security.session import Session


class Call(exchange.Exchange):
    """An undecoded request for a hot-path handler such as Produce, which must respond exactly once (see `Exchange`)."""

    __slots__ = (
        "api_key",
        "api_version",
        "arrived_s",
        "body_at",
        "client_id",
        "correlation_id",
        "frame",
        "services",
        "traffic",
        "usage",
    )

    connection: "KafkaConnection"
    traffic: "ConnectionTraffic"
    usage: "Usage"
    """The request's row of the traffic table. The connection sets both before it calls a handler."""

    def __init__(self, connection: "KafkaConnection", frame: bytearray) -> None:
        """Raises `DecodeError` when `frame` does not start with a request header."""
        header = wire_header.parse_request_header(frame)
        self.connection = connection
        self.cost_bytes = len(frame)
        self.parts = None
        self.next_allowed = -1  # NO_REQUEST, inlined: the lookup would double the cost of this method
        self.frame = frame
        """The request's header and body. The handler owns this buffer, and may modify or keep it."""
        self.api_key = header.api_key
        self.api_version = header.api_version
        self.correlation_id = header.correlation_id
        self.client_id = header.client_id
        self.body_at = header.body_at
        """The offset of the body in `frame`."""
        services = connection.services
        self.services = services
        """The broker components available to the handler."""
        self.arrived_s = services.clock.monotonic()

    @property
    def session(self) -> "Session":
        """The client's principal, address and listener."""
        return self.connection.session

    def respond_body(self, body: bytes) -> None:
        """Respond with an encoded body, adding the length prefix and header."""
        size = len(body)
        self._count(size)
        prefix = wire_header.frame_prefix(self.api_key, self.api_version, self.correlation_id, size)
        # A large body may be cached Metadata, which connections share.
        self.respond((prefix + body,) if size <= 64 * 1024 else (prefix, body))

    def respond_chunks(self, chunks: "Sequence[Part]", body_bytes: int) -> None:
        """Respond with a body of `body_bytes` in chunks, which may be file slices."""
        self._count(body_bytes)
        prefix = wire_header.frame_prefix(self.api_key, self.api_version, self.correlation_id, body_bytes)
        self.respond((prefix, *chunks))

    def respond_nothing(self) -> None:
        """Complete the request without a response (Produce with acks=0)."""
        self._count(0)
        self.respond(exchange.NOTHING)

    def _count(self, body_bytes: int) -> None:
        services = self.services
        metrics = services.metrics
        metrics.sent_bytes += body_bytes
        usage = self.usage.live()
        usage.response_bytes += body_bytes
        metrics.record_request(self.api_key, services.clock.monotonic() - self.arrived_s)
