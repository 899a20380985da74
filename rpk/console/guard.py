"""The checks and response headers that every request passes through."""

import base64
import hashlib
import re

from starlette.datastructures import Headers
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from rpk.console.listener import Listener

_INLINE_SCRIPT = re.compile(rb"<script(?![^>]*\bsrc=)[^>]*>(.*?)</script>", re.DOTALL)


def content_security_policy(page: bytes) -> str:
    """Allow only the console's own files and the inline scripts of `page`, and no markup built from strings."""
    digests = (hashlib.sha256(script).digest() for script in _INLINE_SCRIPT.findall(page))
    hashes = "".join(f" 'sha256-{base64.b64encode(digest).decode()}'" for digest in digests)
    return (
        f"default-src 'none'; script-src 'self'{hashes}; style-src 'self'; img-src 'self'; connect-src 'self'; "
        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
    )


class Guard:
    """Rejects foreign Host and Origin headers, removes the public path prefix, and adds the security headers."""

    def __init__(self, app: ASGIApp, listener: Listener, page: bytes) -> None:
        self._app = app
        self._listener = listener
        self._headers = [
            (b"content-security-policy", content_security_policy(page).encode()),
            (b"x-content-type-options", b"nosniff"),
            (b"referrer-policy", b"same-origin"),
            (b"cross-origin-opener-policy", b"same-origin"),
            (b"cross-origin-resource-policy", b"same-origin"),
        ]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        # A proxy that strips a prefix without its slash leaves two.
        path, prefix = "/" + scope["path"].lstrip("/"), self._listener.prefix
        if prefix and f"{path}/".startswith(f"{prefix}/"):
            path = path.removeprefix(prefix) or "/"
        caching = b"no-cache" if scope["method"] in ("GET", "HEAD") else b"no-store"

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [*message["headers"], *self._headers, (b"cache-control", caching)]
            await send(message)

        app = self._rejection(scope) or self._app
        await app({**scope, "path": path}, receive, send_with_headers)

    def _rejection(self, scope: Scope) -> Response | None:
        headers, listener = Headers(scope=scope), self._listener
        host = headers.get("host", "")
        if not listener.accepts_host(host):
            return PlainTextResponse(
                f"The console does not serve the host name {host}. Use {listener.url}, "
                "or restart it with --public-url.\n",
                403,
            )
        # Links from other sites may open the page, which holds no data.
        if scope["method"] in ("GET", "HEAD"):
            return None
        if listener.accepts_origin(headers.get("origin"), host, headers.get("sec-fetch-site")):
            return None
        error = {
            "name": "FOREIGN_ORIGIN",
            "message": "the console does not accept requests from this page's address",
            "hint": f"open {listener.url}",
        }
        return JSONResponse({"error": error}, 403)
