"""The table of roles and their members. A role's permissions are ACLs (`acls`)."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from msgspec import Struct

from engine.controller.tables.records import Record, RecordKind
from engine.security.roles import role_principal

MEMBERS_PER_RECORD = 1_000
"""Maximum members of a role in one snapshot record."""
EMPTY: frozenset[str] = frozenset()


class RoleChanged(Struct, frozen=True, kw_only=True):
    """Members were added to or removed from a role, which is created if it does not exist."""

    role: str
    added: tuple[str, ...] = ()
    """Principals, such as ``User:alice``."""
    removed: tuple[str, ...] = ()


class RoleRemoved(Struct, frozen=True, kw_only=True):
    """A role was deleted."""

    role: str


KINDS = (
    RecordKind(name="role_changed", version=1, type=RoleChanged),
    RecordKind(name="role_removed", version=1, type=RoleRemoved),
)


@dataclass(slots=True)
class Roles:
    """Roles and their members, indexed in both directions. Modified only by `replay`."""

    members: dict[str, frozenset[str]] = field(default_factory=dict)
    """Role → member principals."""
    _roles_by_principal: dict[str, frozenset[str]] = field(default_factory=dict)
    """Principal → its roles, as ACL principals."""

    def of(self, principal: str) -> frozenset[str]:
        """Return the principal's roles, as ACL principals."""
        return self._roles_by_principal.get(principal, EMPTY)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case RoleChanged():
                before = self.members.get(record.role, EMPTY)
                self._set(record.role, (before | {*record.added}) - {*record.removed})
            case RoleRemoved():
                self._set(record.role, EMPTY)
                self.members.pop(record.role, None)
            case _:
                return False
        return True

    def _set(self, role: str, members: frozenset[str]) -> None:
        name = role_principal(role)
        before = self.members.get(role, EMPTY)
        for principal in members - before:
            self._roles_by_principal[principal] = self.of(principal) | {name}
        for principal in before - members:
            left = self.of(principal) - {name}
            if left:
                self._roles_by_principal[principal] = left
            else:
                del self._roles_by_principal[principal]
        self.members[role] = members

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        for role, members in self.members.items():
            names = sorted(members)
            for start in range(0, max(len(names), 1), MEMBERS_PER_RECORD):
                yield RoleChanged(role=role, added=tuple(names[start : start + MEMBERS_PER_RECORD]))
