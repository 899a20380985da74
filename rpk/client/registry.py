"""The Schema Registry client: typed requests with failover between addresses, and conversion of errors.

Usage:
    with connect(run) as registry:
        subjects = registry.subjects()
"""

import math
import socket
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from types import TracebackType
from typing import Any
from urllib.parse import quote

from rpk.client.admin_errors import reason_of, token_hint
from rpk.client.deadline import Deadline
from rpk.client.http.client import HttpApi, gateway_error, start_deadline
from rpk.client.http.messages import NoResponse, Response
from rpk.client.http.proxies import add_proxy_to_error
from rpk.client.net.dns import LookupTimedOut
from rpk.client.retries import retry
from rpk.config.address_sources import REGISTRY
from rpk.config.run import Run
from rpk.config.settings import Settings, is_on_this_host
from rpk.config.tls_profile import tls_hint
from rpk.out.errors import AuthError, ConfigError, NotFound, OperationFailed, RpkError, TransientError
from rpk.out.fix import setting_fix
from rpk.out.output import NOT_SHOWN

CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"
INCOMPATIBLE = 409
SUBJECT_UNKNOWN, VERSION_UNKNOWN, SCHEMA_UNKNOWN = 40401, 40402, 40403
SUBJECT_DELETED, SUBJECT_NOT_DELETED, VERSION_DELETED, VERSION_NOT_DELETED = 40404, 40405, 40406, 40407
REFERENCED = 42206
NAMES = {
    INCOMPATIBLE: "SCHEMA_INCOMPATIBLE",
    SUBJECT_UNKNOWN: "SUBJECT_NOT_FOUND",
    VERSION_UNKNOWN: "VERSION_NOT_FOUND",
    SCHEMA_UNKNOWN: "SCHEMA_NOT_FOUND",
    SUBJECT_DELETED: "SUBJECT_SOFT_DELETED",
    SUBJECT_NOT_DELETED: "SUBJECT_NOT_SOFT_DELETED",
    VERSION_DELETED: "VERSION_SOFT_DELETED",
    VERSION_NOT_DELETED: "VERSION_NOT_SOFT_DELETED",
    42201: "INVALID_SCHEMA",
    42202: "INVALID_VERSION",
    42203: "INVALID_COMPATIBILITY_LEVEL",
    42204: "INVALID_MODE",
    42205: "OPERATION_NOT_PERMITTED",
    REFERENCED: "REFERENCE_EXISTS",
    42207: "ID_TAKEN",
    42211: "CONTEXT_NOT_EMPTY",
}
HINTS = {
    INCOMPATIBLE: "give new fields a default, or change the compatibility level (rpk registry compatibility-level get SUBJECT shows it)",
    SUBJECT_UNKNOWN: "list subjects with rpk registry subject list; add --deleted to include soft-deleted ones",
    VERSION_UNKNOWN: "rpk registry schema list SUBJECT shows its versions",
    SUBJECT_DELETED: "add --permanent to delete it permanently",
    VERSION_DELETED: "add --permanent to delete it permanently",
    42205: "rpk registry mode get SUBJECT shows the mode",
    REFERENCED: "rpk registry schema references SUBJECT --schema-version VERSION shows which schemas use it",
}

Json = Any
"""A decoded JSON value."""
Schema = dict[str, Json]
"""A schema in a request or response: `schema`, `schemaType` and `references`, plus `id`, `subject` and `version` if known."""


def connect(run: Run, context: str | None = None) -> RegistryClient:
    """Return a client for the run's settings; use it as a context manager.

    context: the schema context of IDs and unqualified subjects, such as `.staging` or `.`, in place of
    `--schema-context`.
    """
    run.check_addresses(run, REGISTRY)
    deadline = start_deadline(run.timeout_s(), run.settings.retry_timeout_s)
    deadline.follows_progress = not run.has_timeout
    return RegistryClient(
        run.settings,
        deadline,
        debug=run.debug,
        waiting=run.waiting,
        dry_run=run.options.dry_run,
        context=run.options.schema_context if context is None else context,
    )


