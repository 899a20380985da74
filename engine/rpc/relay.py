"""Calls around a broken link, through a third broker that reaches both ends.

The route is chosen before the request is sent, by probes that have no effect. A request is then sent once, on one route,
so it is never executed twice. The relay broker calls the target only directly, and the target's handler sees the
origin as its caller. Methods that are declared `direct` are never relayed.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from engine.base.tasks import TaskSet, shielded
from engine.rpc.errors import (
    CallRefused,
    CallTimeout,
    HelloRefused,
    PeerUnknown,
    PeerUnreachable,
    RemoteError,
    RpcError,
    UnknownMethod,
)
from engine.rpc.frame import Payload
from engine.rpc.messages import RelayedRequest, RelayOutcome, RelayRequest, RelayResponse
from engine.rpc.methods import METHODS, Method
from engine.rpc.stubs import Call

if TYPE_CHECKING:
    from engine.rpc.network import RelayingNetwork

logger = logging.getLogger("engine.rpc")

CALLS_MAX = 512
"""Calls that a broker relays at a time: half of what a target serves per peer, to leave room for its own."""
BYTES_MAX = 32 << 20
"""Once the requests that a broker is relaying reach this size, it refuses more."""
PROBE_TIMEOUT_MS = 2_500
"""Covers a new connection on each hop."""
NO_ROUTE_S = 0.5
"""How long a failed search for a route is remembered."""
ROUTE_S = 10.0
"""How long a route is used before it is probed again."""

_RELAYED = frozenset(number for number, each in METHODS.items() if isinstance(each, Call) and not each.direct)
_ERRORS: dict[int, type[RpcError]] = {
    RelayOutcome.NOT_SENT: CallRefused,
    RelayOutcome.REMOTE_ERROR: RemoteError,
    RelayOutcome.UNKNOWN_METHOD: UnknownMethod,
    RelayOutcome.TIMED_OUT: CallTimeout,
}


class _Route(NamedTuple):
    search: asyncio.Task[int | None]
    """Returns the relay broker, or None if there is none."""
    started_at: float


class Relay:
    """All three roles in a relayed call: origin, relay broker and target. Event loop thread only; must be closed."""

    def __init__(self, network: RelayingNetwork) -> None:
        self.candidates: Callable[[int], Sequence[int]] = lambda _target: ()
        """Returns the few brokers to probe for a route to a node; none if calls to it are not to be relayed."""
        self._network: RelayingNetwork = network
        self._routes: dict[int, _Route] = {}
        self._searches = TaskSet()
        self._calls = self._bytes = 0
        Method.PROBE_RELAY.serve(network, self._probe)
        Method.RELAY.serve(network, self._forward)
        Method.RELAYED.serve(network, self._dispatch)

    def close(self) -> None:
        """Stop relaying this broker's calls. Searches in progress end when the network fails their probes."""
        self.candidates = lambda _target: ()

    # ---- the origin

    async def has_route(self, target: int) -> bool:
        """See `Network.has_route`."""
        return await self._next_hop(target) is not None

    async def call(self, target: int, method: int, payload: Payload, timeout_ms: int) -> memoryview:
        """Call a node to which there is no connection. Without a route, wait for the direct link. Raises `RpcError`."""
        hop = None
        if method in _RELAYED and self.candidates(target):
            loop = asyncio.get_running_loop()
            deadline = loop.time() + timeout_ms / 1000
            try:
                async with asyncio.timeout_at(deadline):
                    hop = await self._next_hop(target)
            except TimeoutError:
                raise CallTimeout(f"found no route to node {target} within {timeout_ms} ms") from None
            timeout_ms = max(round((deadline - loop.time()) * 1000), 1)
        if hop is None or hop == target:
            return await self._network.call_direct(target, method, payload, timeout_ms)
        try:
            return await self._call_through(hop, RelayRequest(target, method, timeout_ms, b"".join(payload)))
        except CallRefused, CallTimeout, HelloRefused, PeerUnknown, PeerUnreachable:
            self._routes.pop(target, None)
            raise

    async def _call_through(self, hop: int, request: RelayRequest) -> memoryview:
        route = f"node {request.target} through node {hop}"
        try:
            response = await Method.RELAY.call(self._network, hop, request, timeout_ms=request.timeout_ms)
        except RemoteError as error:
            # The relay broker's own failure does not show whether the target executed the request.
            raise PeerUnreachable(f"{route}: {error}") from error
        if response.outcome == RelayOutcome.RESPONSE:
            return memoryview(response.data)
        reason = bytes(response.data).decode(errors="replace")
        raise _ERRORS.get(response.outcome, PeerUnreachable)(f"{route}: {reason}")

    async def _next_hop(self, target: int) -> int | None:
        """Return the target if it is connected, otherwise a relay broker or None."""
        if await self._network.reach(target):
            return target
        # A relay must not let a broker get around a refusal.
        candidates = () if self._network.is_rejected(target) else self.candidates(target)
        if not candidates:
            return None
        route, now = self._routes.get(target), asyncio.get_running_loop().time()
        if route is None or not self._is_current(route, now):
            self._routes = {node: each for node, each in self._routes.items() if self._is_current(each, now)}
            route = self._routes[target] = _Route(self._searches.spawn(self._search(target, candidates)), now)
        return await shielded(route.search)

    def _is_current(self, route: _Route, now: float) -> bool:
        if not route.search.done():
            return True
        hop, age_s = route.search.result(), now - route.started_at
        return age_s < NO_ROUTE_S if hop is None else age_s < ROUTE_S and self._network.is_up(hop)

    async def _search(self, target: int, candidates: Sequence[int]) -> int | None:
        """Return the first candidate that reports a connection to the target."""
        probes = [self._searches.spawn(self._probe_through(node, target)) for node in candidates]
        pending = set(probes)
        while pending:
            _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            for node, probe in zip(candidates, probes, strict=True):
                if probe.done() and probe.result():
                    logger.debug("calling node %d through node %d", target, node)
                    return node
        return None

    async def _probe_through(self, node: int, target: int) -> bool:
        with suppress(RpcError):
            return await self._network.reach(node) and await Method.PROBE_RELAY.call(
                self._network, node, target, timeout_ms=PROBE_TIMEOUT_MS
            )
        return False

    # ---- the relay broker

    async def _probe(self, _origin: int, target: int) -> bool:
        return await self._network.reach(target)

    async def _forward(self, origin: int, request: RelayRequest) -> RelayResponse:
        if self._calls >= CALLS_MAX or self._bytes >= BYTES_MAX:
            return RelayResponse(RelayOutcome.NOT_SENT, b"too many requests are being relayed")
        if not self._network.is_up(request.target):
            return RelayResponse(RelayOutcome.NOT_SENT, b"the relay has lost its connection")
        relayed = RelayedRequest(origin, request.method, request.data)
        self._calls += 1
        self._bytes += len(request.data)
        try:
            (data,) = await Method.RELAYED.call(
                self._network, request.target, relayed, timeout_ms=request.timeout_ms
            )
        except RpcError as error:
            outcomes = (outcome for outcome, kind in _ERRORS.items() if type(error) is kind)
            return RelayResponse(next(outcomes, RelayOutcome.LOST), str(error).encode())
        finally:
            self._calls -= 1
            self._bytes -= len(request.data)
        return RelayResponse(RelayOutcome.RESPONSE, memoryview(data))

    # ---- the target

    async def _dispatch(self, _relay: int, request: RelayedRequest) -> Payload:
        handler = self._network.handler_of(request.method)
        if handler is None:
            raise UnknownMethod(f"{UnknownMethod.PAYLOAD_PREFIX.decode()}{request.method}")
        if request.method not in _RELAYED:
            raise RemoteError(f"method {request.method} is served only on a direct connection")
        return await handler(request.origin, memoryview(request.data))
