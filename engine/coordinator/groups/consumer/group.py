"""The state of a consumer group (KIP-848), built from its records by `ConsumerGroup.apply`, and its draft."""

from collections.abc import Callable, Collection
from enum import StrEnum
from typing import NamedTuple

from engine.coordinator.groups.consumer.records import (
    Key,
    RegexKey,
    RegexMatches,
    Value,
    encode_key,
    encode_value,
    parse_key,
    parse_value,
)
from engine.coordinator.groups.modern.group import GroupDraft, ModernGroup, put_or_delete
from engine.coordinator.groups.modern.member import CurrentAssignment, Subscription
from engine.coordinator.groups.modern.partitions import NO_PARTITIONS, IdPartition
from engine.coordinator.groups.modern.records import (
    CurrentKey,
    MemberKey,
)
from engine.coordinator.groups.modern.table import ModernGroupTable
from engine.coordinator.shard import Record


class ConsumerGroupState(StrEnum):
    """A group's state; the value is its name in Kafka's protocol."""

    EMPTY = "Empty"
    ASSIGNING = "Assigning"
    """The group epoch is ahead of the target assignment."""
    RECONCILING = "Reconciling"
    """Some members have not reached their target assignment."""
    STABLE = "Stable"


class _Owner(NamedTuple):
    member_id: str
    since_epoch: int
    """The member's epoch when it got the partition."""


class ConsumerGroup(ModernGroup[Subscription, IdPartition]):
    """A KIP-848 group: its members, with their target and current assignments."""

    def __init__(self, group_id: str) -> None:
        super().__init__(group_id)
        self.matches: dict[str, RegexMatches] = {}
        """The topics that each regex resolved to. An unresolved regex matches nothing."""
        self._owners: dict[IdPartition, _Owner] = {}
        self._subscribers: dict[tuple[frozenset[str], str | None], int] = {}
        """The number of members with each subscription (topic names and regex)."""

    # --- updates -------------------------------------------------------------------------------------------------

    def apply(self, key: Key, value: Value | None) -> None:
        match key, value:
            case RegexKey(), _:
                put_or_delete(self.matches, key.regex, value if isinstance(value, RegexMatches) else None)
            case MemberKey(), _:
                self._subscribe(key.member_id, value if isinstance(value, Subscription) else None)
            case CurrentKey(), _:
                self._set_current(key.member_id, value if isinstance(value, CurrentAssignment) else None)
            case _:
                super().apply(key, value)

    def _subscribe(self, member_id: str, subscription: Subscription | None) -> None:
        before = self.members.get(member_id)
        for changed, change in ((before, -1), (subscription, 1)):
            if changed is not None:
                key = changed.topics, changed.regex
                put_or_delete(self._subscribers, key, self._subscribers.get(key, 0) + change or None)
        self._set_member(member_id, subscription)

    def _set_current(self, member_id: str, current: CurrentAssignment[IdPartition] | None) -> None:
        held = NO_PARTITIONS if current is None else current.held
        for partition in self.current_assignment(member_id).held - held:
            if not self.is_held_by_other(partition, member_id):
                del self._owners[partition]
        put_or_delete(self.current, member_id, current)
        if current is not None:
            self._index_owners(member_id, current)

    def _index_owners(self, member_id: str, current: CurrentAssignment[IdPartition]) -> None:
        for partition in current.held:
            owner = self._owners.get(partition)
            if owner is None or owner.member_id != member_id:
                self._owners[partition] = _Owner(member_id, current.epoch)

    def rebuild_owner_index(self) -> None:
        """Rebuild the index of partition owners after replaying a log that may have been compacted."""
        previous_owners, self._owners = self._owners, {}
        for member_id, current in self.current.items():
            for partition in current.held:
                if partition in previous_owners and previous_owners[partition].member_id == member_id:
                    self._owners[partition] = previous_owners[partition]
            self._index_owners(member_id, current)

    # --- queries -------------------------------------------------------------------------------------------------

    @property
    def is_deleted(self) -> bool:
        return super().is_deleted and not self.matches

    @property
    def state(self) -> ConsumerGroupState:
        """The group's state, derived from its epochs and its members' states."""
        if not self.members:
            return ConsumerGroupState.EMPTY
        if self.epoch > self.target_epoch:
            return ConsumerGroupState.ASSIGNING
        return ConsumerGroupState.STABLE if self.is_reconciled else ConsumerGroupState.RECONCILING

    def is_held_by_other(self, partition: IdPartition, member_id: str) -> bool:
        """Return whether another member is assigned the partition or is still revoking it."""
        owner = self._owners.get(partition)
        return owner is not None and owner.member_id != member_id

    def has_owned_since(self, member_id: str, partitions: Collection[IdPartition], epoch: int) -> bool:
        """Return whether the member has owned all these partitions continuously since `epoch`."""
        owners = [self._owners.get(partition) for partition in partitions]
        return all(
            owner is not None and owner.member_id == member_id and owner.since_epoch <= epoch
            for owner in owners
        )

    def topics_of(self, member_id: str) -> frozenset[str]:
        """Return the names of the member's subscribed topics, which need not exist."""
        subscription = self.members[member_id]
        return self._resolve(subscription.topics, subscription.regex)

    def _resolve(self, topics: frozenset[str], regex: str | None) -> frozenset[str]:
        matches = self.matches.get(regex) if regex else None
        if matches is None:
            return topics
        return topics | matches.topics if topics else matches.topics

    def regexes(self) -> frozenset[str]:
        """Return the regex subscriptions of all members."""
        return frozenset(regex for _, regex in self._subscribers if regex is not None)

    @property
    def has_resolved_topics(self) -> bool:
        """Whether every regex subscription has been resolved to topics."""
        return self.regexes() <= self.matches.keys()

    def topics(self) -> frozenset[str]:
        """Return the names of the topics that any member subscribes to."""
        return frozenset().union(
            *(self._resolve(*subscription_key) for subscription_key in self._subscribers)
        )


class ConsumerGroupTable(ModernGroupTable[Key, Value, ConsumerGroup]):
    """The stored consumer groups of one offsets partition."""

    def __init__(self) -> None:
        super().__init__(ConsumerGroup, parse_key, parse_value)


class Draft(GroupDraft[ConsumerGroup, Key, Value]):
    """A consumer group with uncommitted changes."""

    is_downgraded = False
    """Whether the group is being converted to a classic group."""

    def _encode(self, key: Key, value: Value | None) -> Record:
        return encode_key(key), None if value is None else encode_value(value)

    def clear(self) -> None:
        for regex in tuple(self.group.matches):
            self.put(RegexKey(self.group.group_id, regex), None)
        self._delete_members()
        self._delete_epochs()

    def savepoint(self) -> Callable[[], None]:
        """Return a function that rolls back all changes made after this call."""
        if self.group is self._stored:
            self.group = self._stored.copy()
        snapshot = self.group.copy(), len(self.records), set(self.reassigned_members)

        def roll_back() -> None:
            self.group, count, self.reassigned_members = snapshot
            del self.records[count:]

        return roll_back
