"""uvicorn's HTTP protocol, extended with size and time limits for request headers, and a Date header."""

import asyncio
import logging
import sys
from email.utils import formatdate
from typing import Any

from httptools import HttpParserUpgrade, HttpRequestParser
from uvicorn import Config
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol
from uvicorn.server import ServerState

from engine.base.conditions import RECENT_S, Kind

HEAD_BYTES_MAX = 65_536
ABORT = "engine.abort"
"""Scope key of a function that closes the connection immediately, discarding unsent data."""
LOST = "engine.lost"
"""Scope key of a function that returns whether the connection is closed or closing."""
HEAD_TOO_LARGE = (
    b"HTTP/1.1 431 Request Header Fields Too Large\r\nConnection: close\r\nContent-Length: 43\r\n\r\n"
    b"the request has more than 64 KiB of headers"
)
HEAD_SECONDS_MAX = 10.0
"""Timeout for receiving a request's headers."""

CONNECTION_LIMIT = Kind(
    name="http_connection_limit",
    area="limits",
    summary="the HTTP API on port {subject} responds with 503 because it has too many connections",
    fix="make its clients reuse or close their connections (ss -tn lists them), or spread them over the brokers",
    logger=logging.getLogger(__name__),
    expires_s=RECENT_S,
    log_level=logging.INFO,
)


class _UpgradeOffered(Exception):
    """Ends uvicorn's parsing of a request that offers an upgrade. The argument is the offset after its headers."""


class BoundedProtocol(HttpToolsProtocol):
    """An HTTP connection that is closed if a request's headers are too large or too slow."""

    def __init__(
        self,
        config: Config,
        server_state: ServerState,
        app_state: dict[str, Any],
        _loop: asyncio.AbstractEventLoop | None = None,
    ) -> None:
        super().__init__(config, server_state, app_state, _loop)
        self._head_bytes = 0
        self._head_deadline: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # as uvicorn's own
        super().connection_made(transport)
        self._await_head()

    def connection_lost(self, exc: Exception | None) -> None:
        self._head_arrived()
        super().connection_lost(exc)
        # These would keep the TLS buffers: uvicorn's timer after a reset, and requests that never started.
        self._unset_keepalive_if_required()
        self.pipeline.clear()
        self.cycle = None  # type: ignore[assignment]  # as before the first request

    def data_received(self, data: bytes | memoryview) -> None:
        """Parse `data` and enforce the header size limit."""
        self._head_bytes += len(data)
        while True:
            try:
                super().data_received(data)
                break
            except _UpgradeOffered as offer:
                data = self._without_upgrade(memoryview(data)[offer.args[0] :])
        if self._head_deadline is not None and self._head_bytes > HEAD_BYTES_MAX:
            if self.cycle is None or self.cycle.response_complete:
                self.transport.write(HEAD_TOO_LARGE)
                self.transport.close()
            else:  # an earlier response is still being sent
                self.transport.abort()

    def on_message_begin(self) -> None:
        """Start the header timeout for a further request on a keep-alive connection."""
        super().on_message_begin()
        if self._head_deadline is None:
            self._await_head()

    def on_headers_complete(self) -> None:
        if self._is_upgrade_request():
            return
        self._head_arrived()
        self._keep_one_host()
        # uvicorn's own server would refresh Date once a second (RFC 9110, 6.6.1); rpk doctor uses it to
        # compare clocks.
        self.server_state.default_headers = [(b"date", formatdate(usegmt=True).encode())]
        self.scope[ABORT] = self.transport.abort  # type: ignore[literal-required]  # scopes may have more
        self.scope[LOST] = self.transport.is_closing  # type: ignore[literal-required]
        limit = self.limit_concurrency
        if limit is not None and len(self.connections) >= limit and self.server is not None:
            CONNECTION_LIMIT.report(
                str(self.server[1]), f"it has {len(self.connections)} connections, and the limit is {limit}"
            )
        super().on_headers_complete()

    def on_message_complete(self) -> None:
        if not self._is_upgrade_request():
            super().on_message_complete()

    def _keep_one_host(self) -> None:
        """Keep the first Host header, or add an empty one: uvicorn requires one, and hand-written probes omit it."""
        hosts = [header for header in self.headers if header[0] == b"host"]
        if len(hosts) != 1:
            others = [header for header in self.headers if header[0] != b"host"]
            self.headers[:] = [hosts[0] if hosts else (b"host", b""), *others]

    def _is_upgrade_request(self) -> bool:
        """Return whether the request offers a protocol upgrade, as Java's HttpClient and ``curl --http2`` do."""
        return self.parser.should_upgrade() and any(name == b"upgrade" for name, _ in self.headers)

    def _unsupported_upgrade_warning(self) -> None:
        """Interrupt uvicorn, whose parser has stopped after the headers and would not read the body."""
        parser_error = sys.exception()
        if isinstance(parser_error, HttpParserUpgrade) and self._is_upgrade_request():
            raise _UpgradeOffered(parser_error.args[0])

    def _without_upgrade(self, rest: memoryview) -> bytes:
        """Reset the parser, and return the request without its offer (RFC 9110, 7.8), followed by `rest`."""
        method, version = self.parser.get_method(), self.parser.get_http_version().encode()
        head = [b"%b %b HTTP/%b\r\n" % (method, self.url, version)]
        head += [b"%b: %b\r\n" % header for header in self.headers if header[0] != b"upgrade"]
        self.parser = HttpRequestParser(self)
        self.parser.set_dangerous_leniencies(lenient_data_after_close=True)  # as uvicorn's own
        return b"".join((*head, b"\r\n", rest))

    def _await_head(self) -> None:
        self._head_bytes = 0
        self._head_deadline = self.loop.call_later(HEAD_SECONDS_MAX, self._on_head_timeout)

    def _head_arrived(self) -> None:
        if self._head_deadline is not None:
            self._head_deadline.cancel()
            self._head_deadline = None

    def _on_head_timeout(self) -> None:
        self._head_deadline = None
        self.transport.abort()
