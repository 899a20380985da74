"""The proxy's ASGI application: authenticates clients, limits their memory, and maps errors to responses."""

import asyncio
import json
import logging
import re
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from engine.http.traffic import timed
from engine.proxy import conditions
from engine.proxy.errors import (
    BAD_PARAMETER,
    KAFKA_ERROR,
    KAFKA_RETRIABLE,
    UNAUTHENTICATED,
    UNAVAILABLE,
    ProxyError,
)
from engine.proxy.ports import Client
from engine.security.errors import LoginPostponed

if TYPE_CHECKING:
    from starlette.routing import Route
    from starlette.types import ASGIApp, Receive, Scope, Send

    from engine.config.proxy_config import ProxyConfig
    from engine.http.audited import RequestAudit
    from engine.http.fence import Forward, Freshness
    from engine.http.login import LoginRules
    from engine.metrics.http import HttpMetrics
    from engine.proxy.answers import Response, Sender, Stream
    from engine.proxy.budget import Budget
    from engine.proxy.consumers import Consumers
    from engine.proxy.ports import Cluster
    from engine.proxy.routes import Endpoint
    from engine.proxy.sessions import Sessions
    from engine.proxy.streams import Streams

logger = logging.getLogger(__name__)

REQUEST_SECONDS_MAX = 60.0
BODY_BYTES_MAX = 8 << 20
OWN_HOST = "127.0.0.1"
_STATEFUL = re.compile(r"consumers/.*|topics/.+/stream", re.DOTALL)
_LISTING = re.compile(r"brokers|topics(/[^/]+(/partitions(/[^/]+)?)?)?")
Headers: TypeAlias = tuple[tuple[bytes, bytes], ...]
PREFLIGHT: Headers = (
    (b"access-control-allow-methods", b"GET, POST, DELETE"),
    (b"access-control-allow-headers", b"Authorization, Content-Type, Accept, Last-Event-ID"),
    (b"access-control-max-age", b"600"),
)
"""The CORS preflight response headers for allowed origins."""


class Service(NamedTuple):
    """The dependencies of the application."""

    cluster: Cluster
    settings: ProxyConfig
    logins: LoginRules
    sessions: Sessions
    consumers: Consumers
    streams: Streams
    budget: Budget
    metrics: HttpMetrics
    audit: RequestAudit
    """Audits authentications; operations are audited as Kafka requests."""
    freshness: Freshness
    forward: Forward


def proxy_app(service: Service) -> Callable[[], ASGIApp]:
    """Return the factory for `HttpServer.serve_lazily`, which imports the HTTP library and builds the application."""
    return partial(_build, service)


def _build(service: Service) -> ASGIApp:
    from starlette.responses import JSONResponse

    from engine.http.fence import Fence, Need
    from engine.proxy.records import CONTROL
    from engine.proxy.routes import Endpoints

    def need_of(method: str, path: str) -> Need:
        # A DELETE releases the partitions of a consumer on this broker, so that its successor can read them.
        if method in ("DELETE", "OPTIONS"):
            return Need.NOTHING
        if _STATEFUL.fullmatch(path.strip("/")):
            return Need.LOCAL_ACCESS
        return Need.UNFENCED if method != "POST" and _LISTING.fullmatch(path.strip("/")) else Need.ACCESS

    def error(scope: Scope, status: int, message: str) -> JSONResponse:
        code = UNAVAILABLE if status == 503 else status
        response = JSONResponse({"error_code": code, "message": message}, status, media_type=CONTROL)
        response.raw_headers += _cross_origin(scope)
        return response

    return Fence(
        _Application(service, Endpoints(service).routes()), service.freshness, need_of, error, service.forward
    )


