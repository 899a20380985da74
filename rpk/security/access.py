"""Evaluation of a cluster's ACLs with the brokers' own logic (`engine.security.acls`), for `acl explain` and
`acl who-can`.

`Access` holds the cluster's authorization settings, and `AccessRequest` is the operation to check. This module
does no I/O.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from difflib import SequenceMatcher

from engine.security.acls import (
    ALL_NAMES,
    CLUSTER_NAME,
    WILDCARD_PRINCIPAL,
    Acl,
    AclIndex,
    Operation,
    Pattern,
    Permission,
    Resource,
    matches_resource_name,
)

ANY_HOST = "*"
"""The wildcard host. In a query, it represents a host that no ACL names."""
NEAR_MISSES_MAX = 10
TYPO_SIMILARITY = 0.8
"""The similarity (difflib's ratio) from which two names count as a likely typo."""
GRANTED_BY_CLUSTER = frozenset({Operation.CREATE, Operation.DELETE})
"""Topic operations that the same operation on the cluster also grants."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AccessRequest:
    """An operation on a resource, to be checked for authorization."""

    operation: Operation
    resource_type: Resource
    name: str

    @property
    def resource(self) -> str:
        """The resource as text, such as `topic orders`."""
        return resource_text(self.resource_type, self.name)


@dataclass(frozen=True, slots=True, kw_only=True)
class Verdict:
    """The decision of the ACLs alone, ignoring superusers and whether ACLs are enforced."""

    acl: Acl | None
    """The deciding ACL, or None if no ACL matches."""

    @property
    def allowed(self) -> bool:
        return self.acl is not None and self.acl.permission == Permission.ALLOW


@dataclass(frozen=True, slots=True, kw_only=True)
class AllowedPrincipal:
    """A principal that is allowed to perform an operation."""

    principal: str
    host: str
    granted_by: str
    """The source of the permission: `ACL`, `superuser` or a role."""
    acl: Acl | None = None
    exceptions: tuple[str, ...] = ()
    """The hosts from which the principal is denied and, for ``User:*``, the denied users."""


_NO_OTHERS: Mapping[str, Access] = {}


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """A cluster's ACLs, superusers and roles, as far as they could be read."""

    index: AclIndex
    enforced: bool | None = None
    """Whether ACLs are enforced; None if unknown."""
    superusers: frozenset[str] | None = None
    """The superusers' principals; None if unknown."""
    roles: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """Role principal → member principals."""
    unread: tuple[str, ...] = ()
    """Descriptions of the settings that could not be read, with the reasons."""

    def roles_of(self, principal: str) -> frozenset[str]:
        """Return the principals of the roles that `principal` is a member of."""
        return frozenset(role for role, members in self.roles.items() if principal in members)

    def verdict(self, principal: str, host: str, access_request: AccessRequest) -> Verdict:
        """Evaluate the ACLs for a principal connecting from `host`."""
        roles = self.roles_of(principal)
        kind, operation = access_request.resource_type, access_request.operation
        direct = Verdict(
            acl=self.index.deciding_acl(principal, host, operation, kind, access_request.name, roles)
        )
        if kind is Resource.TOPIC and operation in GRANTED_BY_CLUSTER and not direct.allowed:
            by_cluster = Verdict(
                acl=self.index.deciding_acl(principal, host, operation, Resource.CLUSTER, CLUSTER_NAME, roles)
            )
            if by_cluster.allowed:
                return by_cluster
        return direct

    def matching_denies(self, principal: str, host: str, access_request: AccessRequest) -> list[Acl]:
        """Return the matching deny ACLs, all of which must be deleted before the operation can be allowed."""
        roles = self.roles_of(principal)
        return [
            acl
            for acl in self.index.acls_for_resource(access_request.resource_type, access_request.name)
            if acl.permission == Permission.DENY
            and acl.applies_to_client(principal, host, roles)
            and acl.applies_to_operation(access_request.operation)
        ]

    def has_matching_allow(self, principal: str, host: str, access_request: AccessRequest) -> bool:
        """Return whether an allow ACL matches, ignoring deny ACLs."""
        roles = self.roles_of(principal)
        return any(
            acl.permission == Permission.ALLOW
            and acl.applies_to_client(principal, host, roles)
            and acl.applies_to_operation(access_request.operation)
            for acl in self.index.acls_for_resource(access_request.resource_type, access_request.name)
        )

    # ---- near misses

    def near_misses(self, principal: str, host: str, access_request: AccessRequest) -> list[tuple[Acl, str]]:
        """Return up to `NEAR_MISSES_MAX` ACLs that might be expected to decide the outcome, each with the
        reason why it does not.
        """
        verdict = self.verdict(principal, host, access_request)
        if verdict.allowed:
            misses = self._denied_elsewhere(principal, host, access_request)
        elif verdict.acl is not None:
            misses = self._overruled(principal, host, access_request)
        else:
            misses = self._differing_in_one_field(principal, host, access_request)
        return [each for each, _ in zip(misses, range(NEAR_MISSES_MAX), strict=False)]

    def _denied_elsewhere(
        self, principal: str, host: str, access_request: AccessRequest
    ) -> Iterator[tuple[Acl, str]]:
        if host != ANY_HOST:
            return
        for acl in self.index.acls_for_resource(access_request.resource_type, access_request.name):
            if (
                acl.permission == Permission.DENY
                and acl.host != ANY_HOST
                and acl.applies_to_client(principal, acl.host, self.roles_of(principal))
                and acl.applies_to_operation(access_request.operation)
            ):
                yield acl, f"denies it from {acl.host}"

    def _overruled(
        self, principal: str, host: str, access_request: AccessRequest
    ) -> Iterator[tuple[Acl, str]]:
        for acl in self.index.acls_for_resource(access_request.resource_type, access_request.name):
            if (
                acl.permission == Permission.ALLOW
                and acl.applies_to_client(principal, host, self.roles_of(principal))
                and acl.applies_to_operation(access_request.operation)
            ):
                yield acl, "allows it, but a deny ACL takes precedence"

    def _differing_in_one_field(
        self, principal: str, host: str, access_request: AccessRequest
    ) -> Iterator[tuple[Acl, str]]:
        """Yield the allow ACLs that match in all fields but one."""
        roles = self.roles_of(principal)
        for acl in self.index.acls:
            fits = (
                acl.principal in {principal, WILDCARD_PRINCIPAL} or acl.principal in roles,
                acl.applies_to_host(host),
                acl.resource_type == access_request.resource_type,
                matches_resource_name(acl, access_request.name),
                acl.applies_to_operation(access_request.operation),
            )
            if acl.permission != Permission.ALLOW or fits.count(False) != 1:
                continue
            reason = _miss(acl, principal, access_request, fits.index(False))
            if reason is not None:
                yield acl, reason

    # ---- allowed principals

    def allowed_principals(self, access_request: AccessRequest) -> list[AllowedPrincipal]:
        """Return all allowed principals, each with the rule that allows it: superusers, then ``User:*``, then
        the rest by name.
        """
        superusers = self.superusers or frozenset()
        allowed_principals = [
            AllowedPrincipal(principal=each, host=ANY_HOST, granted_by="superuser")
            for each in sorted(superusers)
        ]
        acls_for_resource = list(
            self.index.acls_for_resource(access_request.resource_type, access_request.name)
        )
        if access_request.resource_type is Resource.TOPIC and access_request.operation in GRANTED_BY_CLUSTER:
            acls_for_resource += self.index.acls_for_resource(Resource.CLUSTER, CLUSTER_NAME)
        acls_for_resource = [
            acl for acl in acls_for_resource if acl.applies_to_operation(access_request.operation)
        ]
        by_principal: dict[str, list[Acl]] = {}
        for acl in acls_for_resource:
            by_principal.setdefault(acl.principal, []).append(acl)
        named = set(by_principal)
        for role in named & self.roles.keys():
            named |= self.roles[role]
        named -= superusers | {WILDCARD_PRINCIPAL}
        # Roles with known members are listed through those members; other roles are listed themselves.
        named -= {role for role, members in self.roles.items() if members}
        users = {name: self._for_principal(name, by_principal) for name in sorted(named)}
        allowed_principals += self._for_principal(WILDCARD_PRINCIPAL, by_principal).permissions_of(
            WILDCARD_PRINCIPAL, access_request, users
        )
        for principal, access in users.items():
            allowed_principals += access.permissions_of(principal, access_request)
        return allowed_principals

    def _for_principal(self, principal: str, by_principal: Mapping[str, Iterable[Acl]]) -> Access:
        """Return an `Access` with only the ACLs that affect one principal, to avoid scanning all ACLs for
        each of thousands.
        """
        index = AclIndex()
        for name in (principal, WILDCARD_PRINCIPAL, *self.roles_of(principal)):
            for acl in by_principal.get(name, ()):
                index.add(acl)
        return Access(index=index, roles=self.roles)

    def permissions_of(
        self, principal: str, access_request: AccessRequest, others: Mapping[str, Access] = _NO_OTHERS
    ) -> Iterator[AllowedPrincipal]:
        """Yield a principal's permissions: one entry for all hosts, or one per allowed host.

        others: for ``User:*``, the users to check for exceptions.
        """
        hosts = sorted({acl.host for acl in self.index.acls} - {ANY_HOST})
        refused: list[str] = []
        if self.verdict(principal, ANY_HOST, access_request).allowed:
            refused = [host for host in hosts if not self.verdict(principal, host, access_request).allowed]
            hosts = [ANY_HOST]
        for host in hosts:
            verdict = self.verdict(principal, host, access_request)
            if not verdict.allowed or verdict.acl is None:
                continue
            denied = [
                name
                for name, access in others.items()
                if not access.verdict(name, host, access_request).allowed
            ]
            acl, exceptions = verdict.acl, (*refused, *denied)
            if acl.principal == WILDCARD_PRINCIPAL != principal and not exceptions:
                continue  # already covered by the entry for User:*
            is_own = acl.principal in {principal, WILDCARD_PRINCIPAL}
            through = "ACL" if is_own else f"role {acl.principal.partition(':')[2]}"
            yield AllowedPrincipal(
                principal=principal, host=host, granted_by=through, acl=acl, exceptions=exceptions
            )


def _miss(acl: Acl, principal: str, access_request: AccessRequest, at: int) -> str | None:
    """Describe the field at index `at` (principal, host, type, name, operation) that does not match. None if
    it is not close.
    """
    if at == 0:
        return _principal_miss(acl, principal)
    if at == 1:
        return f"allows it from {acl.host} only"
    if at == 2:
        return _type_miss(acl)
    if at == 3:
        return _name_miss(acl, access_request)
    return f"allows {operation_text(acl.operation)}, not {operation_text(access_request.operation)}"


def _principal_miss(acl: Acl, principal: str) -> str | None:
    if acl.principal.casefold() == principal.casefold():
        return f"applies to {acl.principal}: names are case-sensitive"
    if acl.principal.partition(":")[2] == principal.partition(":")[2] or _is_similar(
        acl.principal, principal
    ):
        return f"applies to {acl.principal}"
    return None


def _type_miss(acl: Acl) -> str:
    return f"applies to the {type_text(acl.resource_type)} of that name"


def _name_miss(acl: Acl, access_request: AccessRequest) -> str | None:
    """Explain why the ACL's pattern does not match the name, or return None if it is not close."""
    pattern, name = acl.resource_name, access_request.name
    if acl.pattern == Pattern.PREFIXED:
        if pattern == ALL_NAMES:
            return "matches names that start with an asterisk; * is a wildcard only in a literal pattern"
    elif pattern.endswith("*") and name.startswith(pattern[:-1]):
        return "is literal: the asterisk is part of the name; to match a prefix, remove it and use a prefixed pattern"
    elif name.startswith(pattern):
        return "is literal: matches the exact name, not a prefix"
    if name.casefold().startswith(pattern.casefold()):
        return "names are case-sensitive"
    return f"applies to {pattern}" if _is_similar(pattern, name) else None


def _is_similar(name_a: str, name_b: str) -> bool:
    return SequenceMatcher(None, name_a, name_b).ratio() >= TYPO_SIMILARITY


def operation_text(operation: int) -> str:
    """Return an operation's name as the flags write it."""
    return Operation(operation).name.lower() if operation in list(Operation) else f"operation {operation}"


def type_text(resource_type: int) -> str:
    """Return a resource type's name as the flags write it."""
    known = resource_type in list(Resource)
    return Resource(resource_type).name.lower().replace("_", "-") if known else f"resource {resource_type}"


def resource_text(resource_type: int, name: str) -> str:
    """Return a resource's type and name. The cluster has no name."""
    kind = type_text(resource_type)
    return kind if resource_type == Resource.CLUSTER else f"{kind} {name}"
