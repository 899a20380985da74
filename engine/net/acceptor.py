"""Accepts a listener's connections, and distinguishes TLS from plaintext by the first byte.

A TLS connection starts with 0x16 (a handshake record, RFC 8446 section 5.1). A Kafka or RPC frame starts with
the high byte of its length, 0 to 8, and an HTTP request with a letter. One port can therefore accept both,
and can switch modes while clients are connected (`ListenerTls`).

A listener without TLS skips the detection and passes connections directly to their protocol.
"""

import asyncio
import os
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from typing import TYPE_CHECKING, cast

from engine.net.conditions import TLS_REQUIRED, CloseReason, failed_handshake

if TYPE_CHECKING:
    import ssl

TLS_FIRST_BYTE = b"\x16"
FIRST_BYTE_S = 60.0
"""Timeout for a client's first byte on a listener that accepts TLS."""
HANDSHAKE_S = 10.0
PENDING_MAX = 1_024
"""Limit on connections waiting for their first byte, and on those in the TLS handshake. Beyond it the oldest
is closed, so that deliberately stalled connections cannot lock out real clients, which need only
milliseconds.
"""


class TlsMode(StrEnum):
    """The kinds of connections that a listener accepts."""

    PLAINTEXT_ONLY = "open"
    """Plaintext only."""
    BOTH = "both"
    TLS_ONLY = "closed"
    """TLS only."""


@dataclass(slots=True, kw_only=True)
class ListenerTls:
    """A listener's TLS settings. They are modified in place and apply to new connections."""

    mode: TlsMode = TlsMode.PLAINTEXT_ONLY
    context: "ssl.SSLContext | None" = None
    """The TLS context, or None to accept only plaintext. Replace it instead of modifying it, so that old TLS
    sessions cannot be resumed.
    """

    @property
    def accepts_tls(self) -> bool:
        return self.context is not None and self.mode is not TlsMode.PLAINTEXT_ONLY

    @property
    def accepts_plaintext(self) -> bool:
        return self.context is None or self.mode is not TlsMode.TLS_ONLY


