"""The outbound connection to one peer: reconnection with backoff, one-way messages, and calls with deadlines.

States: idle → connecting → handshake → up → idle again when lost. Only use of the peer starts an attempt.
Messages wait for that attempt and are dropped if it fails (Raft resends them); calls wait for the connection
until their deadline. If this broker has TLS, it tries TLS first (`rpc/tls.py`).
"""

import asyncio
import logging
import os
import socket
import ssl
from collections.abc import Callable
from contextlib import suppress
from uuid import UUID

from engine.net.acceptor import tls_reason
from engine.rpc.conditions import FIXES, PEER_REFUSED, REPORTED
from engine.rpc.errors import (
    CallRefused,
    CallTimeout,
    HelloRefused,
    PeerUnreachable,
    ProtocolError,
    Refusal,
    RemoteError,
    RpcError,
    UnknownMethod,
)
from engine.rpc.frame import FRAME_BYTES_MAX, Kind, Payload
from engine.rpc.handshake import CallerHandshake
from engine.rpc.hello import NO_UUID, Field, Hello, Identity, decode_refusal, decode_welcome
from engine.rpc.link import Link
from engine.rpc.secret import NONCE_BYTES
from engine.rpc.shared import RpcShared

logger = logging.getLogger("engine.rpc")

RETIRE_TIMEOUT_S = 10.0
"""Maximum time that a replaced connection stays open for its in-flight calls."""

_HANDSHAKE_TIMED_OUT = "no response to the handshake"
_MESSAGE = Kind.MESSAGE  # looking a member up on its enum class is slow


class _Call:
    __slots__ = ("deadline", "future", "method", "payload")

    def __init__(
        self,
        method: int,
        payload: Payload,
        future: asyncio.Future[memoryview],
        deadline: asyncio.TimerHandle,
    ) -> None:
        self.method = method
        self.payload = payload
        self.future = future
        self.deadline = deadline


