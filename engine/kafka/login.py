"""SASL authentication of Kafka clients.

On a listener that requires SASL, a connection is `login_required` until the client authenticates, and again
after its session expires. In that state only ApiVersions, SaslHandshake and SaslAuthenticate are served; any
other request closes the connection.

Listeners governed by `enable_sasl` accept authentication before it is enabled, as soon as a user exists.
Clients can thus migrate one at a time and stay connected when it is enabled. After its SaslHandshake, such a
connection must authenticate like any other.
"""

import asyncio
import secrets
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from engine.base.conditions import RECENT_S, Kind
from engine.base.repeats import Repeats
from engine.config.name_rules import CERTIFICATES, KERBEROS
from engine.kafka.conditions import access
from engine.kafka.conditions.rejection import NAME_CHARS_MAX, describe_client
from engine.net.conditions import CloseReason
from engine.net.exchange import Exchange
from engine.security.errors import TOKEN_FIX, CredentialsRejected, LoginFailed, LoginPostponed
from engine.security.kerberos import KerberosLogin, KerberosSettings
from engine.security.mapped_names import MappedNames
from engine.security.passwords import PasswordCache
from engine.security.sasl import OAUTHBEARER, PLAIN, PlainLogin, SaslExchange, ScramLogin, TokenLogin
from engine.security.scram import HASHES, ScramCredential, made_up
from engine.security.session import Principal
from engine.security.token_checks import TokenChecks
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.controller.tables.users import Account, Users
    from engine.kafka.connection import KafkaConnection

FRAME_BYTES_MAX = 512 * 1024
"""Maximum size of a request before the login, as in Apache Kafka: tokens may be long."""
UNAUTHENTICATED_BYTES_MAX = 16 * 1024
"""Limit on an unauthenticated client's in-flight request bytes. A single request may be larger."""
LARGE_SENDERS_MAX = 32
"""Number of unauthenticated clients that may exceed `UNAUTHENTICATED_BYTES_MAX` at the same time (16 MiB in total)."""
SECONDS_MAX = 60.0
"""Authentication timeout, after which the client is disconnected."""
OLD_PASSWORD_S = 5.0
"""How long a session outlasts its password, so that the request that changed it still gets its response."""
FAILURES_PER_SECOND = 20
"""Rate limit for authentication failures. Clients with a stale or missing password reconnect immediately,
each time with a new TLS handshake. Delaying their failures keeps them from starving other clients.
"""
FAILURE_DELAY_S_MIN = 0.1
"""Minimum delay of an authentication failure, as in Apache Kafka (KIP-306)."""
FAILURE_DELAY_S_MAX = 3.0
"""Maximum delay of an authentication failure, well below client timeouts of ten seconds or more."""
EXTERNAL_USER_MECHANISMS = frozenset({OAUTHBEARER, KerberosLogin.mechanism})
"""Mechanisms whose users are managed externally and need not exist in the cluster."""
SERVED_BEFORE_LOGIN = frozenset({ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE})


@dataclass(frozen=True, slots=True, kw_only=True)
class LoginRules:
    """The authentication settings of the node file and the cluster properties."""

    listeners: frozenset[str] = frozenset()
    """Listeners that require a login."""
    optional: frozenset[str] = frozenset()
    """Listeners on which authentication is optional."""
    mechanisms: tuple[str, ...] = ()
    """The enabled SASL mechanisms, in the order in which they are listed to clients."""
    certificates: frozenset[str] = frozenset()
    """Listeners that authenticate clients by certificate."""
    certificate_rules: tuple[str, ...] = ()
    """Rules that map certificate subjects to users (`kafka_mtls_principal_mapping_rules`)."""
    kerberos: KerberosSettings | None = None
    """Set if GSSAPI is enabled."""
    session_ms: int | None = None
    """Clients must reauthenticate after this time (`kafka_sasl_max_reauth_ms`)."""


