"""Decisions for CreateAcls and DeleteAcls."""

from engine.controller.decisions.commands import AclOutcome, CreateAcls, DeleteAcls
from engine.controller.decisions.decision import Decision
from engine.controller.tables.acls import AclAdded, AclRemoved
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.security.acl_validity import acl_error
from engine.security.acls import Acl
from engine.wire.error_codes import ErrorCode

ACLS_MAX = 50_000
COMPARISONS_MAX = 500_000
"""Maximum ACL-to-filter comparisons per request: about 0.2 s of work."""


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
