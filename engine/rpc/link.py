"""One connection between two brokers, inbound or outbound: framing, liveness checks and a bounded send queue.

Frames written in one event loop iteration are sent in a single gathered write. The link's owner interprets
the frames: `peer.py` for outbound connections and `server.py` for inbound ones.
"""

import asyncio
import socket
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Protocol, cast

from engine.net.acceptor import tls_reason
from engine.net.frames import FrameError, FrameSplitter
from engine.net.output import DirectOutput, Output, TransportOutput
from engine.rpc.errors import ProtocolError
from engine.rpc.frame import HANDSHAKE_BYTES_MAX, Kind, Payload, decode_frame, encode_frame

if TYPE_CHECKING:
    from engine.rpc.shared import RpcShared

_DIRECT_BYTES_MIN = 32 * 1024
"""If at least this much of a frame is missing, it is read directly into the frame's buffer, saving a copy."""
_KEEPALIVE_KINDS = (Kind.PING, Kind.PONG)
_TCP_KEEPALIVE = {"TCP_KEEPIDLE": 120, "TCP_KEEPALIVE": 120, "TCP_KEEPINTVL": 10, "TCP_KEEPCNT": 3}
"""Keeps NAT entries, and ends idle connections to vanished hosts. TCP_KEEPALIVE is macOS's TCP_KEEPIDLE."""
UNBUDGETED_FRAME_BYTES = 1 << 20
"""Frames up to this size bypass the shared memory budget, since a connection receives only one at a time."""


class LinkOwner(Protocol):
    """The receiver of a link's events."""

    @property
    def node_id(self) -> int:
        """The peer's node id, or -1 if it is not known yet."""
        ...

    @property
    def awaits_response(self) -> bool:
        """Whether a call on this link is in flight."""
        ...

    def link_made(self, link: Link) -> None:
        """Handle the established connection."""
        ...

    def link_frame(self, link: Link, kind: Kind, method: int, correlation: int, payload: memoryview) -> None:
        """Handle a frame other than a ping or pong. Raises `ProtocolError` if it is unexpected."""
        ...

    def link_lost(self, link: Link, reason: str) -> None:
        """Handle the closed connection. Called exactly once, and only after `link_made`."""
        ...


