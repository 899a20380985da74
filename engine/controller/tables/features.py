"""The features table: the cluster's uuid, its active version and feature levels."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from uuid import UUID

from msgspec import Struct

from engine.controller.tables.records import Json, Record, RecordKind, string
from engine.controller.tables.versions import BASELINE


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterFounded:
    """The first record of every cluster."""

    cluster_uuid: UUID

    def to_json(self) -> dict[str, Json]:
        return {"uuid": str(self.cluster_uuid)}

    @classmethod
    def from_json(cls, body: dict[str, object]) -> ClusterFounded:
        return cls(cluster_uuid=UUID(string(body["uuid"])))


class ClusterVersionSet(Struct, frozen=True, kw_only=True):
    """A cluster version was activated: records that need it may now be written."""

    version: int
    original: int
    """The version with which the cluster was created."""


class FeatureLevelSet(Struct, frozen=True, kw_only=True):
    """A feature's level was set; 0 turns the feature off."""

    name: str
    level: int


KINDS = (
    RecordKind(name="cluster_founded", version=1, type=ClusterFounded),
    RecordKind(name="cluster_version", version=1, type=ClusterVersionSet),
    RecordKind(name="feature_level", version=1, type=FeatureLevelSet),
)


@dataclass(slots=True)
class Features:
    """The cluster's uuid, active version and feature levels. Modified only by `replay`."""

    cluster_uuid: UUID | None = None
    """None until the cluster is created, and constant afterwards."""
    version: int = BASELINE
    """The active cluster version."""
    original_version: int = BASELINE
    """The version with which the cluster was created."""
    levels: dict[str, int] = field(default_factory=dict)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case ClusterFounded():
                self.cluster_uuid = record.cluster_uuid
            case ClusterVersionSet():
                self.version, self.original_version = record.version, record.original
            case FeatureLevelSet():
                self.levels[record.name] = record.level
                if not record.level:
                    del self.levels[record.name]
            case _:
                return False
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        if self.cluster_uuid is not None:
            yield ClusterFounded(cluster_uuid=self.cluster_uuid)
        if self.version != BASELINE:
            yield ClusterVersionSet(version=self.version, original=self.original_version)
        for name, level in self.levels.items():
            yield FeatureLevelSet(name=name, level=level)