@dataclass(slots=True)
class Logins:
    """Authentication settings and state shared by all connections of a shard."""

    users: Callable[[], Users]
    rules: LoginRules = field(default_factory=LoginRules)
    passwords: PasswordCache = field(init=False)
    """Verifies SASL/PLAIN passwords."""
    certificates: MappedNames = field(default_factory=lambda: MappedNames(CERTIFICATES))
    """Maps certificate subjects to users."""
    principals: MappedNames = field(default_factory=lambda: MappedNames(KERBEROS, ["DEFAULT"]))
    """Maps Kerberos principals to users."""
    tokens: TokenChecks = field(default_factory=TokenChecks)
    """Verifies OAUTHBEARER tokens."""
    on_login: Callable[[KafkaConnection, str, str, str], None] | None = None
    """Audit callback for each attempt, with (connection, user, mechanism, failure reason or empty string)."""
    large: set[KafkaConnection] = field(default_factory=set)
    """Connections that sent a large request and have not logged in since."""
    _failures: Repeats = field(default_factory=lambda: Repeats(3, RECENT_S))
    _last_failure_at: float = 0.0
    """Event loop time of the last scheduled authentication failure response."""
    _secret: bytes = field(default_factory=lambda: secrets.token_bytes(32))
    """Seed of the fake SCRAM credentials of unknown users, until the cluster stores its own with the first user."""

    def __post_init__(self) -> None:
        self.passwords = PasswordCache(self.credential, self.exists)
        self._apply_name_rules()

    def _apply_name_rules(self) -> None:
        self.certificates.apply(self.rules.certificate_rules)
        if self.rules.kerberos is not None:
            self.principals.apply(self.rules.kerberos.rules)

    async def close(self) -> None:
        """Stop the background work for name mapping and token verification."""
        await self.certificates.close()
        await self.principals.close()
        await self.tokens.close()

    def credential(self, user: str, mechanism: str) -> ScramCredential:
        """Return the user's SCRAM credential, or a fake one if the user is unknown."""
        users = self.users()
        # Always computed: otherwise the response time would show whether the user exists.
        fake_credential = made_up(mechanism, user, users.secret or self._secret)
        return users.credential(user, mechanism) or fake_credential

    def exists(self, user: str) -> bool:
        return user in self.users().by_name

    def account(self, user: str) -> Account | None:
        return self.users().accounts.get(user)

    def credentials(self, user: str, mechanism: str = PLAIN) -> frozenset[ScramCredential]:
        """Return the stored credentials that a login with this mechanism may have used."""
        stored = self.users().by_name.get(user, {})
        return frozenset(each for name, each in stored.items() if mechanism in (PLAIN, name))

    def failure_delay_s(self, now: float) -> float:
        """Schedule the next authentication failure and return its delay. `now` is event loop time."""
        due = max(self._last_failure_at, now) + 1 / FAILURES_PER_SECOND
        self._last_failure_at = min(due, now + FAILURE_DELAY_S_MAX)
        return max(self._last_failure_at - now, FAILURE_DELAY_S_MIN)

    def report(
        self,
        kind: Kind,
        connection: KafkaConnection,
        problem: str,
        *,
        user: str = "",
        fix: str | None = None,
    ) -> None:
        """Count a failure of a user, or else of the client's address, and report it if it keeps recurring."""
        subject = f"user {user[:NAME_CHARS_MAX]!r}" if user else connection.peer_host
        if self._failures.add((kind.name, subject), connection.services.clock.monotonic()):
            client = describe_client(connection.session)
            if connection.listener:
                client += f" on listener {connection.listener!r}"
            kind.report(subject, f"{client}: {problem}", fix=fix)

    def password_mechanisms(self, user: str) -> list[str]:
        """Return the SCRAM mechanisms for which the user has a password."""
        users = self.users()
        return [candidate for candidate in HASHES if users.credential(user, candidate) is not None]

    def mechanism_mismatch_hint(self, user: str, mechanism: str) -> str:
        """Return a log hint if the user has a password only for another SCRAM mechanism, or an empty string."""
        user_mechanisms = self.password_mechanisms(user)
        if mechanism not in HASHES or mechanism in user_mechanisms or not user_mechanisms:
            return ""
        return f" (with a password for {user_mechanisms[0]} only)"

    def begin(self, mechanism: str, address: str) -> SaslExchange:
        """Start an exchange with one of the enabled mechanisms, for a client at `address`."""
        if mechanism == PLAIN:
            return PlainLogin(lambda user, password: self.passwords.verify_password(user, password, address))
        if mechanism == OAUTHBEARER:
            return TokenLogin(self.tokens.check)
        if self.rules.kerberos is not None and mechanism == KerberosLogin.mechanism:
            return KerberosLogin(self.rules.kerberos, self.principals)
        return ScramLogin(mechanism, self.credential)

    def apply(self, rules: LoginRules, connections: Iterable[KafkaConnection]) -> None:
        """Apply new settings, and close connections without SASL on listeners that now require it."""
        if rules == self.rules:
            return
        self.rules = rules
        for kind in (
            access.LOGIN_FAILED,
            access.NOT_AUTHENTICATED,
            access.MECHANISM_DISABLED,
            access.SASL_DISABLED,
        ):
            kind.clear()
        self._apply_name_rules()
        for connection in connections:
            is_required = connection.listener in rules.listeners
            if is_required and connection.login is None:
                connection.close_for("the listener requires authentication now")
            elif not is_required and connection.login is not None and not connection.login.user:
                connection.login.end()
                connection.login = None
                connection.login_completed()

    def accept(self, connection: KafkaConnection) -> None:
        """Handle a SaslHandshake on a listener with optional SASL: require authentication from now on, if it
        is possible.
        """
        if connection.listener in self.rules.optional and (
            self.users().by_name or not EXTERNAL_USER_MECHANISMS.isdisjoint(self.rules.mechanisms)
        ):
            connection.login = Login(connection, self)
            connection.require_login()

    def users_changed(self, connections: Iterable[KafkaConnection]) -> None:
        """Close the connections of deleted users, and soon those that logged in with a replaced password."""
        access.LOGIN_FAILED.clear()
        for connection in connections:
            if connection.login and (reason := self.revocation(connection.listener, connection.login)):
                connection.close_for(reason)
            elif connection.login:
                connection.login.check_password()

    def revocation(self, listener: str, login: Login | None) -> str | None:
        """Return why a connection's login, or its lack of one, is no longer accepted; None if it is."""
        if login is None:
            return "the listener requires authentication now" if listener in self.rules.listeners else None
        if (
            login.user
            and login.mechanism not in EXTERNAL_USER_MECHANISMS
            and not login.has_account(login.user)
        ):
            return f"user {login.user} was deleted"
        return None


