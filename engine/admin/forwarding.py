"""Decides which Admin API requests a fenced broker serves, and forwards the others to the controller leader.

A 503 would not do: brokers do not know each other's Admin API addresses, and clients do not resend a POST.
"""

import asyncio
import re

from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Message, Receive, Scope

from engine.admin.responses import error_response
from engine.controller.runtime import Controller
from engine.http.body import BodyRefused, read_body
from engine.http.fence import READ_METHODS, Need
from engine.http.large_bodies import LargeBodies
from engine.net.acceptor import ListenerTls
from engine.rpc.errors import RpcError, UnknownMethod
from engine.rpc.messages import AdminRequest, AdminResponse
from engine.rpc.methods import Method
from engine.rpc.network import Network

BODY_BYTES_MAX = 256 * 1024
IN_FLIGHT_MAX = 8
TIMEOUT_MS = 25_000
_FORWARDED = "forwarded"
"""Scope key of a request from another broker, which is not forwarded again."""

_REPAIRS = re.compile(r"/v1/(debug/faults(/.*)?|config/log_level/.*)")
_DIAGNOSTICS = re.compile(
    r"/(public_)?metrics|/v1/("
    r"(status|debug|broker|raft)/.*|node_config|loggers|maintenance|cluster_view|cluster_config/schema"
    r"|cluster/(health_overview|slow_disks|uuid|conditions(/history)?)|partitions(/local_summary)?"
    r"|brokers(/\d+)?"  # across a broken link, the leader would list this broker as down
    r"|security/(report|clients|tls(/mode)?))"
)


def need_of(method: str, path: str) -> Need:
    """Classify a request for the fence."""
    if _REPAIRS.fullmatch(path):
        return Need.NOTHING
    if method not in READ_METHODS:
        return Need.CURRENT
    return Need.NOTHING if _DIAGNOSTICS.fullmatch(path) else Need.UNFENCED


class Forwarder:
    """Sends requests to the controller leader, which authenticates, authorizes and audits them."""

    def __init__(self, controller: Controller, network: Network, rpc_tls: ListenerTls) -> None:
        self._controller = controller
        self._network = network
        self._rpc_tls = rpc_tls
        self._in_flight = asyncio.Semaphore(IN_FLIGHT_MAX)
        self._bodies = LargeBodies()

    async def __call__(self, scope: Scope, receive: Receive) -> Response | None:
        """Return the leader's response, or None if the request had no effect."""
        leader, method, path = self._controller.freshness.leader_report(), scope["method"], scope["path"]
        if leader is None or _FORWARDED in scope or path.startswith("/v1/security/tls"):  # this broker's keys
            return None
        if scope["scheme"] == "https" and self._rpc_tls.accepts_plaintext:
            return None  # passwords would lose their encryption
        if path == "/v1/maintenance":
            path = f"/v1/brokers/{self._controller.node_id}/maintenance"
        try:
            body = bytes(await read_body(Request(scope, receive), BODY_BYTES_MAX))
            fields = {**scope, "path": path, "body": body}
            request = AdminRequest(*(fields[name] for name in AdminRequest.__struct_fields__))
            async with self._in_flight:
                await self._bodies.wait_for_room()
                result = await Method.ADMIN_REQUEST.call(
                    self._network, leader.node_id, request, timeout_ms=TIMEOUT_MS
                )
        except (BodyRefused, UnknownMethod):
            return None
        except RpcError as error:
            message = f"the request was forwarded to broker {leader.node_id}, and may have succeeded: {error}"
            return None if method in READ_METHODS else error_response(504, message)
        is_ok = result.status == 200
        response = self._bodies.response(result.body, "") if is_ok else Response(result.body, result.status)
        response.raw_headers = result.headers
        return response


async def serve_forwarded(app: ASGIApp, _sender: int, request: AdminRequest) -> AdminResponse:
    """Pass a fenced broker's request through the whole application."""
    sent: list[Message] = []

    async def receive() -> Message:
        return {"type": "http.request", "body": request.body}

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
        _FORWARDED: True,
    }
    await app(scope, receive, send)
    start, *chunks = sent
    return AdminResponse(start["status"], start["headers"], b"".join(each["body"] for each in chunks))
