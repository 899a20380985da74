"""Assembles the console and serves it with uvicorn."""

import gc
import logging
import mimetypes
import signal
import socket
import sys
from collections.abc import Callable
from pathlib import Path

import uvicorn
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from rpk.console.access import Access
from rpk.console.allocator import share_one_arena
from rpk.console.clusters import Clusters
from rpk.console.guard import Guard
from rpk.console.listener import Listener
from rpk.console.routes import Api, error_response
from rpk.out.errors import RpkError

STATIC = Path(__file__).with_name("static")
CONNECTIONS_MAX = 512
STOP_S = 1


class _Server(uvicorn.Server):
    on_ready: Callable[[], None]

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        await super().startup(sockets)
        self.on_ready()
        sys.stdout.flush()


def serve(
    listener: Listener, clusters: Clusters, access: Access, *, read_only: bool, on_ready: Callable[[], None]
) -> None:
    """Serve until SIGINT or SIGTERM, which uvicorn raises again afterwards."""
    page = (STATIC / "index.html").read_bytes()

    async def index(_request: Request) -> Response:
        return HTMLResponse(page)

    # Browsers reject modules with another MIME type, and the host's MIME table may map .js differently.
    mimetypes.add_type("text/javascript", ".js")
    app = Starlette(
        routes=[
            Route("/", index),
            *Api(clusters, access, read_only=read_only).routes(),
            Mount("/static", StaticFiles(directory=STATIC)),
        ],
        exception_handlers={RpkError: error_response, 500: error_response},
    )
    app.router.redirect_slashes = False  # the target would be wrong behind a proxy
    logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s", level=logging.ERROR)
    # `error_response` logs failures, and a shutdown cancels streams on purpose.
    logging.getLogger("uvicorn.error").disabled = True
    config = uvicorn.Config(
        Guard(app, listener, page),
        interface="asgi3",
        log_config=None,
        access_log=False,
        lifespan="off",
        ws="none",
        server_header=False,
        proxy_headers=False,
        limit_concurrency=CONNECTIONS_MAX,
        timeout_graceful_shutdown=STOP_S,
        ssl_certfile=listener.cert or None,
        ssl_keyfile=listener.key or None,
    )
    server = _Server(config)
    server.on_ready = on_ready
    share_one_arena()
    gc.freeze()
    gc.enable()  # commands start without the collector
    try:
        server.run([listener.socket])
    finally:
        # The exit waits for running operations. A second Ctrl-C abandons them, without a traceback.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