class Peer:
    """The RPC client for one node at one address. Event loop thread only; must be closed."""

    def __init__(
        self,
        shared: RpcShared,
        identity: Callable[[], Identity],
        node_id: int,
        host: str,
        port: int,
        *,
        on_up: Callable[[int], None] | None = None,
        on_down: Callable[[int], None] | None = None,
        on_refused: Callable[[int, HelloRefused], None] | None = None,
    ) -> None:
        self.node_id = node_id
        """The expected node id, or -1 for any broker at the address."""
        self.host = host
        self.port = port
        self.refused: RpcError | None = None
        """The error of the last connection attempt, or None while connected or unused."""
        self.down_since: float | None = None
        """Event loop time of the first failed connection attempt, or None while connected or unused."""
        self.dropped = 0
        """Messages that could not be sent, since the start."""
        self.tls_fault: str | None = None
        """The last TLS error with this peer, or None if TLS works or the peer does not use it."""
        self._try_plaintext_next = False
        """Whether the next attempt uses plaintext, if allowed, because the last TLS connection was rejected."""
        self._tls_unconfirmed = False
        """True until data arrives on a new TLS connection: the peer may still reject our certificate (RFC
        8446 section 4.4.2.4).
        """
        self._shared = shared
        self._identity = identity
        self._on_up = on_up
        self._on_down = on_down
        self._on_refused = on_refused
        self._link: Link | None = None
        self._up = False
        self._connecting: asyncio.Task[None] | None = None
        self._retry: asyncio.TimerHandle | None = None
        self._handshake_timer: asyncio.TimerHandle | None = None
        self._forget_timer: asyncio.TimerHandle | None = None
        self._wanted = False
        """Whether the peer was used since the last attempt began."""
        self._held: list[tuple[int, bytes]] = []
        """The method and payload of the messages that wait for the connection."""
        self._held_bytes = 0
        self._attempt_ended = asyncio.Event()
        self._end_turn: Callable[[], None] = lambda: None
        self._connected_at = self._used_at = 0.0
        self._backoff_ms = 0
        self._handshake: CallerHandshake | None = None
        self._calls: dict[int, _Call] = {}
        self._correlation = 0
        self._closed = False

    @property
    def up(self) -> bool:
        """Whether the connection is established and authenticated."""
        return self._up

    @property
    def awaits_response(self) -> bool:
        return bool(self._calls)

    @property
    def is_idle(self) -> bool:
        """Whether nothing is in flight, and nothing was sent for `forget_ms`."""
        unused_s = self._shared.loop.time() - max(self._used_at, self._connected_at)
        return not self._calls and unused_s * 1000 >= self._shared.config.forget_ms

    def send(self, method: int, payload: Payload, *, now: bool = False) -> bool:
        """Send a one-way message; False when it was dropped because too much is queued."""
        link = self._link
        if not self._up or link is None:
            self.connect()
            return self._hold(method, payload)
        if not link.has_capacity:
            self.dropped += 1
            link.watch()
            return False
        self._used_at = self._shared.loop.time()
        link.write(_MESSAGE, method, 0, payload, now=now)
        link.watch()
        return True

    def _hold(self, method: int, payload: Payload) -> bool:
        config = self._shared.config
        if len(self._held) >= config.held_messages_max or self._held_bytes >= config.held_bytes_max:
            self.dropped += 1
            return False
        data = b"".join(payload)
        self._held.append((method, data))
        self._held_bytes += len(data)
        return True

    async def reach(self) -> bool:
        """See `Network.reach`."""
        self.connect()
        if not self._up and self.refused is None:
            with suppress(TimeoutError):
                async with asyncio.timeout(self._shared.config.connect_timeout_ms / 1000):
                    await self._attempt_ended.wait()
        return self._up

    async def call(self, method: int, payload: Payload, timeout_ms: int) -> memoryview:
        """Send a request and return the response payload. Raises `RpcError`."""
        if self._closed:
            raise PeerUnreachable(f"{self} was removed")
        link = self._link
        if len(self._calls) >= self._shared.config.calls_max or (link is not None and not link.has_capacity):
            raise CallRefused(f"too many requests to {self} are waiting for a response: {len(self._calls)}")
        self._used_at = self._shared.loop.time()
        self._correlation += 1
        number = self._correlation
        future: asyncio.Future[memoryview] = self._shared.loop.create_future()
        deadline = self._shared.loop.call_later(timeout_ms / 1000, self._expire, number, timeout_ms)
        self._calls[number] = _Call(method, payload, future, deadline)
        if self._up and link is not None:
            link.write(Kind.REQUEST, method, number, payload)
            link.watch()
        else:
            self.connect()
        try:
            return await future
        finally:
            self._calls.pop(number, None)
            deadline.cancel()

    def connect(self) -> None:
        """Request one connection attempt, after any backoff, unless connected."""
        if self._closed or self._up:
            return
        self._wanted = self._link is not None or self._connecting is not None or self._retry is not None
        if not self._wanted:
            if self._forget_timer is not None:
                self._forget_timer.cancel()
            self._connecting = self._shared.loop.create_task(self._connect())

    def skip_backoff(self) -> None:
        """End the backoff, because the next attempt is likely to succeed."""
        self._backoff_ms = 0
        if self._retry is not None:
            self._retry.cancel()
            self._backoff_ended()

    def verify(self) -> None:
        """Check that an established connection still leads to a running process."""
        if self._up and self._link is not None:
            self._link.ping()

    @property
    def encrypted(self) -> bool:
        """Whether there is a connection, and it uses TLS."""
        return self._link is not None and self._link.encrypted

    def drop(self, reason: str) -> None:
        """Close the connection. The next use opens a new one."""
        if self._link is not None:
            self._link.close(reason)

    def discard(self) -> None:
        """Close this peer without calling `on_down`, because another `Peer` remains in use."""
        self._on_down = None
        self.close()

    async def retire(self) -> None:
        """Wait for in-flight calls and then `discard` this peer, which has been replaced."""
        self._closed = True
        self._on_down = None
        link = self._link
        try:
            async with asyncio.timeout(RETIRE_TIMEOUT_S):
                while link is not None and not link.closed and (self._calls or link.queued_bytes):  # noqa: ASYNC110  # rare
                    await asyncio.sleep(0.05)
        except TimeoutError:
            logger.info("%s: %d requests on the previous connection were abandoned", self, len(self._calls))
        finally:
            self.discard()

    def close(self) -> None:
        """Close the connection and fail all pending calls."""
        self._closed = True
        self._end_attempt()
        for handle in (self._retry, self._handshake_timer, self._forget_timer):
            if handle is not None:
                handle.cancel()
        if self._connecting is not None:
            self._connecting.cancel()
        if self._link is not None:
            self._link.close("closed here")
        self._fail_calls(PeerUnreachable(f"{self} was removed"))

    def __str__(self) -> str:
        return (
            f"node {self.node_id} at {self.host}:{self.port}"
            if self.node_id >= 0
            else f"{self.host}:{self.port}"
        )

    # Connecting.

    async def _connect(self) -> None:
        config = self._shared.config
        timeout_reason = f"no connection within {config.connect_timeout_ms} ms"
        try:
            async with asyncio.timeout(config.connect_timeout_ms / 1000):
                while self.node_id in self._shared.cut:  # noqa: ASYNC110  # packets into nowhere: no answer, no refusal
                    await asyncio.sleep(config.backoff_min_ms / 1000)
                sock = await _connect_socket(self._shared.loop, self.host, self.port)
            self._connected_at, timeout_reason = self._shared.loop.time(), _HANDSHAKE_TIMED_OUT
            async with asyncio.timeout(config.handshake_timeout_ms / 1000):
                await self._open(sock)
        except HelloRefused as refused:
            self._failed(refused)
        except (OSError, TimeoutError) as error:
            reason = _reason(error) or timeout_reason
            if self._link is not None:
                self._abandon_handshake(self._link, reason)
            else:
                unreachable = PeerUnreachable(f"{self}: {reason}")
                unreachable.__cause__ = error.with_traceback(None)
                self._failed(unreachable)
        finally:
            self._connecting = None

    async def _open(self, sock: socket.socket) -> None:
        """Turn the socket into a link, over TLS where both ends have it. Raises OSError, `HelloRefused`."""
        shared, tls = self._shared, self._shared.tls
        pacer = shared.first_attempts if self.refused is None else shared.retries
        try:
            # Only after the TCP connection, so that dead peers take no turns.
            self._end_turn = await pacer.take_turn()
        except asyncio.CancelledError:
            sock.close()
            raise
        if not tls.connects_with_tls or (self._try_plaintext_next and tls.connects_in_plaintext):
            await shared.loop.create_connection(lambda: Link(shared, self), sock=sock)
            return
        try:
            await self._open_tls(sock)
            return
        except ssl.SSLCertVerificationError as error:
            refused = self._tls_failed(f"its certificate is not valid: {error.verify_message}")
            if not tls.connects_in_plaintext:
                raise refused from error
        except (ssl.SSLError, ConnectionResetError, ConnectionAbortedError) as error:
            if self._listener_may_have_timed_out():
                raise TimeoutError from error
            if not tls.connects_in_plaintext:
                raise ConnectionAbortedError(f"TLS is required, and {tls_reason(error)}") from error
        await shared.loop.create_connection(lambda: Link(shared, self), self.host, self.port)

    async def _open_tls(self, sock: socket.socket) -> None:
        shared = self._shared
        try:
            await shared.loop.create_connection(
                lambda: Link(shared, self), sock=sock, ssl=shared.tls.client, server_hostname=""
            )
        except OSError as error:
            error.__traceback__ = None  # the error is kept, and its frames refer to the TLS buffers
            raise

    def _listener_may_have_timed_out(self) -> bool:
        """A listener closes without a TLS alert both on a bad certificate and on a timeout.

        The shortest handshake deadline of any release is `idle_timeout_ms`.
        """
        return (self._shared.loop.time() - self._connected_at) * 1000 >= self._shared.config.idle_timeout_ms

    def _tls_failed(self, detail: str) -> HelloRefused:
        """Record and log a problem with either side's certificate, and return the error to raise."""
        if detail != self.tls_fault:
            self.tls_fault = detail
            logger.warning("%s: %s", self, detail)
        return HelloRefused(Refusal.CERTIFICATE, detail)

    def _abandon_handshake(self, link: Link, reason: str) -> None:
        """Close a link whose handshake never completed, and handle its loss directly.

        If a stalled event loop sees the connection succeed and time out in the same iteration, uvloop closes
        it without calling `connection_lost`. This peer would then wait forever for `link_lost`.
        """
        link.close(reason)
        self.link_lost(link, reason)

    def _failed(self, error: RpcError) -> None:
        if self.refused is None or type(self.refused) is not type(error):
            # Callers of `call_address` may retry often, and log their own progress.
            logger.log(logging.INFO if self.node_id >= 0 else logging.DEBUG, "%s", error)
        self.refused = error
        if isinstance(error, HelloRefused) and self.node_id >= 0 and not self._closed:
            PEER_REFUSED.report(str(self.node_id), f"{self}: {error}", fix=FIXES.get(error.code))
        if self.down_since is None:
            self.down_since = self._shared.loop.time()
        self.dropped += len(self._held)
        self._end_attempt()
        self._back_off()

    def _end_attempt(self) -> None:
        self._held, self._held_bytes = [], 0
        self._end_turn()
        self._attempt_ended.set()
        self._attempt_ended.clear()

    def _back_off(self) -> None:
        if self._closed or self._retry is not None:
            return
        config = self._shared.config
        self._backoff_ms = min(max(2 * self._backoff_ms, config.backoff_min_ms), config.backoff_max_ms)
        delay_ms = self._backoff_ms * (0.5 + self._shared.jitter.random() / 2)
        self._retry = self._shared.loop.call_later(delay_ms / 1000, self._backoff_ended)

    def _backoff_ended(self) -> None:
        self._retry = None
        if self._connecting is not None:
            self._back_off()  # the failed attempt's task has not finished
        elif self._wanted or self._calls:
            self.connect()
        else:
            self._forget_timer = self._shared.loop.call_later(
                self._shared.config.forget_ms / 1000, self._forget
            )

    def _forget(self) -> None:
        self.refused = self.down_since = self.tls_fault = None
        self._backoff_ms = 0
        self._try_plaintext_next = False

    # `LinkOwner` callbacks.

    def link_made(self, link: Link) -> None:
        """Start the handshake."""
        if self._closed:
            link.close("closed here")
            return
        self._link = link
        self._tls_unconfirmed = link.encrypted
        self._shared.links.add(link)
        hello = Hello(
            identity=self._identity(),
            expected_node_id=self.node_id,
            version_max=self._shared.version_max,
        )
        self._handshake = CallerHandshake(hello, self._shared.secrets, os.urandom(NONCE_BYTES))
        link.write(Kind.HELLO, 0, 0, (self._handshake.hello,))
        if self.node_id in self._shared.cut:
            link.cut_off()
        self._handshake_timer = self._shared.loop.call_at(
            self._connected_at + self._shared.config.handshake_timeout_ms / 1000,
            self._abandon_handshake,
            link,
            _HANDSHAKE_TIMED_OUT,
        )

    def link_frame(self, link: Link, kind: Kind, method: int, correlation: int, payload: memoryview) -> None:
        """Handle a handshake frame or the response to a call."""
        if not self._up:
            self._handle_handshake_frame(link, kind, payload)
            return
        call = self._calls.get(correlation)
        if kind is Kind.RESPONSE:
            if call is not None and not call.future.done():
                call.future.set_result(payload)
        elif kind is Kind.ERROR:
            if call is not None and not call.future.done():
                refusal = bytes(payload)
                error_type = (
                    UnknownMethod if refusal.startswith(UnknownMethod.PAYLOAD_PREFIX) else RemoteError
                )
                call.future.set_exception(error_type(refusal.decode(errors="replace")))
        else:
            raise ProtocolError(f"{self} sent an unexpected {kind.name} frame")

    def _handle_handshake_frame(self, link: Link, kind: Kind, payload: memoryview) -> None:
        self._tls_unconfirmed = False
        handshake = self._handshake
        if handshake is None or kind not in {Kind.CHALLENGE, Kind.WELCOME, Kind.REFUSED}:
            raise ProtocolError(f"{self} sent an unexpected {kind.name} frame in the handshake")
        if kind is Kind.CHALLENGE:
            link.write(Kind.PROOF, 0, 0, (handshake.on_challenge(payload),))
            return
        if kind is Kind.WELCOME and decode_welcome(payload)[1].node_id in self._shared.cut:
            link.cut_off()  # called by address, so the node id was unknown until now
            return
        if self._handshake_timer is not None:
            self._handshake_timer.cancel()
            self._handshake_timer = None
        if kind is Kind.REFUSED:
            refused = decode_refusal(payload)
            if refused.code == Refusal.CERTIFICATE:
                self._try_plaintext_next = True
                self.tls_fault = f"it refuses this broker's certificate: {refused}"
            if refused.code == Refusal.NOT_READY:
                link.close(f"it is not ready: {refused}")  # calls wait for the next try
            else:
                self._refused(link, refused, f"refused the connection: {refused}")
            return
        try:
            result = handshake.on_welcome(payload)
        except HelloRefused as refused:
            self._refused(link, refused, f"failed authentication: {refused}")
            return
        if self.node_id >= 0 and result.peer.node_id not in {self.node_id, -1}:
            raise ProtocolError(f"{self} identifies as node {result.peer.node_id}")
        if link.encrypted:
            host = result.peer.fields.get(Field.HOST, NO_UUID.bytes)
            fault = self._shared.tls.fault(link.certificate, self._identity().cluster_uuid, UUID(bytes=host))
            if fault is not None:
                self._try_plaintext_next = True
                self.tls_fault = fault
                self._refused(
                    link, HelloRefused(Refusal.CERTIFICATE, fault), f"failed authentication: {fault}"
                )
                return
            self.tls_fault = None
        self._established(link)

    def _established(self, link: Link) -> None:
        self._try_plaintext_next = False
        link.handshake_done(FRAME_BYTES_MAX)
        self._up, self._wanted = True, False
        self._backoff_ms = 0
        self.refused = self.down_since = None
        PEER_REFUSED.clear(str(self.node_id))
        if self._held or self._calls:
            link.watch()
        for method, data in self._held:
            link.write(_MESSAGE, method, 0, (data,))
        self._end_attempt()
        for number, call in self._calls.items():
            link.write(Kind.REQUEST, call.method, number, call.payload)
        if self._on_up is not None:
            self._on_up(self.node_id)

    def _refused(self, link: Link, refused: HelloRefused, description: str) -> None:
        """Close the link after a rejected handshake, and fail pending calls with the reason."""
        link.close(description)
        self.refused = refused
        logger.warning("%s %s", self, description, extra=REPORTED)
        for call in self._calls.values():
            if not call.future.done():
                call.future.set_exception(type(refused)(refused.code, str(refused)))
        if self._on_refused is not None:
            self._on_refused(self.node_id, refused)

    def link_lost(self, link: Link, reason: str) -> None:
        """Fail in-flight calls, whose outcome is unknown, and back off."""
        self._shared.links.discard(link)
        if link is not self._link:
            return
        was_up, self._up, self._link = self._up, False, None
        if self._handshake_timer is not None:
            self._handshake_timer.cancel()
            self._handshake_timer = None
        was_unconfirmed, self._tls_unconfirmed = self._tls_unconfirmed, False
        if was_unconfirmed and link.closed_by_peer and not self._listener_may_have_timed_out():
            self._try_plaintext_next = True
            refused = self._tls_failed(f"it refuses this broker's certificate: {reason}")
            if not self._shared.tls.connects_in_plaintext:
                self.refused = refused
        if was_up and link.closed_by_peer:
            # Not an error to keep: the peer may be back before its next use.
            logger.info("%s: %s", self, reason)
            self._back_off()
        elif not self._closed:
            self._failed(self.refused or PeerUnreachable(f"{self}: {reason}"))
        if was_up:
            self._fail_calls(PeerUnreachable(f"{self}: {reason}"))
            if self._on_down is not None:
                self._on_down(self.node_id)

    def _fail_calls(self, error: RpcError) -> None:
        for call in tuple(self._calls.values()):
            if not call.future.done():
                call.future.set_exception(PeerUnreachable(str(error)))

    def _expire(self, number: int, timeout_ms: int) -> None:
        call = self._calls.get(number)
        if call is not None and not call.future.done():
            detail = f" ({self.refused})" if self.refused is not None else ""
            call.future.set_exception(CallTimeout(f"{self} did not respond within {timeout_ms} ms{detail}"))


async def _connect_socket(loop: asyncio.AbstractEventLoop, host: str, port: int) -> socket.socket:
    """A connected socket. Raises OSError.

    `create_connection` could do that too, but uvloop's logs an error each time it is cancelled while it connects for TLS.
    """
    failure = OSError(f"no address of {host} is known")
    for family, kind, protocol, _, address in await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        sock = socket.socket(family, kind, protocol)
        sock.settimeout(0)
        try:
            await loop.sock_connect(sock, address)
        except OSError as error:
            sock.close()
            failure = error
        except asyncio.CancelledError:
            sock.close()
            raise
        else:
            return sock
    raise failure


def _reason(error: OSError) -> str:
    """Return the reason for a failed connection attempt, without the text that Python adds."""
    if error.errno is not None and error.errno > 0:
        return os.strerror(error.errno)
    return error.strerror or str(error)
