"""HTTP requests, responses and failures as the clients see them. Does not import `requests`."""

from binascii import b2a_base64
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.client.http.proxies import Proxy
    from rpk.config.endpoints import Endpoint

RESPONSE_BYTES_MAX = 256 * 1024 * 1024


class Request(NamedTuple):
    """One request; the path of `target` includes the query."""

    method: str
    target: Endpoint
    headers: Mapping[str, str]
    body: bytes | None = None
    read_only: bool = False
    """Whether the request has no side effects and may be repeated."""
    wait_s: float | None = None
    """The response timeout; None waits until the deadline."""
    bytes_max: int = RESPONSE_BYTES_MAX
    """Limit of the response body after decompression."""


class Response(NamedTuple):
    """A complete response. Header names are case-insensitive."""

    request: Request
    status: int
    headers: Mapping[str, str]
    body: bytes
    proxy: Proxy | None

    @property
    def is_html(self) -> bool:
        """Whether the body is HTML, which neither the Admin API nor a registry sends."""
        return self.body[:256].removeprefix(b"\xef\xbb\xbf").lstrip().startswith(b"<")


class NotHttp(Exception):
    """The response is not valid HTTP, or is truncated."""


class NoResponse(Exception):
    """A request got no complete response. `error` is an OSError or NotHttp."""

    def __init__(
        self, request: Request, error: Exception, proxy: Proxy | None, *, dialed: bool, headers_received: bool
    ) -> None:
        """dialed: a connection was established. headers_received: the response headers arrived."""
        super().__init__(str(error))
        self.target = request.target
        self.error = error
        self.proxy = proxy
        self.dialed = dialed
        self.headers_received = headers_received


def basic_authorization(user: str, password: str) -> str:
    """Return the Authorization header for HTTP Basic authentication, in UTF-8 (RFC 7617)."""
    login = f"{user}:{password}".encode(errors="surrogateescape")
    return "Basic " + b2a_base64(login, newline=False).decode()
