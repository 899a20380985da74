"""The Admin API as an ASGI application: binds endpoints to services, maps errors to responses and sets a deadline."""

import asyncio
import logging
from collections.abc import Iterator, Mapping
from contextlib import nullcontext
from functools import partial
from typing import Any, get_type_hints

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route, Router
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from engine.admin.access import AdminAccess
from engine.admin.auth import MONITORING, Authentication
from engine.admin.callers import Callers
from engine.admin.errors import ApiError, reason_of, status_of
from engine.admin.forwarding import Forwarder, need_of
from engine.admin.listings import Listings
from engine.admin.responses import error_response, json_response
from engine.admin.routes import endpoints
from engine.admin.routing import DRY_RUN_PREFIX, Endpoint
from engine.admin.services.operations import ClusterOperations
from engine.admin.services.roles import RoleService
from engine.admin.services.security_report import SecurityReport
from engine.admin.services.state import ClusterView
from engine.admin.services.transforms import TransformService
from engine.admin.services.users import UserService
from engine.base.dry_run import dry_run
from engine.base.errors import ChangeRefused
from engine.config.cluster_config import ClusterConfig
from engine.controller.errors import ControllerError
from engine.controller.freshness import Freshness
from engine.http.audited import AuditMiddleware, RequestAudit
from engine.http.body import BodyRefused
from engine.http.fence import Fence
from engine.http.large_bodies import LargeBodies, lifting_deadline
from engine.http.paths import with_path
from engine.kafka.permissions import Authorizer
from engine.metrics.scrapes import Scrapes
from engine.security.login_policy import LoginPolicy
from engine.tls.joins import BrokerJoins
from engine.tls.listeners import BrokerTls

logger = logging.getLogger(__name__)

REQUEST_SECONDS_MAX = 30.0
DEPLOY_SECONDS_MAX = 600.0
"""The limit for deploying a transform, which compiles its code."""
SERVICES_REQUIRING_READY = frozenset(
    {BrokerJoins, ClusterOperations, BrokerTls, RoleService, SecurityReport, TransformService, UserService}
)
"""An endpoint that uses one of these services returns 503 unless the broker is ready."""


def build_app(services: dict[type, Any], audit: RequestAudit | None = None) -> ASGIApp:
    """Build the application. `services` holds one instance of every type that an endpoint asks for."""
    config, users = services[ClusterConfig], services[UserService]
    access = AdminAccess(config, services[LoginPolicy], users, services[Authorizer])
    services = services | {
        AdminAccess: access,
        Callers: Callers(),
        Listings: Listings(),
        Scrapes: Scrapes(),
        LargeBodies: LargeBodies(),
    }
    routes = [route for endpoint in endpoints() for route in _bind(endpoint, services)]
    router = Router(routes=routes, redirect_slashes=False)
    app: ASGIApp = Authentication(router, config, users, access, services[Callers])
    app = _ErrorMiddleware(app)
    if audit is not None:
        app = AuditMiddleware(app, audit, MONITORING, partial(error_response, 503))
    app = Fence(
        app,
        services[Freshness],
        need_of,
        lambda _, status, message: error_response(status, message),
        services.get(Forwarder),
    )
    return _DeadlineMiddleware(app)


def _bind(endpoint: Endpoint, services: Mapping[type, Any]) -> Iterator[Route]:
    """Yield the route of an endpoint, and that of its dry run."""
    types = {name: kind for name, kind in get_type_hints(endpoint.handler).items() if name != "return"}
    injected = {name: services[kind] for name, kind in types.items() if kind is not Request}
    needs_ready = not SERVICES_REQUIRING_READY.isdisjoint(types.values())

    async def respond(request: Request, *, dry: bool = False) -> Response:
        if needs_ready and not services[ClusterView].ready():
            raise ApiError(503, "the broker is starting")
        with dry_run() if dry else nullcontext():
            result = await endpoint.handler(**{name: injected.get(name, request) for name in types})
        if result is None:
            return Response(b"")
        return result if isinstance(result, Response) else json_response(result)

    yield Route(endpoint.path, respond, methods=[endpoint.method])
    if endpoint.dry_run:
        dry_run_path = DRY_RUN_PREFIX + endpoint.path.removeprefix("/v1/")
        yield Route(dry_run_path, partial(respond, dry=True), methods=[endpoint.method])


class _ErrorMiddleware:
    """Turns expected errors into responses. Replaces `Starlette`, whose debug page loads half a MiB of HTML entities."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        scope["app"] = self  # makes the router raise for an unknown path instead of responding in plain text
        try:
            await self._app(scope, receive, send)
        except (ChangeRefused, ControllerError) as error:
            response = error_response(status_of(error), str(error))
            if reason := reason_of(error):
                response.headers["X-Error-Reason"] = reason  # the body is Redpanda's
            await response(scope, receive, send)
        except BodyRefused as error:
            await error_response(error.status, error.message)(scope, receive, send)
        except HTTPException as error:
            message = {404: "Not found", 405: "Method not allowed"}.get(error.status_code, "Request failed")
            await error_response(error.status_code, message)(scope, receive, send)


class _DeadlineMiddleware:
    """Strips a trailing slash, limits the request's duration, and responds to unexpected errors."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            return
        path = scope["path"]
        if len(path) > 1 and path.endswith("/"):
            scope = with_path(scope, path.rstrip("/") or "/")
        started = False
        limit_s = DEPLOY_SECONDS_MAX if scope["path"].endswith("/transform/deploy") else REQUEST_SECONDS_MAX

        async def tracked_send(message: Message) -> None:
            nonlocal started
            started = True
            await send(message)

        try:
            async with asyncio.timeout(limit_s) as deadline:
                await self._app(scope, receive, lifting_deadline(tracked_send, deadline))
        except TimeoutError:
            logger.warning("%s %s took longer than %g s", scope["method"], path[:200], limit_s)
            if started:
                raise
            await error_response(504, "Request timed out")(scope, receive, send)
        except Exception:
            logger.exception("%s %s failed", scope["method"], path[:200])
            if started:
                raise
            await error_response(500, "Internal error")(scope, receive, send)
