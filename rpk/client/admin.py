"""The Admin API client: JSON over HTTP with failover between addresses. Its typed methods are in `admin_api`.

with connect(run) as admin:
    overview = admin.cluster.health()
"""

import time
from importlib import import_module
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

from rpk.client import unknown_outcome
from rpk.client.admin_errors import BROKER_FENCED, is_withheld, no_response_error, status_error
from rpk.client.deadline import Deadline
from rpk.client.fan_out import alternating_hosts, fan_out
from rpk.client.http.client import GATEWAY_UNAVAILABLE, HttpApi, gateway_error, start_deadline
from rpk.client.http.messages import NoResponse, Response
from rpk.client.http.proxies import add_proxy_to_error
from rpk.client.retries import retry
from rpk.config.address_sources import ADMIN
from rpk.config.run import Run
from rpk.config.settings import Settings, Tls
from rpk.out.errors import NotFound, OperationFailed, RpkError, TransientError
from rpk.out.output import NOT_SHOWN

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from contextlib import AbstractContextManager
    from types import TracebackType

    from rpk.client.admin_api.cluster import Brokers, Cluster, Config
    from rpk.client.admin_api.diagnostics import Diagnostics
    from rpk.client.admin_api.partitions import Partitions
    from rpk.client.admin_api.security import BrokerTls, Security
    from rpk.client.admin_api.storage import Storage
    from rpk.client.admin_api.transforms import Transforms

DRY_RUN = "/v1/dry_run/"
"""Prefix of the routes that validate a request without applying it."""
READY = "/v1/status/ready"
NO_SUCH_PATH = "Not found"
"""The message of a 404 for an unknown route. Other 404 responses name the missing resource."""
NEVER_SENT = (
    "CONNECTION_REFUSED",
    "CONNECTION_FAILED",
    "DIAL_TIMED_OUT",
    "DNS_FAILED",
    "PROXY_FAILED",
    GATEWAY_UNAVAILABLE,
    BROKER_FENCED,
)
"""Names of the errors that guarantee that no Admin API executed the request."""
SILENT = ("TIMED_OUT", "DIAL_TIMED_OUT")
"""Names of the errors of an address that did not respond in time."""
_WAITS_FOR_PEERS = ("/v1/debug/self_test/status",)
"""GET routes that respond only after the broker's own timeout for a silent peer."""

_EXPECTED = {
    "/v1/brokers": ("list", "node_id"),
    "/v1/cluster/conditions": ("object", "conditions"),
    "/v1/cluster/health_overview": ("object", "is_healthy"),
    "/v1/debug/self_test/status": ("list", "status"),
    "/v1/loggers": ("list", "name"),
    "/v1/node_config": ("object", "node_id"),
}
"""Path → the response's shape and one required key. Used to tell the Admin API from other JSON services."""

Json = Any
"""A decoded JSON value."""

_silent_by_settings: WeakKeyDictionary[Settings, set[str]] = WeakKeyDictionary()
"""The addresses whose last request timed out. A command's later clients try them last."""


def connect(run: Run, *, timeout_s: float | None = None) -> AdminClient:
    """Return a client for `admin.hosts`; use it as a context manager."""
    run.check_addresses(run, ADMIN)
    deadline = start_deadline(run.timeout_s(timeout_s), run.settings.retry_timeout_s)
    deadline.follows_progress = timeout_s is None and not run.has_timeout
    return connect_to(run, run.settings.admin_addresses, deadline, dry_run=run.options.dry_run)


def connect_to(
    run: Run,
    addresses: Sequence[str],
    limit: float | Deadline,
    *,
    settings: Settings | None = None,
    dry_run: bool = False,
    quiet: bool = False,
) -> AdminClient:
    """Return a client for these addresses, without checking which cluster they belong to.

    limit: a timeout in seconds, or a deadline from `start_deadline` that several clients share.
    settings: TLS and credentials, if not those of the run. quiet: show no progress indicator.
    """
    settings = settings or run.settings
    return AdminClient(
        settings,
        limit if isinstance(limit, Deadline) else start_deadline(limit),
        addresses=addresses,
        tls=settings.admin_tls,
        debug=run.debug,
        waiting=(lambda _: NOT_SHOWN) if quiet else run.waiting,
        dry_run=dry_run,
    )


