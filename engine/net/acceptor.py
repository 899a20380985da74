"""Accepts a listener's connections, and distinguishes TLS from plaintext by the first byte.

A TLS connection starts with 0x16 (a handshake record, RFC 8446 section 5.1). A Kafka or RPC frame starts with
the high byte of its length, 0 to 8, and an HTTP request with a letter. One port can therefore accept both,
and can switch modes while clients are connected (`ListenerTls`).

A listener without TLS skips the detection and passes connections directly to their protocol.

A TLS connection waits for its first byte, then in a queue, and then has its handshake. Waiting costs only a
descriptor, whereas a handshake costs CPU time and buffers, so handshakes start a few at a time.
"""

import asyncio
import os
import select
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from typing import TYPE_CHECKING, cast

from engine.base.bounded import BoundedDict
from engine.base.conditions import RECENT_S
from engine.net.conditions import TLS_HANDSHAKE_SLOW, TLS_REQUIRED, CloseReason, failed_handshake
from engine.net.descriptors import DESCRIPTORS, Priority

if TYPE_CHECKING:
    import ssl

    from engine.net.turns import Turns

TLS_FIRST_BYTE = b"\x16"
WAITING_S = 60.0
"""Timeout for a client's first byte and its time in the queue, together."""
WAITING_MAX = 4_096
"""Limit on connections that wait for their first byte or in the queue. Beyond it the oldest is closed."""
HANDSHAKE_S = 30.0
HANDSHAKES_MAX = 1_024
"""Limit on handshakes in progress. Further connections stay in the queue."""
STALLED_S = 5.0
"""At `HANDSHAKES_MAX`, a handshake of this age that waits for its client is closed to make room."""
ROOM_CHECK_S = 0.1
SLOW_S = 2.0
"""A client that disconnects from a handshake after this time has probably timed out."""
HOSTS_MAX = 4_096
"""Limit on hosts whose last successful handshake is remembered."""
STARTS_MAX = 4
"""Limit on handshakes that wait for a turn, and thus on those ahead of another client's request."""
HANDSHAKE_COST_S = 0.002
"""The estimated CPU time of a handshake. It is charged in advance, because the loop does the work later."""
_PEER_CLOSED = getattr(select, "POLLRDHUP", select.POLLHUP)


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
    context: ssl.SSLContext | None = None
    """The TLS context, or None to accept only plaintext. Replace it instead of modifying it, so that old TLS
    sessions cannot be resumed.
    """

    @property
    def accepts_tls(self) -> bool:
        return self.context is not None and self.mode is not TlsMode.PLAINTEXT_ONLY

    @property
    def accepts_plaintext(self) -> bool:
        return self.context is None or self.mode is not TlsMode.TLS_ONLY


