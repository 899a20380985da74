"""Passes HTTP requests from a broker with outdated metadata to the controller leader (ADR 69).

The leader authenticates, authorizes and audits them. The HTTP library is imported late, so as not to delay startup.
"""

import asyncio
from collections.abc import Callable, Mapping
from functools import cached_property, partial
from typing import TYPE_CHECKING, NamedTuple

from engine.controller.freshness import Freshness
from engine.net.acceptor import ListenerTls
from engine.rpc.errors import RpcError, UnknownMethod
from engine.rpc.messages import HttpRequest, HttpResponse
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.rpc.stubs import Call

if TYPE_CHECKING:
    from starlette.responses import Response
    from starlette.types import ASGIApp, Message, Receive, Scope

    from engine.http.large_bodies import LargeBodies

HELD_BYTES_MAX = 16 << 20
"""The memory for one API's request bodies, which are read before anyone has authenticated them."""
_SCOPE_FIELDS = ("method", "scheme", "path", "raw_path", "query_string", "headers", "client")
_FORWARDED = "forwarded"
"""Scope key of a request from another broker, which is not forwarded again."""


class Api(NamedTuple):
    """The RPC method and the limits of one HTTP API."""

    method: Call[HttpRequest, HttpResponse | None]
    body_bytes_max: int
    in_flight_max: int
    timeout_ms: int


ADMIN = Api(Method.ADMIN_REQUEST, body_bytes_max=256 << 10, in_flight_max=8, timeout_ms=25_000)
REGISTRY = Api(Method.REGISTRY_REQUEST, body_bytes_max=4 << 20, in_flight_max=8, timeout_ms=25_000)
PROXY = Api(Method.PROXY_REQUEST, body_bytes_max=8 << 20, in_flight_max=64, timeout_ms=65_000)
"""The HTTP Proxy's limits allow for long polls."""


class HttpForwarder:
    """Client and server of one API's forwarded requests. Event loop thread only."""

    def __init__(
        self,
        api: Api,
        freshness: Freshness,
        network: Network,
        rpc_tls: ListenerTls,
        policies: Mapping[int, str],
    ) -> None:
        """`policies` describes, by port, the node config that decides what a listener's clients may do."""
        self._api = api
        self._freshness = freshness
        self._network = network
        self._rpc_tls = rpc_tls
        self._policies = policies
        self._in_flight = asyncio.Semaphore(api.in_flight_max)
        self._held_bytes = 0

    @cached_property
    def _responses(self) -> LargeBodies:
        from engine.http.large_bodies import LargeBodies

        return LargeBodies()

    async def forward(self, scope: Scope, receive: Receive) -> Response | None:
        """Return the leader's response, or None if the request had no effect. Raises `ResponseLost`."""
        from starlette.responses import Response

        from engine.http.body import BodyRefused
        from engine.http.fence import READ_METHODS, ResponseLost

        leader = self._freshness.leader_report()
        if leader is None or _FORWARDED in scope:
            return None
        if scope["scheme"] == "https" and self._rpc_tls.accepts_plaintext:
            return None  # passwords would lose their encryption
        try:
            result = await self._send(leader.node_id, scope, receive)
        except BodyRefused, UnknownMethod, TimeoutError:
            return None
        except RpcError as error:
            if scope["method"] in READ_METHODS:
                return None
            message = f"the request was forwarded to broker {leader.node_id}, and may have succeeded: {error}"
            raise ResponseLost(message) from error
        if result is None:
            return None
        is_ok = result.status == 200
        response = (
            self._responses.response(result.body, "") if is_ok else Response(result.body, result.status)
        )
        response.raw_headers = result.headers
        return response

    async def _send(self, node_id: int, scope: Scope, receive: Receive) -> HttpResponse | None:
        """Read the request and send it. Raises `RpcError`, or before sending, `BodyRefused` or `TimeoutError`."""
        from starlette.requests import Request

        from engine.http.body import BodyRefused, read_body
        from engine.http.login import server_port

        api, size = self._api, 0

        def hold(chunk_bytes: int) -> None:
            nonlocal size
            size += chunk_bytes
            self._held_bytes += chunk_bytes
            if self._held_bytes > HELD_BYTES_MAX:
                raise BodyRefused(503, "too many requests are being forwarded")

        try:
            async with asyncio.timeout(api.timeout_ms / 1000) as deadline:
                body = bytes(await read_body(Request(scope, receive), api.body_bytes_max, hold))
                policy = self._policies.get(server_port(scope), "")
                request = HttpRequest(
                    **{name: scope[name] for name in _SCOPE_FIELDS}, body=body, policy=policy
                )
                async with self._in_flight:
                    await self._responses.wait_for_room()
                    deadline.reschedule(None)
                    return await api.method.call(self._network, node_id, request, timeout_ms=api.timeout_ms)
        finally:
            self._held_bytes -= size

    def serving(self, build: Callable[[], ASGIApp]) -> Callable[[], ASGIApp]:
        """Wrap a factory for `HttpServer.serve_lazily`, so that its application also serves other brokers."""
        loop = asyncio.get_running_loop()

        def build_and_serve() -> ASGIApp:
            app = build()
            loop.call_soon_threadsafe(self._api.method.serve, self._network, partial(self._serve, app))
            return app

        return build_and_serve

    async def _serve(self, app: ASGIApp, _sender: int, request: HttpRequest) -> HttpResponse | None:
        """Pass a request through the whole application, as if a listener with its policy had received it."""
        from engine.http.protocol import ABORT, LOST

        port = next((port for port, policy in self._policies.items() if policy == request.policy), None)
        if port is None and self._policies:
            return None
        sent: list[Message] = []
        received: asyncio.Queue[Message] = asyncio.Queue(1)  # a second read waits for a disconnect
        received.put_nowait({"type": "http.request", "body": request.body})

        async def send(message: Message) -> None:
            sent.append(message)

        scope = {
            "type": "http",
            "method": request.method,
            "scheme": request.scheme,
            "path": request.path,
            "raw_path": request.raw_path,
            "query_string": request.query_string,
            "headers": request.headers,
            "client": request.client,
            "server": ("", port),
            _FORWARDED: True,
            LOST: lambda: False,
            ABORT: lambda: None,
        }
        await app(scope, received.get, send)  # every API has a deadline
        start, *chunks = sent
        return HttpResponse(start["status"], start["headers"], b"".join(each["body"] for each in chunks))
