"""Exceptions for broken broker connections, and the error shown to the user."""

from rpk.out.errors import TransientError


class PeerClosed(Exception):
    """The peer closed the connection. `received` holds the bytes read before that."""

    def __init__(self, received: bytes) -> None:
        super().__init__("the peer closed the connection")
        self.received = received


class NotKafka(Exception):
    """The first bytes received are not a Kafka frame. `received` holds them."""

    def __init__(self, received: bytes) -> None:
        super().__init__("the peer does not speak the Kafka protocol")
        self.received = received


class WireError(Exception):
    """A Kafka message or record batch is malformed."""


def broken(address: str, error: Exception) -> TransientError:
    """Return the error for a connection that was lost with a request in flight."""
    return TransientError(
        f"the connection to {address} was lost",
        cause=str(error) or type(error).__name__,
        hint="check for down brokers with rpk cluster health",
        name="CONNECTION_CLOSED",
    )
