"""The in-memory replacement of `RpcNetwork`: connections, and messages and calls that are delayed or lost."""

import asyncio
import random
from collections.abc import Callable, Collection, Sequence
from types import SimpleNamespace

from engine.base.errors import OperatingError
from engine.rpc.config import RpcConfig
from engine.rpc.errors import CallTimeout, PeerUnknown, PeerUnreachable, RemoteError
from engine.rpc.hello import Identity
from engine.rpc.relay import Relay
from engine.rpc.secret import Secrets
from tests.simulation.cluster.loop import Process, ProcessLoop

IDLE_TIMEOUT_S = RpcConfig().idle_timeout_ms / 1000
CONNECT_TIMEOUT_S = RpcConfig().connect_timeout_ms / 1000
FORGET_S = RpcConfig().forget_ms / 1000
REFUSAL_S = 0.05
"""How long an attempt to connect to a stopped broker takes to fail."""


class Hub:
    """Runs each handler in the receiver's process. Links keep their order unless they lose messages."""

    def __init__(self, loop: ProcessLoop, seed: int, delay_max_s: float) -> None:
        self.loop = loop
        self.loss = 0.0
        """The probability that a message is lost."""
        self.endpoints: dict[int, Endpoint] = {}
        self.cuts: set[tuple[int, int]] = set()
        self._random = random.Random(seed).random
        self._delay_max_s = delay_max_s
        self._last_arrival: dict[tuple[int, int], float] = {}

    def listen(self, endpoint: Endpoint) -> None:
        self.endpoints[endpoint.node] = endpoint

    def disconnect(self, node: int, *, resets: bool) -> None:
        """`resets`: the peers see their connections close, as after a kill but not after a power cut."""
        self.endpoints.pop(node, None)
        for other in self.endpoints.values():
            if resets and (node, other.node) not in self.cuts:
                other.check_after(self.delay_s(), node)

    def set_links(self, nodes: Collection[int], others: Collection[int], *, broken: bool) -> None:
        """Break or repair the links between two groups of nodes, in both directions."""
        links = {link for a in nodes for b in others if a != b for link in ((a, b), (b, a))}
        self.cuts ^= links - self.cuts if broken else links & self.cuts

    def delay_s(self) -> float:
        return 0.0005 + self._random() * self._delay_max_s

    def transmit(self, sender: Endpoint, receiver: Endpoint, handler: Callable, *args: object) -> None:
        link = sender.node, receiver.node
        if not sender.process.alive or link in self.cuts or (self.loss and self._random() < self.loss):
            return
        when = self.loop.now + self.delay_s()
        if not self.loss:
            when = max(when, self._last_arrival.get(link, 0.0))
        self._last_arrival[link] = when
        self.loop.call_at(when, handler, *args, context=receiver.process.context)


