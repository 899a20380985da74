"""ASGI middleware that counts requests in the shard's `TrafficTable`. The User-Agent header is the client ID."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from engine.http.audited import USER
from engine.http.paths import COPIES
from engine.net.traffic import TrafficTable, Usage
from engine.net.turns import LoopTime
from engine.security.session import ANONYMOUS, Principal

if TYPE_CHECKING:
    from starlette.types import ASGIApp, Message, Receive, Scope, Send

_REQUEST = "engine.traffic"
"""Scope key of the `_Request`."""


def counted(build: Callable[[], ASGIApp], table: TrafficTable, service: str) -> Callable[[], ASGIApp]:
    """Wrap a factory for `HttpServer.serve_lazily`, so that its application's requests are counted."""

    def build_counted() -> ASGIApp:
        app = build()

        async def serve(scope: Scope, receive: Receive, send: Send) -> None:
            await _Request(table, service, scope, receive, send).serve(app)

        return serve

    return build_counted


async def timed[T](scope: Scope, work: Awaitable[T]) -> T:
    """Await `work`, and charge its event loop time to the request. Each task of a request needs this once."""
    request = scope.get(_REQUEST)
    result: T = await (work if request is None else request.timed(work))
    return result


class _Request:
    """One request. It is counted when it ends, and a stream also with each chunk."""

    def __init__(self, table: TrafficTable, service: str, scope: Scope, receive: Receive, send: Send) -> None:
        self._table = table
        self._service = service
        self._scope = scope
        self._receive = receive
        self._send = send
        self._copies: list[Scope] = []
        self._received_bytes = self._sent_bytes = 0
        self._seconds = 0.0

    def timed(self, work: Awaitable[object]) -> LoopTime:
        return LoopTime(work, self._table.now, self._count_step)

    async def serve(self, app: ASGIApp) -> None:
        self._scope[COPIES], self._scope[_REQUEST] = self._copies, self
        try:
            await self.timed(app(self._scope, self._count_received, self._count_sent))
        finally:
            self._flush().request_count += 1
            # Both would be reference cycles.
            self._copies.clear()
            del self._scope[_REQUEST]

    async def _count_received(self) -> Message:
        message = await self._receive()
        self._received_bytes += len(message.get("body", b""))
        return message

    async def _count_sent(self, message: Message) -> None:
        self._sent_bytes += len(message.get("body", b""))
        if message.get("more_body"):
            self._flush()
        await self._send(message)

    def _count_step(self, seconds: float) -> None:
        self._seconds += seconds

    def _flush(self) -> Usage:
        scope = self._copies[-1] if self._copies else self._scope
        api, user = _route_name(scope), scope.get(USER)
        agent = next((value for name, value in scope["headers"] if name == b"user-agent"), b"")
        principal = ANONYMOUS if user is None else Principal("User", user)
        usage = self._table.row(self._service, api, str(principal), agent.decode(errors="replace"))
        usage.host = (scope.get("client") or ("",))[0]
        usage.request_bytes += self._received_bytes
        usage.response_bytes += self._sent_bytes
        self._table.charge(usage, self._seconds)
        self._received_bytes, self._sent_bytes, self._seconds = 0, 0, 0.0
        return usage


def _route_name(scope: Scope) -> str:
    """Return the method and path pattern."""
    route, method = scope.get("route"), scope["method"]
    return f"{method} {route.path_format}" if route and method in route.methods else "other"
