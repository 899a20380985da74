"""ASGI middleware that reports requests to the audit log, except those for public paths."""

from collections.abc import Callable, Collection
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, NamedTuple, Protocol

from engine.http.credentials import CLAIMED_USER
from engine.http.paths import SLASH

if TYPE_CHECKING:
    from starlette.types import ASGIApp, Message, Receive, Scope, Send

USER = "caller"
"""Scope key of the authenticated user."""


class AuditedRequest(NamedTuple):
    """A completed request, as reported to the audit log."""

    user: str | None
    """The authenticated user."""
    host: str
    port: int
    tls: bool
    method: str
    path: str
    status: int
    claimed_user: str | None
    """The user name in the request's credentials, whether or not they were valid."""


class RequestAudit(Protocol):
    """The audit log's interface for one HTTP API."""

    def is_enabled(self) -> bool:
        """Return whether requests are currently audited."""

    async def refusal(self, path: str) -> str | None:
        """Return an error message if the request must be rejected because it cannot be audited."""

    def note(self, call: AuditedRequest) -> None:
        """Audit a completed request that has no effects."""

    def recording(self) -> AbstractContextManager[Callable[[AuditedRequest], None]]:
        """Enclose a request; yields the function that audits it, and its effects, once it has completed."""


class AuditMiddleware:
    """Audit middleware. It runs before authentication, so that rejected requests are audited too."""

    def __init__(
        self,
        app: ASGIApp,
        audit: RequestAudit,
        public: Collection[str],
        refused: Callable[[str], ASGIApp],
    ) -> None:
        """`public` lists the unaudited paths; `refused` builds a 503 response from a message."""
        self._app = app
        self._audit = audit
        self._public = public
        self._refused = refused

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        path = scope["path"]
        if path in self._public:
            await self._app(scope, receive, send)
            return
        enabled = self._audit.is_enabled()
        refusal = await self._audit.refusal(path) if enabled else None
        if refusal is not None:
            await self._refused(refusal)(scope, receive, send)
            return
        status = 500

        async def capture_status(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = message["status"]
            await send(message)

        with self._audit.recording() as note:
            try:
                await self._app(scope, receive, capture_status)
            finally:
                # Checked both before and after, so that requests that enable or disable auditing are audited.
                if enabled or self._audit.is_enabled():
                    note(describe_for_audit(scope, status))


def describe_for_audit(scope: Scope, status: int) -> AuditedRequest:
    """Describe a request and its response status for the audit log."""
    host, port = (scope.get("client") or ("unknown", 0))[:2]
    return AuditedRequest(
        user=scope.get(USER),
        host=str(host),
        port=int(port),
        tls=scope.get("scheme") == "https",
        method=scope["method"],
        path=scope["path"].replace(SLASH, "%2F"),
        status=status,
        claimed_user=scope.get(CLAIMED_USER),
    )
