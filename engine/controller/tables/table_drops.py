"""The pending drops of deleted topics' Iceberg tables. `engine.lakehouse.table_drops` carries them out."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from uuid import UUID

from msgspec import Struct

from engine.controller.tables.records import Record, RecordKind
from engine.controller.tables.topics import ArchiveOrigin
from engine.controller.tables.versions import FEATURES, TABLE_DROPS


class TableDropBegun(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """A topic was deleted, and its table and dead-letter table are to be dropped."""

    topic_id: UUID
    name: str
    origin: ArchiveOrigin | None = None
    """Set if the topic came from object storage, where its mounts are recorded."""


class TableDropFinished(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """A deleted topic's tables are gone, or were kept because they have another topic's rows."""

    topic_id: UUID


def _needs(_record: Record) -> int:
    return FEATURES[TABLE_DROPS]


KINDS = (
    RecordKind(name="table_drop_begun", version=1, type=TableDropBegun, needs=_needs),
    RecordKind(name="table_drop_finished", version=1, type=TableDropFinished, needs=_needs),
)


@dataclass(slots=True)
class TableDrops:
    """Pending drops by topic id. Modified only by `replay`."""

    by_id: dict[UUID, TableDropBegun] = field(default_factory=dict)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case TableDropBegun():
                self.by_id[record.topic_id] = record
            case TableDropFinished():
                self.by_id.pop(record.topic_id, None)
            case _:
                return False
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        yield from self.by_id.values()
