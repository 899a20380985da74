"""Authorization of Admin API requests, and the check of property changes for a lockout."""

import ipaddress
from collections.abc import Collection, Mapping

from starlette.types import Scope

from engine.admin.services.users import UserService
from engine.config.cluster_config import ClusterConfig
from engine.http.audited import USER
from engine.http.login import client_host
from engine.kafka.permissions import Authorizer, Permissions
from engine.security.acls import Operation, Resource, denies_kafka_access
from engine.security.login_policy import ADMIN_API_REQUIRE_AUTH, UNENFORCED_DENY, LoginPolicy, Properties
from engine.security.session import session_of
from engine.security.superusers import SUPERUSERS, superuser_names


class AdminAccess:
    """The Admin API's authorization rules. Loop thread only."""

    def __init__(
        self, config: ClusterConfig, policy: LoginPolicy, users: UserService, authorizer: Authorizer
    ) -> None:
        self._config = config
        self._policy = policy
        self._users = users
        self._authorizer = authorizer

    @property
    def accepts_tokens(self) -> bool:
        return self._policy.accepts_tokens

    def requires_login(self, scope: Scope) -> bool:
        """Return whether this request needs credentials."""
        return self._policy.admin and not (self.awaits_administrator() and _is_local(scope))

    def awaits_administrator(self) -> bool:
        """Return whether only the broker's host is admitted, because no superuser has a password."""
        return self._policy.admin and self._awaits_administrator(self._config)

    def is_superuser(self, scope: Scope) -> bool:
        """Return whether the caller may make changes: as a superuser, or because none is required."""
        superusers = self._policy.superusers
        return not self.requires_login(scope) or not superusers or scope.get(USER) in superusers

    def may_describe(self, scope: Scope, topic: str | None = None) -> bool:
        """Return whether the caller may read the cluster's state, which names every topic, user and client.

        For a request that concerns only `topic`, the permission to describe that topic is enough.
        """
        if self.is_superuser(scope):
            return True
        permissions = Permissions(self._authorizer, session_of(scope.get(USER), client_host(scope)))
        return permissions.may(Operation.DESCRIBE, Resource.CLUSTER) or (
            topic is not None and permissions.may(Operation.DESCRIBE, Resource.TOPIC, topic)
        )

    def lockout_errors(
        self, scope: Scope, upserts: Mapping[str, object], removes: Collection[str]
    ) -> dict[str, str]:
        """Return an error for each property whose change would lock the caller out."""
        after, changed = self._after(upserts, removes), {*upserts, *removes}
        if not self._policy.with_properties(after).admin:
            return {}
        if not self._policy.admin and self._awaits_administrator(after) and not _is_local(scope):
            reason = "only a broker's host could use the Admin API afterwards: create a superuser first"
            return {min(changed): f"{reason}, with rpk security user create NAME"}
        if changed.isdisjoint({ADMIN_API_REQUIRE_AUTH, SUPERUSERS}) or not self._users.names():
            return {}  # without users the controller decides
        caller = scope.get(USER)
        if caller is None and after.get(ADMIN_API_REQUIRE_AUTH) is True:
            return {
                ADMIN_API_REQUIRE_AUTH: "authenticate this request (rpk: RPK_PASS and -X user=NAME) to prove that"
                " the credentials work"
            }
        superusers = superuser_names(after.get(SUPERUSERS))
        if caller is not None and superusers and caller not in superusers:
            return {SUPERUSERS: f"must include user {caller}, who sent this request"}
        return {}

    def denial_errors(self, upserts: Mapping[str, object], removes: Collection[str]) -> dict[str, str]:
        """Return an error if clients would have to log in, while the cluster's DENY ACLs are ignored."""
        after = self._policy.with_properties(self._after(upserts, removes))
        if self._policy.ignores_acls or not after.ignores_acls:
            return {}
        has_denial = any(map(denies_kafka_access, self._authorizer.acls().acls))
        return {min({*upserts, *removes}): UNENFORCED_DENY} if has_denial else {}

    def _after(self, upserts: Mapping[str, object], removes: Collection[str]) -> dict[str, object]:
        return {
            **{name: value for name, value in self._config.overrides.items() if name not in removes},
            **upserts,
        }

    def _awaits_administrator(self, properties: Properties) -> bool:
        if properties.get(ADMIN_API_REQUIRE_AUTH) is True or LoginPolicy(properties).accepts_tokens:
            return False
        superusers = superuser_names(properties.get(SUPERUSERS))
        return not (any(map(self._users.exists, superusers)) if superusers else self._users.names())


def _is_local(scope: Scope) -> bool:
    """Return whether the client is on the broker's host, and is no proxy there that declares another client."""
    if any(name in (b"forwarded", b"x-forwarded-for") for name, _ in scope["headers"]):
        return False
    host = client_host(scope)
    try:
        return ipaddress.ip_address(host).is_loopback or host == (scope.get("server") or ("",))[0]
    except ValueError:
        return False