class _Application:
    """The ASGI entry point: routes each request, with a timeout, metrics and error handling."""

    def __init__(self, service: Service, routes: Sequence[Route]) -> None:
        self._service = service
        self._routes = routes

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        from engine.proxy.answers import ClientDisconnected, Sender, Stream, while_connected

        if scope["type"] != "http":
            return
        metrics, started = self._service.metrics, time.monotonic()
        metrics.requests += 1
        try:
            sender = Sender(scope, send, self._service.budget, _cross_origin(scope))
            response = await self._handle_with_errors(scope, receive, sender)
            if isinstance(response, Stream):
                try:
                    await while_connected(receive, timed(scope, sender.send_stream(response)))
                finally:
                    response.end()
                return
            if response is not None:
                await sender.send(response)
            metrics.record_request(sender.status, time.monotonic() - started)
        except ClientDisconnected:
            pass
        finally:
            metrics.requests -= 1

    async def _handle_with_errors(
        self, scope: Scope, receive: Receive, sender: Sender
    ) -> Response | Stream | None:
        """Handle a request and map any failure to an error response. Returns None if nothing is left to send."""
        from engine.proxy.answers import ClientDisconnected

        request_line = f"{scope['method']} {scope['path'][:200]}"
        try:
            async with asyncio.timeout(REQUEST_SECONDS_MAX) as limit:
                sender.on_start = partial(limit.reschedule, None)  # sending has its own timeout
                try:
                    return await self._handle(scope, receive, sender)
                finally:
                    sender.on_start = None
        except ProxyError as error:
            rejection = error
        except ClientDisconnected:
            raise
        except TimeoutError:
            logger.warning("%s took longer than %g s", request_line, REQUEST_SECONDS_MAX)
            rejection = ProxyError(KAFKA_RETRIABLE, "the request took too long")
        except Exception:
            logger.exception("%s failed", request_line)
            rejection = ProxyError(KAFKA_ERROR, "internal error, see the broker's log")
        if sender.status:
            sender.abort()
            return None
        return _error_response(rejection)

    async def _handle(self, scope: Scope, receive: Receive, sender: Sender) -> Response | Stream | None:
        from starlette.requests import Request

        from engine.http.body import BodyRefused, read_body
        from engine.http.login import client_host
        from engine.http.paths import decoded_segments, with_segments
        from engine.proxy.answers import Response, while_connected
        from engine.proxy.routes import CLIENT, PUBLIC, RESERVATION, SENDER

        try:
            scope = with_segments(scope, decoded_segments(scope))
        except ValueError as error:
            raise ProxyError(BAD_PARAMETER, str(error)) from None
        request = Request(scope, receive)
        if scope["method"] == "OPTIONS" and "access-control-request-method" in request.headers:
            return Response(204, headers=PREFLIGHT)
        endpoint, route_scope = self._endpoint(scope)
        scope.update(route_scope)
        client = Client(None, client_host(scope))
        if scope["path"] not in PUBLIC:
            client = await self._client(scope)
        sender.fairness_key = client.fairness_key
        scope[CLIENT], scope[SENDER] = client, sender
        with self._service.budget.request(client.fairness_key) as reservation:
            scope[RESERVATION] = reservation
            try:
                body = bytes(await read_body(request, BODY_BYTES_MAX, reservation.add))
            except BodyRefused as refusal:
                if refusal.status == 413:
                    conditions.BODY_TOO_LARGE.report(client.name, refusal.message)
                raise ProxyError(refusal.status, refusal.message) from None
            client.login.check()  # reading the body may have taken a minute
            if scope["path"] in PUBLIC:
                return await while_connected(receive, timed(scope, endpoint(request, body)))
            quotas = self._service.cluster.quotas
            return await while_connected(
                receive, timed(scope, quotas.timed(client, partial(endpoint, request, body)))
            )

    def _endpoint(self, scope: Scope) -> tuple[Endpoint, Mapping[str, object]]:
        from starlette.routing import Match

        methods: set[str] = set()
        for route in self._routes:
            match, route_scope = route.matches(scope)
            if match is Match.FULL:
                return route.endpoint, {**route_scope, "route": route}
            if match is Match.PARTIAL:
                methods |= route.methods or set()
        if methods:
            candidate = ", ".join(sorted(methods - {"HEAD"}))
            raise ProxyError(405, f"HTTP 405 Method Not Allowed: use {candidate}")
        raise ProxyError(404, "HTTP 404 Not Found")

    async def _client(self, scope: Scope) -> Client:
        """Authenticate the request and audit the attempt. Raises `ProxyError` on failure."""
        from engine.http.audited import USER, describe_for_audit
        from engine.http.credentials import CLAIMED_USER

        status = 200
        try:
            client = await self._authenticate(scope)
            scope[USER] = client.user
        except ProxyError as error:
            status = error.status
            raise
        finally:
            if CLAIMED_USER in scope and self._service.audit.is_enabled():
                self._service.audit.note(describe_for_audit(scope, status))
        return client

    async def _authenticate(self, scope: Scope) -> Client:
        from engine.http.login import (
            TOKEN_EXPIRES,
            LoginRefused,
            authenticate_request,
            client_host,
            server_port,
        )

        logins, settings = self._service.logins, self._service.settings.client
        try:
            user = await authenticate_request(logins, scope)
            if user is None and settings.scram_username and settings.scram_password:
                user = settings.scram_username
                if not await logins.users.has_password(user, settings.scram_password, OWN_HOST):
                    message = (
                        f"pandaproxy_client.scram_username: {user!r} does not exist or has another password"
                    )
                    conditions.OWN_LOGIN_FAILED.report("", message)
                    raise ProxyError(UNAUTHENTICATED, message)
                conditions.OWN_LOGIN_FAILED.clear()
        except LoginRefused as refusal:
            if refusal.status == 401:
                conditions.LOGIN_FAILED.report(client_host(scope), refusal.reason, fix=refusal.fix)
            code = UNAUTHENTICATED if refusal.status == 401 else refusal.status
            raise ProxyError(code, refusal.message) from None
        except LoginPostponed as error:
            raise ProxyError(503, f"the credentials cannot be verified now, try again: {error}") from None
        login = self._service.sessions.login(user, server_port(scope), scope.get(TOKEN_EXPIRES))
        return Client(user, client_host(scope), login)


def _cross_origin(scope: Scope) -> Headers:
    """Return the CORS headers for the request's origin. `Guard` has already rejected origins that are not allowed."""
    origin = next((value for name, value in scope["headers"] if name == b"origin"), None)
    return () if origin is None else ((b"access-control-allow-origin", origin), (b"vary", b"Origin"))


def _error_response(error: ProxyError) -> Response:
    from engine.proxy.answers import Response

    body = json.dumps({"error_code": error.code, "message": error.message}, separators=(",", ":")).encode()
    headers: Headers = ()
    if error.status == 401:
        headers = ((b"www-authenticate", b'Basic realm="HTTP Proxy", charset="UTF-8"'),)
    elif error.status in (429, 503):
        headers = ((b"retry-after", b"1"),)
    return Response(error.status, body, headers=headers)
