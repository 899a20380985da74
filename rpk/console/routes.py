"""The console's HTTP API. Every request is a POST of JSON; `api/table.py` lists the operations."""

import asyncio
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Literal, get_type_hints

import msgspec
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import Route

from engine.base.nesting import NestedTooDeeply, check_depth
from rpk import __version__
from rpk.client.kafka import client as kafka
from rpk.config.settings import Sasl
from rpk.config.token import user_of
from rpk.console.access import Access, Session
from rpk.console.api.records import TailParams
from rpk.console.api.table import CHANGES, QUERIES, STREAMS
from rpk.console.call import Call, Name, Params, error_json
from rpk.console.clusters import Cluster, Clusters
from rpk.console.plans import Plans
from rpk.console.workers import Events, EventStream, Workers, as_error
from rpk.out.errors import AuthError, NotFound, RpkError, TransientError, UsageError

SESSION_HEADER = "x-rpk-session"
"""The header with the session key. A cookie would be sent to every port of the host, and with cross-site requests."""
BODY_BYTES_MAX = 4 << 20
LOGIN_BYTES_MAX = 32 << 10
BODY_S = 30.0
READS_MAX, TAILS_MAX = 12, 32
USER_READS_MAX, USER_TAILS_MAX = 4, 4
_STATUS_BY_NAME = {"LOGIN_REQUIRED": 401, "TOKEN_REQUIRED": 401, "TOO_LARGE": 413, "TOO_MANY_LOGINS": 429}
_STATUS_BY_EXIT_CODE = {2: 400, 3: 503, 4: 403, 5: 404, 70: 500}


class _Envelope(Params, frozen=True):
    cluster: Name
    params: msgspec.Raw = msgspec.Raw(b"{}")


class _Login(Params, frozen=True):
    cluster: Name
    user: str
    password: str
    # Not GSSAPI, which would use the Kerberos ticket of the console's own account.
    mechanism: Literal["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER"]


class _Confirmed(Params, frozen=True):
    plan: str


class Api:
    """Authenticates requests, enforces read-only mode, and runs operations on worker threads."""

    def __init__(self, clusters: Clusters, access: Access, *, read_only: bool) -> None:
        self._clusters = clusters
        self._access = access
        self._read_only = read_only
        self._plans = Plans()
        self._requests = Workers("requests", threads=16, admitted_max=128)
        self._logins = Workers("logins", threads=2, admitted_max=16)
        self._reads = Workers("searches and exports", READS_MAX, READS_MAX, USER_READS_MAX)
        # Tails last as long as their tabs are open, so they must not take the threads of other reads.
        self._tails = Workers("live tails", TAILS_MAX, TAILS_MAX, USER_TAILS_MAX)

    def routes(self) -> list[Route]:
        """Return the routes, relative to the page."""
        table = {
            "session": self._describe,
            "login": self._log_in,
            "logout": self._log_out,
            "query/{name}": self._query,
            "stream/{name}": self._stream,
            "plan/{name}": self._plan,
            "apply": self._apply,
        }
        return [Route(f"/api/{path}", endpoint, methods=["POST"]) for path, endpoint in table.items()]

    async def _describe(self, request: Request) -> Response:
        needs_login = self._access.needs_login
        session = self._access.session(_key(request)) if needs_login else self._session(request)
        logins = session.logins if session else {}
        clusters = [
            {
                "name": name,
                "user": logins[name].user if name in logins else None,
                "mechanism": self._clusters.get(name).settings.text("sasl.mechanism").upper(),
            }
            for name in self._clusters.names()
        ]
        return _json(
            {"version": __version__, "read_only": self._read_only, "login": needs_login, "clusters": clusters}
        )

    async def _log_in(self, request: Request) -> Response:
        if not self._access.needs_login:
            raise NotFound("this console uses an access token instead of logins")
        credentials = _decode(await _body(request, LOGIN_BYTES_MAX), _Login)
        is_token = credentials.mechanism == "OAUTHBEARER"
        login = Sasl(
            user_of(credentials.password) if is_token else credentials.user,
            credentials.password,
            credentials.mechanism,
        )
        if not login.password or not (login.user or is_token):
            raise UsageError("a user name and a password are required")
        run = self._clusters.run_with(self._clusters.get(credentials.cluster).settings_for(login))
        address = request.client.host if request.client else ""
        self._access.count_attempt(address, login.user)

        def verify() -> None:
            with kafka.connect(run) as client:
                client.metadata(())

        try:
            await self._logins.run(verify)
        except RpkError as error:
            error.hint = None  # the hint concerns rpk's settings, which this user does not control
            raise
        return _json({"session": self._access.log_in(_key(request), address, credentials.cluster, login)})

    async def _log_out(self, request: Request) -> Response:
        self._access.log_out(_key(request))
        return _json({})

    async def _query(self, request: Request) -> Response:
        session, cluster, call, raw = await self._open(request)
        operation, params = _operation(QUERIES, request, raw)
        try:
            return _json(await self._requests.run(lambda: operation(call, params)))
        except AuthError as error:
            if error.name != "SASL_AUTHENTICATION_FAILED" or not self._access.needs_login:
                raise
            # The password was changed, the user deleted or the token expired: only a new login helps.
            session.logins.pop(cluster.name, None)
            raise _not_logged_in(cluster) from error

    async def _stream(self, request: Request) -> Response:
        session, cluster, call, raw = await self._open(request)
        operation, params = _operation(STREAMS, request, raw)
        login = session.logins.get(cluster.name)

        def refusal() -> RpkError | None:
            return (
                None if login is None or self._access.holds(cluster.name, login) else _not_logged_in(cluster)
            )

        workers = self._tails if isinstance(params, TailParams) else self._reads
        return EventStream(
            workers, _with_own_hints(call, operation(call, params)), refusal, login.user if login else None
        )

    async def _plan(self, request: Request) -> Response:
        session, cluster, call, raw = await self._open(request)
        self._require_writable()
        operation, params = _operation(CHANGES, request, raw)
        plan = await self._requests.run(lambda: operation(call, params))
        return _json(
            {
                "id": self._plans.add(plan, session, _identity(cluster), len(raw)),
                "summary": plan.summary,
                "steps": [step._asdict() for step in plan.steps],
                "warnings": plan.warnings,
                "diff": plan.diff,
                "command": plan.command,
                "confirmation": plan.confirmation,
            }
        )

    async def _apply(self, request: Request) -> Response:
        session, cluster, call, raw = await self._open(request)
        self._require_writable()
        result = await self._plans.apply(
            _decode(raw, _Confirmed).plan,
            session,
            _identity(cluster),
            lambda plan: self._requests.run(lambda: plan.apply(call)),
        )
        return _json(result)

    def _require_writable(self) -> None:
        if self._read_only:
            raise AuthError(
                "this console is read-only", hint="restart it without --read-only", name="READ_ONLY"
            )

    def _session(self, request: Request) -> Session:
        session = self._access.session(_key(request))
        if session is not None:
            return session
        if self._access.needs_login:
            raise AuthError("you are not logged in", name="LOGIN_REQUIRED")
        raise AuthError(
            "the access token is missing or wrong",
            hint="open the link that rpk console printed",
            name="TOKEN_REQUIRED",
        )

    async def _open(self, request: Request) -> tuple[Session, Cluster, Call, bytes]:
        """Authenticate, then read the request."""
        session = self._session(request)
        envelope = _decode(await _body(request, BODY_BYTES_MAX), _Envelope)
        cluster, run_with = self._clusters.get(envelope.cluster), self._clusters.run_with
        if not self._access.needs_login:
            call = Call(run_with(cluster.settings), cluster.flags)
        elif login := session.logins.get(cluster.name):
            call = Call(
                run_with(cluster.settings_for(login)), cluster.flags, run_with(cluster.settings_for(None))
            )
        else:
            raise _not_logged_in(cluster)
        request.state.for_cluster = call.run.for_cluster
        return session, cluster, call, bytes(envelope.params)


