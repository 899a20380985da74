"""The RPC listener: authenticates callers and dispatches their messages and requests to handlers.

A connection's messages and requests are dispatched in arrival order. Responses may be sent in any order.
"""

import asyncio
import ipaddress
import logging
import os
import time
from collections.abc import Awaitable, Callable

from engine.base.bounded import BoundedDict
from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.metrics.rpc import RpcMetrics
from engine.net.acceptor import Acceptor, system_reason
from engine.net.conditions import TLS_HANDSHAKE_SLOW, CloseReason
from engine.net.descriptors import Priority
from engine.rpc.conditions import CALLER_REFUSED, FIXES, REPORTED, SLOW_HANDSHAKE_FIX
from engine.rpc.errors import HelloRefused, ProtocolError, Refusal, UnknownMethod
from engine.rpc.frame import FRAME_BYTES_MAX, GUEST_BYTES_MAX, Kind, Payload
from engine.rpc.handshake import Access, HandshakeResult, ListenerHandshake
from engine.rpc.hello import NO_NODE, Field, Hello, Identity, encode_refusal
from engine.rpc.link import Link
from engine.rpc.secret import NONCE_BYTES
from engine.rpc.shared import RpcShared

logger = logging.getLogger("engine.rpc")

BACKLOG = 1_024
REFUSALS_MAX = 1_024

MessageHandler = Callable[[int, memoryview], None]
"""A callback that receives the sender's node id (-1 if unassigned) and the payload, which it may keep."""
RequestHandler = Callable[[int, memoryview], Awaitable[Payload]]
"""A coroutine that returns the response payload. An `OperatingError` reaches the caller as a `RemoteError`."""

Admission = Callable[[Hello], HelloRefused | None]
"""A function that returns the reason to reject a caller, or None to admit it."""

# Looking a member up on its enum class is slow.
_MESSAGE = Kind.MESSAGE
_MEMBER = Access.MEMBER


class Handlers:
    """The registered handlers by method number (see `methods.py`)."""

    def __init__(self) -> None:
        self.messages: dict[int, MessageHandler] = {}
        self.requests: dict[int, RequestHandler] = {}
        self.for_guests: set[int] = set()
        """Requests that brokers may make before they are members."""
        self.check_guest: Callable[[str], Awaitable[None]] | None = None
        """Raises `OperatingError` if a guest without a join secret or a certificate may not call from this address."""


