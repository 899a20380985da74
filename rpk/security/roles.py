"""Helpers shared by the `rpk security role` commands."""

from typing import TYPE_CHECKING

from rpk.client import admin
from rpk.out.errors import UsageError
from rpk.out.tables import Column, Table, Text
from rpk.security.acl_selection import principals_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.admin_api.responses import RoleMember
    from rpk.config.run import Run

MEMBER_COLUMNS = (Column("NAME", "name"), Column("PRINCIPAL-TYPE", "principal_type"))


def members_of(principals: Sequence[str]) -> list[RoleMember]:
    """Convert comma-separated users (`User:alice` or `alice`) to Admin API role members. Raises UsageError."""
    role_members: list[RoleMember] = []
    for principal in principals_of(principals):
        kind, _, name = principal.partition(":")
        if kind != "User" or not name:
            raise UsageError(
                f"{principal} cannot have a role",
                hint="only users can be role members: use User:NAME or NAME",
            )
        role_members.append({"name": name, "principal_type": kind})
    if not role_members:
        raise UsageError("which users?", hint="--principal NAME")
    return role_members


def change_members(run: Run, role: str, principals: Sequence[str], *, assign: bool) -> None:
    """Add users to a role or remove them from it, and print the result."""
    members = members_of(principals)
    with admin.connect(run) as client:
        (client.security.assign_role if assign else client.security.unassign_role)(role, members)
    change = f'assigned role "{role}" to' if assign else f'unassigned role "{role}" from'
    if run.options.dry_run:
        run.out.done(f"{change[0].upper()}{change[1:]} {len(members)} users.", role=role, principals=members)
    else:
        run.out.emit(members, Text(f"Successfully {change}:"), Table(MEMBER_COLUMNS, members))