class Endpoint:
    """The network of one process. It connects on demand, and only to the nodes whose addresses it was given."""

    def __init__(self, hub: Hub, identity: Identity, process: Process) -> None:
        self.identity = identity
        self.node = identity.node_id
        self.process = process
        self.secrets = Secrets()
        self.on_up: list[Callable[[int], None]] = []
        self.on_down: list[Callable[[int], None]] = []
        self._hub = hub
        self._peers: dict[int, SimpleNamespace] = {}
        self._connections: dict[int, Endpoint] = {}
        self._attempts: dict[int, list[Callable[[], object]]] = {}
        """What waits for each connection attempt in progress."""
        self._errors: dict[int, tuple[float, PeerUnreachable]] = {}
        self._watched: set[int] = set()
        self._calls: dict[asyncio.Future, int] = {}
        self._handlers: dict[int, Callable] = {}
        self.relay = Relay(self)

    # Connections.

    def check_after(self, seconds: float, node: int) -> None:
        """Notice after `seconds` if the current connection to `node` is broken."""
        if node in self._connections:
            self._after(seconds, self._check, node, self._connections[node])

    def _after(self, seconds: float, callback: Callable, *args: object) -> None:
        self._hub.loop.call_later(seconds, callback, *args, context=self.process.context)

    def _listener(self, node: int) -> Endpoint | None:
        is_routed = node in self._peers and (self.node, node) not in self._hub.cuts
        return self._hub.endpoints.get(node) if is_routed else None

    def _check(self, node: int, peer: Endpoint) -> None:
        self._watched.discard(node)
        if self._connections.get(node) is peer and self._listener(node) is not peer:
            del self._connections[node]
            for response in [response for response, callee in self._calls.items() if callee == node]:
                _settle(response, PeerUnreachable(f"lost the connection to node {node}"))
            for listener in self.on_down:
                listener(node)

    def _watch(self, node: int) -> None:
        """Only a write reveals a silently broken connection: by a reset from a rebooted host, or by a timeout."""
        listener = self._listener(node)
        if listener is None and node not in self._watched:
            self._watched.add(node)
            self.check_after(IDLE_TIMEOUT_S, node)
        elif listener is not None and listener is not self._connections.get(node):
            self.check_after(self._hub.delay_s(), node)

    def _connect(self, node: int, then: Callable[[], object]) -> None:
        if node not in self._attempts:
            self._attempts[node] = []
            failure_s = CONNECT_TIMEOUT_S if (self.node, node) in self._hub.cuts else REFUSAL_S
            self._after(self._hub.delay_s() if self._listener(node) else failure_s, self._end_attempt, node)
        self._attempts[node].append(then)

    def _end_attempt(self, node: int) -> None:
        peer = self._listener(node)
        if peer is None:
            self._errors[node] = self._hub.loop.now, PeerUnreachable(f"cannot connect to node {node}")
        else:
            self._errors.pop(node, None)
            self._connections[node] = peer
            if peer.is_up(self.node):
                peer._watch(self.node)
        for waiter in self._attempts.pop(node):
            waiter()
        if peer is not None:
            for listener in self.on_up:
                listener(node)

    def _error(self, node: int) -> PeerUnreachable | None:
        at, error = self._errors.get(node, (0.0, None))
        return error if self._hub.loop.now - at < FORGET_S else None

    def _attempt(self, node: int) -> asyncio.Future:
        ended = self._hub.loop.create_future()
        self._connect(node, lambda: _settle(ended, None))
        return ended

    async def reach(self, node: int) -> bool:
        if node in self._peers and node not in self._connections:
            ended = self._attempt(node)
            if self._error(node) is None:
                await ended
        return node in self._connections

    async def has_route(self, node: int) -> bool:
        return await self.relay.has_route(node)

    def tls_fault_of(self, _node: int) -> None:
        """Report no fault: the links have no TLS."""

    def is_rejected(self, _node: int) -> bool:
        return False

    def set_peer(self, node: int, host: str, port: int) -> None:
        if node not in self._peers:
            self._peers[node] = SimpleNamespace(host=host, port=port, refused=None)

    def remove_peer(self, node: int) -> None:
        self._peers.pop(node, None)
        if node in self._connections:
            self._check(node, self._connections[node])

    def peers(self) -> dict[int, SimpleNamespace]:
        for node, peer in self._peers.items():
            peer.refused, peer.up = self._error(node), self.is_up(node)
        return dict(self._peers)

    def is_up(self, node: int) -> bool:
        return node in self._connections

    def unreachable(self, _node: int, _seconds: float) -> None:
        """Report no connection error: every advertised address is correct."""

    # Messages and calls.

    def on_message(self, method: int, handler: Callable) -> None:
        self._handlers[method] = handler

    def on_request(self, method: int, handler: Callable, *, for_guests: bool = False) -> None:
        self._handlers[method] = handler

    def handler_of(self, method: int) -> Callable | None:
        return self._handlers.get(method)

    def send(self, node: int, method: int, payload: Sequence[bytes]) -> bool:
        data = memoryview(bytearray().join(payload))
        if node in self._connections:
            self._write(node, method, data)
        elif node in self._peers:
            self._connect(node, lambda: self._write(node, method, data))
        return node in self._peers

    def _write(self, node: int, method: int, data: memoryview) -> None:
        peer = self._connections.get(node)
        if peer is not None:
            self._watch(node)
            if method in peer._handlers:
                self._hub.transmit(self, peer, peer._handlers[method], self.node, data)

    send_now = send

    async def call(self, node: int, method: int, payload: Sequence[bytes], *, timeout_ms: int) -> memoryview:
        call = self.call_direct if node in self._connections else self.relay.call
        return await call(node, method, payload, timeout_ms)

    async def call_direct(
        self, node: int, method: int, payload: Sequence[bytes], timeout_ms: int
    ) -> memoryview:
        hub = self._hub
        if node not in self._peers:
            raise PeerUnknown(f"no address is known for node {node}")
        if node not in self._connections:
            await self._attempt(node)
        peer = self._connections.get(node)
        if peer is None:
            raise PeerUnreachable(f"cannot connect to node {node}")
        response = hub.loop.create_future()
        self._calls[response] = node
        self._watch(node)
        request = memoryview(bytearray().join(payload))
        hub.transmit(self, peer, lambda: hub.loop.create_task(peer._serve(self, method, request, response)))
        # TCP loses no data without breaking the connection, so a long call does not wait for its whole timeout.
        deadline = hub.loop.call_later(min(timeout_ms / 1000, IDLE_TIMEOUT_S), _settle, response, None)
        try:
            result = await response
        finally:
            deadline.cancel()
            del self._calls[response]
        if result is None:
            kind = CallTimeout if timeout_ms / 1000 <= IDLE_TIMEOUT_S else PeerUnreachable
            raise kind(f"node {node} did not respond")
        if isinstance(result, Exception):
            raise result
        return result

    async def _serve(
        self, caller: Endpoint, method: int, request: memoryview, response: asyncio.Future
    ) -> None:
        try:
            if method not in self._handlers:
                raise RemoteError(f"unknown method {method}")
            result = memoryview(b"".join(await self._handlers[method](caller.node, request)))
        except OperatingError as error:
            result = RemoteError(str(error))
        self._hub.transmit(self, caller, _settle, response, result)


def _settle(response: asyncio.Future, result: object) -> None:
    if not response.done():
        response.set_result(result)
