"""Timeouts and limits of the RPC layer."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class RpcConfig:
    """RPC timeouts in milliseconds, and size limits in bytes."""

    connect_timeout_ms: int = 1_000
    """Timeout for the TCP connection, which the peer's kernel accepts however busy the peer is."""
    handshake_timeout_ms: int = 8_000
    """Timeout for the TLS and RPC handshakes together, which need CPU time on both sides."""
    forget_ms: int = 5_000
    """A peer's connection error is forgotten when nothing has used the peer for this time."""
    backoff_min_ms: int = 20
    backoff_max_ms: int = 500
    """Maximum reconnect backoff. The delay doubles from the minimum, and jitter shortens it by up to half."""
    ping_ms: int = 1_000
    """A ping is sent when a sign of life has been awaited for this time."""
    idle_timeout_ms: int = 4_000
    """A connection is closed when a sign of life has been awaited for this time."""
    held_bytes_max: int = 1 << 20
    """Limit of the messages that wait for a connection attempt. Once it is reached, messages are dropped."""
    held_messages_max: int = 256
    queued_bytes_max: int = 64 << 20
    """Limit of a peer's send queue. Beyond it, messages are dropped and calls are rejected."""
    queued_parts_max: int = 65_536
    calls_max: int = 4_096
    """Maximum in-flight calls to one peer."""
    requests_max: int = 1_024
    """Maximum concurrently served requests from one peer."""
    frames_bytes_max: int = 256 << 20
    """Total memory for partially received large frames from all peers."""
    unauthenticated_max: int = 1_024
    """Maximum connections that are not authenticated as members. Beyond it, the oldest is closed."""
    unauthenticated_per_address_max: int = 256
    """Maximum unauthenticated connections per address, which all shards of a host share. Beyond it, new ones are closed."""
    guest_requests_max: int = 4
    """Maximum concurrently served requests from one non-member."""
    guest_ms: int = 30_000
    """Maximum lifetime of a non-member's connection."""
