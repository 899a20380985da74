"""Validates a new ACL."""

from engine.security.acls import (
    CLUSTER_NAME,
    REGISTRY_RESOURCES,
    Acl,
    Operation,
    Pattern,
    Permission,
    Resource,
    normalize_acl_host,
)
from engine.security.roles import principal_error

NAME_CHARS_MAX = 1_000
"""Maximum length of a resource name or principal."""
_RESOURCES, _PATTERNS, _PERMISSIONS, _OPERATIONS = map(frozenset, (Resource, Pattern, Permission, Operation))


def acl_error(acl: Acl) -> str | None:
    """Return why the ACL is invalid, or None."""
    if acl.resource_type not in _RESOURCES and acl.resource_type not in REGISTRY_RESOURCES:
        return "the resource type must be topic, group, transactional id or cluster"
    if acl.pattern not in _PATTERNS or acl.permission not in _PERMISSIONS:
        return "the pattern type must be literal or prefixed, and the permission allow or deny"
    if acl.operation not in _OPERATIONS:
        return "the ACL's operation is not known"
    if acl.resource_type == Resource.CLUSTER and acl.resource_name != CLUSTER_NAME:
        return f"the cluster is called {CLUSTER_NAME} in ACLs"
    if not acl.resource_name or max(len(acl.resource_name), len(acl.principal)) > NAME_CHARS_MAX:
        return f"names in ACLs have from 1 to {NAME_CHARS_MAX} characters"
    if (reason := principal_error(acl.principal)) is not None:
        return reason
    try:
        is_plain = normalize_acl_host(acl.host) == acl.host
    except ValueError:
        is_plain = False
    return None if is_plain else "an ACL's host is an IP address, a range such as 10.0.0.0/8, or * for all"
