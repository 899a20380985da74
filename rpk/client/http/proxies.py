"""Selection of the forward proxy for a request, and proxy errors."""

import socket
from typing import NamedTuple

from rpk.config.endpoints import Endpoint
from rpk.config.settings import is_on_this_host, split_address
from rpk.out.errors import AuthError, ConfigError, RpkError, TransientError

_LOCAL_HOSTS = ("localhost", "127.0.0.1", "::1", "0.0.0.0", "::")
"""Never proxied. For the other addresses of 127.0.0.0/8, see `_is_local_server`."""
_LOOPBACK_CONNECT_S = 0.5


class Proxy(NamedTuple):
    """A forward proxy. `url` may contain credentials; `name` does not."""

    url: str
    name: str

    def __repr__(self) -> str:
        return f"Proxy({self.name})"


def proxy_for(target: Endpoint) -> Proxy | None:
    """Return the proxy that HTTP_PROXY, HTTPS_PROXY, ALL_PROXY and NO_PROXY select. Raises ConfigError if it
    is unusable.
    """
    from urllib.parse import urlsplit

    from requests.utils import get_environ_proxies, select_proxy

    host = split_address(target.host_port)[0].lower().removesuffix(".")
    if host in _LOCAL_HOSTS or host.endswith(".localhost"):
        return None
    origin = target._replace(path="").url
    try:
        url = select_proxy(origin, get_environ_proxies(origin))
    except ValueError as error:
        raise ConfigError(f"{target.host_port!r} is not a valid address", cause=str(error)) from error
    if not url:
        return None
    scheme, _, rest = url.partition("://") if "://" in url else ("http", "", url)
    proxy = Proxy(f"{scheme.lower()}://{rest}", f"{scheme.lower()}://{rest.rpartition('@')[2].rstrip('/')}")
    try:
        parts = urlsplit(proxy.url)
        usable = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
    except ValueError:
        usable = False
    if is_on_this_host(target.host_port) and (not usable or _is_local_server(target, parts.hostname or "")):
        return None
    if not usable:
        raise ConfigError(
            f"cannot use the proxy {proxy.name}",
            cause="expected http://HOST:PORT or https://HOST:PORT, with any credentials percent-encoded",
            hint=_hint(target),
            name="PROXY_INVALID",
        )
    return proxy


def _is_local_server(target: Endpoint, proxy_host: str) -> bool:
    """Return whether a loopback address refers to a server on this host, such as a local broker on 127.0.0.2.

    It does unless nothing listens there and the proxy is on loopback too, which suggests a tunnel to another
    host.
    """
    if not is_on_this_host(f"[{proxy_host}]:1"):
        return True
    try:
        socket.create_connection(split_address(target.host_port), _LOOPBACK_CONNECT_S).close()
    except OSError as error:
        return not isinstance(error, ConnectionRefusedError)
    return True


def proxy_failed(proxy: Proxy, target: Endpoint, error: Exception) -> RpkError:
    """Return the error for a proxy that is unreachable or refuses a tunnel. The request was not sent."""
    cause = getattr(error, "strerror", None) or str(error)
    if cause.startswith("Tunnel connection failed: 407"):
        return proxy_auth_error(proxy)
    return TransientError(
        f"cannot connect to {target.host_port} through the proxy {proxy.name}",
        cause=cause,
        hint=_hint(target),
        name="PROXY_FAILED",
    )


def proxy_auth_error(proxy: Proxy) -> RpkError:
    """Return the error for HTTP 407."""
    return AuthError(
        f"the proxy {proxy.name} requires valid credentials",
        cause="HTTP 407",
        hint="set HTTP_PROXY and HTTPS_PROXY to http://USER:PASSWORD@HOST:PORT",
        name="PROXY_LOGIN_REFUSED",
    )


def add_proxy_to_error(error: RpkError, proxy: Proxy | None) -> RpkError:
    """Add the proxy, if the request used one, to the cause of the error."""
    if proxy is not None:
        through = f"through the proxy {proxy.name}"
        error.cause = f"{error.cause} ({through})" if error.cause else through
    return error


def _hint(target: Endpoint) -> str:
    variable = "HTTPS_PROXY" if target.https else "HTTP_PROXY"
    return f"check {variable} and ALL_PROXY; NO_PROXY={split_address(target.host_port)[0]} connects directly"