class Link(asyncio.BufferedProtocol):
    """The asyncio protocol of one RPC connection. Event loop thread only."""

    __slots__ = (
        "_awaited_since",
        "_close_reason",
        "_connected_at",
        "_cut_since",
        "_dirty",
        "_output",
        "_owner",
        "_reading_paused",
        "_receiving_in_place",
        "_reserved",
        "_shared",
        "_splitter",
        "_transport",
        "_unparsed",
        "closed",
        "closed_by_peer",
        "handshake_complete",
        "mute",
        "pinged_at",
        "received_at",
    )

    def __init__(self, shared: RpcShared, owner: LinkOwner) -> None:
        self._shared = shared
        """State common to all links on this event loop: configuration, receive buffer and memory budget."""
        self._owner = owner
        self._transport: asyncio.Transport | None = None
        self._output = Output()
        self._splitter = FrameSplitter(self._admit, HANDSHAKE_BYTES_MAX)
        self._reserved = 0
        self._reading_paused = False
        self._connected_at = shared.loop.time()
        self._unparsed = b""
        self._receiving_in_place = False
        """Whether the current read goes into a frame's own buffer instead of the shared receive buffer."""
        self._dirty = False
        self._close_reason = "the peer closed the connection"
        self._cut_since = 0.0
        self._awaited_since: float | None = None
        """Loop time since which a sign of life is awaited."""
        self.closed = False
        self.closed_by_peer = False
        """Whether the peer ended the connection, as opposed to a timeout or a decision on this side."""
        self.handshake_complete = False
        """Whether the handshake is complete. Until then, frames must be small and there are no pings."""
        self.mute = False
        """True when closed or cut off by fault injection. Outgoing and incoming frames are then dropped."""
        self.received_at = shared.loop.time()
        """Loop time of the last byte received."""
        self.pinged_at = 0.0

    @property
    def queued_bytes(self) -> int:
        return self._output.queued_bytes

    @property
    def cut(self) -> bool:
        """Whether fault injection has cut off this link."""
        return self._cut_since > 0

    @property
    def node_id(self) -> int:
        """The peer's node id, or -1 if it is not known yet."""
        return self._owner.node_id

    @property
    def has_capacity(self) -> bool:
        config = self._shared.config
        output = self._output
        return output.queued_bytes < config.queued_bytes_max and len(output) < config.queued_parts_max

    @property
    def encrypted(self) -> bool:
        """Whether the connection uses TLS."""
        return self._transport is not None and self._transport.get_extra_info("sslcontext") is not None

    @property
    def certificate(self) -> Mapping[str, Any] | None:
        """The other end's certificate, as `ssl.SSLSocket.getpeercert` returns it; None if it has shown none."""
        return None if self._transport is None else self._transport.get_extra_info("peercert")

    @property
    def peer_host(self) -> str:
        address = None if self._transport is None else self._transport.get_extra_info("peername")
        return str(address[0]) if isinstance(address, tuple) else "?"

    def write(
        self, kind: Kind, method: int, correlation: int, payload: Payload, *, now: bool = False
    ) -> None:
        """Queue a frame for the end of this event loop iteration. With `now`, flush the queue immediately."""
        if self.mute:
            return
        self._output.write(encode_frame(kind, method, correlation, payload))
        if now:
            self.flush()
        elif not self._dirty:
            self._dirty = True
            self._shared.flush_soon(self)

    def flush(self) -> None:
        """Send as much queued data as the socket accepts."""
        self._dirty = False
        if not self.mute and not self._output.blocked:
            try:
                self._output.flush()
            except OSError as error:
                self.close(str(error))

    def close(self, reason: str) -> None:
        """Abort the connection. The owner is notified asynchronously."""
        if not self.closed:
            self.closed = self.mute = True
            self._close_reason = reason
            if self._transport is not None:
                self._transport.abort()

    def cut_off(self) -> None:
        """Drop all traffic in both directions to simulate a network partition, until the silence timeout
        closes the link.
        """
        self.mute = True
        self._cut_since = self._cut_since or self._shared.loop.time()
        self.watch()

    def close_after_flush(self, reason: str) -> None:
        """Close the connection after sending the queued frames, such as a rejection."""
        self.flush()
        if not self.closed:
            self.closed = self.mute = True
            self._close_reason = reason
            if self._transport is not None:
                self._transport.close()

    def handshake_done(self, frame_bytes_max: int) -> None:
        """Complete the handshake and raise the frame size limit. Raises `ProtocolError` if the peer sent data early."""
        if self._splitter.frame is not None or self._unparsed:
            raise ProtocolError("unexpected data after the handshake")
        self._splitter = FrameSplitter(self._admit, frame_bytes_max)
        self.handshake_complete = True

    def watch(self) -> None:
        """Await a sign of life: if none arrives, the peer is pinged and then disconnected."""
        if self._awaited_since is None and not self.closed:
            self._awaited_since = self._shared.loop.time()
            self._shared.watched.add(self)

    def ping(self) -> None:
        """Request a sign of life now. A host that has rebooted responds by resetting the connection."""
        self.pinged_at = self._shared.loop.time()
        self.write(Kind.PING, 0, 0, ())
        self.watch()

    def excuse_silence(self, now: float) -> None:
        """Restart the wait for a sign of life, because this side has not been reading."""
        if self._awaited_since is not None:
            self._awaited_since = now

    def check(self, now: float) -> None:
        """Ping a silent peer, and close the connection if it has timed out. Called periodically while watched."""
        config = self._shared.config
        if not self.handshake_complete:
            if (now - self._connected_at) * 1000 >= config.handshake_timeout_ms:
                self.close(f"no handshake within {config.handshake_timeout_ms} ms")
            return
        if self._awaited_since is None:
            if not (self._owner.awaits_response or self._reserved or self.cut):
                self._shared.watched.discard(self)
                return
            self._awaited_since = self.received_at
        if self._reading_paused:
            self.excuse_silence(now)
        silent_ms = (now - (self._cut_since or self._awaited_since)) * 1000
        if silent_ms >= config.idle_timeout_ms:
            self.close(f"no data received for {silent_ms:.0f} ms")
        elif silent_ms >= config.ping_ms and (now - self.pinged_at) * 1000 >= config.ping_ms:
            self.ping()

    # asyncio protocol callbacks.

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        transport = cast("asyncio.Transport", transport)  # uvloop's are no subclass
        self._transport = transport
        sock = transport.get_extra_info("socket")
        if sock is not None and sock.family in {socket.AF_INET, socket.AF_INET6}:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            for name, value in _TCP_KEEPALIVE.items():
                if hasattr(socket, name):
                    sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        if transport.get_extra_info("sslcontext") is None and sock is not None:
            self._output = DirectOutput(self._shared.loop, sock.fileno(), self.flush)
        else:
            transport.set_write_buffer_limits(high=1 << 18)
            self._output = TransportOutput(transport)
        self.received_at = self._shared.loop.time()
        self._owner.link_made(self)

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the receive buffer: the rest of a large incomplete frame, or else the shared buffer."""
        if self._splitter.missing >= _DIRECT_BYTES_MIN:
            self._receiving_in_place = True
            return self._splitter.tail()
        self._receiving_in_place = False
        view = self._shared.receive_view
        rest = self._unparsed
        if not rest:
            return view
        view[: len(rest)] = rest
        return view[len(rest) :]

    def _admit(self, size: int) -> bool:
        """Reserve memory for a large frame from the shared budget. If none is free, pause reading and return False."""
        if self._reserved:
            self._release()
        if size <= UNBUDGETED_FRAME_BYTES or self._shared.frames.take(self, size):
            self._reserved = size if size > UNBUDGETED_FRAME_BYTES else 0
            if self._reserved:
                self.watch()  # a sender that vanishes must not keep the memory
            return True
        if not self._reading_paused and self._transport is not None:
            self._reading_paused = True
            self._transport.pause_reading()
        return False

    def _release(self) -> None:
        if self._reserved:
            self._shared.frames.release_bytes(self._reserved)
            self._reserved = 0

    def retry_admission(self) -> None:
        """Resume reading and retry the frame that was waiting for memory."""
        if self.closed or self._transport is None:
            return
        self._reading_paused = False
        self._transport.resume_reading()
        self._receiving_in_place = False
        rest = self._unparsed
        self._shared.receive_view[: len(rest)] = rest
        self.buffer_updated(0)

    def buffer_updated(self, nbytes: int) -> None:
        self.received_at = self._shared.loop.time()
        self._awaited_since = None
        frames: list[bytearray] = []
        try:
            if self._receiving_in_place:
                self._splitter.tail_filled(nbytes, frames)
            else:
                end = len(self._unparsed) + nbytes
                view = self._shared.receive_view
                used = self._splitter.cut(view, end, frames)
                self._unparsed = bytes(view[used:end]) if used < end else b""
            for frame in frames:
                if self.mute:
                    break
                self._received(frame)
        except (FrameError, ProtocolError) as error:
            self.close(str(error))
        if self._reserved and self._splitter.frame is None:
            self._release()

    def _received(self, frame: bytearray) -> None:
        kind, method, correlation, payload = decode_frame(frame)
        if not self.handshake_complete or kind not in _KEEPALIVE_KINDS:
            self._owner.link_frame(self, kind, method, correlation, payload)
        elif kind is Kind.PING:
            self.write(Kind.PONG, 0, 0, ())

    def eof_received(self) -> bool:
        return False

    def pause_writing(self) -> None:
        """Stop flushing while the transport's buffer is full (TLS only)."""
        self._output.blocked = True

    def resume_writing(self) -> None:
        self._output.blocked = False
        self.flush()

    def connection_lost(self, exc: Exception | None) -> None:
        reason = self._close_reason
        if exc is not None:
            reason = tls_reason(exc) if self.encrypted else str(exc)
        self.closed_by_peer = not self.closed and not isinstance(exc, TimeoutError)
        self.closed = self.mute = True
        self._shared.watched.discard(self)
        self._transport = None
        self._output.close()
        self._output = Output()  # the old one refers to the transport and its TLS buffers
        self._splitter.frame = None
        self._release()
        self._shared.frames.forget(self)
        self._owner.link_lost(self, reason)