class RegistryClient:
    """Requests to one Schema Registry, all under one deadline."""

    def __init__(
        self,
        settings: Settings,
        deadline: Deadline,
        *,
        debug: Callable[[str], None] = lambda _: None,
        waiting: Callable[[str], AbstractContextManager[None]] = lambda _: NOT_SHOWN,
        dry_run: bool = False,
        context: str = "",
    ) -> None:
        """dry_run: skip requests that change something; they return None. context: the default for
        unqualified subjects.
        """
        self._context = "" if context == "." else context
        self.dry_run = dry_run
        self._addresses = settings.registry_addresses
        self._deadline = deadline
        self._debug = debug
        self._waiting = waiting
        self._dial_timeout_s = settings.dial_timeout_s
        self._api = HttpApi(
            "registry.hosts",
            self._addresses,
            settings.registry_tls,
            settings.registry_login,
            dial_timeout_s=self._dial_timeout_s,
            debug=debug,
        )
        self._page_lengths: dict[tuple[str, str], float] = {}
        """The longest page so far for each kind of list; a shorter page is the last. Infinite if the registry
        does not paginate it.
        """

    def __enter__(self) -> RegistryClient:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._api.close()

    def full_name(self, subject: str) -> str:
        """Return the subject qualified with its context, as the registry reports it."""
        return f":{self._context}:{subject}" if self._context and not subject.startswith(":.") else subject

    def contexts(self) -> list[str]:
        """List the contexts. The default one is named "."."""
        return self.get_all("/contexts")

    def delete_context(self, name: str) -> None:
        """Delete an empty context, named as in ``.staging``."""
        self.change("DELETE", f"/contexts/{segment(name)}")

    def subjects(self, *, deleted: bool = False) -> list[str]:
        """List the subjects, including soft-deleted ones with `deleted`."""
        return self.get_all("/subjects", deleted=deleted)

    def first_subject_in(self, context: str) -> str | None:
        """Return one subject of a context, even a soft-deleted one, or None if the context is empty."""
        subjects = self.get("/subjects", deleted=True, subjectPrefix=f":{context}:", limit=1)
        return str(subjects[0]) if subjects else None

    def delete_subject(self, subject: str, *, permanent: bool = False) -> list[int]:
        """Delete a subject and return its version numbers. A permanent delete must follow a soft one."""
        return self.change("DELETE", _path("subjects", subject), **_flags(permanent=permanent)) or []

    def versions(self, subject: str, *, deleted: bool = False) -> list[int]:
        """List a subject's version numbers."""
        return self.get_all(_path("subjects", subject, "versions"), deleted=deleted)

    def version(self, subject: str, version: int | str, *, deleted: bool = False) -> Schema:
        """Return a version of a subject, given as a number or "latest"."""
        return dict(self.get(_path("subjects", subject, "versions", version), **_flags(deleted=deleted)))

    def delete_version(self, subject: str, version: int | str, *, permanent: bool = False) -> None:
        """Delete a version of a subject. A permanent delete must follow a soft one."""
        self.change("DELETE", _path("subjects", subject, "versions", version), **_flags(permanent=permanent))

    def referenced_by(self, subject: str, version: int | str, *, deleted: bool = False) -> list[int]:
        """List the ids of the schemas that reference a version of a subject."""
        return self.get_all(_path("subjects", subject, "versions", version, "referencedby"), deleted=deleted)

    def register(self, subject: str, schema: Schema) -> int | None:
        """Register a schema under a subject and return its id; None in a dry run."""
        response = self.change("POST", _path("subjects", subject, "versions"), schema)
        return None if response is None else int(response["id"])

    def lookup(self, subject: str, schema: Schema, *, deleted: bool = False) -> Schema:
        """Return the version of a subject that has this schema. Raises `NotFound`."""
        return dict(self.post_read_only(_path("subjects", subject), schema, **_flags(deleted=deleted)))

    def is_compatible(
        self, subject: str, schema: Schema, version: str | None = None
    ) -> tuple[bool, list[str]]:
        """Return whether a schema is compatible, and the reasons if not.

        Without `version`, it is compared with all versions that the subject's compatibility level covers.
        """
        path = _path("compatibility", "subjects", subject, "versions", version)
        response = self.post_read_only(path, schema, verbose=True)
        return bool(response["is_compatible"]), list(response.get("messages") or ())

    def schema_by_id(self, schema_id: int) -> Schema:
        """Return the schema with this id. Raises `NotFound`."""
        return dict(self.get(_path("schemas", "ids", schema_id)))

    def versions_of_id(self, schema_id: int, *, deleted: bool = False) -> list[dict[str, Json]]:
        """List the {subject, version} pairs that have the schema with this id."""
        return self.get_all(_path("schemas", "ids", schema_id, "versions"), deleted=deleted)

    def level(self, subject: str | None) -> str:
        """Return a subject's effective compatibility level, or the global one for None."""
        query = _flags(defaultToGlobal=subject is not None)
        return str(self.get(_path("config", subject), **query)["compatibilityLevel"])

    def set_level(self, subject: str | None, level: str) -> None:
        """Set a subject's compatibility level, or the global one for None."""
        self.change("PUT", _path("config", subject), {"compatibility": level})

    def mode(self, subject: str | None) -> str:
        """Return a subject's effective mode, or the global one for None."""
        return str(self.get(_path("mode", subject), **_flags(defaultToGlobal=subject is not None))["mode"])

    def set_mode(self, subject: str | None, mode: str, *, force: bool = False) -> None:
        """Set a subject's mode, or the global one for None. `force` allows IMPORT although schemas exist."""
        self.change("PUT", _path("mode", subject), {"mode": mode}, **_flags(force=force))

    def reset_mode(self, subject: str | None) -> str:
        """Delete a subject's mode, or reset the global one for None. Return the previous mode; "" in a dry run."""
        response = self.change("DELETE", _path("mode", subject))
        return "" if response is None else str(response["mode"])

    def get(self, path: str, **query: str | int | bool) -> Json:
        return self._request("GET", path, None, query, read_only=True)

    def get_all(self, path: str, **query: str | int | bool) -> list[Json]:
        """GET every page of a list.

        Confluent's registry truncates a list at a limit that its operator sets, without saying so, and continues at `offset`.
        Others return everything and ignore `offset`.
        """
        parts = path.split("/")
        kind = parts[1], parts[-1]
        items: dict[str, Json] = {}
        offset = 0
        while True:
            page = self.get(path, **query, **({"offset": offset} if offset else {}))
            if not isinstance(page, list):
                raise _not_a_registry_error(",".join(self._addresses), repr(page).encode())
            known = len(items)
            items |= {repr(item): item for item in page}  # a concurrent change may shift items between pages
            longest = self._page_lengths.get(kind, 1)
            if offset and page and len(items) == known and len(page) == offset:
                self._page_lengths[kind] = math.inf
            if len(items) == known or len(page) < longest:
                return list(items.values())
            self._page_lengths[kind] = len(page)
            offset += len(page)
            self._deadline.check(f"the list {path} has more than {offset} entries")

    def schema_by_guid(self, guid: str, **query: str | int | bool) -> Json:
        """Return the schema with this GUID, in the format of ``/schemas/ids/ID``. Raises `NotFound`."""
        return self.get(f"/schemas/guids/{segment(guid)}", **query)

    def check(self, address: str) -> None:
        """Raise RpkError unless a Schema Registry responds at this address."""
        self._send(address, "GET", "/schemas/types", None, read_only=True)

    def post_read_only(self, path: str, body: Json, **query: str | int | bool) -> Json:
        """Send a read-only POST request."""
        return self._request("POST", path, body, query, read_only=True)

    def change(self, method: str, path: str, body: Json = None, **query: str | int | bool) -> Json:
        """Send a request that changes something. In a dry run, skip it and return None."""
        if self.dry_run:
            self._debug(f"dry run: {method} {path} is not sent")
            return None
        return self._request(method, path, body, query, read_only=False)

    def _request(
        self, method: str, path: str, body: Json, query: Mapping[str, str | int | bool], *, read_only: bool
    ) -> Json:
        import json

        if self._context:
            path, query = in_context(self._context, method, path, query)
        if query:
            path += "?" + "&".join(f"{name}={_text(value)}" for name, value in query.items())
        data = None if body is None else json.dumps(body).encode()

        def send(address: str, allow_untrusted: bool) -> Json:  # noqa: FBT001 - the callback of HttpApi.first
            try:
                return self._send(
                    address, method, path, data, read_only=read_only, allow_untrusted=allow_untrusted
                )
            except NotFound as error:
                if self._context and path.startswith("/schemas/ids/"):  # a subject's name includes it
                    error.message += f" in context {self._context}"
                raise

        # Retrying is safe because requests are idempotent: registering a schema again returns the same id.
        response = retry(
            lambda: self._api.first(send, lambda _: not self._deadline.is_expired),
            f"{method} {path}",
            self._deadline,
            should_retry=lambda error: error.retryable and error.code is not None,
            debug=self._debug,
            waiting=self._waiting,
        )
        self._deadline.progress((method, path, data))
        return response

    def _send(
        self,
        address: str,
        method: str,
        path: str,
        data: bytes | None,
        *,
        read_only: bool,
        allow_untrusted: bool = True,
    ) -> Json:
        from engine.base.nesting import DEPTH_MAX, parse_json

        headers = {"Accept": f"{CONTENT_TYPE}, application/json"}
        if data is not None:
            headers["Content-Type"] = CONTENT_TYPE
        wait_s = (
            self._deadline.request_timeout_s(self._dial_timeout_s)
            if len(self._addresses) > 1
            else self._deadline.remaining_s()
        )
        if read_only and len(self._addresses) > 1:
            wait_s = min(wait_s, self._deadline.first_response_s(self._dial_timeout_s))
        try:
            with self._waiting(address):
                http_response = self._api.request(
                    address,
                    method,
                    path,
                    self._deadline,
                    headers=headers,
                    body=data,
                    wait_s=wait_s,
                    read_only=read_only,
                    allow_untrusted=allow_untrusted,
                )
        except NoResponse as failure:
            error = _no_response_error(failure, self._api.name_of(address, failure.target))
            raise add_proxy_to_error(error, failure.proxy) from failure
        address, text = self._api.name_of(address, http_response.request.target), http_response.body
        try:
            # A list adds one level to the versions that were registered.
            decoded = parse_json(text, depth_max=DEPTH_MAX + 1) if text.strip() else None
        except ValueError:
            decoded = _NOT_JSON
        if http_response.status >= 300:
            error = _status_error(f"{method} {path.partition('?')[0]}", address, http_response, decoded)
            error.reason = http_response.headers.get("x-error-reason", error.reason)
            raise add_proxy_to_error(error, http_response.proxy)
        if decoded is _NOT_JSON:
            raise add_proxy_to_error(_not_a_registry_error(address, text), http_response.proxy)
        return decoded


