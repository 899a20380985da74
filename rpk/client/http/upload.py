"""Upload of a file to a presigned URL. The cluster's credentials and CA are not used."""

from contextlib import closing, suppress

from rpk.client.deadline import Deadline
from rpk.client.http.client import url_target
from rpk.client.http.messages import NoResponse, Request
from rpk.client.http.proxies import add_proxy_to_error
from rpk.client.http.session import Session
from rpk.config.endpoints import Endpoint
from rpk.config.run import Run
from rpk.out.errors import ConfigError, OperationFailed, UsageError

UPLOAD_S = 300.0
"""Total time of an upload without --timeout."""
RESPONSE_BYTES_MAX = 1024 * 1024


def upload_target(url: str, flag: str) -> Endpoint:
    """Parse the URL given with `flag`. Errors never show it, as its query is a credential."""
    if url.lower().startswith(("http://", "https://")):
        with suppress(ValueError, ConfigError):
            return url_target(url)
    raise UsageError(f"{flag} is not an http or https URL", hint="quote the URL: presigned URLs contain &")


def upload(run: Run, path: str, target: Endpoint) -> None:
    """PUT the file. Redirects count as failures, so that it goes only to the given URL. Raises OperationFailed."""
    failed = f"cannot upload {path} to {target.host_port}"
    hint = "the file is complete and was kept; send it another way, or check that the URL has not expired"
    try:
        with open(path, "rb") as file:
            request = Request("PUT", target, {}, file.read(), bytes_max=RESPONSE_BYTES_MAX)
        with run.waiting(target.host_port), closing(Session(None, run.timeout_s())) as session:
            response = session.send(request, Deadline(run.timeout_s(UPLOAD_S)))
    except NoResponse as failure:
        raise add_proxy_to_error(
            OperationFailed(failed, cause=str(failure), hint=hint), failure.proxy
        ) from failure
    except OSError as error:
        raise OperationFailed(failed, cause=error.strerror) from error
    if response.status >= 300:
        raise add_proxy_to_error(
            OperationFailed(failed, cause=f"HTTP {response.status}", hint=hint), response.proxy
        )