@dataclass(frozen=True, slots=True)
class _Start:
    """A job of `Turns` that starts one handshake."""

    start: Callable[[], None]

    def take_turn(self) -> None:
        self.start()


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
        turns: Turns | None = None,
        priority: Priority = Priority.CLIENT,
    ) -> None:
        """`refused` is called with the peer (host:port) and the reason when a connection is rejected.

        `tls_required_response` is sent to plaintext clients of a TLS-only listener. With `turns`,
        handshakes share the clients' time budget; otherwise up to `STARTS_MAX` start in each loop iteration.
        `priority` decides how early connections are refused as file descriptors run out.
        """
        self._loop = loop
        self._factory = factory
        self._tls = tls
        self._refused = refused
        self._tls_required_response = tls_required_response
        self._server: asyncio.Server | None = None
        self._turns = turns
        self._priority = priority
        self._waiting: dict[socket.socket, asyncio.TimerHandle] = {}
        """Connections that wait for their first byte or in the queue, oldest first."""
        self._queue: dict[socket.socket, float] = {}
        """Connections that wait for a handshake, with the time of their first byte, oldest first."""
        self._connecting: dict[socket.socket, asyncio.Task[None]] = {}
        """Tasks that set up connections, with or without TLS."""
        self._handshakes: dict[socket.socket, float] = {}
        """Handshakes in progress, with their start times, oldest first."""
        self._succeeded_at: BoundedDict[str, float] = BoundedDict(HOSTS_MAX)
        """The time of each host's last successful handshake, oldest first."""
        self._starts_scheduled = 0
        self._room_check: asyncio.TimerHandle | None = None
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
            self._stop_listening(self._server)
            self._server = None
        if self._room_check is not None:
            self._room_check.cancel()
        for sock in tuple(self._waiting):
            self._stop_waiting(sock)
            sock.close()
        for task in self._connecting.values():
            task.cancel()

    def _stop_listening(self, server: asyncio.Server) -> None:
        if isinstance(self._loop, asyncio.SelectorEventLoop):
            # Unlike uvloop, asyncio creates a transport one iteration after it accepts the socket, and
            # leaks the socket if the server closes in between.
            for listener in server.sockets:
                self._loop.remove_reader(listener.fileno())
            self._loop.call_soon(server.close)
        else:
            server.close()

    def _accepted(self) -> asyncio.BaseProtocol:
        if not DESCRIPTORS.admit(self._priority):
            return _RefusingProtocol()
        return _PendingProtocol(self._hand_over)

    def _hand_over(self, transport: asyncio.Transport) -> None:
        """Pass a new connection on before any data is read. The listener may have closed since it was accepted."""
        if self._closed:
            transport.abort()
        elif self._tls.accepts_tls:
            self._detect_protocol(_detach(transport))
        else:
            protocol = self._factory()
            transport.set_protocol(protocol)
            protocol.connection_made(transport)

    def _detect_protocol(self, sock: socket.socket) -> None:
        """Peek at a connection's first byte and serve it as TLS or plaintext, or wait for that byte."""
        if self._closed:
            sock.close()
            return
        try:
            first = sock.recv(1, socket.MSG_PEEK)
        except BlockingIOError, InterruptedError:
            self._wait(sock)
            self._loop.add_reader(sock, self._detect_protocol, sock)
            return
        except OSError:
            first = b""
        if first == TLS_FIRST_BYTE and self._tls.accepts_tls:
            self._wait(sock)
            self._loop.remove_reader(sock)
            self._queue[sock] = self._loop.time()
            self._schedule_starts()
            return
        self._stop_waiting(sock)
        if not first:
            sock.close()  # a port probe
        elif self._tls.accepts_plaintext:
            self._serve(sock, None, self._loop.time())
        else:
            self._refuse_plain(sock)

    def _wait(self, sock: socket.socket) -> None:
        if sock in self._waiting:
            return
        if len(self._waiting) >= WAITING_MAX:
            self._give_up(next(iter(self._waiting)), "while other connections are waiting")
        self._waiting[sock] = self._loop.call_later(WAITING_S, self._give_up, sock, f"for {WAITING_S:g} s")

    def _give_up(self, sock: socket.socket, when: str) -> None:
        reason = f"no data received {when}"
        if sock in self._queue:
            reason = CloseReason(f"no capacity for a TLS handshake {when}", TLS_HANDSHAKE_SLOW)
        self._stop_waiting(sock)
        self._refuse(sock, reason)

    def _stop_waiting(self, sock: socket.socket) -> None:
        timer = self._waiting.pop(sock, None)
        if timer is not None:
            timer.cancel()
            if self._queue.pop(sock, None) is None:
                self._loop.remove_reader(sock)

    def _schedule_starts(self) -> None:
        while self._starts_scheduled < min(len(self._queue), STARTS_MAX):
            self._starts_scheduled += 1
            if self._turns is None:
                self._loop.call_soon(self._start_next)
            else:
                self._turns.enqueue(_Start(self._start_next))

    def _start_next(self) -> None:
        self._starts_scheduled -= 1
        if not self._queue:
            return
        if len(self._handshakes) < HANDSHAKES_MAX:
            self._start_handshake(next(iter(self._queue)))
        elif self._close_stalled_handshake():
            # The newest, so that a client does not wait until all stalled connections before it were tried.
            self._start_handshake(next(reversed(self._queue)))
        elif self._room_check is None:
            self._room_check = self._loop.call_later(ROOM_CHECK_S, self._check_for_room)

    def _check_for_room(self) -> None:
        self._room_check = None
        self._schedule_starts()

    def _close_stalled_handshake(self) -> bool:
        """Close the oldest stalled handshake, and return whether there was one."""
        for sock, started_at in self._handshakes.items():
            if self._loop.time() - started_at < STALLED_S:
                break
            if not _has_event(sock, select.POLLIN):  # with unread data, the delay is the broker's
                reason = "TLS handshake stalled while other connections are waiting"
                self._refused(_peer(sock), CloseReason(reason, TLS_HANDSHAKE_SLOW))
                self._connecting[sock].cancel()
                del self._handshakes[sock]
                return True
        return False

    def _start_handshake(self, sock: socket.socket) -> None:
        first_byte_at = self._queue[sock]
        self._stop_waiting(sock)
        self._schedule_starts()
        if _has_event(sock, _PEER_CLOSED):
            reason = "the client disconnected before the broker could start the TLS handshake"
            is_slow = self._loop.time() - first_byte_at >= SLOW_S
            self._refuse(sock, CloseReason(reason, TLS_HANDSHAKE_SLOW if is_slow else None))
            return
        self._handshakes[sock] = self._loop.time()
        self._serve(sock, self._tls.context, first_byte_at)
        if self._turns is not None:
            self._turns.charge(HANDSHAKE_COST_S)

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

    def _serve(self, sock: socket.socket, context: ssl.SSLContext | None, first_byte_at: float) -> None:
        task = self._connecting[sock] = self._loop.create_task(self._connect(sock, context, first_byte_at))
        task.add_done_callback(partial(self._connected, sock))

    def _connected(self, sock: socket.socket, task: asyncio.Task[None]) -> None:
        del self._connecting[sock]
        self._handshakes.pop(sock, None)
        self._schedule_starts()
        if task.cancelled():
            sock.close()  # the task may have been cancelled before a transport owned the socket

    async def _connect(
        self, sock: socket.socket, context: ssl.SSLContext | None, first_byte_at: float
    ) -> None:
        peer = "" if context is None else _peer(sock)
        host = peer.rpartition(":")[0]
        timeout_s = None if context is None else HANDSHAKE_S
        try:
            await self._loop.connect_accepted_socket(
                self._factory, sock, ssl=context, ssl_handshake_timeout=timeout_s
            )
        except OSError as error:
            error.__traceback__ = None  # its frames refer to the error and to the TLS buffers
            # An early disconnect of a plaintext connection is not worth logging.
            if context is not None:
                elapsed_s = self._loop.time() - first_byte_at
                self._refused(peer, _handshake_failure(error, elapsed_s, is_suspect=self._is_suspect(host)))
        else:
            if host:
                self._record_success(host)

    def _record_success(self, host: str) -> None:
        self._succeeded_at.pop(host, None)
        self._succeeded_at[host] = self._loop.time()

    def _is_suspect(self, host: str) -> bool:
        """Return whether `host` may distrust the certificate, because it has no recent successful handshake."""
        if not host:
            return False  # the client disconnected before the certificate was sent
        succeeded_at = self._succeeded_at.get(host)
        return succeeded_at is None or self._loop.time() - succeeded_at >= RECENT_S


