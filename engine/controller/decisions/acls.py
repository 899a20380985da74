"""Decisions for CreateAcls and DeleteAcls."""

from engine.controller.decisions.commands import AclOutcome, CreateAcls, DeleteAcls
from engine.controller.decisions.decision import Decision
from engine.controller.tables.acls import AclAdded, AclRemoved
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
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
from engine.wire.error_codes import ErrorCode

ACLS_MAX = 50_000
COMPARISONS_MAX = 500_000
"""Maximum ACL-to-filter comparisons per request: about 0.2 s of work."""
NAME_CHARS_MAX = 1_000
"""Maximum length of a resource name or principal."""
_RESOURCES, _PATTERNS, _PERMISSIONS, _OPERATIONS = map(frozenset, (Resource, Pattern, Permission, Operation))


def decide_create(state: ClusterState, command: CreateAcls) -> Decision:
    """Validate and create each ACL independently. Creating an existing ACL succeeds."""
    known = state.acls.index.acls
    new_acls: dict[Acl, None] = {}
    outcomes = []
    for acl in command.acls:
        reason = acl_error(acl)
        if reason is None and acl not in known and acl not in new_acls:
            if len(known) + len(new_acls) >= ACLS_MAX:
                reason = f"the limit of {ACLS_MAX} ACLs has been reached"
            else:
                new_acls[acl] = None
        error = ErrorCode.NONE if reason is None else ErrorCode.INVALID_REQUEST
        outcomes.append(AclOutcome(error=error, message=reason))
    return Decision(records=[AclAdded(acl=acl) for acl in new_acls], acls=outcomes)


def decide_delete(state: ClusterState, command: DeleteAcls) -> Decision:
    """Delete the ACLs that match each filter. An ACL that matches several is deleted once."""
    index = state.acls.index
    unnamed_filters = sum(acl_filter.resource_name is None for acl_filter in command.filters)
    if unnamed_filters > 1 and unnamed_filters * len(index.acls) > COMPARISONS_MAX:
        reason = f"{unnamed_filters} filters without a resource name for {len(index.acls)} ACLs; send fewer at once"
        refused = AclOutcome(error=ErrorCode.INVALID_REQUEST, message=reason)
        return Decision(records=[], acls=[refused] * len(command.filters))
    deleted: dict[Acl, None] = {}
    outcomes = []
    for acl_filter in command.filters:
        matching = tuple(index.matching(acl_filter))
        deleted.update(dict.fromkeys(matching))
        outcomes.append(AclOutcome(acls=matching))
    records: list[Record] = [AclRemoved(acl=acl) for acl in deleted]
    return Decision(records=records, acls=outcomes)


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
