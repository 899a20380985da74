"""The state that consumer and streams groups have in common, and the draft that holds uncommitted changes to it."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any, Protocol, Self, TypeAlias

from engine.coordinator.groups.modern.member import STATIC_LEAVING_EPOCH, CurrentAssignment, MemberState
from engine.coordinator.groups.modern.records import (
    NEVER,
    CurrentKey,
    GroupEpoch,
    GroupEpochKey,
    MemberKey,
    TargetEpochKey,
    TargetKey,
)
from engine.coordinator.shard import Record


class _Member(Protocol):
    @property
    def instance_id(self) -> str | None: ...


CommonKey: TypeAlias = GroupEpochKey | MemberKey | TargetEpochKey | TargetKey | CurrentKey

_UNASSIGNED: CurrentAssignment[Any] = CurrentAssignment()


class ModernGroup[MemberT: _Member, Item]:
    """A group's epochs and members, with their target and current assignments of partitions or tasks.

    Records are applied without validation, because replaying a compacted log passes through inconsistent
    states. Attributes, including those of subclasses, are immutable values or dicts of them; `copy` relies on
    this.
    """

    def __init__(self, group_id: str) -> None:
        self.group_id = group_id
        self.epoch = 0
        """The group epoch; 0 if the group is not stored."""
        self.topics_hash = 0
        self.emptied_ms = NEVER
        """The time at which the last member left, or `NEVER`."""
        self.target_epoch = 0
        self.members: dict[str, MemberT] = {}
        self.static_members: dict[str, str] = {}
        """Member ids by instance id."""
        self.targets: dict[str, frozenset[Item]] = {}
        self.current: dict[str, CurrentAssignment[Item]] = {}

    def copy(self) -> Self:
        other = object.__new__(type(self))
        for name, value in vars(self).items():
            setattr(other, name, value.copy() if isinstance(value, dict) else value)
        return other

    def apply(self, key: Any, value: Any) -> None:  # noqa: ANN401 — each group type has its own
        """Apply one record. None is a tombstone. Subclasses apply the records of members."""
        match key:
            case GroupEpochKey():
                value = value or GroupEpoch(epoch=0)
                self.epoch, self.topics_hash = value.epoch, value.topics_hash
                self.emptied_ms = value.emptied_ms
            case TargetEpochKey():
                self.target_epoch = value or 0
            case TargetKey():
                put_or_delete(self.targets, key.member_id, value)

    def _set_member(self, member_id: str, member: MemberT | None) -> None:
        before = self.members.get(member_id)
        if before is not None and self.static_members.get(before.instance_id or "") == member_id:
            del self.static_members[before.instance_id or ""]
        put_or_delete(self.members, member_id, member)
        if member is not None and member.instance_id is not None:
            self.static_members[member.instance_id] = member_id

    @property
    def is_deleted(self) -> bool:
        """Whether all records of the group have been deleted."""
        return not (self.epoch or self.target_epoch or self.members or self.targets or self.current)

    @property
    def is_reconciled(self) -> bool:
        """Whether every member has reached its target assignment."""
        return all(
            current.state is MemberState.STABLE and current.epoch == self.target_epoch
            for current in map(self.current_assignment, self.members)
        )

    def current_assignment(self, member_id: str) -> CurrentAssignment[Item]:
        return self.current.get(member_id, _UNASSIGNED)

    def has_left_temporarily(self, member_id: str) -> bool:
        """Return whether this is a static member whose assignment is reserved for its return."""
        return self.current_assignment(member_id).epoch == STATIC_LEAVING_EPOCH

    def target(self, member_id: str) -> frozenset[Item]:
        """Return the member's target assignment."""
        return self.targets.get(member_id, _UNASSIGNED.assigned)


def put_or_delete[KeyT, ValueT](mapping: dict[KeyT, ValueT], key: KeyT, value: ValueT | None) -> None:
    if value is None:
        mapping.pop(key, None)
    else:
        mapping[key] = value


class GroupDraft[GroupT: ModernGroup[Any, Any], KeyT, ValueT](ABC):
    """A copy-on-write view of a stored group. `group` includes all changes so far."""

    def __init__(self, stored: GroupT) -> None:
        self.group = stored
        self.records: list[Record] = []
        """The changes, in order. No prefix of this list gives a partition or task two owners."""
        self.reassigned_members: set[str] = set()
        """The members that joined, left or changed their current assignment."""
        self._stored = stored

    @abstractmethod
    def _encode(self, key: Any, value: Any) -> Record: ...  # noqa: ANN401 — each group type has its own

    @abstractmethod
    def clear(self) -> None:
        """Add tombstones for all records of the group."""

    def put(self, key: KeyT | CommonKey, value: ValueT | int | frozenset[Any] | None) -> None:
        """Apply a record to the draft and queue it for writing. None is a tombstone."""
        if self.group is self._stored:
            self.group = self._stored.copy()
        self.group.apply(key, value)
        if isinstance(key, CurrentKey):
            self.reassigned_members.add(key.member_id)
        self.records.append(self._encode(key, value))

    def put_targets(self, targets: Mapping[str, frozenset[Any]]) -> None:
        """Store the target assignment of the current group epoch."""
        group = self.group
        for member_id, target in targets.items():
            if target != group.targets.get(member_id):
                self.put(TargetKey(group.group_id, member_id), target)
        self.put(TargetEpochKey(group.group_id), group.epoch)

    def delete_member(self, member_id: str) -> None:
        for key in (CurrentKey, TargetKey, MemberKey):
            self.put(key(self.group.group_id, member_id), None)

    def _delete_members(self) -> None:
        # Compaction can leave assignments without their member.
        for member_id in {*self.group.members, *self.group.targets, *self.group.current}:
            self.delete_member(member_id)

    def _delete_epochs(self) -> None:
        if self.group.target_epoch:
            self.put(TargetEpochKey(self.group.group_id), None)
        if self.group.epoch:
            self.put(GroupEpochKey(self.group.group_id), None)
