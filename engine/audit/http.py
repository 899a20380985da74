"""Audits HTTP requests. Bodies and query strings are omitted, because they may contain secrets."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from engine.audit.effects import effect_events
from engine.audit.events import CREATE, DELETE, LOGIN, LOGON, OTHER, READ, REQUEST, UPDATE, Client, Event
from engine.audit.log import QUEUE_FULL_MESSAGE, AuditLog
from engine.controller.submissions import Submission, collect_submissions
from engine.http.audited import AuditedRequest

ADMIN, SCHEMA_REGISTRY, HTTP_PROXY = "admin", "schema_registry", "http_proxy"
"""Service names of the HTTP APIs."""
AUTHENTICATE = "authenticate"
"""The audit event type of login attempts."""
MANAGEMENT = "management"
"""The audit event type of changes, through whichever API."""
PATH_CHARS_MAX = 500
ALWAYS_SERVED_PATH = "/v1/cluster_config"
"""Always served, so that auditing can be disabled when the log cannot be written."""
_ACTIVITIES = {"GET": READ, "HEAD": READ, "POST": CREATE, "PUT": UPDATE, "PATCH": UPDATE, "DELETE": DELETE}
"""The activity that an audit event reports for each HTTP method."""


class HttpAudit:
    """The `RequestAudit` of one HTTP API on one shard. Loop thread only."""

    def __init__(self, log: AuditLog, service: str) -> None:
        """`service` is the API's name and the event type of its requests. The HTTP Proxy's operations are
        audited as Kafka requests.
        """
        self._log = log
        self._service = service

    def is_enabled(self) -> bool:
        rules = self._log.rules
        return rules.enabled and not rules.event_types.isdisjoint({self._service, AUTHENTICATE, MANAGEMENT})

    async def refusal(self, path: str) -> str | None:
        """Return the error with which to reject a request for `path` if the audit queue stays full, else None."""
        if not self._log.full or path.startswith(ALWAYS_SERVED_PATH) or await self._log.wait_for_space():
            return None
        return QUEUE_FULL_MESSAGE

    @contextmanager
    def recording(self) -> Iterator[Callable[[AuditedRequest], None]]:
        """Enclose a request; yields the function that audits it."""
        with collect_submissions() as submissions:
            yield lambda call: self.note(call, submissions)

    def note(self, call: AuditedRequest, submissions: Sequence[Submission] = ()) -> None:
        """Queue the enabled audit events for a completed request: its login attempt, itself and its effects."""
        log = self._log
        types, excluded = log.rules.event_types, log.rules.excluded_principals
        principal = f"User:{(call.user or call.claimed_user or 'ANONYMOUS')[:300]}"
        if principal in excluded:
            return
        error = "" if call.status < 400 else f"HTTP {call.status}"
        is_unauthenticated = call.status == 401
        client = Client(principal, call.host, 0 if is_unauthenticated else call.port, "", "", call.tls)
        if AUTHENTICATE in types and call.claimed_user is not None:
            login = client._replace(port=0)
            log.note(Event(LOGIN, LOGON, self._service, login, "BASIC", (), error * is_unauthenticated))
        operation = f"{call.method} {call.path[:PATH_CHARS_MAX]}"
        request = Event(
            REQUEST, _ACTIVITIES.get(call.method, OTHER), self._service, client, operation, (), error
        )
        effects = list(effect_events(request, submissions))
        if self._service in types and not effects:
            log.note(request._replace(is_dry_run=any(each.is_dry_run for each in submissions)))
        if self._service in types or MANAGEMENT in types:
            log.note_effects(effects)