_NOT_JSON = object()


def in_context(
    context: str, method: str, path: str, query: Mapping[str, str | int | bool]
) -> tuple[str, Mapping[str, str | int | bool]]:
    """Rewrite a request for a context: qualify its subject, as in ``:.staging:orders-value``, or scope its id
    lookup.
    """
    prefix = f":{context}:"
    parts = path.split("/")
    if parts[1] in ("contexts", "security"):
        return path, query
    if parts[1] == "schemas":
        return path, {**query, "subject": prefix}
    if path == "/subjects":
        return path, {"subjectPrefix": prefix, **query}
    at = 3 if parts[1] == "compatibility" else 2
    if len(parts) <= at:  # the global compatibility level or mode
        more = {"defaultToGlobal": True} if method == "GET" else {}
        return f"{path}/{segment(prefix)}", {**query, **more}
    if not parts[at].startswith(segment(":.")):
        parts[at] = segment(prefix) + parts[at]
    return "/".join(parts), query


def segment(name: str) -> str:
    """Percent-encode a name as a path segment."""
    return quote(name, safe="")


def _path(*segments: str | int | None) -> str:
    """Join percent-encoded segments into a path, omitting None."""
    return "".join(f"/{segment(str(each))}" for each in segments if each is not None)


def _flags(**flags: bool) -> dict[str, bool]:
    """Return the query parameters that are true; the registry defaults to false."""
    return {name: True for name, is_set in flags.items() if is_set}


