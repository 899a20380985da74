"""Kafka ACLs and their evaluation, without I/O.

An ACL allows or denies one operation on the resources that match its pattern, for one principal or all
(``User:*``), from one host, a range, or all (``*``). A deny takes precedence, and an operation without a matching allow
is denied.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from enum import IntEnum
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network

ANY = 1
"""Filter value that matches any value of the field."""
MATCH = 2
"""Filter pattern type that selects all ACLs whose pattern matches the name."""
ALL_NAMES = "*"
WILDCARD_PRINCIPAL = "User:*"
"""The wildcard principal, which includes anonymous clients."""
CLUSTER_NAME = "kafka-cluster"
"""The name of the cluster resource."""
REGISTRY_NAME = "schema-registry"
"""The name of the registry resource."""


class Resource(IntEnum):
    """A resource type, with Kafka's codes."""

    TOPIC = 2
    GROUP = 3
    CLUSTER = 4
    TRANSACTIONAL_ID = 5


class RegistryResource(IntEnum):
    """A Schema Registry resource type. Kafka clients do not know these, so `ANY` does not select them."""

    SUBJECT = 100
    REGISTRY = 101


REGISTRY_RESOURCES = frozenset(RegistryResource)


class Pattern(IntEnum):
    """A resource pattern type."""

    LITERAL = 3
    """Matches the exact name; ``*`` matches all names."""
    PREFIXED = 4
    """Matches names with this prefix; an asterisk is literal."""


class Operation(IntEnum):
    """An ACL operation, with Kafka's codes."""

    ALL = 2
    READ = 3
    WRITE = 4
    CREATE = 5
    DELETE = 6
    ALTER = 7
    DESCRIBE = 8
    CLUSTER_ACTION = 9
    DESCRIBE_CONFIGS = 10
    ALTER_CONFIGS = 11
    IDEMPOTENT_WRITE = 12


class Permission(IntEnum):
    DENY = 2
    ALLOW = 3


_IMPLIED_BY = {
    Operation.DESCRIBE: (Operation.READ, Operation.WRITE, Operation.DELETE, Operation.ALTER),
    Operation.DESCRIBE_CONFIGS: (Operation.ALTER_CONFIGS,),
}
_ALLOWING = {
    operation: frozenset({operation, Operation.ALL, *_IMPLIED_BY.get(operation, ())})
    for operation in Operation
}
"""Operation → the operations that imply it. Only allow ACLs imply other operations."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Acl:
    """An ACL binding. The integer fields hold values of this module's enums."""

    resource_type: int
    resource_name: str
    pattern: int
    principal: str
    """``User:alice``, or ``User:*`` for all clients, including anonymous ones."""
    host: str
    """An IP address normalized by `normalize_host`, a range in CIDR notation, or an asterisk."""
    operation: int
    permission: int

    def applies_to_client(self, principal: str, host: str, roles: Collection[str] = ()) -> bool:
        """Return whether the ACL applies to this client. `roles` lists its role principals."""
        is_principal = self.principal in {principal, WILDCARD_PRINCIPAL} or self.principal in roles
        return is_principal and self.applies_to_host(host)

    def applies_to_host(self, host: str) -> bool:
        """Return whether the ACL applies to a normalized address, or to every address of a range."""
        return self.host in {host, "*"} or ("/" in self.host and _contains(self.host, host))

    def applies_to_operation(self, operation: Operation) -> bool:
        """Return whether the ACL denies the operation, or allows it directly or by implication."""
        if self.permission == Permission.DENY:
            return self.operation in {operation, Operation.ALL}
        return self.operation in _ALLOWING[operation]


