"""An HTTP server that binds its ports immediately, loads the HTTP library lazily, and stops gracefully.

`HttpServer.bind` opens the sockets, so that a port conflict is detected at startup. `serve_lazily` waits for
the first connection or for `PRELOAD_AFTER_S`, loads the library in a thread, and only then accepts; earlier
connections wait in the accept queue. HTTP therefore does not delay the Kafka API's startup (ADR 3). Every
request passes `guard` first.
"""

import asyncio
import logging
import socket
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

from engine.base.tasks import end_tasks
from engine.http.hosts import KnownHosts
from engine.net.acceptor import Acceptor, ListenerTls
from engine.net.conditions import report_closed
from engine.net.descriptors import Priority

if TYPE_CHECKING:
    from starlette.types import ASGIApp
    from uvicorn.server import ServerState

logger = logging.getLogger(__name__)

BACKLOG = 128
CONNECTIONS_MAX = 256
"""The default connection limit."""
PRELOAD_AFTER_S = 2.0
KEEP_ALIVE_S = 60
TLS_REQUIRED_RESPONSE = (
    b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\nX-Error-Reason: TLS_REQUIRED\r\nContent-Length: 32\r\n\r\n"
    b"this port requires TLS: https://"
)
"""The response to a plaintext request on a TLS-only port."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HttpListener:
    """The address and TLS settings of a listener; port 0 selects a free port."""

    name: str
    host: str
    port: int
    tls: ListenerTls = field(default_factory=ListenerTls)


def _is_not_cancellation(record: logging.LogRecord) -> bool:
    """Filter out log records about requests that were cancelled by shutdown."""
    return not record.exc_info or not isinstance(record.exc_info[1], asyncio.CancelledError)


class HttpServer:
    """One HTTP server of one shard. Loop thread only."""

    def __init__(
        self,
        name: str,
        hosts: KnownHosts,
        connections_max: int = CONNECTIONS_MAX,
        *,
        priority: Priority = Priority.CLIENT,
    ) -> None:
        """`name` appears in messages, such as "Admin API". Beyond `connections_max`, requests get a 503."""
        self._connections_max = connections_max
        self._priority = priority
        self._name = name
        self._hosts = hosts
        self._sockets: list[tuple[socket.socket, ListenerTls]] = []
        self._acceptors: list[Acceptor] = []
        self._state: ServerState | None = None
        self._starting: asyncio.Task[None] | None = None
        self._first_connection: asyncio.Event | None = None
        self.addresses: list[tuple[str, int]] = []
        """Bound host and port, in the order of the listeners."""

    def bind(self, listeners: Sequence[HttpListener]) -> None:
        """Open the sockets. Raises `OSError` naming the address."""
        for listener in listeners:
            try:
                family, kind, protocol, _, address = socket.getaddrinfo(
                    listener.host, listener.port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
                )[0]
                sock = socket.socket(family, kind, protocol)
                self._sockets.append((sock, listener.tls))
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                sock.bind(address)
                sock.listen(BACKLOG)
                sock.settimeout(0)
            except OSError as error:
                self._close_sockets()
                message = f"{self._name}: cannot listen on {listener.host}:{listener.port}: {error.strerror}"
                raise OSError(error.errno, message) from error
            host, port = sock.getsockname()[:2]
            self.addresses.append((host, port))

    def serve_lazily(self, build: Callable[[], ASGIApp]) -> None:
        """Start serving at the first connection or after `PRELOAD_AFTER_S`. `build` creates the application in a
        thread.
        """
        self._starting = asyncio.get_running_loop().create_task(
            self._start(build), name=f"{self._name} start"
        )
        self._starting.add_done_callback(self._started)

    def _started(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and task.exception() is not None:
            logger.error("%s: cannot start", self._name, exc_info=task.exception())

    async def _start(self, build: Callable[[], ASGIApp]) -> None:
        loop = asyncio.get_running_loop()
        self._first_connection = asyncio.Event()
        for sock, _ in self._sockets:
            loop.add_reader(sock, self._first_connection.set)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(PRELOAD_AFTER_S):
                    await self._first_connection.wait()
        finally:
            for sock, _ in self._sockets:
                loop.remove_reader(sock)
        app = await loop.run_in_executor(None, self._load, build)
        await self._serve(app)

    def _load(self, build: Callable[[], ASGIApp]) -> ASGIApp:
        """Import the HTTP library and build the application. Runs in a thread to keep the loop responsive."""
        import engine.http.protocol  # noqa: F401 - loads uvicorn for `_serve`
        from engine.http.guard import Guard

        # A daemon thread, because a slow DNS resolver must delay neither startup nor shutdown.
        threading.Thread(target=self._resolve_own_name, name="own host name", daemon=True).start()
        return Guard(build(), self._hosts, self._name)

    def _resolve_own_name(self) -> None:
        self._hosts.add(socket.getfqdn())

    async def _serve(self, app: ASGIApp) -> None:
        from uvicorn import Config
        from uvicorn.server import ServerState

        from engine.http.protocol import BoundedProtocol

        # uvicorn treats an unset level as TRACE.
        log = logging.getLogger("uvicorn.error")
        log.setLevel(logging.ERROR)
        log.addFilter(_is_not_cancellation)
        config = Config(
            app,
            log_config=None,
            access_log=False,
            lifespan="off",
            ws="none",
            server_header=False,
            proxy_headers=False,  # any local client could spoof its address
            limit_concurrency=self._connections_max,
            timeout_keep_alive=KEEP_ALIVE_S,
        )
        config.load()
        self._state = ServerState()
        loop = asyncio.get_running_loop()
        factory = partial(BoundedProtocol, config, self._state, {}, loop)
        while self._sockets:
            sock, tls = self._sockets.pop()
            acceptor = Acceptor(
                loop,
                factory,
                tls,
                self._refused,
                tls_required_response=TLS_REQUIRED_RESPONSE,
                priority=self._priority,
            )
            self._acceptors.append(acceptor)
            await acceptor.listen_on(sock, BACKLOG)

    def _refused(self, peer: str, reason: str) -> None:
        logger.info("%s: closed %s: %s", self._name, peer.rpartition(":")[0] or peer, reason)
        report_closed(self._name, peer, reason)

    def end_plain(self) -> int:
        """Close each plaintext connection after its current response; return their number."""
        state = self._state
        plaintext = [
            protocol
            for protocol in (() if state is None else tuple(state.connections))
            if protocol.transport is not None and protocol.transport.get_extra_info("sslcontext") is None
        ]
        for connection in plaintext:
            connection.shutdown()
        return len(plaintext)

    async def stop(self, timeout_s: float) -> None:
        """Stop accepting, wait up to `timeout_s` for requests in flight, then close all connections."""
        if self._starting is not None and not self._starting.done():
            await end_tasks(self._starting)
        self._close_sockets()
        for acceptor in self._acceptors:
            acceptor.close()
        state = self._state
        if state is None:
            return
        for connection in list(state.connections):
            connection.shutdown()
        if state.tasks:
            await asyncio.wait(list(state.tasks), timeout=timeout_s)
        for task in list(state.tasks):
            task.cancel()
        for connection in list(state.connections):
            if connection.transport is not None:
                connection.transport.abort()
        await asyncio.sleep(0)

    def _close_sockets(self) -> None:
        while self._sockets:
            self._sockets.pop()[0].close()