class RpcServer:
    """One listener. Loop thread only."""

    def __init__(
        self,
        shared: RpcShared,
        handlers: Handlers,
        identity: Callable[[], Identity],
        admit: Admission | None = None,
    ) -> None:
        """`admit` is an additional admission check for callers."""
        self.handlers = handlers
        self.identity = identity
        self.admit = admit
        self.callers: set[Caller] = set()
        self.metrics = RpcMetrics(self.callers)
        self.unauthenticated: dict[Caller, None] = {}
        """Callers that are not authenticated as members, oldest first."""
        self.refusals: dict[int, tuple[float, str]] = BoundedDict(REFUSALS_MAX)
        """The event loop time and reason of the last rejected handshake, by the caller's claimed node id."""
        self.on_member: Callable[[int, bool], None] = lambda _node_id, _encrypted: None
        """Called with the node id of a member that has connected, and whether it did so over TLS."""
        self._shared = shared
        self._acceptor: Acceptor | None = None
        self.address: tuple[str, int] = ("", 0)
        """Bound host and port."""

    async def start(self, host: str, port: int) -> None:
        """Open the listener; port 0 lets the system choose. Raises `OSError` that names it."""
        shared = self._shared
        acceptor = Acceptor(
            shared.loop, self._accept, shared.tls.listener, self._refused, priority=Priority.PEER
        )
        try:
            self.address = await acceptor.listen(host, port, BACKLOG)
        except OSError as error:
            reason = system_reason(error)
            raise OSError(error.errno, f"rpc_server cannot open {host}:{port}: {reason}") from error
        self._acceptor = acceptor

    def _refused(self, peer: str, reason: str) -> None:
        # Omit the port, which changes each time, so that repeated log lines are suppressed.
        host = peer.rpartition(":")[0] or peer
        logger.warning("connection from %s refused: %s", host, reason, extra=REPORTED)
        is_slow = isinstance(reason, CloseReason) and reason.kind is TLS_HANDSHAKE_SLOW
        CALLER_REFUSED.report(host, reason, fix=SLOW_HANDSHAKE_FIX if is_slow else None)

    async def close(self) -> None:
        """Close the listener and all connections of callers."""
        if self._acceptor is not None:
            self._acceptor.close()
            self._acceptor = None
        for caller in tuple(self.callers):
            caller.close()
        await asyncio.sleep(0)

    def end_plain(self) -> int:
        """Close plaintext connections, so that those peers reconnect. Return their number."""
        plaintext = [caller for caller in self.callers if not caller.encrypted]
        for caller in plaintext:
            caller.close("only TLS connections are accepted now")
        return len(plaintext)

    def accepted(self, caller: Caller) -> None:
        """Register a new connection, enforcing the limits on unauthenticated connections."""
        config = self._shared.config
        host = caller.host
        if (
            sum(other.host == host for other in self.unauthenticated)
            >= config.unauthenticated_per_address_max
        ):
            caller.close("too many unauthenticated connections from its address")
            return
        self.unauthenticated[caller] = None
        if len(self.unauthenticated) > config.unauthenticated_max:
            next(iter(self.unauthenticated)).close("too many unauthenticated connections")

    def duplicate_process_error(self, hello: Hello) -> HelloRefused | None:
        """Return an error if another process is already connected with the caller's node id, otherwise None.

        Two processes with one node id would vote twice, and each would acknowledge records that the other
        lacks. A dead process does not block its successor: after a power loss its idle connections still look
        open, so the successor is told to retry until a ping has shown whether they are.
        """
        node_id, process = hello.identity.node_id, hello.identity.fields.get(Field.PROCESS)
        if node_id == NO_NODE or not process:
            return None
        rivals = [
            each for each in self.callers if each.node_id == node_id and each.process not in {b"", process}
        ]
        for caller in rivals:
            if caller.probe_for(process):
                return HelloRefused(
                    Refusal.RUNNING,
                    f"broker {node_id} is already running on {caller.host}, and this is another process with a copy of its "
                    "data directory; to let this host join as a new broker, start with an empty data_directory",
                )
        if rivals:
            return HelloRefused(
                Refusal.NOT_READY, f"it is checking whether broker {node_id} is already running"
            )
        return None

    def _accept(self) -> Link:
        return Link(self._shared, Caller(self, self._shared))


def is_private(host: str) -> bool:
    """Return whether `host` is a non-public IP address. An invalid address counts as public."""
    try:
        address = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return False
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return not (mapped or address).is_global