@dataclass(frozen=True, slots=True, kw_only=True)
class AclFilter:
    """Selects ACLs by the fields that are neither None nor `ANY`."""

    resource_type: int = ANY
    resource_name: str | None = None
    pattern: int = ANY
    principal: str | None = None
    host: str | None = None
    operation: int = ANY
    permission: int = ANY

    def matches(self, acl: Acl) -> bool:
        return (
            (
                self.resource_type == acl.resource_type
                or (self.resource_type == ANY and acl.resource_type not in REGISTRY_RESOURCES)
            )
            and self.operation in {ANY, acl.operation}
            and self.permission in {ANY, acl.permission}
            and self.principal in {None, acl.principal}
            and self.host in {None, acl.host}
            and self._matches_name(acl)
        )

    def _matches_name(self, acl: Acl) -> bool:
        if self.pattern not in {ANY, MATCH, acl.pattern}:
            return False
        if self.resource_name in {None, acl.resource_name}:
            return True
        return self.pattern == MATCH and matches_resource_name(acl, str(self.resource_name))


def matches_resource_name(acl: Acl, name: str) -> bool:
    """Return whether the ACL's resource pattern matches the name."""
    if acl.pattern == Pattern.PREFIXED:
        return name.startswith(acl.resource_name)
    return acl.resource_name in {name, ALL_NAMES}


def normalize_host(text: str) -> str:
    """Normalize an IP address, converting IPv4-mapped IPv6 addresses to IPv4. Raises ValueError."""
    address = ip_address(text)
    if isinstance(address, IPv6Address) and address.ipv4_mapped is not None:
        address = address.ipv4_mapped
    return str(address)


def normalize_acl_host(text: str) -> str:
    """Return an ACL's host as it is stored. As in Apache Kafka, a range stays as written. Raises ValueError."""
    if text == "*":
        return text
    if "/" not in text:
        return normalize_host(text)
    address, _, length = text.partition("/")
    # Clients are compared by normalized address, so a range of IPv4-mapped addresses would never match.
    if (
        not length.isdecimal()
        or len(length) > 3
        or "%" in address
        or (":" in normalize_host(address)) != (":" in address)
    ):
        raise ValueError(f"{text!r} is not in CIDR notation")
    ip_network(text, strict=False)
    return text


@lru_cache(maxsize=4_096)
def _network(text: str) -> IPv4Network | IPv6Network | None:
    try:
        return ip_network(text.partition("%")[0], strict=False)
    except ValueError:
        return None


def _contains(cidr: str, host: str) -> bool:
    outer, inner = _network(cidr), _network(host)
    if outer is None or inner is None:
        return False
    return inner.network_address in outer and inner.prefixlen >= outer.prefixlen


def denies_kafka_access(acl: Acl) -> bool:
    """Return whether the ACL is a DENY outside the Schema Registry, which has its own switch for enforcement."""
    return acl.permission == Permission.DENY and acl.resource_type not in REGISTRY_RESOURCES


def are_enforced(*, switch: bool | None, sasl: bool, superusers: Collection[str]) -> bool:
    """Return whether ACLs are enforced. `switch` is kafka_enable_authorization.

    If it is null, ACLs are enforced with SASL once a superuser is named; before that, no user could create
    ACLs.
    """
    return switch if switch is not None else sasl and bool(superusers)


