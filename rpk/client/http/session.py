"""Single HTTP requests through `requests`, with rpk's deadline, size limit, trust store and proxy rules.

Importing `requests` is slow, so import this module only when a request is about to be sent.
"""

import socket
import ssl
import threading
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cached_property
from http.client import BadStatusLine, HTTPException
from typing import Any
from urllib.parse import quote, unquote, urlsplit

import requests
from requests.adapters import HTTPAdapter
from urllib3 import HTTPConnectionPool
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.exceptions import HTTPError, NewConnectionError

from rpk import __version__
from rpk.client.deadline import Deadline
from rpk.client.http.messages import NoResponse, NotHttp, Request, Response, basic_authorization
from rpk.client.http.proxies import Proxy, proxy_auth_error, proxy_failed, proxy_for
from rpk.client.net import tls as trust
from rpk.client.net.dial import dial
from rpk.client.net.dns import look_up
from rpk.config.settings import Tls
from rpk.out.errors import ConfigError, OperationFailed

_CHUNK_BYTES = 1 << 16
_HOSTS_MAX = 128
"""Hosts to which one session keeps a connection open."""
_PATH_CHARACTERS = "!$%&'()*+,/:;=?@[]~"
"""Characters left unescaped, besides letters and digits (RFC 3986). Includes %, because names in a path are
already encoded.
"""


class Session:
    """Sends requests with one TLS configuration, and keeps connections open between them."""

    def __init__(self, tls: Tls | None, dial_timeout_s: float, *, use_proxy: bool = True) -> None:
        """tls: for https URLs; None trusts the system's CAs."""
        self._tls = tls or Tls()
        self._dial_timeout_s = dial_timeout_s
        self._use_proxy = use_proxy
        self._keep_alive_session = _RequestsSession()

    def close(self) -> None:
        """Close the open connections. The session remains usable."""
        self._keep_alive_session.close()

    def send(self, request: Request, deadline: Deadline) -> Response:
        """Send the request and read the whole response. Follows no redirect.

        Raises NoResponse, or an RpkError for a failed proxy, invalid settings or an oversized response.
        """
        # A server may close an idle connection at any moment, and the client cannot tell whether the request was processed.
        # So only requests that are safe to repeat use a kept connection.
        if request.read_only:
            attempt = self._attempt(request, deadline)
            try:
                return attempt.run(self._keep_alive_session)
            except NoResponse as failure:
                if not attempt.reused or failure.headers_received or isinstance(failure.error, TimeoutError):
                    raise
        with _RequestsSession() as fresh:
            return self._attempt(request, deadline).run(fresh)

    @cached_property
    def _context(self) -> ssl.SSLContext:
        return trust.context(self._tls)

    def _attempt(self, request: Request, deadline: Deadline) -> _Attempt:
        proxy = proxy_for(request.target) if self._use_proxy else None
        context = self._context if request.target.https else None
        return _Attempt(request, deadline, self._dial_timeout_s, context, proxy)


