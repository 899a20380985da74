"""The agent's outbound HTTPS requests."""

from contextlib import closing

from rpk.client.deadline import Deadline
from rpk.client.http.client import url_target
from rpk.client.http.messages import NoResponse, Request
from rpk.client.http.session import Session
from rpk.config.settings import Tls
from rpk.declarative.agent.settings import AgentSettings, Remote
from rpk.out.errors import OperationFailed, TransientError

REQUEST_S = 60.0
BYTES_MAX = 32 << 20


def request(settings: AgentSettings, remote: Remote, body: bytes | None = None) -> bytes:
    """GET, or POST JSON. A redirect is a failure, so the token goes only to the configured host. Raises RpkError."""
    headers = {"Authorization": f"Bearer {settings.inputs.secret(remote.token)}"} if remote.token else {}
    headers |= {"Cache-Control": "no-cache"} if body is None else {"Content-Type": "application/json"}
    try:
        target = url_target(remote.url)
    except ValueError as error:
        raise OperationFailed("the URL is invalid") from error
    http_request = Request("GET" if body is None else "POST", target, headers, body, bytes_max=BYTES_MAX)
    try:
        with closing(Session(Tls(ca_file=settings.path(remote.ca_file)), REQUEST_S)) as session:
            response = session.send(http_request, Deadline(REQUEST_S))
    except NoResponse as failure:
        raise TransientError(f"no complete response from {target.host_port}", cause=str(failure)) from failure
    if not (response.status == 200 if body is None else 200 <= response.status < 300):
        raise TransientError(f"{target.host_port} responded with HTTP {response.status}")
    return response.body