def _text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else quote(str(value), safe="")


def _no_response_error(failure: NoResponse, address: str) -> RpkError:
    """Return the error for a request that received no response."""
    import ssl

    error = failure.error
    if isinstance(error, ssl.SSLCertVerificationError):
        from rpk.client.net.tls import not_trusted

        return not_trusted(address, error, "registry.tls.ca")
    if isinstance(error, ssl.SSLError) and error.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return ConfigError(
            f"TLS is enabled, but {address} uses plaintext HTTP",
            hint="remove https:// from the address"
            if address.startswith("https://")
            else setting_fix("{}", "registry.tls.enabled=false"),
            name="TLS_TO_PLAINTEXT",
        )
    if isinstance(error, ConnectionRefusedError):
        here = is_on_this_host(address)
        hint = "set another address with {}"
        if here:
            hint = f"start a local cluster with rpk container start, or {hint}"
        return TransientError(
            f"no Schema Registry at {address}: nothing is listening on that port",
            cause="connection refused",
            hint=setting_fix(
                f"{hint}; a broker serves the Schema Registry only if its redpanda.yaml has a schema_registry section",
                "registry.hosts=HOST:8081",
            ),
            name="CONNECTION_REFUSED",
        )
    if isinstance(error, socket.gaierror | LookupTimedOut):
        return TransientError(
            f"cannot resolve the host of {address}",
            cause=f"DNS: {error.strerror or error}",
            hint="check the spelling of registry.hosts (rpk profile current --explain shows where it is set)",
            name="DNS_FAILED",
        )
    if isinstance(error, TimeoutError) and not failure.dialed:
        return TransientError(
            f"cannot connect to the Schema Registry at {address}",
            cause="the connection timed out",
            hint="check that the host is up, and that no firewall or security group blocks this port",
            name="TIMED_OUT",
        )
    if isinstance(error, TimeoutError):
        return TransientError(
            f"the Schema Registry at {address} is not responding",
            cause="no response before the timeout",
            hint="increase --timeout; check with rpk cluster health that the cluster accepts writes",
            name="TIMED_OUT",
        )
    return TransientError(
        f"{address} did not respond as a Schema Registry",
        cause=str(error) or "the server closed the connection",
        hint=None
        if failure.target.https
        else setting_fix("if the registry requires TLS, set {}", "registry.tls.enabled=true"),
        name="CONNECTION_CLOSED",
    )


