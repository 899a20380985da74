"""The table of mounts and unmounts, which move topics between the cluster and object storage.

A topic that is being unmounted rejects writes until it is fully uploaded. It is then deleted from the
cluster, and its objects remain. See `engine.tiered.recovery.mounts`.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from uuid import UUID

from engine.controller.tables.records import Json, Record, RecordKind, boolean, integer, items, string
from engine.controller.tables.topics import ArchiveOrigin

EXECUTING, CUT_OVER, FINISHED, CANCELING, CANCELLED = (
    "executing",
    "cut_over",
    "finished",
    "canceling",
    "cancelled",
)
"""The states of a mount or unmount.

    state       unmount                                      mount
    executing   writes are rejected, records are uploaded    the topic is read from the bucket
    cut_over    the topic is deleted from this cluster       the topic exists in this cluster
    finished    other clusters may mount it                  the bucket no longer offers it
"""
ENDED = frozenset({FINISHED, CANCELLED})
ENDED_MAX = 100
"""Finished and cancelled mounts that are kept for display."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MountedTopic:
    """One topic of a mount."""

    name: str
    """The topic's name in this cluster."""
    topic_id: UUID
    """The topic's id in this cluster."""
    origin: ArchiveOrigin
    """The topic under whose name the objects are stored."""

    def to_json(self) -> dict[str, Json]:
        return {"name": self.name, "id": self.topic_id.hex, "origin": self.origin.to_json()}

    @classmethod
    def from_json(cls, body: object) -> MountedTopic:
        if not isinstance(body, dict):
            raise TypeError("a topic is an object")
        return cls(
            name=string(body["name"]),
            topic_id=UUID(hex=string(body["id"])),
            origin=ArchiveOrigin.from_json(body["origin"]),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class MountChanged:
    """A mount or unmount started, or changed its state."""

    mount_id: int
    leaves: bool
    """True for an unmount, False for a mount."""
    state: str
    topics: tuple[MountedTopic, ...]
    error: str = ""
    """Why the operation was abandoned."""

    def to_json(self) -> dict[str, Json]:
        return {
            "id": self.mount_id,
            "leaves": self.leaves,
            "state": self.state,
            "topics": [topic.to_json() for topic in self.topics],
            "error": self.error,
        }

    @classmethod
    def from_json(cls, body: dict[str, object]) -> MountChanged:
        return cls(
            mount_id=integer(body["id"]),
            leaves=boolean(body["leaves"]),
            state=string(body["state"]),
            topics=tuple(map(MountedTopic.from_json, items(body["topics"]))),
            error=string(body["error"]),
        )


KINDS = (RecordKind(name="mount_changed", version=1, type=MountChanged),)


@dataclass(slots=True)
class Mounts:
    """The current and recent mounts and unmounts. Modified only by `replay`."""

    by_id: dict[int, MountChanged] = field(default_factory=dict)
    """In starting order."""

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        if not isinstance(record, MountChanged):
            return False
        self.by_id[record.mount_id] = record
        ended = [mount.mount_id for mount in self.by_id.values() if mount.state in ENDED]
        for mount_id in ended[:-ENDED_MAX]:
            del self.by_id[mount_id]
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        yield from self.by_id.values()

    def in_progress(self) -> Iterator[MountChanged]:
        """Yield the mounts and unmounts that are still in progress."""
        return (mount for mount in self.by_id.values() if mount.state not in ENDED)

    def was_unmounted(self, topic_id: UUID) -> bool:
        """Return whether a topic that was just removed is part of an unmount."""
        return any(
            mount.leaves
            and mount.state in (EXECUTING, CUT_OVER, FINISHED)  # the removal may be replayed first
            and any(topic.topic_id == topic_id for topic in mount.topics)
            for mount in self.by_id.values()
        )

    def is_leaving(self, topic_id: UUID) -> bool:
        """Return whether the topic is being unmounted, and therefore rejects writes."""
        return any(
            mount.leaves
            and mount.state == EXECUTING
            and any(topic.topic_id == topic_id for topic in mount.topics)
            for mount in self.by_id.values()
        )
