"""Download of a file from a URL. The cluster's credentials and CA are not used."""

from contextlib import closing

from rpk.client.deadline import Deadline
from rpk.client.http.client import redirect_target, url_target
from rpk.client.http.messages import NoResponse, Request
from rpk.client.http.proxies import add_proxy_to_error
from rpk.client.http.session import Session
from rpk.config.redact import redact_text
from rpk.config.run import Run
from rpk.out.errors import ConfigError, OperationFailed

DOWNLOAD_S = 300.0
"""The default timeout of a download. It exceeds the usual command timeout because files can be large."""
REDIRECTS_MAX = 10


def download(run: Run, url: str, bytes_max: int) -> bytes:
    """Return the content of an http or https URL, following redirects. Raises RpkError."""
    shown = redact_text(url)
    deadline = Deadline(run.timeout_s(DOWNLOAD_S))
    try:
        target = url_target(url)
        with run.waiting(shown), closing(Session(None, run.timeout_s())) as session:
            for _ in range(REDIRECTS_MAX + 1):
                request = Request(
                    "GET", target, {}, read_only=True, wait_s=run.timeout_s(), bytes_max=bytes_max
                )
                response = session.send(request, deadline)
                following = redirect_target(response)
                if following is None:
                    break
                target = following
    except NoResponse as failure:
        hint = "increase --timeout" if isinstance(failure.error, TimeoutError) else None
        error = OperationFailed(f"cannot read {shown}", cause=str(failure), hint=hint)
        raise add_proxy_to_error(error, failure.proxy) from failure
    except (ValueError, ConfigError) as invalid:
        raise OperationFailed(f"cannot read {shown}", cause=str(invalid)) from invalid
    if response.status >= 300:
        raise add_proxy_to_error(
            OperationFailed(f"cannot read {shown}", cause=f"HTTP {response.status}"), response.proxy
        )
    return response.body
