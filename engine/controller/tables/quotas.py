"""The client quota table and its records."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from msgspec import Struct

from engine.controller.tables.records import Record, RecordKind
from engine.model.client_quotas import Entity, QuotaIndex


class QuotaSet(Struct, frozen=True, kw_only=True):
    """One limit of a quota entity was set."""

    entity: Entity
    limit: str
    value: float


class QuotaRemoved(Struct, frozen=True, kw_only=True):
    """One limit of a quota entity was removed."""

    entity: Entity
    limit: str


KINDS = (
    RecordKind(name="quota_set", version=1, type=QuotaSet),
    RecordKind(name="quota_removed", version=1, type=QuotaRemoved),
)


@dataclass(slots=True)
class Quotas:
    """All client quotas. Modified only by `replay`."""

    index: QuotaIndex = field(default_factory=QuotaIndex)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case QuotaSet():
                self.index.set(record.entity, record.limit, record.value)
            case QuotaRemoved():
                self.index.remove(record.entity, record.limit)
            case _:
                return False
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        for entity, limits in self.index.limits.items():
            for limit, value in limits.items():
                yield QuotaSet(entity=entity, limit=limit, value=value)
