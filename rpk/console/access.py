"""Console authentication, by access token or by logging in to a cluster. Use only on the event loop."""

import secrets
import time
from collections.abc import Mapping
from dataclasses import dataclass, field

from rpk.config.settings import Sasl
from rpk.out.errors import ConfigError, TransientError
from rpk.out.fix import shell_fix

TOKEN_VARIABLE = "RPK_CONSOLE_TOKEN"
TOKEN_CHARS_MIN = 16
SESSION_S = 12 * 3600
SESSIONS_MAX = 1000
ATTEMPTS_MAX, ATTEMPTS_S = 5, 60
"""Limit on failed logins per user name and client address, and the period in seconds to which it applies."""
TRACKED_ATTEMPTS_MAX = 10_000


@dataclass(eq=False, slots=True)
class Session:
    """A browser session. Passwords stay in memory, because every connection to a broker authenticates again."""

    expires_s: float = float("inf")
    logins: dict[str, Sasl] = field(default_factory=dict)
    """Credentials by cluster name. They are sent only to the cluster for which they were entered."""


class Access:
    """The console's sessions. Without `login` there is a single session, whose key is `token`."""

    def __init__(self, environment: Mapping[str, str], *, login: bool) -> None:
        self.needs_login = login
        self.token = "" if login else _token(environment)
        self._sessions: dict[str, Session] = {} if login else {self.token: Session()}
        self._attempts: dict[tuple[str, str], tuple[float, int]] = {}

    def session(self, key: str) -> Session | None:
        """Return the session with this key, unless it has expired."""
        if not self.needs_login:
            is_right = secrets.compare_digest(key.encode(), self.token.encode())
            return self._sessions[self.token] if is_right else None
        self._expire()
        return self._sessions.get(key)

    def count_attempt(self, address: str, user: str) -> None:
        """Count a login before it is checked, so that parallel guesses count too. Raises TransientError at the limit."""
        now_s = time.monotonic()
        while self._attempts and next(iter(self._attempts.values()))[0] + ATTEMPTS_S <= now_s:
            del self._attempts[next(iter(self._attempts))]
        first_s, count = self._attempts.get((address, user), (now_s, 0))
        if count >= ATTEMPTS_MAX or len(self._attempts) >= TRACKED_ATTEMPTS_MAX:
            raise TransientError(
                "too many failed logins", hint="try again in a minute", name="TOO_MANY_LOGINS"
            )
        self._attempts[address, user] = first_s, count + 1

    def log_in(self, key: str, address: str, cluster: str, login: Sasl) -> str:
        """Add a verified login to the session with `key`, if there is one, and return the session's new key."""
        self._attempts.pop((address, login.user), None)
        self._expire()
        earlier = self._sessions.pop(key, None)
        if len(self._sessions) >= SESSIONS_MAX:
            del self._sessions[next(iter(self._sessions))]
        key = secrets.token_urlsafe(32)
        logins = {**(earlier.logins if earlier else {}), cluster: login}
        self._sessions[key] = Session(time.monotonic() + SESSION_S, logins)
        return key

    def log_out(self, key: str) -> None:
        """End a session. Has no effect when the console uses an access token."""
        if self.needs_login:
            self._sessions.pop(key, None)

    def holds(self, cluster: str, login: Sasl) -> bool:
        """Return whether this login object still belongs to a session, even if the session's key has changed."""
        self._expire()
        return any(each.logins.get(cluster) is login for each in self._sessions.values())

    def _expire(self) -> None:
        while self._sessions and next(iter(self._sessions.values())).expires_s <= time.monotonic():
            del self._sessions[next(iter(self._sessions))]


def _token(environment: Mapping[str, str]) -> str:
    token = environment.get(TOKEN_VARIABLE) or secrets.token_urlsafe(24)
    is_plain = token.isascii() and token.replace("-", "").replace("_", "").isalnum()
    if len(token) < TOKEN_CHARS_MIN or not is_plain:
        raise ConfigError(
            f"{TOKEN_VARIABLE} must have at least {TOKEN_CHARS_MIN} characters, all letters, digits, - or _",
            hint=shell_fix("generate one with {}, or unset the variable", "openssl rand -hex 16"),
        )
    return token
