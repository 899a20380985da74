"""The RPC network: peers by node id, the listener, and the method handlers.

This layer carries raw payloads; callers use the typed stubs in `methods.py`. `RpcNetwork` implements the
`Network` interface over sockets, and tests implement it in memory.
"""

import asyncio
import logging
import os
import random
from collections.abc import Callable, Collection, Coroutine
from dataclasses import replace
from typing import Any, Protocol

from engine.base.os_conditions import errno_name
from engine.base.tasks import TaskSet
from engine.rpc.config import RpcConfig
from engine.rpc.errors import HelloRefused, PeerUnknown
from engine.rpc.frame import Payload
from engine.rpc.hello import NO_NODE, VERSION_MAX, Field, Identity
from engine.rpc.peer import Peer
from engine.rpc.relay import Relay
from engine.rpc.secret import Secrets
from engine.rpc.server import Admission, Handlers, MessageHandler, RequestHandler, RpcServer
from engine.rpc.shared import RpcShared
from engine.rpc.tls import RpcTls

logger = logging.getLogger("engine.rpc")

TLS_UPGRADE_INTERVAL_S = 60.0
REPLACEMENT_TIMEOUT_S = 30.0
"""Timeout for establishing a replacement connection."""
REJECTION_REPORTED_S = 60.0
"""How long a rejected handshake is reported. A rejected broker retries every half second."""


class Network(Protocol):
    """The interface through which higher layers communicate with other brokers."""

    def send(self, node_id: int, method: int, payload: Payload) -> bool:
        """Send a one-way message. Return False if it was dropped locally; True does not guarantee delivery."""
        ...

    def send_now(self, node_id: int, method: int, payload: Payload) -> bool:
        """Send a one-way message without waiting for the end of the loop iteration, for callers that do their
        own batching.
        """
        ...

    async def call(self, node_id: int, method: int, payload: Payload, *, timeout_ms: int) -> memoryview:
        """Send a request, through another broker if the link is broken, and return the response payload. Raises
        `RpcError`.
        """
        ...

    def on_message(self, method: int, handler: MessageHandler) -> None:
        """Register the handler for one-way messages of `method`."""
        ...

    def on_request(self, method: int, handler: RequestHandler, *, for_guests: bool = False) -> None:
        """Register the handler for requests of `method`. With `for_guests`, non-members may call it, with
        node id -1.
        """
        ...

    def is_up(self, node_id: int) -> bool:
        """Whether there is a connection to the node. A healthy node has none until it is used."""
        ...

    async def reach(self, node_id: int) -> bool:
        """Connect if necessary, and return whether there is a connection.

        It waits for at most `connect_timeout_ms`, and not at all while attempts are failing.
        """
        ...

    async def has_route(self, node_id: int) -> bool:
        """Like `reach`, but also true if another broker can relay calls to the node."""
        ...


class RelayingNetwork(Network, Protocol):
    """A network on which a `Relay` can run."""

    async def call_direct(self, node_id: int, method: int, payload: Payload, timeout_ms: int) -> memoryview:
        """Call the node on its own connection, and wait for that if necessary. Raises `RpcError`."""
        ...

    def is_rejected(self, node_id: int) -> bool:
        """Whether the last handshake with the node was rejected."""
        ...

    def handler_of(self, method: int) -> RequestHandler | None:
        """Return the handler for requests of `method`."""
        ...


