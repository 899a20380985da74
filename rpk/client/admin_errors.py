"""Conversion of failed Admin API requests to errors that name the cause and the next step."""

import shlex
import socket

from rpk.client.deadline import timed_out
from rpk.client.http.client import gateway_error
from rpk.client.http.messages import NoResponse, NotHttp, Response
from rpk.client.net.dns import LookupTimedOut
from rpk.config.settings import is_on_this_host, split_address
from rpk.config.tls_profile import tls_hint
from rpk.out.errors import AuthError, ConfigError, NotFound, OperationFailed, RpkError, TransientError
from rpk.out.fix import Fix, setting_fix

DESCRIBE_REQUIRED = "DESCRIBE_REQUIRED"
"""The reason of a 403 for a user who may not describe the cluster."""
NO_CREDENTIALS = "NO_CREDENTIALS"
"""The reason of a 401 for a request that had no credentials."""
NO_ADMINISTRATOR = "NO_ADMINISTRATOR"
"""The reason of a 401 from a cluster in which no superuser has a password."""
BROKER_FENCED = "BROKER_FENCED"
"""The reason, and the error name, of a request that a broker with outdated metadata did not execute."""


def no_response_error(failure: NoResponse, address: str, dial_timeout_s: float, timeout_s: float) -> RpkError:
    """Return the error for a request that received no response."""
    error = failure.error
    if not failure.dialed:
        return _connect_error(address, dial_timeout_s, error)
    if isinstance(error, TimeoutError):
        if failure.headers_received:
            return timed_out("the Admin API response is arriving too slowly", timeout_s)
        return TransientError(
            f"the Admin API at {address} is not responding",
            cause="no response before the timeout",
            hint="if the broker is still starting, check its log; otherwise increase --timeout",
            name="TIMED_OUT",
        )
    if failure.target.https and (rejected := _tls_error(address, error)) is not None:
        return rejected
    hint: str | Fix | None = None
    if not failure.target.https:
        hint = setting_fix(
            "check that this is the Admin API port; if it requires TLS, set {}", "admin.tls.enabled=true"
        )
    return TransientError(
        f"{address} did not respond as an Admin API",
        cause=str(error) if isinstance(error, NotHttp) else "the server closed the connection",
        hint=hint,
        name="CONNECTION_CLOSED",
    )


def _tls_error(address: str, error: Exception) -> RpkError | None:
    """Return the error for a failed TLS handshake, or None if `error` is not a TLS error."""
    import ssl

    if isinstance(error, ssl.SSLCertVerificationError):
        from rpk.client.net.tls import not_trusted

        return not_trusted(address, error, "admin.tls.ca")
    if not isinstance(error, ssl.SSLError):
        return None
    reason = str(error.reason or error)
    if reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return ConfigError(
            f"TLS is enabled, but {address} uses plaintext HTTP",
            hint="remove https:// from the address"
            if address.startswith("https://")
            else setting_fix("{}", "admin.tls.enabled=false"),
            name="TLS_TO_PLAINTEXT",
        )
    if "ALERT" in reason and "CERTIFICATE" in reason:
        return AuthError(
            f"{address} did not accept the client certificate",
            cause=reason,
            hint=setting_fix(
                "set a client certificate with {} {}", "admin.tls.cert=FILE", "admin.tls.key=FILE"
            ),
            name="CLIENT_CERTIFICATE_REFUSED",
        )
    return TransientError(f"the TLS handshake with {address} failed", cause=reason, name="TLS_FAILED")