@dataclass(slots=True)
class AclIndex:
    """A set of ACLs, indexed by resource name and prefix."""

    acls: dict[Acl, None] = field(default_factory=dict)
    """All ACLs, in insertion order."""
    _literal: dict[tuple[int, str], dict[Acl, None]] = field(default_factory=dict)
    _prefixed: dict[tuple[int, str], dict[Acl, None]] = field(default_factory=dict)
    _lengths: dict[int, int] = field(default_factory=dict)
    """Prefix length → number of prefixed ACLs with that length."""

    def add(self, acl: Acl) -> None:
        """Add an ACL, unless it is present."""
        if acl in self.acls:
            return
        self.acls[acl] = None
        self._index_for(acl).setdefault((acl.resource_type, acl.resource_name), {})[acl] = None
        if acl.pattern == Pattern.PREFIXED:
            length = len(acl.resource_name)
            self._lengths[length] = self._lengths.get(length, 0) + 1

    def remove(self, acl: Acl) -> None:
        """Remove an ACL, if it is present."""
        if acl not in self.acls:
            return
        del self.acls[acl]
        remaining, key = self._index_for(acl), (acl.resource_type, acl.resource_name)
        del remaining[key][acl]
        if not remaining[key]:
            del remaining[key]
        if acl.pattern == Pattern.PREFIXED:
            length = len(acl.resource_name)
            self._lengths[length] -= 1
            if not self._lengths[length]:
                del self._lengths[length]

    def _index_for(self, acl: Acl) -> dict[tuple[int, str], dict[Acl, None]]:
        return self._prefixed if acl.pattern == Pattern.PREFIXED else self._literal

    def acls_for_resource(self, resource_type: int, name: str) -> Iterator[Acl]:
        """Yield the ACLs whose pattern matches the name: exact ones, then the wildcard, then prefixes."""
        yield from self._literal.get((resource_type, name), ())
        if name != ALL_NAMES:
            yield from self._literal.get((resource_type, ALL_NAMES), ())
        for length in self._lengths:
            if length <= len(name):
                yield from self._prefixed.get((resource_type, name[:length]), ())

    def matching(self, acl_filter: AclFilter) -> Iterator[Acl]:
        """Yield the ACLs that the filter selects, using the index if it has a resource name."""
        return (acl for acl in self._candidates(acl_filter) if acl_filter.matches(acl))

    def _candidates(self, acl_filter: AclFilter) -> Iterator[Acl]:
        name = acl_filter.resource_name
        if name is None:
            yield from self.acls
            return
        for kind in Resource if acl_filter.resource_type == ANY else (acl_filter.resource_type,):
            if acl_filter.pattern == MATCH:
                yield from self.acls_for_resource(kind, name)
            else:
                yield from self._literal.get((kind, name), ())
                yield from self._prefixed.get((kind, name), ())

    def deciding_acl(
        self,
        principal: str,
        host: str,
        operation: Operation,
        resource_type: Resource | RegistryResource,
        name: str,
        roles: Collection[str] = (),
    ) -> Acl | None:
        """Return the ACL that decides the operation, or None if none applies.

        Deny ACLs take precedence; within each permission, the principal's own ACLs precede those of its
        roles.
        """
        return min(
            (
                acl
                for acl in self.acls_for_resource(resource_type, name)
                if acl.applies_to_client(principal, host, roles) and acl.applies_to_operation(operation)
            ),
            key=lambda acl: (acl.permission, acl.principal in roles),
            default=None,
        )

    def allow(
        self,
        principal: str,
        host: str,
        operation: Operation,
        resource_type: Resource,
        name: str,
        roles: Collection[str] = (),
    ) -> bool:
        """Return whether the client may perform the operation on the named resource."""
        acl = self.deciding_acl(principal, host, operation, resource_type, name, roles)
        return acl is not None and acl.permission == Permission.ALLOW

    def allow_any(
        self,
        principal: str,
        host: str,
        operation: Operation,
        resource_type: Resource,
        roles: Collection[str] = (),
    ) -> bool:
        """Return whether the client may perform the operation on some resource: an allow is not entirely denied."""
        applicable = [
            acl
            for acl in self.acls
            if acl.resource_type == resource_type
            and acl.applies_to_client(principal, host, roles)
            and acl.operation in {operation, Operation.ALL}
        ]
        denied = [acl for acl in applicable if acl.permission == Permission.DENY]
        return any(acl.permission == Permission.ALLOW and not _is_denied(acl, denied) for acl in applicable)


def _is_denied(allowing: Acl, denying: Iterable[Acl]) -> bool:
    """Return whether one of the `denying` ACLs covers every name that `allowing` covers."""
    names = allowing.resource_name
    is_literal = allowing.pattern == Pattern.LITERAL
    for acl in denying:
        if acl.pattern == Pattern.LITERAL:
            if acl.resource_name == ALL_NAMES or (is_literal and acl.resource_name == names):
                return True
        elif names.startswith(acl.resource_name) and not (is_literal and names == ALL_NAMES):
            return True
    return False