@dataclass
class _Attempt:
    """One transmission of a request. The adapter and the connection find it in `_current` and record its progress."""

    request: Request
    deadline: Deadline
    dial_timeout_s: float
    context: ssl.SSLContext | None
    proxy: Proxy | None
    connection: HTTPConnection | None = None
    response_socket: socket.socket | None = None
    """http.client takes the socket from the connection when a response says `Connection: close`."""
    reused: bool = True
    dialed: bool = False
    headers_received: bool = False
    expired: bool = False

    def run(self, session: requests.Session) -> Response:
        # The timeout of requests applies to each read, so a server that trickles bytes never reaches it.
        watchdog = threading.Timer(min(self.deadline.remaining_s(), threading.TIMEOUT_MAX), self._expire)
        watchdog.daemon = True
        token = _current.set(self)
        watchdog.start()
        try:
            response = self._exchange(session)
        except (OSError, HTTPError, HTTPException) as error:
            raise self._failure(error) from error
        except ValueError as error:
            raise self._invalid() from error
        finally:
            watchdog.cancel()
            _current.reset(token)
        if self.expired:  # a body without a length looks complete after the shutdown
            raise self._failure(TimeoutError())
        if response.status < 200:
            raise self._failure(NotHttp(f"the server sent the interim status {response.status}"))
        if response.status == 407 and self.proxy is not None:
            raise proxy_auth_error(self.proxy)
        return response

    def _exchange(self, session: requests.Session) -> Response:
        request = self.request
        with session.send(
            _prepared(request),
            stream=True,
            allow_redirects=False,
            timeout=self.deadline.remaining_s(request.wait_s),
            proxies={"all": self.proxy.url} if self.proxy else {},
        ) as response:
            self.headers_received = True
            body = bytearray()
            for chunk in response.iter_content(_CHUNK_BYTES):  # decompresses one chunk at a time
                body += chunk
                if len(body) > request.bytes_max:
                    raise OperationFailed(
                        f"the response from {request.target.host_port} is too large",
                        cause=f"over {request.bytes_max} bytes",
                        name="RESPONSE_TOO_LARGE",
                    )
            return Response(request, response.status_code, response.headers, bytes(body), self.proxy)

    def _expire(self) -> None:
        """Interrupt the blocked read or write. Runs in the watchdog's thread."""
        self.expired = True
        current = self.response_socket or (self.connection.sock if self.connection else None)
        if current is not None:
            # A duplicate leaves the TLS state, which the other thread is using, untouched.
            with (
                suppress(OSError),
                socket.fromfd(current.fileno(), socket.AF_INET, socket.SOCK_STREAM) as raw,
            ):
                raw.shutdown(socket.SHUT_RDWR)

    def _failure(self, error: BaseException) -> Exception:
        dialed = self.dialed or self.reused
        cause = TimeoutError("no response in time") if self.expired and dialed else _root_cause(error)
        if isinstance(error, ValueError) and not isinstance(cause, OSError) and not self.headers_received:
            return self._invalid()
        if self.proxy is not None and not dialed:
            return proxy_failed(self.proxy, self.request.target, cause)
        return NoResponse(
            self.request, cause, self.proxy, dialed=dialed, headers_received=self.headers_received
        )

    def _invalid(self) -> ConfigError:
        # The library's message may quote the Authorization header.
        return ConfigError(
            f"cannot build a request to {self.request.target.host_port}",
            cause="the host name or the token contains a character that HTTP does not allow",
            hint="rpk profile current --explain shows where they are set",
        )


_current: ContextVar[_Attempt] = ContextVar("attempt")


def _prepared(request: Request) -> requests.PreparedRequest:
    """Prepare the request without `prepare_url`, which would decode %2E and remove the path segments "." and ".."."""
    path, mark, query = quote(request.target.path, _PATH_CHARACTERS, errors="surrogateescape").partition("?")
    path = "/".join(part.replace(".", "%2E") if part in (".", "..") else part for part in path.split("/"))
    prepared = requests.PreparedRequest()
    prepared.prepare_method(request.method)
    prepared.url = request.target._replace(path=(path or "/") + mark + query).url
    defaults = {"User-Agent": f"rpk/{__version__}", "Accept": "*/*", "Accept-Encoding": "gzip"}
    prepared.prepare_headers({**defaults, **request.headers})
    prepared.prepare_body(request.body, None)
    return prepared


def _root_cause(error: BaseException) -> Exception:
    """Return the socket or TLS error inside the wrappers of requests and urllib3, or NotHttp."""
    inner: BaseException | None = error
    while inner is not None:
        if isinstance(inner, requests.exceptions.ContentDecodingError):
            return NotHttp("the compressed response is corrupt")
        if isinstance(inner, OSError | NotHttp) and not isinstance(inner, requests.RequestException):
            return inner
        if isinstance(inner, BadStatusLine):
            return NotHttp(f"the server sent {inner.args[0][:16].encode('latin-1', 'replace')!r}")
        wrapped = [each for each in inner.args if isinstance(each, BaseException)]
        inner = wrapped[0] if wrapped else inner.__cause__ or inner.__context__
    return NotHttp("the server closed the connection")