def _area(module: str, name: str) -> Json:
    """Return a property that imports a group of routes (`admin_api.Area`) on first use, to keep start-up fast."""
    return property(lambda client: getattr(import_module(f"rpk.client.admin_api.{module}"), name)(client))


def _may_still_apply(error: TransientError) -> bool:
    """Return whether a change may take effect after this error. A 503 or 429 without that reason is a refusal."""
    if error.reason == unknown_outcome.OUTCOME_UNKNOWN:
        return True
    return error.name not in NEVER_SENT and error.code not in (408, 425, 429, 503)


def _is_expected(path: str, response: Json) -> bool:
    kind, key = _EXPECTED.get(path, ("", ""))
    objects = response if kind == "list" else [response]
    return not kind or (
        isinstance(objects, list)
        and bool(objects)
        and all(isinstance(each, dict) and key in each for each in objects)
    )


class AdminClient:
    """Requests to the Admin API of one cluster, all under one deadline."""

    brokers: Brokers = _area("cluster", "Brokers")
    cluster: Cluster = _area("cluster", "Cluster")
    config: Config = _area("cluster", "Config")
    partitions: Partitions = _area("partitions", "Partitions")
    security: Security = _area("security", "Security")
    tls: BrokerTls = _area("security", "BrokerTls")
    storage: Storage = _area("storage", "Storage")
    transforms: Transforms = _area("transforms", "Transforms")
    diagnostics: Diagnostics = _area("diagnostics", "Diagnostics")

    def __init__(
        self,
        settings: Settings,
        deadline: Deadline,
        *,
        addresses: Sequence[str] | None = None,
        tls: Tls | None = None,
        debug: Callable[[str], None] = lambda _: None,
        waiting: Callable[[str], AbstractContextManager[None]] = lambda _: NOT_SHOWN,
        dry_run: bool = False,
    ) -> None:
        """Create a client for the Admin API, or for another HTTP API of the cluster if `addresses` (and
        `tls`) are given.

        dry_run: changes are only validated; a request that the cluster cannot validate returns None.
        """
        self.dry_run = dry_run
        self.addresses = settings.admin_addresses if addresses is None else tuple(addresses)
        self.deadline = deadline
        self.debug = debug
        self.waiting = waiting
        self._dial_timeout_s = settings.dial_timeout_s
        self._tls = settings.admin_tls if addresses is None else tls
        self._has_responded = False
        self._responsive: set[str] = set()
        self._timeouts: dict[str, RpkError] = {}
        self._silent = _silent_by_settings.setdefault(settings, set())
        login = settings.admin_login
        self._user = login.principal_name if login else ""
        self._api = HttpApi(
            "admin.hosts",
            sorted(alternating_hosts(self.addresses), key=lambda address: address in self._silent),
            self._tls,
            login,
            dial_timeout_s=self._dial_timeout_s,
            debug=debug,
        )

    def __enter__(self) -> AdminClient:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._api.close()

    def trust_if_verified(self, address: str) -> None:
        """Allow credentials to be sent to a discovered address, if its certificate is verified against a
        configured CA.
        """
        if self._tls is not None and self._tls.ca_file and not self._tls.insecure_skip_verify:
            self._api.trust(address)

    def get(self, path: str, **query: str | int) -> Json:
        """Send a GET request to the first address that responds."""
        return self.request("GET", path, query=query)

    def put(self, path: str, body: Json = None, **query: str | int) -> Json:
        """PUT a JSON body (None: no body)."""
        return self.request("PUT", path, body=body, query=query)

    def post(self, path: str, body: Json = None, **query: str | int) -> Json:
        """POST a JSON body (None: no body), or bytes as they are."""
        return self.request("POST", path, body=body, query=query)

    def delete(self, path: str, **query: str | int) -> Json:
        return self.request("DELETE", path, query=query)

    def text(self, path: str, *, address: str | None = None) -> str:
        """GET a response that is not JSON, such as metrics."""
        return self._first("GET", path, None, {}, address).decode(errors="replace")

    def clock_offset_s(self, address: str) -> float:
        """Return how far the server's clock is ahead of this host's: negative if behind, 0 if within a second
        or unknown.
        """
        from email.utils import parsedate_to_datetime

        before_s = time.time()
        response = self._exchange(address, "GET", READY, None, self._dial_timeout_s)
        after_s = time.time()
        try:
            server_time_s = parsedate_to_datetime(response.headers["date"]).timestamp()
        except KeyError, ValueError:
            return 0.0
        # The header has whole seconds.
        return max(server_time_s - after_s, 0.0) or min(server_time_s + 1 - before_s, 0.0)

    def get_each(self, path: str) -> dict[str, Json | RpkError]:
        """GET from all addresses concurrently, and return the response or error of each."""
        return self.call_each(lambda address: self.request("GET", path, address=address))

    def call_each[V](self, call: Callable[[str], V]) -> dict[str, V | RpkError]:
        """Call `call(address)` for all addresses concurrently, and return the result or error of each.

        An address whose last request from this client timed out gets that error again, without a second wait.
        """

        def call_unless_silent(address: str) -> V:
            if address in self._timeouts:
                raise self._timeouts[address]
            return call(address)

        return fan_out(self.addresses, call_unless_silent)

    def request(
        self,
        method: str,
        path: str,
        *,
        body: Json = None,
        query: Mapping[str, str | int] | None = None,
        address: str | None = None,
    ) -> Json:
        """Send a request to `address`, or to the first address that responds. Return the decoded body, or
        None if empty.
        """
        from engine.base.nesting import parse_json

        is_dry = self.dry_run and method != "GET" and not (query or {}).get("dry_run")
        if is_dry:
            path = DRY_RUN + path.removeprefix("/v1/")
        try:
            data = self._first(method, path, body, query or {}, address)
        except NotFound as error:
            if not is_dry or error.message != NO_SUCH_PATH:
                raise
            self.debug("dry run: the cluster cannot validate this request, so it was skipped")
            return None
        self.deadline.progress((method, path, query, None if isinstance(body, bytes) else body))
        if not data.strip():
            return None
        try:
            response, problem = parse_json(data), ""
        except ValueError:
            response, problem = None, "not JSON"
        if not problem and method == "GET" and not _is_expected(path, response):
            problem = "not in the expected format"
        if problem:
            raise OperationFailed(
                f"the Admin API response to {method} {path} is {problem}",
                cause=data[:80].decode("utf-8", "replace"),
                hint="check that admin.hosts has the Admin API port",
                name="NOT_ADMIN_API",
            )
        return response

    def _first(
        self, method: str, path: str, body: Json, query: Mapping[str, str | int], address: str | None
    ) -> bytes:
        """Send a request to `address`, or to each address in turn, retrying while brokers are temporarily
        unavailable.

        A request that may have been applied is resent only if it is idempotent (RFC 9110, 9.2.2).
        """
        if query:
            from urllib.parse import urlencode

            target = f"{path}?{urlencode(query)}"
        else:
            target = path
        is_change = method != "GET" and not (path.startswith(DRY_RUN) or query.get("dry_run"))
        is_unknown = False

        def send(each: str, wait_s: float, *, allow_untrusted: bool = True) -> bytes:
            nonlocal is_unknown
            try:
                return self._send(each, method, target, body, wait_s, allow_untrusted=allow_untrusted)
            except TransientError as error:
                is_unknown = is_unknown or (is_change and _may_still_apply(error))
                raise

        try:
            return self._attempt(method, path, send, address)
        except TransientError as error:
            if is_unknown:
                unknown_outcome.mark(error, f"{method} {path}", unknown_outcome.check_for(path))
            raise

    def _attempt(self, method: str, path: str, send_to: Callable[..., bytes], address: str | None) -> bytes:
        """Choose the addresses and timeouts of `_first`."""
        if address is not None:
            first_s = self.deadline.first_response_s(self._dial_timeout_s)
            is_proven = address in self._responsive or set(self.addresses) == {address}
            wait_s = self.deadline.remaining_s() if is_proven or method != "GET" else first_s
            return send_to(address, wait_s)
        possibly_applied = False
        is_slow = path in _WAITS_FOR_PEERS

        def send(each: str, allow_untrusted: bool) -> bytes:  # noqa: FBT001 - the callback of HttpApi.first
            nonlocal possibly_applied
            if (method != "GET" or is_slow) and not self._has_responded and len(set(self.addresses)) > 1:
                self._check_reachable(each)
            wait_s = self.deadline.remaining_s() if is_slow else self._wait_s(method)
            try:
                return send_to(each, wait_s, allow_untrusted=allow_untrusted)
            except TransientError as error:
                possibly_applied = possibly_applied or (method != "GET" and error.name not in NEVER_SENT)
                raise
            except OperationFailed as error:
                if possibly_applied:
                    maybe = "an earlier attempt may have succeeded, but its response was lost"
                    error.cause = f"{error.cause}; {maybe}" if error.cause else maybe
                raise

        def should_continue(error: RpkError) -> bool:
            if possibly_applied and method == "POST":
                raise error  # an earlier address's error would imply that nothing was sent
            return not self.deadline.is_expired

        def should_retry(error: RpkError) -> bool:
            # A server that has never responded may not be an Admin API, so fail at once.
            return error.retryable and self._has_responded and not (possibly_applied and method == "POST")

        return retry(
            lambda: self._api.first(send, should_continue),
            f"{method} {path}",
            self.deadline,
            should_retry=should_retry,
            debug=self.debug,
            waiting=self.waiting,
        )

    def _check_reachable(self, address: str) -> None:
        """Raise TransientError unless a broker responds at the address. A POST cannot fail over once a
        gateway may have forwarded it, and a frozen broker would apply any change when it resumes.
        """
        response = self._exchange(
            address, "GET", READY, None, self.deadline.first_response_s(self._dial_timeout_s)
        )
        if (unavailable := gateway_error(response, address, f"GET {READY}")) is not None:
            raise add_proxy_to_error(unavailable, response.proxy)

    def _wait_s(self, method: str) -> float:
        """Return the response timeout for one address."""
        if len(self.addresses) == 1 or method == "POST":
            return self.deadline.remaining_s()
        wait_s = self.deadline.request_timeout_s(self._dial_timeout_s)  # leaves time to try another address
        return min(wait_s, self._dial_timeout_s) if method == "GET" and not self._has_responded else wait_s

    def _send(
        self, address: str, method: str, path: str, body: Json, wait_s: float, *, allow_untrusted: bool = True
    ) -> bytes:
        response = self._exchange(address, method, path, body, wait_s, allow_untrusted=allow_untrusted)
        self._has_responded = self._has_responded or not response.is_html
        if response.status >= 300:
            user = self._user if "Authorization" in response.request.headers else ""
            name = self._api.name_of(address, response.request.target)
            error = status_error(f"{method} {path.partition('?')[0]}", name, response, user)
            if error.name == "HTTP_403" and user and not is_withheld(error):
                self._add_superuser_hint(error, address, user)
            raise add_proxy_to_error(error, response.proxy)
        return response.body

    def _add_superuser_hint(self, error: RpkError, address: str, user: str) -> None:
        """Add the rejected user to the error, with the command that makes it a superuser."""
        from engine.base.nesting import parse_json

        error.cause = f"{error.cause}: User:{user} is not a superuser"
        path = "/v1/cluster_config?key=superusers"
        try:
            response = self._exchange(address, "GET", path, None, self._dial_timeout_s)
            names = parse_json(response.body)["superusers"]
        except RpkError, ValueError, KeyError, TypeError:
            return
        error.hint = f"rpk cluster config set superusers '[{', '.join([*map(str, names), user])}]'"

    def _exchange(
        self, address: str, method: str, path: str, body: Json, wait_s: float, *, allow_untrusted: bool = True
    ) -> Response:
        headers = {}
        if body is not None and not isinstance(body, bytes):
            import json

            body = json.dumps(body).encode()
            headers["Content-Type"] = "application/json"
        try:
            with self.waiting(address):
                response = self._api.request(
                    address,
                    method,
                    path,
                    self.deadline,
                    headers=headers,
                    body=body,
                    wait_s=wait_s,
                    allow_untrusted=allow_untrusted,
                )
        except NoResponse as failure:
            name = self._api.name_of(address, failure.target)
            error = no_response_error(failure, name, self._dial_timeout_s, self.deadline.seconds)
            error = add_proxy_to_error(error, failure.proxy)
            if error.name in SILENT and name == address:  # otherwise the target of its redirect is silent
                self._responsive.discard(address)
                self._timeouts[address] = error
                self._silent.add(address)
                self._api.try_last(address)
            raise error from failure
        self._responsive.add(address)
        self._timeouts.pop(address, None)
        self._silent.discard(address)
        return response
