"""The ACL table and its records."""

from collections.abc import Iterator
from dataclasses import asdict, dataclass, field

from msgspec import convert

from engine.controller.tables.records import Json, Record, RecordKind
from engine.security.acls import Acl, AclIndex


@dataclass(frozen=True, slots=True, kw_only=True)
class AclAdded:
    """An ACL was created."""

    acl: Acl

    def to_json(self) -> dict[str, Json]:
        return asdict(self.acl)

    @classmethod
    def from_json(cls, body: dict[str, object]) -> AclAdded:
        return cls(acl=convert(body, Acl))


@dataclass(frozen=True, slots=True, kw_only=True)
class AclRemoved:
    """An ACL was deleted."""

    acl: Acl

    def to_json(self) -> dict[str, Json]:
        return asdict(self.acl)

    @classmethod
    def from_json(cls, body: dict[str, object]) -> AclRemoved:
        return cls(acl=convert(body, Acl))


KINDS = (
    RecordKind(name="acl_added", version=1, type=AclAdded),
    RecordKind(name="acl_removed", version=1, type=AclRemoved),
)


@dataclass(slots=True)
class Acls:
    """All ACLs of the cluster. Modified only by `replay`."""

    index: AclIndex = field(default_factory=AclIndex)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case AclAdded():
                self.index.add(record.acl)
            case AclRemoved():
                self.index.remove(record.acl)
            case _:
                return False
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        for acl in self.index.acls:
            yield AclAdded(acl=acl)
