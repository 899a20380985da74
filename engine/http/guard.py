"""The outermost middleware of every HTTP API: rejects cross-site browser requests (see `hosts`)."""

import json
import logging

from starlette.types import ASGIApp, Receive, Scope, Send

from engine.base.conditions import RECENT_S, Kind
from engine.http.hosts import KnownHosts

logger = logging.getLogger(__name__)

HOST_REFUSED = Kind(
    name="http_host_refused",
    area="network",
    summary="the {subject} refuses requests for an unknown host name or from another site",
    fix="if the name is yours, add it to the cluster property http_allowed_hosts (rpk cluster config set)",
    logger=logger,
    expires_s=RECENT_S,
)


class Guard:
    """Responds 403 with ``{"message", "code"}`` if the Host or Origin header is not allowed."""

    def __init__(self, app: ASGIApp, hosts: KnownHosts, name: str) -> None:
        self._app = app
        self._hosts = hosts
        self._name = name

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        refusal = None
        if scope["type"] == "http":
            refusal = self._hosts.refusal(scope["method"], scope["headers"])
        if refusal is None:
            await self._app(scope, receive, send)
            return
        client = scope.get("client") or ("unknown",)
        HOST_REFUSED.report(self._name, f"refused {scope['method']} from {client[0]}: {refusal}")
        body = json.dumps({"message": refusal, "code": 403}).encode()
        headers = [
            (b"content-type", b"application/json"),
            (b"content-length", str(len(body)).encode()),
            (b"x-error-reason", b"HOST_NOT_ALLOWED"),
        ]
        await send({"type": "http.response.start", "status": 403, "headers": headers})
        await send({"type": "http.response.body", "body": body})