class Login:
    """The SASL authentication state of one connection."""

    __slots__ = (
        "_account",
        "_connection",
        "_credentials",
        "_exchange",
        "_logins",
        "_offered",
        "_timer",
        "mechanism",
        "raw",
        "refused",
        "user",
    )

    def __init__(self, connection: KafkaConnection, logins: Logins) -> None:
        self._connection = connection
        self._logins = logins
        self._exchange: SaslExchange | None = None
        self._timer: asyncio.TimerHandle | None = connection.services.loop.call_later(
            SECONDS_MAX, connection.close_for, f"not authenticated within {SECONDS_MAX:g} s"
        )
        self._account: Account | None = None
        """The account whose credential the first exchange used."""
        self._credentials: frozenset[ScramCredential] = frozenset()
        """The credentials that the session depends on; none for an external user."""
        self._offered: frozenset[ScramCredential] | None = None
        """The credentials that the current exchange verifies against, once it has named its user."""
        self.user = ""
        """The authenticated user; empty before the login."""
        self.mechanism = ""
        """The mechanism that the user authenticated with."""
        self.raw = False
        """The next frame is a SASL message without a Kafka request header (SaslHandshake 0)."""
        self.refused = False
        """Whether the client was rejected. Further requests are ignored until the connection closes."""

    def has_account(self, user: str) -> bool:
        """Return whether `user` still names the account that this connection authenticates with."""
        return self._account is not None and self._logins.account(user) is self._account

    def check_password(self) -> None:
        """Schedule the end of the session if its password was replaced. Reauthenticating in time cancels that."""
        if not self._credentials <= self._logins.credentials(self.user):
            self._credentials = frozenset()
            self.end()
            reason = f"the password of user {self.user} was changed"
            self._timer = self._connection.services.loop.call_later(
                OLD_PASSWORD_S, self._connection.close_for, reason
            )

    def may_send_large(self) -> bool:
        """Whether the client may send more than `UNAUTHENTICATED_BYTES_MAX` at once before it logs in."""
        large = self._logins.large
        if len(large) < LARGE_SENDERS_MAX:
            large.add(self._connection)
        return self._connection in large

    def begin(self, mechanism: str, *, raw: bool) -> tuple[str, ...] | None:
        """Start authentication and return None, or return the enabled mechanisms if `mechanism` is not among them."""
        offered = self._logins.rules.mechanisms
        if mechanism not in offered:
            problem = f"it requested {mechanism[:NAME_CHARS_MAX]!r}; enabled are {', '.join(offered)}"
            self._logins.report(access.MECHANISM_DISABLED, self._connection, problem)
            return offered
        self._exchange = self._logins.begin(mechanism, self._connection.peer_host)
        self._offered = None
        if not self.user:
            self._account = None
        self.raw = raw
        return None

    async def step(self, message: bytes) -> tuple[bytes, int]:
        """Process the client's next SASL message. Return the response and the session lifetime in ms (0 if
        unlimited or incomplete).

        Raises `LoginFailed` or `LoginPostponed`; the connection must then be closed.
        """
        exchange = self._exchange
        if exchange is None:
            raise LoginFailed("SaslAuthenticate without a SaslHandshake")
        try:
            response = await exchange.step(message)
        except LoginFailed as error:
            self._audit(exchange, str(error))
            was_lagging = self._connection.services.controller.freshness.is_lagging
            if not was_lagging:
                self._report_failure(exchange, error)
            name = f"user {exchange.user[:300]!r}" if exchange.user else "a user"
            name += self._logins.mechanism_mismatch_hint(exchange.user, exchange.mechanism)
            await asyncio.sleep(self._logins.failure_delay_s(self._connection.services.loop.time()))
            if was_lagging:  # clients treat a rejection as fatal, and the password may be new
                raise LoginPostponed(
                    f"{name} cannot be verified, because this broker's metadata is outdated"
                ) from None
            raise CredentialsRejected(
                f"{name} failed to authenticate with {exchange.mechanism}: {error}"
            ) from None
        # SCRAM reads the credential in its first step, and the user may be replaced before the second.
        self._account = self._account or self._logins.account(exchange.user)
        if self._offered is None:
            self._offered = self._logins.credentials(exchange.user, exchange.mechanism)
        if not exchange.done:
            return response, 0
        self._exchange = None
        self.raw = False
        if self.user and (self.user, self.mechanism) != (exchange.user, exchange.mechanism):
            self._audit(exchange, f"reauthentication of user {self.user} as a different user")
            raise LoginFailed(
                f"reauthentication of user {self.user} as {exchange.user}, or with another mechanism, is not allowed"
            )
        if exchange.mechanism not in EXTERNAL_USER_MECHANISMS and not self.has_account(exchange.user):
            self._audit(exchange, "the user was deleted")
            raise LoginFailed(f"user {exchange.user} was deleted")
        if not self._offered <= self._logins.credentials(exchange.user):
            self._audit(exchange, "the password was changed")
            raise LoginFailed(f"the password of user {exchange.user} was changed")
        self.user, self.mechanism, self._credentials = exchange.user, exchange.mechanism, self._offered
        self._audit(exchange, "")
        return response, self._logged_in(exchange.expires_at_s)

    def _report_failure(self, exchange: SaslExchange, error: LoginFailed) -> None:
        user, mechanism = exchange.user, exchange.mechanism
        problem, fix = str(error), None
        if mechanism == OAUTHBEARER:
            fix = TOKEN_FIX
        elif mechanism not in EXTERNAL_USER_MECHANISMS and user:
            mechanisms = self._logins.password_mechanisms(user)
            fix = access.password_fix(user, mechanisms, mechanism)
            if mechanisms and mechanism.startswith("SCRAM") and mechanism not in mechanisms:
                problem = f"the user has a password only for {mechanisms[0]}"
            elif not mechanisms:
                problem, user = "the user does not exist", ""  # the name may be a password in the wrong field
        self._logins.report(
            access.LOGIN_FAILED, self._connection, f"{mechanism}: {problem}", user=user, fix=fix
        )

    def _audit(self, exchange: SaslExchange, error: str) -> None:
        callback = self._logins.on_login
        if callback is not None:
            callback(self._connection, exchange.user, exchange.mechanism, error)

    def _logged_in(self, expires_at_s: float | None) -> int:
        """Start the session and return its lifetime in ms (0 if unlimited). `expires_at_s` is the credential's
        expiry in Unix time.
        """
        connection = self._connection
        connection.replace_session(replace(connection.session, principal=Principal("User", self.user)))
        connection.login_completed()
        self.end()
        lifetime_ms = self._logins.rules.session_ms
        if expires_at_s is not None:
            remaining_ms = max(int(expires_at_s * 1000) - connection.services.clock.wall_ms(), 1)
            lifetime_ms = min(remaining_ms, lifetime_ms or remaining_ms)
        if lifetime_ms is None or connection.closed:
            return 0
        self._timer = connection.services.loop.call_later(lifetime_ms / 1000, connection.require_login)
        return lifetime_ms

    def close_after_delay(self, reason: str) -> None:
        """Close the connection after the failure delay, because the client sent a request before authenticating."""
        connection = self._connection
        if not self.user:  # otherwise its session has expired
            self._logins.report(access.NOT_AUTHENTICATED, connection, reason)
            reason = CloseReason(reason, None)
        loop = connection.services.loop
        delay_s = self._logins.failure_delay_s(loop.time())
        connection.pause_reading_for(delay_s + 1)
        self.refused = True
        self.end()
        self._timer = loop.call_later(delay_s, connection.close_for, reason)

    def end(self) -> None:
        """Cancel the authentication or session timer, after a successful login or a disconnect."""
        self._logins.large.discard(self._connection)
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def serve_raw(self, frame: bytearray) -> None:
        """Respond to a SASL message that has no request header."""
        exchange = Exchange(self._connection, len(frame))
        self._connection.expect(exchange)
        services = self._connection.services
        task = services.loop.create_task(self._serve_raw(exchange, bytes(frame)))
        services.tasks.add(task)
        task.add_done_callback(services.tasks.discard)

    async def _serve_raw(self, exchange: Exchange, message: bytes) -> None:
        try:
            response, _ = await self.step(message)
        except (LoginFailed, LoginPostponed) as error:
            is_reported = isinstance(error, CredentialsRejected | LoginPostponed)
            self._connection.close_for(CloseReason(str(error), None) if is_reported else str(error))
        else:
            exchange.respond((len(response).to_bytes(4, "big") + response,))
