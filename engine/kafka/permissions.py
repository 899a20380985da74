"""Client permissions, derived from the cluster's ACLs and superusers.

There is one `Authorizer` per shard and one `Permissions` per connection. Decisions are cached until the ACLs,
roles or authorization settings change, so a Produce or Fetch costs one dictionary lookup per topic.
"""

import logging
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass, field

from engine.base.conditions import RECENT_S
from engine.base.repeats import Repeats
from engine.kafka.conditions import access
from engine.kafka.dispatch import CloseConnection
from engine.security.acls import CLUSTER_NAME, AclIndex, Operation, Resource, normalize_host
from engine.security.session import Session
from engine.wire.error_codes import ErrorCode

DECISIONS_MAX = 10_000
"""Maximum number of cached decisions per connection. The cache is cleared when it is full."""

AUTHORIZATION_ERRORS = {
    Resource.TOPIC: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    Resource.GROUP: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    Resource.CLUSTER: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    Resource.TRANSACTIONAL_ID: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}
"""The authorization error code for each resource type."""


def _bit_field(*operations: Operation) -> int:
    return sum(1 << operation for operation in operations)


_COMMON_OPERATIONS = _bit_field(Operation.DESCRIBE, Operation.DESCRIBE_CONFIGS, Operation.ALTER_CONFIGS)
GROUP_OPERATIONS = _COMMON_OPERATIONS | _bit_field(Operation.READ, Operation.DELETE)
"""The operations that apply to a group, as a KIP-430 bit field (Kafka's `AclEntry.supportedOperations`)."""
TOPIC_OPERATIONS = GROUP_OPERATIONS | _bit_field(Operation.WRITE, Operation.CREATE, Operation.ALTER)
CLUSTER_OPERATIONS = _COMMON_OPERATIONS | _bit_field(
    Operation.CREATE, Operation.ALTER, Operation.CLUSTER_ACTION, Operation.IDEMPOTENT_WRITE
)
OPERATIONS_NOT_REQUESTED = -(2**31)
"""The value in a response when the client did not request authorized operations."""

_logger = logging.getLogger("engine.kafka")


@dataclass(frozen=True, slots=True, kw_only=True)
class AuthorizationRules:
    """The authorization settings from the cluster properties."""

    enforced: bool = False
    """Whether ACLs are enforced."""
    superusers: frozenset[str] = frozenset()
    """Names of users that are exempt from ACLs."""


@dataclass(slots=True)
class Authorizer:
    """The ACLs, roles and authorization settings shared by all connections of a shard."""

    acls: Callable[[], AclIndex] = AclIndex
    rules: AuthorizationRules = field(default_factory=AuthorizationRules)
    generation: int = 0
    """Incremented by each change that invalidates cached decisions."""
    roles_of: Callable[[str], Collection[str]] = lambda _principal: ()
    """Returns a principal's roles, in the form used in ACLs."""
    denials: Repeats = field(default_factory=lambda: Repeats(3, RECENT_S))
    """Recent denials. A single one is not reported as a condition."""
    is_outdated: Callable[[], bool] = lambda: False
    """Returns whether this broker may lack a change of permissions."""

    def apply(self, rules: AuthorizationRules) -> None:
        """Apply new settings, invalidating cached decisions if they differ."""
        if rules != self.rules:
            self.rules = rules
            self.acls_changed()

    def acls_changed(self) -> None:
        """Invalidate cached decisions after a change of ACLs or roles."""
        self.generation += 1
        access.DENIED.clear()


