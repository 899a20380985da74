"""Work that a deleted topic leaves outside the cluster: the purge of its objects, and the drop of its Iceberg tables.

Each stays pending until the controller leader has carried it out.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from uuid import UUID

from msgspec import Struct

from engine.controller.tables.records import Json, Record, RecordKind, integer, string
from engine.controller.tables.topics import ArchiveOrigin


@dataclass(frozen=True, slots=True, kw_only=True)
class PurgeBegun:
    """A topic was deleted, and its data in object storage is to be purged."""

    topic_id: UUID
    name: str
    partitions: int
    origin: ArchiveOrigin | None = None
    """If set, the objects belong to this other topic and are returned to it. Earlier releases look for
    nonexistent objects instead.
    """

    def to_json(self) -> dict[str, Json]:
        body: dict[str, Json] = {
            "id": self.topic_id.hex,
            "name": self.name,
            "partitions": self.partitions,
        }
        if self.origin is not None:
            body["origin"] = self.origin.to_json()
        return body

    @classmethod
    def from_json(cls, body: dict[str, object]) -> PurgeBegun:
        return cls(
            topic_id=UUID(hex=string(body["id"])),
            name=string(body["name"]),
            partitions=integer(body["partitions"]),
            origin=ArchiveOrigin.from_json(body["origin"]) if "origin" in body else None,
        )


class PurgeFinished(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """The purge of a deleted topic is complete."""

    topic_id: UUID


class TableDropBegun(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """A topic was deleted, and its table and dead-letter table are to be dropped."""

    topic_id: UUID
    name: str
    origin: ArchiveOrigin | None = None
    """Set if the topic came from object storage, where its mounts are recorded."""


class TableDropFinished(Struct, frozen=True, kw_only=True, rename={"topic_id": "id"}):
    """A deleted topic's tables are gone, or were kept because they have another topic's rows."""

    topic_id: UUID


KINDS = (
    RecordKind(name="purge_begun", version=1, type=PurgeBegun),
    RecordKind(name="purge_finished", version=1, type=PurgeFinished),
    RecordKind(name="table_drop_begun", version=1, type=TableDropBegun),
    RecordKind(name="table_drop_finished", version=1, type=TableDropFinished),
)


@dataclass(slots=True)
class Pending[Begun: (PurgeBegun, TableDropBegun)]:
    """The pending work of one kind, by topic id. Modified only by `replay`."""

    begun: type[Begun]
    finished: type[PurgeFinished | TableDropFinished]
    by_id: dict[UUID, Begun] = field(default_factory=dict)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        if isinstance(record, self.begun):
            self.by_id[record.topic_id] = record
        elif isinstance(record, self.finished):
            self.by_id.pop(record.topic_id, None)
        else:
            return False
        return True

    def finish(self, topic_id: UUID) -> list[Record]:
        """Return the record that ends a topic's work, or none if it has already ended."""
        return [self.finished(topic_id=topic_id)] if topic_id in self.by_id else []

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        yield from self.by_id.values()


def purges() -> Pending[PurgeBegun]:
    """Return an empty table of purges."""
    return Pending(PurgeBegun, PurgeFinished)


def table_drops() -> Pending[TableDropBegun]:
    """Return an empty table of drops."""
    return Pending(TableDropBegun, TableDropFinished)
