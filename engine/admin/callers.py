"""Recent clients of the Admin API, to show who would be locked out by requiring TLS or authentication."""

import time
from typing import NamedTuple

from starlette.types import Scope

from engine.base.bounded import BoundedDict

CALLERS_MAX = 200
"""The least recently seen callers are evicted."""
RETENTION_S = 3600.0
SOFTWARE_CHARS_MAX = 100


class Caller(NamedTuple):
    """The attributes by which requests are grouped."""

    host: str
    user: str | None
    tls: bool
    software: str
    """The User-Agent header."""
    public: bool
    """Whether the requested path never requires authentication."""


class Callers:
    """Counts requests per caller. Loop thread only."""

    def __init__(self) -> None:
        self._activity: dict[Caller, tuple[int, float]] = BoundedDict(CALLERS_MAX)
        """Each caller's request count and monotonic time of its last request, least recent first."""

    def note(self, scope: Scope, user: str | None, *, public: bool) -> None:
        """Record an admitted request."""
        software = next((value for name, value in scope["headers"] if name == b"user-agent"), b"")
        caller = Caller(
            host=str((scope.get("client") or ("unknown",))[0]),
            user=user,
            tls=scope.get("scheme") == "https",
            software=software.decode("latin-1")[:SOFTWARE_CHARS_MAX],
            public=public,
        )
        requests, _ = self._activity.pop(caller, (0, 0.0))
        self._activity[caller] = requests + 1, time.monotonic()

    def listed(self) -> list[dict[str, object]]:
        """List the callers of the last hour, most recent first."""
        now = time.monotonic()
        return [
            {**caller._asdict(), "requests": requests, "seconds_ago": int(now - last_s)}
            for caller, (requests, last_s) in reversed(self._activity.items())
            if now - last_s < RETENTION_S
        ]
