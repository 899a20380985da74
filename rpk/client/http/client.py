"""The base of the Admin API and Schema Registry clients: addresses, credentials, redirects and failover."""

import threading
from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.http.messages import Request, Response, basic_authorization
from rpk.client.token_expiry import expiry_error
from rpk.config.endpoints import Endpoint, parse_endpoint
from rpk.config.settings import OAUTHBEARER, Sasl, Tls
from rpk.out.errors import AuthError, ConfigError, RpkError, TransientError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from rpk.client.http.session import Session

REDIRECTS_MAX = 5
GATEWAY_UNAVAILABLE = "GATEWAY_UNAVAILABLE"
"""Error name for a gateway error page that guarantees no change: the request was a read, or was not forwarded (503)."""


def start_deadline(seconds: float, retry_s: float | None = None) -> Deadline:
    """Start a deadline for HTTP requests. Import requests first: on a busy host, that would use up a short one."""
    import rpk.client.http.session  # noqa: F401

    return Deadline(seconds, retry_s)


class _UntrustedRedirect(Exception):
    """A server redirected to a host that is not trusted with the credentials."""


class HttpApi:
    """One HTTP API at one or more addresses. Threads may send requests concurrently."""

    def __init__(
        self,
        setting: str,
        addresses: Sequence[str],
        tls: Tls | None,
        login: Sasl | None,
        *,
        dial_timeout_s: float,
        debug: Callable[[str], None],
    ) -> None:
        """setting: the name of the address setting, for hints. tls: applies to every address; if None, only
        https:// uses TLS.
        """
        self._setting = setting
        self._order = list(addresses)
        self._tls = tls
        self._login = login
        self._dial_timeout_s = dial_timeout_s
        self._debug = debug
        self._trusted = {_origin(self._endpoint(address)) for address in addresses}
        self._session: Session | None = None
        self._lock = threading.Lock()

    def close(self) -> None:
        """Close the open connections."""
        if self._session is not None:
            self._session.close()

    def trust(self, address: str) -> None:
        """Allow credentials to be sent to this address."""
        self._trusted.add(_origin(self._endpoint(address)))

    def try_last(self, address: str) -> None:
        """Move an address that did not respond to the end of the failover order."""
        with self._lock:
            self._order = sorted(self._order, key=lambda each: each == address)

    def first[T](self, send: Callable[[str, bool], T], should_continue: Callable[[RpkError], bool]) -> T:
        """Call `send(address, allow_untrusted)` for each address until one responds, starting with the last one
        that did.

        After a TransientError, `should_continue` decides whether to try the next. `send` passes `allow_untrusted` to
        `request`, where it allows redirects to untrusted hosts.
        """
        attempts = [(address, len(self._order) == 1 or not self._login) for address in self._order]
        errors: list[RpkError] = []
        for address, allow_untrusted in attempts:
            try:
                result = send(address, allow_untrusted)
            except _UntrustedRedirect:
                # The leader may be configured under another name, so follow this redirect only as the last resort.
                attempts.append((address, True))
            except TransientError as error:
                errors.append(error)
                if not should_continue(error):
                    break
            else:
                with self._lock:
                    self._order = sorted(self._order, key=lambda each: each != address)
                return result
        raise errors[0]

    def request(
        self,
        address: str,
        method: str,
        path: str,
        deadline: Deadline,
        *,
        headers: Mapping[str, str] | None = None,
        body: bytes | None = None,
        wait_s: float | None = None,
        read_only: bool = False,
        allow_untrusted: bool = True,
    ) -> Response:
        """Send a request to `address` and follow its redirects. Raises NoResponse and RpkError.

        read_only: for a request other than GET that changes nothing.
        """
        from rpk.client.http.session import Session

        with self._lock:
            self._session = self._session or Session(self._tls, self._dial_timeout_s)
        base = self._endpoint(address)
        target = base._replace(path=base.path + path)
        for _ in range(REDIRECTS_MAX + 1):
            self._debug(f"{method} {target.url}")
            # A server may redirect anywhere; credentials go only to the configured hosts.
            login = self._login.refreshed() if self._login and _origin(target) in self._trusted else None
            request = Request(
                method,
                target,
                {**(headers or {}), **_authorization(login)},
                body,
                read_only or method == "GET",
                wait_s,
            )
            response = self._session.send(request, deadline)
            following = redirect_target(response)
            if following is None:
                break
            self._check_redirect(target, following, allow_untrusted=allow_untrusted)
            target = following
        if response.status == 401 and self._login and not login and _origin(target) != _origin(base):
            raise AuthError(
                f"{address} redirects to {target.host_port}, which requires authentication",
                cause=f"credentials are sent only to the addresses in {self._setting}",
                hint=f"add {target._replace(path='').address} to {self._setting} if it belongs to this cluster",
                name="HTTP_401",
                code=401,
            )
        if response.status == 401 and login:
            expired = expiry_error(login, self.name_of(address, target), "HTTP_401", 401)
            if expired is not None:
                raise expired
        return response

    def name_of(self, address: str, target: Endpoint) -> str:
        """Return the server's name for errors: `address`, or the `target` that it redirected to."""
        return address if _origin(target) == _origin(self._endpoint(address)) else target.host_port

    def _endpoint(self, address: str) -> Endpoint:
        endpoint = parse_endpoint(address)
        return endpoint._replace(https=endpoint.https or self._tls is not None)

    def _check_redirect(self, source: Endpoint, target: Endpoint, *, allow_untrusted: bool) -> None:
        is_trusted = _origin(target) in self._trusted
        if source.https and not target.https:
            raise ConfigError(
                f"{source.host_port} redirects from https to {target.url}",
                cause="the request would be sent without TLS",
                hint=f"correct the redirect on the server or its gateway, or add the target to {self._setting}",
                name="REDIRECTED",
            )
        if target.https and not source.https and not is_trusted:
            raise ConfigError(
                f"{source.host_port} redirects from http to {target.url}",
                hint=f"use https://{target.host_port} in {self._setting} if that is the same API",
                name="REDIRECTED",
            )
        if not is_trusted and not allow_untrusted:
            raise _UntrustedRedirect