class Permissions:
    """The permissions of one client, valid while its principal and address stay the same."""

    __slots__ = ("_authorizer", "_decisions", "_generation", "host", "principal")

    def __init__(self, authorizer: Authorizer, session: Session | None = None) -> None:
        """`session` identifies the client. It may be None for internal requests, if `authorizer` enforces nothing."""
        self._authorizer = authorizer
        self._generation = authorizer.generation
        self._decisions: dict[tuple[int, str], bool] = {}
        self.principal = "" if session is None else str(session.principal)
        try:
            self.host = normalize_host(session.host) if session is not None else ""
        except ValueError:
            self.host = ""  # matches only ACLs for all hosts

    @property
    def client(self) -> str:
        """A cache key that is equal for clients with the same principal and host."""
        return f"{self.principal} {self.host}"

    @property
    def limited(self) -> bool:
        """Whether this client is subject to ACLs."""
        rules = self._authorizer.rules
        return rules.enforced and self.principal.removeprefix("User:") not in rules.superusers

    @property
    def is_outdated(self) -> bool:
        """Whether a denial may be wrong. It must then be retriable: clients treat authorization errors as fatal."""
        return self._authorizer.is_outdated()

    def may(self, operation: Operation, resource_type: Resource, name: str = CLUSTER_NAME) -> bool:
        """Return whether the client may perform the operation on the resource."""
        authorizer = self._authorizer
        if not authorizer.rules.enforced:
            return True
        if self._generation != authorizer.generation or len(self._decisions) >= DECISIONS_MAX:
            self._decisions.clear()
            self._generation = authorizer.generation
        key = (operation << 8 | resource_type, name)  # a plain number: members of an enum are slow to hash
        allowed = self._decisions.get(key)
        if allowed is None:
            allowed = self._decisions[key] = not self.limited or authorizer.acls().allow(
                self.principal,
                self.host,
                operation,
                resource_type,
                name,
                authorizer.roles_of(self.principal),
            )
            if not allowed:
                _logger.debug("%s", self.refusal(operation, resource_type, name))
        return allowed

    def require(self, operation: Operation, resource_type: Resource, name: str = CLUSTER_NAME) -> bool:
        """Like `may`, for a check whose failure rejects the request: recurring denials raise a condition.

        Raises `CloseConnection` instead of denying if `is_outdated`, because many APIs have no retriable error.
        """
        if self.may(operation, resource_type, name):
            return True
        if self.is_outdated:
            raise CloseConnection("this broker's permissions are outdated: use another broker")
        authorizer, principal = self._authorizer, self.principal
        is_probe = operation is Operation.DESCRIBE_CONFIGS or (
            operation is Operation.DESCRIBE and resource_type is Resource.CLUSTER
        )  # tools try these, and continue without the result
        key = (principal, operation, resource_type, name[:300])
        if not is_probe and authorizer.denials.add(key, time.monotonic()):
            roles = authorizer.roles_of(principal)
            deny = authorizer.acls().deciding_acl(principal, self.host, operation, resource_type, name, roles)
            access.denied(principal, f"a client at {self.host}", operation, resource_type, name, deny)
        return False

    def may_write_any_topic(self) -> bool:
        """Whether there is any topic that the client may write to."""
        authorizer = self._authorizer
        return not self.limited or authorizer.acls().allow_any(
            self.principal,
            self.host,
            Operation.WRITE,
            Resource.TOPIC,
            authorizer.roles_of(self.principal),
        )

    def operations(self, supported: int, resource_type: Resource, name: str = CLUSTER_NAME) -> int:
        """Return the subset of the `supported` operations that the client may perform. Bit n represents operation
        n (KIP-430).
        """
        if not self.limited:
            return supported
        return sum(
            1 << operation
            for operation in Operation
            if supported >> operation & 1 and self.may(operation, resource_type, name)
        )

    def refusal(self, operation: Operation, resource_type: Resource, name: str = CLUSTER_NAME) -> str:
        """Return the error message for a denied operation, with the principal, resource and host."""
        kind = resource_type.name.lower().replace("_", "-")
        resource = kind if resource_type is Resource.CLUSTER else f"{kind} {name[:300]}"
        # rpk builds the same sentence, and omits its own if the broker sent this one.
        return f"{self.principal} may not {operation.name.lower()} {resource} (from {self.host})"


UNRESTRICTED = Permissions(Authorizer())
"""Unrestricted permissions, for internal requests without a connection."""
