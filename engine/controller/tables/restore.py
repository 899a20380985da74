"""The plan of the latest restore from object storage, with the result of each item (ADR 49).

A plan may need several appends, so its items are staged first and `RestoreBegun` activates them. It is
executed by `engine.tiered.recovery.restore`.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from uuid import UUID

from msgspec import Struct

from engine.controller.tables.records import Json, Record, RecordKind, integer, items, string
from engine.model.ids import NO_TOPIC_ID

USER, ROLE, ACL, QUOTA, GROUP_CONFIG, PROPERTY = "user", "role", "acl", "quota", "group_config", "property"
TOPIC, TRANSFORM, GROUP, SHARE_GROUP = "topic", "transform", "group", "share_group"
"""Kinds of items."""
PENDING, RESTORED, FAILED = "pending", "restored", "failed"
KEPT = "kept"
"""This cluster's own version was kept, such as its administrator's password."""
SKIPPED = "skipped"
"""The item no longer existed in the lost cluster."""
CONFLICT = "conflict"
"""This cluster has a different resource with the same name. A plan with a conflict is never stored."""
RECORD_BYTES = 128 * 1024
"""Items are split into records of about this size."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreItem:
    """One resource to restore, and its result."""

    kind: str
    name: str
    state: str = PENDING
    detail: str = ""
    """A description for operators; never contains a secret."""
    as_of_ms: int = 0
    """When the restored data was uploaded to the bucket; 0 if unknown."""
    topic_id: UUID = NO_TOPIC_ID
    """For a topic, its id in this cluster. Chosen in advance, so that every step is idempotent."""
    spec: str = field(default="", repr=False)
    """The data needed to restore the item (`engine.tiered.recovery.restore.specs`); dropped once it has a result."""

    @property
    def key(self) -> tuple[str, str]:
        """The item's unique key within a plan."""
        return self.kind, self.name

    def ended(self, state: str, detail: str | None = None) -> RestoreItem:
        """Return a copy with this result. Without `detail`, the planned detail is kept."""
        return replace(self, state=state, detail=self.detail if detail is None else detail, spec="")

    def to_json(self) -> list[Json]:
        return [self.kind, self.name, self.state, self.detail, self.as_of_ms, self.topic_id.hex, self.spec]

    @classmethod
    def from_json(cls, body: object) -> RestoreItem:
        kind, name, state, detail, as_of_ms, topic_id, spec = items(body)
        return cls(
            kind=string(kind),
            name=string(name),
            state=string(state),
            detail=string(detail),
            as_of_ms=integer(as_of_ms),
            topic_id=UUID(hex=string(topic_id)),
            spec=string(spec),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreItemsSet:
    """Results of the current plan if it has this id; otherwise staged items of the next plan."""

    restore_id: UUID
    items: tuple[RestoreItem, ...]

    def to_json(self) -> dict[str, Json]:
        return {"id": self.restore_id.hex, "items": [item.to_json() for item in self.items]}

    @classmethod
    def from_json(cls, body: dict[str, object]) -> RestoreItemsSet:
        return cls(
            restore_id=UUID(hex=string(body["id"])),
            items=tuple(map(RestoreItem.from_json, items(body["items"]))),
        )


class RestoreBegun(Struct, frozen=True, kw_only=True, rename={"restore_id": "id", "copied_ms": "copied"}):
    """The items staged under this id replace the previous plan."""

    restore_id: UUID
    source: UUID
    """The uuid of the lost cluster."""
    copied_ms: int
    """When the lost cluster's metadata backup was uploaded."""


KINDS = (
    RecordKind(name="restore_items", version=1, type=RestoreItemsSet),
    RecordKind(name="restore_begun", version=1, type=RestoreBegun),
)


def item_records(restore_id: UUID, plan_items: Iterable[RestoreItem]) -> Iterator[Record]:
    """Split the items into records of bounded size."""
    chunk: list[RestoreItem] = []
    size = 0
    for item in plan_items:
        chunk.append(item)
        size += 100 + len(item.name) + len(item.detail) + len(item.spec)
        if size >= RECORD_BYTES:
            yield RestoreItemsSet(restore_id=restore_id, items=tuple(chunk))
            chunk, size = [], 0
    if chunk:
        yield RestoreItemsSet(restore_id=restore_id, items=tuple(chunk))


@dataclass(slots=True)
class Restore:
    """The current restore plan, and the staged items of the next. Modified only by `replay`."""

    plan: RestoreBegun | None = None
    items: dict[tuple[str, str], RestoreItem] = field(default_factory=dict)
    """By `RestoreItem.key`, in the order of the plan."""
    pending: int = 0
    """The number of items without a result."""
    staged_id: UUID | None = None
    staged: dict[tuple[str, str], RestoreItem] = field(default_factory=dict)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case RestoreItemsSet() if self.plan is not None and record.restore_id == self.plan.restore_id:
                for item in record.items:
                    self.pending += (item.state == PENDING) - (self.items[item.key].state == PENDING)
                    self.items[item.key] = item
            case RestoreItemsSet():
                if record.restore_id != self.staged_id:
                    self.staged_id, self.staged = record.restore_id, {}
                self.staged.update((item.key, item) for item in record.items)
            case RestoreBegun():
                self.plan = record
                self.items = self.staged if record.restore_id == self.staged_id else {}
                self.pending = sum(item.state == PENDING for item in self.items.values())
                self.staged_id, self.staged = None, {}
            case _:
                return False
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        if self.plan is not None:
            yield from item_records(self.plan.restore_id, self.items.values())
            yield self.plan
        if self.staged_id is not None:
            yield from item_records(self.staged_id, self.staged.values())

    def waiting(self, *kinds: str) -> list[RestoreItem]:
        """Return the pending items of these kinds."""
        return [item for item in self.items.values() if item.state == PENDING and item.kind in kinds]

    def is_restoring(self, name: str) -> bool:
        """Whether the topic's item is pending. If it were deleted now, it would be created again under the same id."""
        item = self.items.get((TOPIC, name))
        return item is not None and item.state == PENDING

    def reserves(self, name: str, topic_id: UUID) -> bool:
        """Whether the topic name is reserved for a pending item other than the topic with this id."""
        return self.is_restoring(name) and self.items[TOPIC, name].topic_id != topic_id