class RpcNetwork:
    """The TCP implementation of `Network`. Event loop thread only; must be started and closed."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        *,
        identity: Identity,
        config: RpcConfig | None = None,
        admit: Admission | None = None,
        jitter: random.Random | None = None,
        version_max: int = VERSION_MAX,
    ) -> None:
        """`version_max` is lowered only to simulate an older release."""
        self.identity = identity
        """This broker's identity. It may be replaced, which affects new connections."""
        self._process = os.urandom(16)
        self.handlers = Handlers()
        self.on_up: list[Callable[[int], None]] = []
        """Callbacks that receive a node id when its connection is established."""
        self.on_refused: list[Callable[[int, HelloRefused], None]] = []
        """Callbacks that receive a node id and the error for each rejected handshake."""
        self.on_down: list[Callable[[int], None]] = []
        self._shared = RpcShared(loop, config or RpcConfig(), jitter, version_max)
        self._server = RpcServer(self._shared, self.handlers, self._listener_identity, admit)
        self.metrics = self._server.metrics
        self._server.on_member = self._on_member_connected
        self._peers: dict[int, Peer] = {}
        self._renewals: dict[int, asyncio.Task[None]] = {}
        """The most recent connection replacement task for each node id."""
        self._tasks = TaskSet()
        self._closed = False
        self.relay = Relay(self)

    async def start(self, host: str, port: int) -> None:
        """Start listening. Raises an `OSError` that names the listener."""
        await self._server.start(host, port)
        self._shared.start()
        self._tasks.spawn(self._upgrade())

    @property
    def address(self) -> tuple[str, int]:
        """The listener's bound host and port."""
        return self._server.address

    async def close(self) -> None:
        """Stop listening and close all connections. In-flight calls fail."""
        self._closed = True
        self.relay.close()
        self._shared.stop()
        self._tasks.cancel()
        for peer in self._peers.values():
            peer.close()
        self._peers.clear()
        await self._server.close()

    @property
    def tls(self) -> RpcTls:
        """The TLS settings. Set them before `start`, and call `renew` after each change."""
        return self._shared.tls

    @tls.setter
    def tls(self, tls: RpcTls) -> None:
        self._shared.tls = tls

    def renew(self) -> None:
        """Apply changed TLS settings by closing idle connections and replacing the others, without a gap."""
        for node_id, peer in self._peers.items():
            if peer.up:
                self._renew(node_id)
            else:
                peer.skip_backoff()

    def end_plain(self) -> int:
        """Close all remaining plaintext connections, inbound and outbound, and return their number."""
        plain = [peer for peer in self._peers.values() if peer.up and not peer.encrypted]
        for peer in plain:
            peer.drop("connections now require TLS")
        return len(plain) + self._server.end_plain()

    @property
    def secrets(self) -> Secrets:
        """The secrets used to authenticate in both directions. The owner modifies them in place."""
        return self._shared.secrets

    # Peers.

    def _with_process_id(self, identity: Identity) -> Identity:
        return replace(identity, fields={**identity.fields, Field.PROCESS: self._process})

    def _listener_identity(self) -> Identity:
        own = self.identity
        return replace(own, fields={**own.fields, Field.HOST: own.host_uuid.bytes})

    def _on_member_connected(self, node_id: int, encrypted: bool) -> None:  # noqa: FBT001  # a fact, not a switch
        peer = self._peers.get(node_id)
        if peer is None:
            return
        peer.verify()  # its host may have rebooted
        if not peer.up:
            peer.skip_backoff()
        elif encrypted and self.tls.connects_with_tls and not peer.encrypted:
            self._renew(node_id)  # the peer now has TLS and accepts our certificate

    async def _upgrade(self) -> None:
        """Periodically try to upgrade plaintext peer connections to TLS."""
        while True:
            await asyncio.sleep(TLS_UPGRADE_INTERVAL_S)
            if self.tls.connects_with_tls:
                for node_id, peer in tuple(self._peers.items()):
                    if peer.up and not peer.encrypted:
                        self._renew(node_id)

    def set_peer(self, node_id: int, host: str, port: int) -> None:
        """Set or replace a node's address. The first message or call connects to it."""
        if self._closed:
            return  # called by a request still running after `close`; the connection would leak
        peer = self._peers.get(node_id)
        if peer is not None and (peer.host, peer.port) == (host, port):
            return
        if peer is not None:
            peer.close()
        self._peers[node_id] = self._make_peer(node_id, host, port)

    def _make_peer(self, node_id: int, host: str, port: int) -> Peer:
        return Peer(
            self._shared,
            lambda: self._with_process_id(self.identity),
            node_id,
            host,
            port,
            on_up=lambda up: _notify(self.on_up, up),
            on_down=lambda down: _notify(self.on_down, down),
            on_refused=self._refused,
        )

    def _renew(self, node_id: int) -> None:
        previous = self._renewals.pop(node_id, None)
        if previous is not None:
            previous.cancel()
        self._renewals[node_id] = self._tasks.spawn(self._replace(node_id))

    async def _replace(self, node_id: int) -> None:
        old = self._peers.get(node_id)
        if old is None or not old.up:
            return
        new = self._make_peer(node_id, old.host, old.port)
        if old.is_idle:
            # Replacing these too would start a handshake between every pair of shards at once.
            self._peers[node_id] = new
            self._tasks.spawn(old.retire())
            return
        try:
            async with asyncio.timeout(REPLACEMENT_TIMEOUT_S):
                while not await new.reach():
                    if not old.up:
                        return  # it reconnects with the new settings by itself
                    await asyncio.sleep(0.05)
            if self._peers.get(node_id) is not old:
                return
            if new.encrypted or old.encrypted:
                self._peers[node_id] = new
                self._tasks.spawn(old.retire())
            else:
                old.tls_fault = new.tls_fault  # keep the old connection: the peer has no working TLS
        except TimeoutError:
            logger.info("%s: keeping the existing connection: %s", new, new.refused)
        finally:
            if self._peers.get(node_id) is not new:
                new.discard()

    def _refused(self, node_id: int, refused: HelloRefused) -> None:
        for listener in self.on_refused:
            listener(node_id, refused)

    def remove_peer(self, node_id: int) -> None:
        peer = self._peers.pop(node_id, None)
        if peer is not None:
            peer.close()

    def peers(self) -> dict[int, Peer]:
        """All peers by node id, for monitoring."""
        return dict(self._peers)

    def is_up(self, node_id: int) -> bool:
        """Whether there is a connection to the node."""
        peer = self._peers.get(node_id)
        return peer is not None and peer.up

    async def reach(self, node_id: int) -> bool:
        peer = self._peers.get(node_id)
        return peer is not None and await peer.reach()

    async def has_route(self, node_id: int) -> bool:
        return self.is_up(node_id) or await self.relay.has_route(node_id)

    def is_rejected(self, node_id: int) -> bool:
        peer = self._peers.get(node_id)
        return peer is not None and isinstance(peer.refused, HelloRefused)

    def unreachable(self, node_id: int, seconds: float) -> str | None:
        """Return the connection error if the node has been unreachable for at least `seconds`, otherwise None."""
        peer = self._peers.get(node_id)
        if peer is None or peer.up or peer.down_since is None or peer.refused is None:
            return None
        if self._shared.loop.time() - peer.down_since < seconds or node_id in self._shared.cut:
            return None
        return f"{peer.host}:{peer.port}: {str(peer.refused).removeprefix(f'{peer}: ')}"

    def connect_errno(self, node_id: int) -> str:
        """Return the errno of the error that `unreachable` describes, such as EMFILE; empty if it has none."""
        peer = self._peers.get(node_id)
        return (peer and errno_name(peer.refused)) or ""

    def tls_fault_of(self, node_id: int) -> str | None:
        """Return why either side rejects the other's certificate, or None."""
        peer = self._peers.get(node_id)
        return None if peer is None else peer.tls_fault

    def handshake_error_of(self, node_id: int) -> str | None:
        """Return why either side rejects the other's handshake, or None."""
        at, reason = self._server.refusals.get(node_id, (-REJECTION_REPORTED_S, ""))
        if self._shared.loop.time() - at < REJECTION_REPORTED_S:
            return reason
        peer = self._peers.get(node_id)
        if peer is not None and isinstance(peer.refused, HelloRefused):
            return f"no connection to the queried broker: {peer.refused}"
        return None

    # Faults.

    @property
    def cut(self) -> frozenset[int]:
        """The ids of the nodes that an injected network partition makes unreachable."""
        return self._shared.cut

    def cut_off(self, node_ids: Collection[int]) -> None:
        """Simulate a network partition by dropping all frames to and from these nodes. An empty collection
        heals it.

        No errors are signalled: calls time out, connections go silent, and connection attempts get no
        response. Affected connections are closed on healing, because a TCP stream cannot continue after lost
        data.
        """
        self._shared.cut = frozenset(node_ids) - {self.identity.node_id}
        for link in tuple(self._shared.links):
            if link.node_id in self._shared.cut:
                link.cut_off()
            elif link.cut:
                link.close("disconnected by fault injection")

    # `Network`.

    def send(self, node_id: int, method: int, payload: Payload) -> bool:
        peer = self._peers.get(node_id)
        return peer is not None and peer.send(method, payload)

    def send_now(self, node_id: int, method: int, payload: Payload) -> bool:
        peer = self._peers.get(node_id)
        return peer is not None and peer.send(method, payload, now=True)

    def call(
        self, node_id: int, method: int, payload: Payload, *, timeout_ms: int
    ) -> Coroutine[Any, Any, memoryview]:
        # Not a coroutine function, which saves a frame on each call.
        peer = self._peers.get(node_id)
        if peer is not None and peer.up:
            return peer.call(method, payload, timeout_ms)
        return self.relay.call(node_id, method, payload, timeout_ms)

    async def call_direct(self, node_id: int, method: int, payload: Payload, timeout_ms: int) -> memoryview:
        peer = self._peers.get(node_id)
        if peer is None:
            raise PeerUnknown(f"no address is known for node {node_id}")
        return await peer.call(method, payload, timeout_ms)

    async def call_address(
        self, host: str, port: int, method: int, payload: Payload, *, timeout_ms: int, as_guest: bool = False
    ) -> memoryview:
        """Call the broker at an address, such as a seed server, over a temporary connection. Raises
        `RpcError`.

        With `as_guest`, this broker identifies as a non-member even if it is a member.
        """
        identity = Identity(host_uuid=self.identity.host_uuid) if as_guest else self.identity
        peer = Peer(self._shared, lambda: self._with_process_id(identity), NO_NODE, host, port)
        try:
            return await peer.call(method, payload, timeout_ms)
        finally:
            peer.close()

    def on_message(self, method: int, handler: MessageHandler) -> None:
        self.handlers.messages[method] = handler

    def on_request(self, method: int, handler: RequestHandler, *, for_guests: bool = False) -> None:
        self.handlers.requests[method] = handler
        if for_guests:
            self.handlers.for_guests.add(method)

    def handler_of(self, method: int) -> RequestHandler | None:
        return self.handlers.requests.get(method)


def _notify(listeners: list[Callable[[int], None]], node_id: int) -> None:
    for listener in listeners:
        listener(node_id)
