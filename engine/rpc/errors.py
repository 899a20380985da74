"""Errors of calls to other brokers.

OperatingError
└── RpcError
    ├── PeerUnknown       no address is known for the node
    ├── PeerUnreachable   no connection, or it broke before the response arrived
    ├── CallTimeout       the deadline passed
    ├── CallRefused       a local limit on queued data or in-flight calls was reached
    ├── HelloRefused      the handshake was rejected; `.code` gives the reason
    ├── RemoteError       the peer's handler failed; the message comes from the peer
    ├── MalformedMessage  a message does not match its type; the connection stays open
    └── ProtocolError     a framing or protocol violation; the connection is closed
"""

from enum import IntEnum

from engine.base.errors import OperatingError


class Refusal(IntEnum):
    """The reason for rejecting a handshake."""

    VERSION = 1
    CLUSTER = 2
    WRONG_NODE = 3
    NODE_ID_TAKEN = 4
    NOT_ADMITTED = 5
    SECRET = 6
    """The proof of a secret is missing or wrong."""
    NOT_READY = 7
    """The peer has not joined a cluster yet. The caller should retry."""
    DECOMMISSIONED = 8
    """The caller's node id belongs to a decommissioned broker, and is rejected permanently."""
    RUNNING = 9
    """Another process is connected with the caller's node id: one of them runs on a copy of the data directory."""
    CERTIFICATE = 10
    """The certificate is invalid or belongs to another identity."""


class RpcError(OperatingError):
    """Base class of RPC errors."""


class PeerUnknown(RpcError):
    """No address is known for the node."""


class PeerUnreachable(RpcError):
    """There is no connection to the node, or it broke."""


class CallTimeout(RpcError):
    """No response arrived before the deadline. The peer may or may not have executed the call."""


class CallRefused(RpcError):
    """Too many calls or bytes are queued for the peer. Nothing was sent."""


class HelloRefused(RpcError):
    """The peer refused the connection."""

    def __init__(self, code: int, reason: str) -> None:
        super().__init__(reason)
        self.code = code


class RemoteError(RpcError):
    """The peer responded with an error."""


class UnknownMethod(RemoteError):
    """The peer does not serve the method, because it is still starting or runs the previous release."""

    PAYLOAD_PREFIX = b"unknown method "
    """Part of the wire format."""


class MalformedMessage(RpcError):
    """A payload could not be decoded as its message type."""


class ProtocolError(RpcError):
    """The peer violated the RPC protocol."""