def redirect_target(response: Response) -> Endpoint | None:
    """Return the target of a redirect that preserves the method and body (RFC 9110, 15.4), or None. Raises
    ConfigError.
    """
    from urllib.parse import urljoin

    statuses = (301, 302, 303, 307, 308) if response.request.method == "GET" else (307, 308)
    if response.status not in statuses or "location" not in response.headers:
        return None
    source, location = response.request.target, response.headers["location"]
    try:
        return url_target(urljoin(source.url, location))
    except (ValueError, ConfigError) as error:
        raise ConfigError(
            f"{source.host_port} redirects to an invalid location", cause=str(error), name="REDIRECTED"
        ) from error


def url_target(url: str) -> Endpoint:
    """Parse a URL, keeping its query and dropping any credentials. Raises ValueError and ConfigError."""
    from urllib.parse import urlsplit

    parts = urlsplit(url)
    origin = parse_endpoint(f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}")
    return origin._replace(path=parts.path + (f"?{parts.query}" if parts.query else ""))


def gateway_error(response: Response, address: str, action: str) -> TransientError | None:
    """Return an error if the response is a gateway's or proxy's page for an unavailable server, otherwise None."""
    status = response.status
    if not response.is_html or not (status in (408, 429, 500, 502, 503, 504) or status >= 520):
        return None
    return TransientError(
        f"{address} is temporarily unable to serve {action}",
        cause=f"HTTP {status}, with the error page of a gateway or proxy",
        hint="check that the server behind it is running",
        name=GATEWAY_UNAVAILABLE if status == 503 or response.request.read_only else f"HTTP_{status}",
        code=status,
    )


def _origin(endpoint: Endpoint) -> tuple[bool, str]:
    return endpoint.https, endpoint.host_port.lower()


def _authorization(login: Sasl | None) -> dict[str, str]:
    if login is None:
        return {}
    is_token = login.mechanism == OAUTHBEARER
    return {
        "Authorization": f"Bearer {login.password}"
        if is_token
        else basic_authorization(login.user, login.password)
    }
