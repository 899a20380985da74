"""Checks the route to the Admin API through this machine's HTTP proxy, which the later steps take too."""

from contextlib import closing

from rpk.client.deadline import Deadline
from rpk.client.http.messages import NoResponse, Request
from rpk.client.http.proxies import proxy_for
from rpk.client.http.session import Session
from rpk.config.endpoints import Endpoint
from rpk.out.errors import RpkError

RESPONDER = r"printf 'HTTP/1.0 204 No Content\r\n\r\n'; exec timeout 5 cat >/dev/null"
"""The script that serves a probe in place of the broker."""
TIMEOUT_S = 5.0


def is_proxied(target: Endpoint) -> bool:
    """Return whether requests to the target use a proxy. Raises ConfigError if that is unusable."""
    return proxy_for(target) is not None


def obstacle(target: Endpoint) -> str:
    """Return why the proxy does not lead to the `RESPONDER` at the target; empty if it does."""
    proxy = proxy_for(target)
    through = f"the proxy {proxy.name if proxy else ''} of this machine"
    with closing(Session(None, TIMEOUT_S)) as session:
        try:
            status = session.send(Request("GET", target, {}), Deadline(TIMEOUT_S)).status
        except NoResponse as failure:
            # The responder has no TLS, so a failed handshake shows that the tunnel works.
            return "" if target.https else f"{through} gives no response ({failure.error})"
        except RpkError as error:
            return f"{through} fails ({error.cause})"
    return "" if status == 204 else f"{through} responds with HTTP {status}"
