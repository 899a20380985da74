"""The registry's ASGI application: path decoding, authentication, content negotiation and error responses."""

import asyncio
import json
import logging
import re
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from engine.registry.errors import INVALID_SCHEMA, SCHEMA_UNKNOWN, RegistryError

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.types import ASGIApp, Message, Receive, Scope, Send

    from engine.http.audited import RequestAudit
    from engine.http.fence import Forward, Freshness
    from engine.metrics.http import HttpMetrics
    from engine.registry.access import RegistryAuthRules
    from engine.registry.acl_routes import AclStore
    from engine.registry.registry import Registry
    from engine.registry.routes import Endpoint

logger = logging.getLogger(__name__)

REQUEST_SECONDS_MAX = 60.0
DEFAULT_MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"
_REGISTRATION = re.compile(r"/subjects/[^/]+/versions")
_LOOKUP_BY_POST = re.compile(r"/subjects/[^/]+|/compatibility/.*")
_UNDECODED = "registry.undecoded"
"""Scope key of the scope as it was received."""
ACCEPTED = (
    DEFAULT_MEDIA_TYPE,
    "application/vnd.schemaregistry+json",
    "application/vnd.schemaregistry.json",
    "application/json",
)


class Service(NamedTuple):
    """The dependencies of the application."""

    registry: Registry
    auth: RegistryAuthRules
    audit: RequestAudit
    metrics: HttpMetrics
    cluster_id: Callable[[], str]
    acls: AclStore
    freshness: Freshness
    forward: Forward
    has_topic: Callable[[], bool]
    """Returns whether this broker knows the topic `_schemas`."""


def registry_app(service: Service) -> Callable[[], ASGIApp]:
    """Return the factory for `HttpServer.serve_lazily`, which imports the HTTP library and builds the application."""
    return partial(_build, service)


def _build(service: Service) -> ASGIApp:
    from starlette.applications import Starlette

    from engine.http.audited import AuditMiddleware
    from engine.http.fence import READ_METHODS, Fence, Need
    from engine.registry.routes import PUBLIC, Endpoints

    def need_of(method: str, path: str) -> Need:
        # Most registrations find their schema. The others catch up before a write or a denial (`CONFIRM_CALLER`).
        is_lookup = method == "POST" and (_LOOKUP_BY_POST.fullmatch(path) or _REGISTRATION.fullmatch(path))
        if method not in READ_METHODS and not is_lookup:
            return Need.CURRENT
        return Need.ACCESS if service.has_topic() else Need.UNFENCED

    routes = Endpoints(service.registry, service.cluster_id, service.acls, _as_starlette_endpoint).routes()
    app = Starlette(routes=list(routes), exception_handlers={404: _not_found, 405: _not_allowed})
    app.router.redirect_slashes = False
    audited = AuditMiddleware(
        _Authentication(app, service.auth, service.freshness), service.audit, PUBLIC, partial(_error, 503)
    )
    fence = Fence(
        audited,
        service.freshness,
        need_of,
        lambda _, status, message: _error(status, message),
        lambda scope, receive: service.forward(scope[_UNDECODED], receive),
    )
    return _RequestMiddleware(fence, service.metrics)


def response_type(accept: str) -> str | None:
    """Return the first supported media type in an Accept header, or None."""
    for each in accept.split(",") if accept.strip() else ("*/*",):
        kind = each.partition(";")[0].strip().lower()
        if kind in ("*/*", "application/*"):
            return DEFAULT_MEDIA_TYPE
        if kind in ACCEPTED:
            return kind
    return None


def _as_starlette_endpoint(endpoint: Endpoint) -> Callable[[Request], Awaitable[Response]]:
    from starlette.responses import Response

    from engine.http.large_bodies import LargeBodies
    from engine.registry.routes import LargeList, Text

    lock, bodies = asyncio.Lock(), LargeBodies()

    async def serve(request: Request) -> Response:
        kind = response_type(request.headers.get("accept", ""))
        if kind is None:
            return _error(406, "HTTP 406 Not Acceptable")
        try:
            result = await endpoint(request)
        except RegistryError as error:
            _report_rejection(request, error)
            return _error(error.code, error.message)
        except Exception:
            logger.exception("%s %s failed", request.method, request.scope["path"][:200])
            return _error(50001, "Internal error")
        if isinstance(result, Response):
            return result
        if isinstance(result, LargeList):
            async with lock:
                await bodies.wait_for_room()
                return bodies.response(await asyncio.to_thread(_encode_json, result), kind)
        if not isinstance(result, Text):
            # A list may contain all subjects, so encode it in a thread.
            result = (
                await asyncio.to_thread(_encode_json, result)
                if isinstance(result, list)
                else _encode_json(result)
            )
        return Response(result, media_type=kind)

    return serve