class Acceptor:
    """A listening socket and its connections that await protocol detection or a TLS handshake. Event loop
    thread only.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        factory: Callable[[], asyncio.BaseProtocol],
        tls: ListenerTls,
        refused: Callable[[str, str], None],
        *,
        tls_required_response: bytes = b"",
    ) -> None:
        """`refused` is called with the peer (host:port) and the reason when a connection is rejected.

        `tls_required_response` is sent to plaintext clients of a TLS-only listener.
        """
        self._loop = loop
        self._factory = factory
        self._tls = tls
        self._refused = refused
        self._tls_required_response = tls_required_response
        self._server: asyncio.Server | None = None
        self._awaiting_first_byte: dict[socket.socket, asyncio.TimerHandle] = {}
        """Connections waiting for their first byte, oldest first."""
        self._connecting: dict[asyncio.Task[None], None] = {}
        """Tasks that set up connections, including the TLS handshake, oldest first."""
        self._closed = False

    async def listen(self, host: str, port: int, backlog: int) -> tuple[str, int]:
        """Listen on every address of `host`, and return the first bound (host, port). Raises `OSError`."""
        server = await self._loop.create_server(
            self._accepted, host, port, backlog=backlog, reuse_address=True
        )
        self._server = server
        address = server.sockets[0].getsockname()
        return address[0], address[1]

    async def listen_on(self, sock: socket.socket, backlog: int) -> None:
        """Listen on a bound socket, taking ownership of it."""
        self._server = await self._loop.create_server(self._accepted, sock=sock, backlog=backlog)

    def close(self) -> None:
        """Stop listening, and close connections that are still being set up."""
        self._closed = True
        if self._server is not None:
            self._server.close()
            self._server = None
        for sock in tuple(self._awaiting_first_byte):
            self._stop_awaiting_first_byte(sock)
            sock.close()
        for task in tuple(self._connecting):
            task.cancel()

    def _accepted(self) -> asyncio.BaseProtocol:
        return _DetachingProtocol(self._detect_protocol) if self._tls.accepts_tls else self._factory()

    def _detect_protocol(self, sock: socket.socket) -> None:
        """Peek at a connection's first byte and serve it as TLS or plaintext, or wait for that byte."""
        if self._closed:
            sock.close()
            return
        try:
            first = sock.recv(1, socket.MSG_PEEK)
        except (BlockingIOError, InterruptedError):
            if sock not in self._awaiting_first_byte:
                self._await_first_byte(sock)
            return
        except OSError:
            first = b""
        self._stop_awaiting_first_byte(sock)
        if not first:
            sock.close()  # a port probe
        elif first == TLS_FIRST_BYTE and self._tls.accepts_tls:
            if len(self._connecting) >= PENDING_MAX:
                oldest = next(iter(self._connecting))
                del self._connecting[oldest]
                oldest.cancel()
            self._serve(sock, self._tls.context)
        elif self._tls.accepts_plaintext:
            self._serve(sock, None)
        else:
            self._refuse_plain(sock)

    def _await_first_byte(self, sock: socket.socket) -> None:
        if len(self._awaiting_first_byte) >= PENDING_MAX:
            oldest = next(iter(self._awaiting_first_byte))
            self._stop_awaiting_first_byte(oldest)
            self._refuse(oldest, "no data received while other connections are waiting")
        self._awaiting_first_byte[sock] = self._loop.call_later(
            FIRST_BYTE_S, self._first_byte_timed_out, sock
        )
        self._loop.add_reader(sock, self._detect_protocol, sock)

    def _first_byte_timed_out(self, sock: socket.socket) -> None:
        self._stop_awaiting_first_byte(sock)
        self._refuse(sock, f"no data received for {FIRST_BYTE_S:g} s")

    def _stop_awaiting_first_byte(self, sock: socket.socket) -> None:
        timer = self._awaiting_first_byte.pop(sock, None)
        if timer is not None:
            timer.cancel()
            self._loop.remove_reader(sock)

    def _refuse_plain(self, sock: socket.socket) -> None:
        if self._tls_required_response:
            with suppress(OSError):
                # Read first: closing with unread data would reset the connection and discard the response.
                sock.recv(65_536)
                sock.send(self._tls_required_response)
        self._refuse(
            sock, CloseReason("the listener requires TLS, and the client did not use it", TLS_REQUIRED)
        )

    def _refuse(self, sock: socket.socket, reason: str) -> None:
        self._refused(_peer(sock), reason)
        sock.close()

    def _serve(self, sock: socket.socket, context: "ssl.SSLContext | None") -> None:
        task = self._loop.create_task(self._connect(sock, context))
        self._connecting[task] = None
        task.add_done_callback(partial(self._connected, sock))

    def _connected(self, sock: socket.socket, task: asyncio.Task[None]) -> None:
        self._connecting.pop(task, None)
        if task.cancelled():
            sock.close()  # the task may have been cancelled before a transport owned the socket

    async def _connect(self, sock: socket.socket, context: "ssl.SSLContext | None") -> None:
        peer = "" if context is None else _peer(sock)
        timeout_s = None if context is None else HANDSHAKE_S
        try:
            await self._loop.connect_accepted_socket(
                self._factory, sock, ssl=context, ssl_handshake_timeout=timeout_s
            )
        except OSError as error:
            # An early disconnect of a plaintext connection is not worth logging.
            if context is not None:
                self._refused(peer, failed_handshake(f"TLS handshake failed: {tls_reason(error)}", error))


class _DetachingProtocol(asyncio.Protocol):
    """A temporary protocol that detaches a new socket from the event loop before any data is read."""

    def __init__(self, detect_protocol: Callable[[socket.socket], None]) -> None:
        self._detect_protocol = detect_protocol

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Duplicate the socket and abort the transport, which leaves the connection open."""
        sock: socket.socket = transport.get_extra_info("socket")
        duplicate = socket.socket(fileno=os.dup(sock.fileno()))
        duplicate.settimeout(0)
        cast("asyncio.Transport", transport).abort()
        self._detect_protocol(duplicate)


def system_reason(error: OSError) -> str:
    """Return the operating system's error message, without the text that Python adds."""
    return os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror or str(error)


def tls_reason(error: BaseException) -> str:
    """Return a readable reason for a failed TLS handshake, without OpenSSL's source locations."""
    verify = getattr(error, "verify_message", None)
    if verify:
        return f"the certificate cannot be verified: {verify}"
    reason = getattr(error, "reason", None)
    if isinstance(reason, str):
        return reason.lower().replace("_", " ").removeprefix("tlsv1 ").removeprefix("sslv3 ")
    if isinstance(error, ConnectionResetError):
        return "the peer closed the connection, perhaps because it does not trust the certificate"
    return str(error) or type(error).__name__


def _peer(sock: socket.socket) -> str:
    try:
        host, port = sock.getpeername()[:2]
    except (OSError, ValueError):
        return "a disconnected client"
    return f"{host}:{port}"