class _RefusingProtocol(asyncio.Protocol):
    """Closes a connection without a response, since waiting for its request would hold a descriptor."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        cast("asyncio.Transport", transport).abort()


class _PendingProtocol(asyncio.Protocol):
    """A temporary protocol that reports a new connection's transport."""

    def __init__(self, on_connected: Callable[[asyncio.Transport], None]) -> None:
        self._on_connected = on_connected

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._on_connected(cast("asyncio.Transport", transport))


def _detach(transport: asyncio.Transport) -> socket.socket:
    """Duplicate a transport's socket and abort the transport, which leaves the connection open."""
    duplicate = socket.socket(fileno=os.dup(transport.get_extra_info("socket").fileno()))
    duplicate.settimeout(0)
    transport.abort()
    return duplicate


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


def _handshake_failure(error: OSError, elapsed_s: float, *, is_suspect: bool) -> CloseReason:
    # The event loop reports its handshake timeout as ConnectionAbortedError.
    if isinstance(error, ConnectionAbortedError | TimeoutError):
        return CloseReason(f"TLS handshake timed out after {elapsed_s:.0f} s", TLS_HANDSHAKE_SLOW)
    if isinstance(error, ConnectionError) and elapsed_s >= SLOW_S:
        return CloseReason(f"the client left the TLS handshake after {elapsed_s:.0f} s", TLS_HANDSHAKE_SLOW)
    text = f"TLS handshake failed: {tls_reason(error)}"
    # Without a TLS alert, a client that exits looks the same as one that rejects the certificate.
    if isinstance(error, ConnectionError) and not is_suspect:
        return CloseReason(text, None)
    return failed_handshake(text, error)


def _has_event(sock: socket.socket, event: int) -> bool:
    """Return whether `sock` has the poll event, has failed or is closed."""
    if sock.fileno() < 0:
        return True
    poll = select.poll()
    poll.register(sock, event)
    return bool(poll.poll(0))


def _peer(sock: socket.socket) -> str:
    try:
        host, port = sock.getpeername()[:2]
    except OSError, ValueError:
        return "a disconnected client"
    return f"{host}:{port}"