def _connect_error(address: str, dial_timeout_s: float, error: Exception) -> RpkError:
    if isinstance(error, (socket.gaierror, LookupTimedOut)):
        return TransientError(
            f"cannot resolve host {split_address(address)[0]}",
            cause=f"DNS: {error.strerror or error}",
            name="DNS_FAILED",
            hint="check the spelling of admin.hosts (rpk profile current --explain shows where it is set)",
        )
    if isinstance(error, TimeoutError):
        return TransientError(
            f"cannot connect to the Admin API at {address}",
            cause=f"connection timed out after {dial_timeout_s:g}s",
            name="DIAL_TIMED_OUT",
        )
    if isinstance(error, ConnectionRefusedError):
        return TransientError(
            f"no Admin API at {address}: nothing is listening on that port",
            cause="connection refused",
            hint=(
                setting_fix(
                    "start a local cluster with rpk container start, or set {}; Apache Kafka has no Admin API",
                    "admin.hosts=HOST:9644",
                )
                if is_on_this_host(address)
                else setting_fix(
                    "check that the broker is running on that host, or set {}; Apache Kafka has no Admin API",
                    "admin.hosts=HOST:9644",
                )
            ),
            name="CONNECTION_REFUSED",
        )
    return TransientError(
        f"cannot connect to the Admin API at {address}", cause=str(error), name="CONNECTION_FAILED"
    )


def status_error(action: str, address: str, response: Response, user: str) -> RpkError:
    """Return the error for a response with a status of 300 or more. `user` is the user who sent the request."""
    error = _status_error(action, address, response, user)
    is_anonymous = response.status == 401 and "Authorization" not in response.request.headers
    error.reason = reason_of(response) or (NO_CREDENTIALS if is_anonymous else "")
    return error


def is_withheld(error: RpkError | None) -> bool:
    """Return whether the Admin API works, but does not show the cluster's state to this caller.

    That is normal for an application's user, and for a Kerberos or mTLS client, which has no password. Commands
    that only add detail from the Admin API continue without it. Wrong credentials do not count.
    """
    return error is not None and error.reason in (DESCRIBE_REQUIRED, NO_CREDENTIALS, NO_ADMINISTRATOR)


def token_hint(response: Response) -> str | None:
    """Return the hint for a response that refuses a bearer token, or None for any other."""
    if response.status == 401 and response.request.headers.get("Authorization", "").startswith("Bearer "):
        return "rpk profile current --explain shows where the token is set, and rpk doctor why the broker refused it"
    return None


def reason_of(response: Response) -> str:
    """Return the stable name of an error response, or "" if it has none."""
    return response.headers.get("x-error-reason") or _redpanda_reason(_message(response.body))


def _redpanda_reason(message: str) -> str:
    """Name an error of Redpanda, which sends only its text."""
    phrases = {"already exists": "ALREADY_EXISTS", "data_transforms_enabled": "TRANSFORMS_DISABLED"}
    return next((reason for phrase, reason in phrases.items() if phrase in message), "")


def _status_error(action: str, address: str, response: Response, user: str) -> RpkError:
    status = response.status
    if (unavailable := gateway_error(response, address, action)) is not None:
        return unavailable
    if response.is_html and status == 401:
        return _authentication_error(action, address, "", user)
    if response.is_html:
        return ConfigError(
            f"{address} is a web server, not the Admin API",
            cause=f"{action} returned a web page (HTTP {status})",
            hint=setting_fix("set the Admin API address with {}", "admin.hosts=HOST:9644"),
            name="NOT_ADMIN_API",
        )
    message = _message(response.body)
    if status == 400 and reason_of(response) == "TLS_REQUIRED":
        return ConfigError(
            f"{address} requires TLS, but TLS is disabled",
            cause=f"HTTP 400: {message}",
            hint=tls_hint(address, "admin.tls"),
            name="PLAINTEXT_TO_TLS",
        )
    if status == 503 and reason_of(response) == BROKER_FENCED:
        return TransientError(
            f"{address} refused {action}",
            cause=f"HTTP 503: {message}",
            hint=setting_fix(
                "repair that broker (see rpk doctor), or use another with {}", "admin.hosts=HOST:9644"
            ),
            name=BROKER_FENCED,
            code=status,
        )
    if status in (400, 409) and _is_reason(message, status):
        return OperationFailed(message, name=f"HTTP_{status}", code=status)
    kind: type[RpkError] = OperationFailed
    if status == 403 and reason_of(response) == "HOST_NOT_ALLOWED":
        host, port = split_address(address)
        return ConfigError(
            f"{address} refused {action}: {host} is not an allowed host name for this broker",
            cause=f"HTTP 403: {message}",
            hint=f"rpk cluster config set http_allowed_hosts {host} -X admin.hosts=IP-ADDRESS:{port}",
            name="HOST_NOT_ALLOWED",
            code=status,
        )
    if status in (401, 403):
        return _access_error(action, address, response, user)
    if status == 404 and message:
        return NotFound(message, hint=_list_hint(message), name="HTTP_404", code=status)
    if status == 404:
        kind = NotFound
    elif status in (408, 425, 429, 502, 503, 504):
        kind = TransientError
    return kind(
        f"{address} refused {action}",
        cause=f"HTTP {status}: {message}" if message else f"HTTP {status}",
        name=f"HTTP_{status}",
        code=status,
    )