def _status_error(action: str, address: str, http_response: Response, decoded: Json) -> RpkError:
    """Return the error for a response with a status of 300 or more."""
    if (unavailable := gateway_error(http_response, address, action)) is not None:
        return unavailable
    status, text = http_response.status, http_response.body
    code, message = status, text[:300].decode("utf-8", "replace").strip()
    if isinstance(decoded, dict):
        code = decoded["error_code"] if isinstance(decoded.get("error_code"), int) else status
        message = str(decoded.get("message", message))
    elif http_response.is_html and status == 401:
        message = "HTTP 401"
    elif http_response.is_html:
        return _not_a_registry_error(address, text)
    if status == 400 and reason_of(http_response) == "TLS_REQUIRED":
        return ConfigError(
            f"{address} requires TLS, but TLS is disabled",
            cause=f"HTTP 400: {message}",
            hint=tls_hint(address, "registry.tls"),
            name="PLAINTEXT_TO_TLS",
        )
    name, hint = NAMES.get(code, f"HTTP_{status}"), HINTS.get(code)
    if status == 401:
        fix = setting_fix(
            "set RPK_PASS=PASSWORD and {}, or save them with rpk profile set user=NAME --password-file FILE; "
            "registry.user and RPK_REGISTRY_PASS set separate credentials for the registry",
            "user=NAME",
        )
        advice = token_hint(http_response) or fix
        return AuthError(
            f"authentication failed at {address}", cause=message, hint=advice, name=name, code=code
        )
    if status == 403:
        hint = f"grant access with rpk security acl create --allow-principal USER --operation OPERATION {_acl_flag(message)}"
        return AuthError(message, hint=hint, name=name, code=code)
    if status == 404 and code == 404:
        return NotFound(f"{address} does not support {action}", cause=message, name=name, code=code)
    if status == 404:
        return NotFound(message.rstrip("."), hint=hint, name=name, code=code)
    if status >= 500 or status in (408, 429):
        return TransientError(
            f"{address} is temporarily unable to serve {action}", cause=message, name=name, code=code
        )
    return OperationFailed(message, hint=hint, name=name, code=code)


def _acl_flag(refusal: str) -> str:
    """Return the ACL flag for the resource that an authorization error mentions."""
    for phrase, flag in (
        (" the topic ", "--topic TOPIC"),
        (" the registry ", "--registry-global"),
        (" the cluster ", "--cluster"),
    ):
        if phrase in refusal:
            return flag
    return "--registry-subject SUBJECT"


def _not_a_registry_error(address: str, text: bytes) -> RpkError:
    return ConfigError(
        f"{address} is not a Schema Registry",
        cause=f"the server sent {text[:60].decode('utf-8', 'replace')!r}",
        hint=setting_fix("set the Schema Registry address with {}", "registry.hosts=HOST:8081"),
        name="NOT_A_REGISTRY",
    )