async def error_response(request: Request, failure: Exception) -> Response:
    """Respond with an error in the JSON form that the page displays."""
    error = as_error(failure)
    status = _STATUS_BY_NAME.get(error.name) or _STATUS_BY_EXIT_CODE.get(error.exit_code, 409)
    return _json({"error": error_json(error, getattr(request.state, "for_cluster", str))}, status)


def _with_own_hints(call: Call, events: Events) -> Events:
    try:
        yield from events
    except RpkError as error:
        yield {"error": error_json(error, call.run.for_cluster)}


def _not_logged_in(cluster: Cluster) -> AuthError:
    return AuthError(f"you are not logged in to {cluster.name}", name="LOGIN_REQUIRED")


def _identity(cluster: Cluster) -> tuple[str, ...]:
    """Return the cluster's name and addresses. A profile can be edited between a plan and its confirmation."""
    return cluster.name, *map(cluster.settings.text, ("brokers", "admin.hosts", "registry.hosts"))


def _key(request: Request) -> str:
    return request.headers.get(SESSION_HEADER, "")


def _json(data: object, status: int = 200) -> Response:
    return Response(msgspec.json.encode(data), status, media_type="application/json")


async def _body(request: Request, bytes_max: int) -> bytes:
    body = bytearray()
    try:
        async with asyncio.timeout(BODY_S):
            async for chunk in request.stream():
                body += chunk
                if len(body) > bytes_max:
                    raise UsageError(f"the request exceeds {bytes_max >> 10:,} KiB", name="TOO_LARGE")
    except TimeoutError, ClientDisconnect:
        raise TransientError("the request did not arrive completely", name="INCOMPLETE_REQUEST") from None
    return bytes(body)


def _decode[T](data: bytes, kind: type[T]) -> T:
    try:
        check_depth(data)
        return msgspec.json.decode(data, type=kind)
    except (msgspec.MsgspecError, UnicodeError, NestedTooDeeply) as error:
        raise UsageError("the request is invalid", cause=str(error)) from error


def _operation[T](
    table: Mapping[str, Callable[[Call, Any], T]], request: Request, raw: bytes
) -> tuple[Callable[[Call, Any], T], Params]:
    operation = table.get(request.path_params["name"])
    if operation is None:
        raise NotFound("the console has no such operation", hint="reload the page")
    return operation, _decode(raw, _params_type(operation))


@cache
def _params_type(operation: Callable[..., object]) -> type[Params]:
    _call, kind, _result = get_type_hints(operation).values()
    assert issubclass(kind, Params)
    return kind  # type: ignore[no-any-return]