def _access_error(action: str, address: str, response: Response, user: str) -> RpkError:
    """Return the error for a status of 401 or 403."""
    status, message, reason = response.status, _message(response.body), reason_of(response)
    cause = f"HTTP {status}: {message}" if message else f"HTTP {status}"
    text = f"{address} refused {action}"
    hint: str | Fix
    if rejected_token := token_hint(response):
        text, cause, hint = f"{address} rejected the token", f"{action}: {cause}", rejected_token
    elif reason == NO_ADMINISTRATOR:
        text = f"the Admin API at {address} requires authentication, and the cluster has no administrator yet"
        hint = "run rpk security user create NAME on a broker's host"
    elif status == 401:
        return _authentication_error(action, address, message, user)
    elif reason == DESCRIBE_REQUIRED:
        text = f"{f'User:{user}' if user else 'this user'} may not describe the cluster"
        cause = f"{address} refused {action}: {cause}"
        grant = f"--allow-principal {shlex.quote(user or 'NAME')} --operation describe --cluster"
        hint = f"an administrator can run rpk security acl create {grant}"
    else:
        hint = setting_fix(
            "authenticate as a superuser with {}; list them with rpk cluster config get superusers",
            "user=NAME",
        )
    return AuthError(text, cause=cause, hint=hint, name=f"HTTP_{status}", code=status)


def _is_reason(message: str, status: int) -> bool:
    """Return whether the message is a readable explanation, rather than JSON or just the status phrase."""
    from http import HTTPStatus

    return bool(message) and message[0] != "{" and message != HTTPStatus(status).phrase


def _authentication_error(action: str, address: str, message: str, user: str) -> RpkError:
    """Return the error for a request with missing or invalid credentials."""
    if user:
        text = f"{address} rejected user {user}: wrong user name or password"
        hint: str | Fix = (
            "set the password with RPK_PASS=PASSWORD or in the profile; rpk profile current --explain shows where the credentials are set"
        )
    else:
        text = f"the Admin API at {address} requires authentication"
        hint = setting_fix(
            "set RPK_PASS=PASSWORD and {}, or save them with rpk profile set user=NAME --password-file FILE",
            "user=NAME",
        )
    return AuthError(
        text,
        cause=f"{action}: HTTP 401: {message}" if message else f"{action}: HTTP 401",
        hint=hint,
        name="HTTP_401",
        code=401,
    )


def _list_hint(message: str) -> str | None:
    """Return a hint with the command that lists the kind of resource that a 404 message mentions."""
    lowered = message.lower()
    for thing, command in (
        ("object storage has no topic", "rpk cluster storage list-mountable"),
        ("there is no mount ", "rpk cluster storage list-mount"),
        ("there is no migration ", "rpk cluster storage list-mount"),
        ("role", "rpk security role list"),
        ("transform", "rpk transform list"),
        ("broker", "rpk redpanda admin brokers list"),
        ("topic", "rpk topic list"),
    ):
        if thing in lowered:
            return f"list them with {command}"
    return None


def _message(data: bytes) -> str:
    import json

    from engine.base.nesting import parse_json

    try:
        body = parse_json(data)
    except ValueError:
        return data[:200].decode("utf-8", "replace").strip()
    if isinstance(body, dict):
        detail = body.get("message", body)
        if isinstance(detail, str) and detail.startswith('{"'):
            # Errors about roles are JSON in JSON.
            return _message(detail.encode())
        return detail if isinstance(detail, str) else json.dumps(detail)
    return str(body)
