"""Decisions for CreateRole, DeleteRole and ChangeRole."""

from engine.controller.decisions.commands import ChangeRole, CreateRole, DeleteRole, RoleOutcome
from engine.controller.decisions.decision import Decision
from engine.controller.tables.acls import AclRemoved
from engine.controller.tables.records import Record
from engine.controller.tables.roles import EMPTY, RoleChanged, RoleRemoved
from engine.controller.tables.state import ClusterState
from engine.security.acl_validity import NAME_CHARS_MAX
from engine.security.roles import role_principal
from engine.security.user_names import user_name_error
from engine.wire.error_codes import ErrorCode

ROLES_MAX = 1_000
MEMBERS_MAX = 10_000


def decide_create_role(state: ClusterState, command: CreateRole) -> Decision:
    """Create a role without members."""
    if command.role in state.roles.members:
        return _refused(ErrorCode.DUPLICATE_RESOURCE, f"role {command.role} already exists")
    rejection = _reject_new_role(state, command.role)
    if rejection is not None:
        return rejection
    return Decision(records=[RoleChanged(role=command.role)], role=RoleOutcome(created=True))


def decide_delete_role(state: ClusterState, command: DeleteRole) -> Decision:
    """Delete a role and, if requested, its ACLs. Remaining ACLs would apply to a new role of the same name."""
    if command.role not in state.roles.members:
        return _unknown(command.role)
    records: list[Record] = [RoleRemoved(role=command.role)]
    if command.delete_acls:
        name = role_principal(command.role)
        records += [AclRemoved(acl=acl) for acl in state.acls.index.acls if acl.principal == name]
    return Decision(records=records, role=RoleOutcome())


def decide_change_role(state: ClusterState, command: ChangeRole) -> Decision:
    """Add and remove members. Adding an existing member or removing a non-member has no effect."""
    before = state.roles.members.get(command.role)
    if before is None:
        rejection = _reject_new_role(state, command.role) if command.create else _unknown(command.role)
        if rejection is not None:
            return rejection
    members = before or EMPTY
    both = {*command.add} & {*command.remove}
    if both:
        return _refused(ErrorCode.INVALID_REQUEST, f"{min(both)} is both to be added and to be removed")
    for principal in command.add:
        kind, _, name = principal.partition(":")
        # Certificate and token users may have names that are invalid for SCRAM users.
        if kind != "User" or not 0 < len(name) <= NAME_CHARS_MAX or not name.isprintable():
            return _refused(
                ErrorCode.INVALID_REQUEST, f"{principal[:300]!r} cannot have a role: only users can"
            )
    added = tuple(name for name in dict.fromkeys(command.add) if name not in members)
    removed = tuple(name for name in dict.fromkeys(command.remove) if name in members)
    if len(members) + len(added) - len(removed) > MEMBERS_MAX:
        return _refused(ErrorCode.INVALID_REQUEST, f"a role has {MEMBERS_MAX} members at most")
    records: list[Record] = []
    if before is None or added or removed:
        records = [RoleChanged(role=command.role, added=added, removed=removed)]
    return Decision(records=records, role=RoleOutcome(created=before is None, added=added, removed=removed))


def _reject_new_role(state: ClusterState, role: str) -> Decision | None:
    reason = user_name_error(role, "role")
    if reason is None and len(state.roles.members) >= ROLES_MAX:
        reason = f"the limit of {ROLES_MAX} roles has been reached"
    return None if reason is None else _refused(ErrorCode.INVALID_REQUEST, reason)


def _unknown(role: str) -> Decision:
    return _refused(ErrorCode.RESOURCE_NOT_FOUND, f"role {role[:300]} does not exist")


def _refused(error: ErrorCode, message: str) -> Decision:
    return Decision(records=[], role=RoleOutcome(error=error, message=message))