class Caller:
    """One inbound connection."""

    awaits_response = False

    def __init__(self, server: RpcServer, shared: RpcShared) -> None:
        self._server = server
        self._shared = shared
        self._handshake: ListenerHandshake | None = None
        self._handshake_result: HandshakeResult | None = None
        self._link: Link | None = None
        self._tasks = TaskSet()
        self._guest_timer: asyncio.TimerHandle | None = None
        self._is_unproven_guest = False
        self._claimant = b""
        """The last other process that claimed this caller's node id."""
        self._claimed_at = 0.0

    @property
    def node_id(self) -> int:
        """The caller's node id, or -1 during the handshake and for non-members."""
        if self._handshake_result is None or self._handshake_result.access is not Access.MEMBER:
            return NO_NODE
        return self._handshake_result.peer.node_id

    @property
    def process(self) -> bytes:
        """The caller's process id (`Field.PROCESS`), or empty if it sent none."""
        return (
            b""
            if self._handshake_result is None
            else self._handshake_result.peer.fields.get(Field.PROCESS, b"")
        )

    @property
    def host(self) -> str:
        return "?" if self._link is None else self._link.peer_host

    @property
    def encrypted(self) -> bool:
        """Whether it uses TLS."""
        return self._link is not None and self._link.encrypted

    def close(self, reason: str = "the listener closed") -> None:
        if self._link is not None:
            self._link.close(reason)

    def probe_for(self, claimant: bytes) -> bool:
        """Ping the caller, and return whether it has sent data since that process first claimed its node id."""
        if self._link is None:
            return False
        if claimant != self._claimant:
            self._claimant, self._claimed_at = claimant, self._shared.loop.time()
        self._link.ping()
        return self._link.received_at > self._claimed_at

    def link_made(self, link: Link) -> None:
        """Register the connection. The handshake must complete within `handshake_timeout_ms`."""
        link.watch()
        self._link = link
        self._shared.links.add(link)
        self._server.callers.add(self)
        self._server.accepted(self)

    def link_lost(self, link: Link, reason: str) -> None:
        """Unregister the connection and cancel its running requests."""
        self._shared.links.discard(link)
        self._server.callers.discard(self)
        self._server.unauthenticated.pop(self, None)
        if self._guest_timer is not None:
            self._guest_timer.cancel()
        self._link = None
        self._tasks.cancel()

    def link_frame(self, link: Link, kind: Kind, method: int, correlation: int, payload: memoryview) -> None:
        """Handle a handshake frame, message or request."""
        result = self._handshake_result
        if result is None:
            self._handle_handshake_frame(link, kind, payload)
        elif kind is _MESSAGE and result.access is _MEMBER:
            handler = self._server.handlers.messages.get(method)
            if handler is not None:  # unknown methods come from newer releases and are ignored
                handler(result.peer.node_id, payload)
        elif kind is Kind.REQUEST:
            self._serve(link, result.access, method, correlation, payload)
        else:
            raise ProtocolError(f"unexpected {kind.name} frame")

    def _handle_handshake_frame(self, link: Link, kind: Kind, payload: memoryview) -> None:
        handshake = self._handshake
        try:
            if kind is Kind.HELLO and handshake is None:
                shared = self._shared
                handshake = self._handshake = ListenerHandshake(
                    self._server.identity(),
                    shared.secrets,
                    os.urandom(NONCE_BYTES),
                    # A caller with this cluster's certificate is trusted from any address.
                    private=is_private(link.peer_host) or (link.encrypted and shared.tls.named),
                    version_max=shared.version_max,
                )
                response = handshake.on_hello(payload)
                self._check_certificate(link, handshake.hello)
            elif kind is Kind.PROOF and handshake is not None:
                response = handshake.on_proof(payload)
            else:
                raise ProtocolError(f"unexpected {kind.name} frame in the handshake")
            hello = handshake.hello
            if hello is not None and hello.identity.node_id in self._shared.cut:
                link.cut_off()
                return
            if handshake.result is not None and hello is not None:
                refusal = self._server.duplicate_process_error(hello)
                if refusal is None and self._server.admit is not None:
                    refusal = self._server.admit(hello)
                if refusal is not None:
                    raise refusal
                self._handshake_done(link, handshake.result)
        except HelloRefused as refused:
            self._refuse(link, refused)
            return
        link.write(response[0], 0, 0, (response[1],))

    def _check_certificate(self, link: Link, hello: Hello | None) -> None:
        """Raise `HelloRefused` if a TLS caller's certificate does not match its claimed identity."""
        if hello is None or not link.encrypted:
            return
        cluster = self._server.identity().cluster_uuid
        fault = self._shared.tls.fault(link.certificate, cluster, hello.identity.host_uuid)
        if fault is not None:
            raise HelloRefused(Refusal.CERTIFICATE, fault)

    def _refuse(self, link: Link, refused: HelloRefused) -> None:
        hello = None if self._handshake is None else self._handshake.hello
        node_id = NO_NODE if hello is None else hello.identity.node_id
        caller_description = "a broker without a node id" if node_id == NO_NODE else f"node {node_id}"
        if node_id >= 0 and refused.code != Refusal.NOT_READY:
            self._server.refusals[node_id] = (self._shared.loop.time(), str(refused))
        level = logging.INFO if refused.code == Refusal.NOT_READY else logging.WARNING
        # Omit the port, which changes each time, so that repeated log lines are suppressed.
        logger.log(
            level,
            "connection of %s from %s refused: %s",
            caller_description,
            link.peer_host,
            refused,
            extra=REPORTED,
        )
        if refused.code != Refusal.NOT_READY:
            CALLER_REFUSED.report(
                f"{caller_description} at {link.peer_host}", str(refused), fix=FIXES.get(refused.code)
            )
        link.write(Kind.REFUSED, 0, 0, (encode_refusal(refused),))
        link.close_after_flush(str(refused))

    def _handshake_done(self, link: Link, result: HandshakeResult) -> None:
        self._handshake_result = result
        if result.access is Access.MEMBER:
            link.handshake_done(FRAME_BYTES_MAX)
            self._server.unauthenticated.pop(self, None)
            self._server.refusals.pop(result.peer.node_id, None)
            CALLER_REFUSED.clear(f"node {result.peer.node_id} at {link.peer_host}")
            self._server.on_member(result.peer.node_id, link.encrypted)
        else:
            link.handshake_done(GUEST_BYTES_MAX)
            self._is_unproven_guest = not self._shared.secrets.join and not link.certificate
            self._guest_timer = self._shared.loop.call_later(
                self._shared.config.guest_ms / 1000,
                self.close,
                "a broker that is not a member stayed connected too long",
            )

    def _serve(self, link: Link, access: Access, method: int, correlation: int, payload: memoryview) -> None:
        handlers, config = self._server.handlers, self._shared.config
        handler = handlers.requests.get(method)
        requests_max = config.requests_max if access is Access.MEMBER else config.guest_requests_max
        if handler is None:
            refusal = UnknownMethod.PAYLOAD_PREFIX + b"%d" % method
        elif access is not Access.MEMBER and method not in handlers.for_guests:
            refusal = b"only members of the cluster may call this method"
        elif len(self._tasks) >= requests_max or not link.has_capacity:
            refusal = b"too many requests are being served"
        else:
            self._tasks.spawn(
                self._run_handler(link, handler, method, correlation, payload, time.monotonic())
            )
            return
        self._respond(link, Kind.ERROR, method, correlation, (refusal,), time.monotonic())

    async def _run_handler(
        self,
        link: Link,
        handler: RequestHandler,
        method: int,
        correlation: int,
        payload: memoryview,
        started: float,
    ) -> None:
        try:
            if self._is_unproven_guest:
                await self._check_guest(link.peer_host)
            response = await handler(self.node_id, payload)
        except OperatingError as error:
            self._respond(link, Kind.ERROR, method, correlation, (str(error).encode(),), started)
        except Exception:
            self._respond(
                link, Kind.ERROR, method, correlation, (b"internal error of the peer; see its log",), started
            )
            raise
        else:
            self._respond(link, Kind.RESPONSE, method, correlation, response, started)

    async def _check_guest(self, host: str) -> None:
        check = self._server.handlers.check_guest
        try:
            if check is not None:
                await check(host)
        except OperatingError as error:
            logger.warning("a broker at %s may not join: %s", host, error, extra=REPORTED)
            CALLER_REFUSED.report(
                f"a broker without a node id at {host}", str(error), fix=FIXES[Refusal.SECRET]
            )
            raise

    def _respond(
        self, link: Link, kind: Kind, method: int, correlation: int, payload: Payload, started: float
    ) -> None:
        metrics = self._server.metrics
        metrics.latency.observe(time.monotonic() - started)
        metrics.errors += kind is Kind.ERROR
        link.write(kind, method, correlation, payload)