def _report_rejection(request: Request, error: RegistryError) -> None:
    """Report the errors whose cause follows from their code and the request."""
    from engine.registry import conditions
    from engine.registry.bodies import subject_of
    from engine.registry.checker import CURRENT_CLIENT
    from engine.registry.model import topic_of

    client, path = CURRENT_CLIENT.get(), request.scope["path"]
    if error.code == 403:
        conditions.DENIED.report(client, error.message)
    elif error.code == 413:
        conditions.TOO_LARGE.report(client, error.message)
    elif error.code == SCHEMA_UNKNOWN and path.startswith("/schemas/ids/"):
        conditions.UNKNOWN_ID.report("", f"{client} requested {path[:100]}")
    elif error.code == INVALID_SCHEMA and request.method == "POST" and _REGISTRATION.fullmatch(path):
        subject = subject_of(request)
        cause = (
            f"the schema for the subject {subject} from {client} does not parse, or has a missing reference"
        )
        conditions.INVALID_SCHEMA.report(topic_of(subject), cause)


def _encode_json(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode("utf-8", "replace")


def _error(code: int, message: str) -> Response:
    from starlette.responses import Response

    status = RegistryError(code, message).status
    headers = {}
    if status == 401:
        headers["WWW-Authenticate"] = 'Basic realm="Schema Registry", charset="UTF-8"'
    if status == 503:
        headers["Retry-After"] = "0"
    return Response(
        _encode_json({"error_code": code, "message": message}), status, headers, DEFAULT_MEDIA_TYPE
    )


async def _not_found(_request: Request, _error_: Exception) -> Response:
    return _error(404, "HTTP 404 Not Found")


async def _not_allowed(_request: Request, _error_: Exception) -> Response:
    return _error(405, "HTTP 405 Method Not Allowed")


class _Authentication:
    """Authentication middleware."""

    def __init__(self, app: ASGIApp, auth: RegistryAuthRules, freshness: Freshness) -> None:
        self._app = app
        self._auth = auth
        self._freshness = freshness

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        from engine.http.audited import USER
        from engine.registry.access import CALLER, CONFIRM_CALLER, caller, confirm_caller
        from engine.registry.checker import CURRENT_CLIENT
        from engine.registry.routes import PUBLIC

        if scope["path"] not in PUBLIC:
            is_registration = scope["method"] == "POST" and _REGISTRATION.fullmatch(scope["path"])
            try:
                authenticated = await caller(self._auth, scope, self._freshness if is_registration else None)
            except RegistryError as error:
                await _error(error.code, error.message)(scope, receive, send)
                return
            scope[CALLER], scope[USER] = authenticated, authenticated.user
            scope[CONFIRM_CALLER] = partial(confirm_caller, self._auth, self._freshness)
            CURRENT_CLIENT.set(authenticated.name)
        await self._app(scope, receive, send)


class _RequestMiddleware:
    """The outermost middleware: applies the timeout, records metrics and maps exceptions to responses."""

    def __init__(self, app: ASGIApp, metrics: HttpMetrics) -> None:
        self._app = app
        self._metrics = metrics

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            return
        metrics, started, status = self._metrics, time.monotonic(), 500

        async def capture_status(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = message["status"]
            await send(message)

        metrics.requests += 1
        try:
            await self._handle(scope, receive, capture_status)
        finally:
            metrics.requests -= 1
            metrics.record_request(status, time.monotonic() - started)

    async def _handle(self, scope: Scope, receive: Receive, send: Send) -> None:
        from engine.http.large_bodies import lifting_deadline

        try:
            scope = _decode_path_segments({**scope, _UNDECODED: scope})
            async with asyncio.timeout(REQUEST_SECONDS_MAX) as deadline:
                await self._app(scope, receive, lifting_deadline(send, deadline))
        except RegistryError as error:
            await _error(error.code, error.message)(scope, receive, send)
        except TimeoutError:
            logger.warning(
                "%s %s took longer than %g s", scope["method"], scope["path"][:200], REQUEST_SECONDS_MAX
            )
            await _error(50002, "the request took too long")(scope, receive, send)
        except Exception:
            logger.exception("%s %s failed", scope["method"], scope["path"][:200])
            await _error(50001, "Internal error")(scope, receive, send)


def _decode_path_segments(scope: Scope) -> Scope:
    """Decode the path by segment, because subjects may contain slashes, and extract a ``/contexts/NAME`` prefix."""
    from engine.http.paths import decoded_segments, with_segments
    from engine.registry.bodies import CONTEXT

    try:
        segments = decoded_segments(scope)
    except ValueError as error:
        raise RegistryError(400, str(error)) from None
    if len(segments) > 2 and segments[0] == "contexts":
        context = segments[1].strip(":") or "."
        rest = segments[2:]
        if rest in (["config"], ["mode"]) and context != ".":
            rest.append(f":{context}:")
        return {**with_segments(scope, rest), CONTEXT: context}
    return with_segments(scope, segments)
