"""Authentication and authorization of the Admin API: HTTP Basic (RFC 7617) with the cluster's SCRAM users, or an OpenID Connect
bearer token (RFC 6750) if `http_authentication` includes OIDC.

While no login is required, every request is allowed, but credentials that are sent must be valid, so that they can be tested
beforehand. Otherwise `engine.admin.access` decides who may read and who may make changes.
"""

import logging
import time

from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from engine.admin.access import AdminAccess
from engine.admin.callers import Callers
from engine.admin.responses import error_response
from engine.admin.services.users import UserService
from engine.base.conditions import FROM_TABLE, RECENT_S, Kind
from engine.config.cluster_config import ClusterConfig
from engine.http.audited import USER
from engine.http.credentials import CLAIMED_USER, credentials
from engine.security.errors import TOKEN_FIX, LoginFailed, LoginPostponed
from engine.security.login_policy import ANONYMOUS_METRICS

logger = logging.getLogger(__name__)

READY = "/v1/status/ready"
MONITORING = frozenset(
    {
        "/metrics",
        "/public_metrics",
        "/v1/cluster/health_overview",
        "/v1/cluster/partition_balancer/status",
        "/v1/cluster_config/schema",
        READY,
    }
)
"""The paths that `admin_api_anonymous_metrics` opens, as they are in Redpanda. They are not audited."""
FOR_EVERY_USER = frozenset(
    {
        "/v1/cluster/conditions",
        "/v1/cluster/conditions/history",
        "/v1/cluster/uuid",
        "/v1/cluster_config/schema",
        "/v1/security/users/roles",
    }
)
"""The reads that need no permission, because they show a user only what concerns it."""
TOPIC_PARTITIONS = "/v1/cluster/partitions/kafka"
"""The parent of the paths that list the partitions of one topic."""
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


class Authentication:
    """Middleware that passes only permitted requests to `app`."""

    def __init__(
        self, app: ASGIApp, config: ClusterConfig, users: UserService, access: AdminAccess, callers: Callers
    ) -> None:
        self._app = app
        self._access = access
        self._config = config
        self._users = users
        self._callers = callers
        self._next_log_at = 0.0

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve one request."""
        rejection = await self._rejection(scope)
        if rejection is None and scope["path"] != JOIN:  # a joining broker is not a client
            self._callers.note(scope, scope.get(USER), public=self._is_public(scope))
        await (self._app if rejection is None else rejection)(scope, receive, send)

    async def _rejection(self, scope: Scope) -> Response | None:
        users = self._users
        is_change = scope["method"] not in _READ_METHODS
        if self._is_public(scope):
            return None
        required = self._access.requires_login(scope)
        presented = credentials(scope, tokens=self._access.accepts_tokens)
        if presented is None:
            return self._unauthorized("Forbidden (authentication is required)") if required else None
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
            return self._unauthorized("Unauthorized")
        scope[USER] = user
        if is_change and not self._access.is_superuser(scope):
            return error_response(403, "Forbidden (superuser role required)")
        parent, _, name = scope["path"].rpartition("/")
        topic = name if parent == TOPIC_PARTITIONS else None
        if scope["path"] not in FOR_EVERY_USER and not self._access.may_describe(scope, topic):
            response = error_response(403, "Forbidden (describe permission on the cluster required)")
            response.headers["X-Error-Reason"] = "DESCRIBE_REQUIRED"
            return response
        return None

    def _is_public(self, scope: Scope) -> bool:
        """Return whether the request needs no authentication, even if others do."""
        method, path = str(scope["method"]), str(scope["path"])
        if method not in _READ_METHODS:
            return method == "POST" and path == JOIN
        return path == READY or (path in MONITORING and self._config.boolean(ANONYMOUS_METRICS))

    def _unauthorized(self, message: str) -> Response:
        response = error_response(401, message)
        response.headers["WWW-Authenticate"] = 'Basic realm="Admin API", charset="UTF-8"'
        if self._access.awaits_administrator():
            response.headers["X-Error-Reason"] = "NO_ADMINISTRATOR"
        return response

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