class _Connection(HTTPConnection):
    """Connects like the Kafka client does: name lookup and all addresses of a host share one dial timeout."""

    def connect(self) -> None:
        attempt = _current.get()
        attempt.connection, attempt.reused = self, False
        timeout_s = attempt.deadline.remaining_s(attempt.dial_timeout_s)
        if attempt.proxy is None:
            self._connect_directly(attempt, timeout_s)
        else:
            self._connect_to_proxy(attempt, timeout_s)
        if attempt.expired:
            raise TimeoutError("no response in time")
        self.timeout = attempt.deadline.remaining_s(attempt.request.wait_s)
        self.sock.settimeout(self.timeout)
        self.is_verified = True  # to the extent that the settings require; otherwise urllib3 warns on stderr

    def _connect_directly(self, attempt: _Attempt, timeout_s: float) -> None:
        address = attempt.request.target.host_port
        try:
            self.sock = dial(address, timeout_s)
        except OSError as error:
            # urllib3 ignores a bare reset as an error of sending, and then reads from no socket.
            raise NewConnectionError(self, str(error)) from error
        attempt.dialed = True
        if attempt.context is not None:
            self.sock.settimeout(attempt.deadline.remaining_s(attempt.request.wait_s))
            self.sock = attempt.context.wrap_socket(self.sock, server_hostname=trust.server_name(address))

    def _connect_to_proxy(self, attempt: _Attempt, timeout_s: float) -> None:
        look_up(self.host, self.port, timeout_s)  # urllib3's own lookup has no time limit
        self.timeout = timeout_s
        try:
            super().connect()
        except ssl.SSLError:
            attempt.dialed = self.has_connected_to_proxy  # then it is the server's TLS that failed
            raise
        attempt.dialed = True

    def request(self, *arguments: Any, **options: Any) -> None:  # noqa: ANN401 - passed through
        _current.get().connection = self
        super().request(*arguments, **options)
        _current.get().response_socket = self.sock


class _TlsConnection(_Connection, HTTPSConnection):
    pass


class _Adapter(HTTPAdapter):
    """Uses rpk's connections and TLS contexts."""

    def __init__(self) -> None:
        super().__init__(pool_connections=_HOSTS_MAX)

    def build_connection_pool_key_attributes(self, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - passed through
        host, _ = super().build_connection_pool_key_attributes(*arguments, **options)
        context = _current.get().context
        return host, {} if context is None else {"ssl_context": context, "cert_reqs": context.verify_mode}

    def get_connection_with_tls_context(self, *arguments: Any, **options: Any) -> HTTPConnectionPool:  # noqa: ANN401 - passed through
        pool = super().get_connection_with_tls_context(*arguments, **options)
        pool.ConnectionCls = _TlsConnection if pool.scheme == "https" else _Connection
        return pool

    def cert_verify(self, *arguments: object, **options: object) -> None:
        """Do nothing: the default adds certifi's CAs to the context."""

    def proxy_manager_for(self, proxy: str, **options: Any) -> Any:  # noqa: ANN401 - passed through
        if proxy.startswith("https:") and proxy not in self.proxy_manager:
            options["proxy_ssl_context"] = trust.context(Tls())  # the cluster's CA does not sign the proxy
        return super().proxy_manager_for(proxy, **options)

    def proxy_headers(self, proxy: str) -> dict[str, str]:
        """Encode the proxy's credentials in UTF-8; requests would use Latin-1."""
        parts = urlsplit(proxy)
        if not parts.username:
            return {}
        return {
            "Proxy-Authorization": basic_authorization(unquote(parts.username), unquote(parts.password or ""))
        }


class _RequestsSession(requests.Session):
    """Ignores ~/.netrc and REQUESTS_CA_BUNDLE, and leaves redirects to the caller."""

    def __init__(self) -> None:
        super().__init__()
        self.trust_env = False
        adapter = _Adapter()
        self.mount("http://", adapter)
        self.mount("https://", adapter)

    def get_redirect_target(self, resp: requests.Response) -> None:
        """Return None: even with allow_redirects=False, requests would read a redirect's body without a size limit."""
