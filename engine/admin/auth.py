"""Authentication and authorization of the Admin API: HTTP Basic (RFC 7617) with the cluster's SCRAM users, or an OpenID Connect
bearer token (RFC 6750) if `http_authentication` includes OIDC.

While `admin_api_require_auth` is off, every request is allowed, but credentials that are sent must be valid, so that they can be
tested before they are required. While it is on, every user may read and only `superusers` may make changes; if there are no
superusers, every user may.
"""

import logging
import time
from collections.abc import Collection, Mapping

from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from engine.admin.callers import Callers
from engine.admin.responses import error_response
from engine.admin.services.users import UserService
from engine.base.conditions import FROM_TABLE, RECENT_S, Kind
from engine.config.cluster_config import ClusterConfig
from engine.http.audited import USER
from engine.http.credentials import CLAIMED_USER, credentials
from engine.security.errors import TOKEN_FIX, LoginFailed, LoginPostponed
from engine.security.superusers import SUPERUSERS, superuser_names

logger = logging.getLogger(__name__)

REQUIRED = "admin_api_require_auth"
METHODS = "http_authentication"
PUBLIC = frozenset(
    {
        "/metrics",
        "/public_metrics",
        "/v1/cluster/health_overview",
        "/v1/cluster/partition_balancer/status",
        "/v1/cluster_config/schema",
        "/v1/status/ready",
    }
)
"""Paths for probes and metrics collectors, as in Redpanda."""
JOIN = "/v1/security/join"
"""New brokers authenticate here with a join token instead of a user."""
LOG_INTERVAL_S = 60.0
"""At most one refusal is logged in this interval."""
_READ_METHODS = frozenset({"GET", "HEAD"})

LOGIN_FAILED = Kind(
    name="admin_login_failed",
    area="login",
    summary="a client at {subject} keeps sending invalid credentials to the Admin API",
    fix="correct that client's user and password or token; rpk security user update sets a new password",
    logger=logger,
    after_s=5.0,
    expires_s=RECENT_S,
    log_level=logging.DEBUG,  # `_log` logs the first failure too
)


def lockout_errors(
    scope: Mapping[str, object],
    config: ClusterConfig,
    upserts: Mapping[str, object],
    removes: Collection[str],
    users: UserService,
) -> dict[str, str]:
    """Return an error for each property whose change would lock the caller out."""
    if {REQUIRED, SUPERUSERS}.isdisjoint({*upserts, *removes}):
        return {}
    remaining = {name: value for name, value in config.overrides.items() if name not in removes}
    new_overrides = {**remaining, **upserts}
    if new_overrides.get(REQUIRED) is not True or not users.names():
        return {}  # without users the controller refuses it
    caller = scope.get(USER)
    if caller is None:
        return {
            REQUIRED: "authenticate this request (rpk: RPK_PASS and -X user=NAME) to prove that the credentials work"
        }
    superusers = superuser_names(new_overrides.get(SUPERUSERS))
    if superusers and caller not in superusers:
        return {SUPERUSERS: f"must include user {caller}, who sent this request"}
    return {}


def is_superuser(scope: Mapping[str, object], config: ClusterConfig) -> bool:
    """Return whether the caller may make changes: as a superuser, or because none is required."""
    superusers = superuser_names(config.get(SUPERUSERS))
    return not config.boolean(REQUIRED) or not superusers or scope.get(USER) in superusers


class Authentication:
    """Middleware that passes only permitted requests to `app`."""

    def __init__(self, app: ASGIApp, config: ClusterConfig, users: UserService, callers: Callers) -> None:
        self._app = app
        self._config = config
        self._users = users
        self._callers = callers
        self._next_log_at = 0.0

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve one request."""
        rejection = await self._rejection(scope)
        if rejection is None and scope["path"] != JOIN:  # a joining broker is not a client
            self._callers.note(scope, scope.get(USER), public=_is_public(scope))
        await (self._app if rejection is None else rejection)(scope, receive, send)

    async def _rejection(self, scope: Scope) -> Response | None:
        config, users = self._config, self._users
        is_change = scope["method"] not in _READ_METHODS
        if _is_public(scope):
            return None
        required = config.boolean(REQUIRED)
        methods = config.get(METHODS)
        presented = credentials(scope, tokens=isinstance(methods, list) and "OIDC" in methods)
        if presented is None:
            return _unauthorized("Forbidden (authentication is required)") if required else None
        if not presented.is_token and not required and not users.names():
            return None  # no user exists yet; this request may create the first
        try:
            user = await presented.user(users, scope)
        except ValueError:
            return error_response(400, "Malformed Authorization header")
        except LoginPostponed as error:
            return error_response(503, f"the credentials cannot be verified now, try again: {error}")
        except LoginFailed as error:
            # An existing user's wrong password still fails: rpk security enable verifies its credentials that way.
            is_unknown = not users.names() or (
                not presented.is_token and scope.get(CLAIMED_USER) not in users.names()
            )
            if is_unknown and not required:
                return None
            self._log(scope, str(error), is_token=presented.is_token)
            return _unauthorized("Unauthorized")
        scope[USER] = user
        if is_change and not is_superuser(scope, config):
            return error_response(403, "Forbidden (superuser role required)")
        return None

    def _log(self, scope: Scope, reason: str, *, is_token: bool) -> None:
        client = scope.get("client") or ("unknown",)
        # Only the log has the user name, which may be a password in the wrong field.
        cause, fix = (reason, TOKEN_FIX) if is_token else ("unknown user or wrong password", None)
        LOGIN_FAILED.report(client[0], cause, fix=fix)
        now = time.monotonic()
        if now < self._next_log_at:
            return
        self._next_log_at = now + LOG_INTERVAL_S
        logger.warning(
            "Admin API: refused %s %s from %s: %s",
            scope["method"],
            scope["path"][:200],
            client[0],
            reason,
            extra={FROM_TABLE: True},
        )


def _is_public(scope: Scope) -> bool:
    """Return whether the request never requires authentication."""
    return (scope["method"] in _READ_METHODS and scope["path"] in PUBLIC) or (
        scope["method"] == "POST" and scope["path"] == JOIN
    )


def _unauthorized(message: str) -> Response:
    response = error_response(401, message)
    response.headers["WWW-Authenticate"] = 'Basic realm="Admin API", charset="UTF-8"'
    return response
