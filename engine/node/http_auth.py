"""Connects the Schema Registry and the HTTP Proxy to the Kafka API's users, ACLs and authentication settings."""

from collections.abc import Sequence

from engine.admin.services.users import UserService
from engine.config.address import Listener
from engine.controller.runtime import Controller
from engine.kafka.permissions import Authorizer, Permissions
from engine.node.kafka_server import KafkaServer
from engine.node.local_parts import LocalParts
from engine.security.acls import Operation, Permission, RegistryResource, Resource
from engine.security.login_policy import LoginPolicy
from engine.security.session import session_of


class HttpAuth:
    """The `LoginRules` of one HTTP server."""

    def __init__(
        self,
        local: LocalParts,
        controller: Controller,
        kafka: KafkaServer,
        listeners: Sequence[Listener],
        addresses: Sequence[tuple[str, int]],
    ) -> None:
        """`addresses` are the bound addresses of `listeners`, in the same order."""
        self._config = local.cluster_config
        self._policy = LoginPolicy(local.cluster_config, local.config.kafka_methods)
        self.users = UserService(controller, kafka.logins.passwords, kafka.logins.tokens, self._policy)
        self._authorizer = kafka.services.authorizer
        self._methods = {
            port: entry.authentication_method for entry, (_, port) in zip(listeners, addresses, strict=True)
        }

    def login_required(self, port: int) -> bool:
        """Return whether the listener on `port` requires authentication."""
        return self._policy.http_listener(self._methods.get(port))

    def policies(self, setting: object) -> dict[int, str]:
        """Return each port's policy for `HttpForwarder`: its authentication method, and the API's own `setting`."""
        return {port: f"{method} {setting!r}" for port, method in self._methods.items()}

    def tokens(self) -> bool:
        """Return whether OIDC bearer tokens are accepted."""
        return self._policy.accepts_tokens

    async def check_token(self, token: str) -> tuple[str, float]:
        """Validate a bearer token and return its user and expiry."""
        return await self.users.check_token(token)

    def permissions(self, user: str | None, host: str) -> Permissions:
        """Return a client's permissions; `user` is None if it has not authenticated."""
        return Permissions(self._authorizer, session_of(user, host))


class RegistryAuth(HttpAuth):
    """Adds the Schema Registry's ACLs."""

    def acls_of(self, user: str | None, host: str) -> RegistryPermissions:
        """Return a client's permissions on subjects and on the registry."""
        return RegistryPermissions(
            self._authorizer,
            self.permissions(user, host),
            strict=self._config.boolean("schema_registry_enable_authorization"),
        )


class RegistryPermissions:
    """Evaluates the cluster's ACLs, roles and superusers for one client."""

    def __init__(self, authorizer: Authorizer, permissions: Permissions, *, strict: bool) -> None:
        self.strict = strict
        self._authorizer = authorizer
        self._permissions = permissions

    def allows(self, operation: Operation, resource: Resource | RegistryResource, name: str) -> bool | None:
        """Return whether the operation is allowed; None if no ACL matches."""
        authorizer, principal = self._authorizer, self._permissions.principal
        rules = authorizer.rules
        if not (rules.enforced or self.strict) or principal.removeprefix("User:") in rules.superusers:
            return True
        acl = authorizer.acls().deciding_acl(
            principal, self._permissions.host, operation, resource, name, authorizer.roles_of(principal)
        )
        return None if acl is None else acl.permission == Permission.ALLOW
