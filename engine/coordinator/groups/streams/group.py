"""The state of a streams group (KIP-1071), built from its records by `StreamsGroup.apply`, and its draft."""

from collections.abc import Collection, Mapping
from enum import StrEnum

from engine.coordinator.groups.modern.group import GroupDraft, ModernGroup
from engine.coordinator.groups.modern.member import CurrentAssignment
from engine.coordinator.groups.modern.records import (
    CurrentKey,
    MemberKey,
)
from engine.coordinator.groups.modern.table import ModernGroupTable
from engine.coordinator.groups.streams.member import StreamsMember
from engine.coordinator.groups.streams.records import (
    Key,
    TopologyKey,
    Value,
    encode_key,
    encode_value,
    parse_key,
    parse_value,
)
from engine.coordinator.groups.streams.tasks import NO_TASKS, Role, Task
from engine.coordinator.groups.streams.topology import Topology
from engine.coordinator.shard import Record
from engine.model.ids import TopicPartition


class StreamsGroupState(StrEnum):
    """A group's state; the value is its name in Kafka's protocol."""

    EMPTY = "Empty"
    NOT_READY = "NotReady"
    """Topics are missing, or have the wrong number of partitions."""
    ASSIGNING = "Assigning"
    RECONCILING = "Reconciling"
    STABLE = "Stable"


class StreamsGroup(ModernGroup[StreamsMember, Task]):
    """A KIP-1071 group: its topology and its members, with their target and current assignments."""

    def __init__(self, group_id: str) -> None:
        super().__init__(group_id)
        self.topology: Topology | None = None
        self._owned_since: dict[str, Mapping[Task, int]] = {}
        """For each member, the epoch at which it got each of its tasks."""
        self._holders: dict[Task, frozenset[str]] = {}
        """For each task, the members that are assigned it or are still revoking it."""

    def apply(self, key: Key, value: Value | None) -> None:
        match key, value:
            case TopologyKey(), _:
                self.topology = value if isinstance(value, Topology) else None
            case MemberKey(), _:
                self._set_member(key.member_id, value if isinstance(value, StreamsMember) else None)
            case CurrentKey(), _:
                self._set_current(key.member_id, value if isinstance(value, CurrentAssignment) else None)
            case _:
                super().apply(key, value)

    def _set_current(self, member_id: str, current: CurrentAssignment[Task] | None) -> None:
        before = self._owned_since.pop(member_id, {})
        held = NO_TASKS if current is None else current.held
        for task in before.keys() ^ held:
            holders = self._holders.pop(task, frozenset()) ^ {member_id}
            if holders:
                self._holders[task] = holders
        if current is None:
            self.current.pop(member_id, None)
        else:
            self.current[member_id] = current
            self._owned_since[member_id] = {task: before.get(task, current.epoch) for task in held}

    @property
    def is_deleted(self) -> bool:
        return super().is_deleted and not self.topology

    @property
    def state(self) -> StreamsGroupState:
        """The state that follows from the stored records. NOT_READY also depends on the topics; see
        `StreamsGroups.state_of`.
        """
        if not self.members:
            return StreamsGroupState.EMPTY
        if self.epoch > self.target_epoch:
            return StreamsGroupState.ASSIGNING
        return StreamsGroupState.STABLE if self.is_reconciled else StreamsGroupState.RECONCILING

    def topics_read(self) -> frozenset[str]:
        """Return the topology's input topics, or none if the group is empty."""
        if self.topology is None or not self.members:
            return frozenset()
        return frozenset(
            name for subtopology in self.topology.subtopologies for name in subtopology.input_topics()
        )

    def is_held(self, task: Task, member_id: str) -> bool:
        """Return whether the member must wait for another to revoke the task.

        A task is active on only one member, and only one thread of a process may hold it in any role, because
        they share its state directory.
        """
        process_id = self.members[member_id].process_id
        for role in Role:
            is_exclusive = role is Role.ACTIVE and task.role is Role.ACTIVE
            for other_id in self._holders.get(task._replace(role=role), ()):
                is_same_process = other_id in self.members and self.members[other_id].process_id == process_id
                if other_id != member_id and (is_exclusive or is_same_process):
                    return True
        return False

    def may_commit(self, member_id: str, epoch: int, partitions: Collection[TopicPartition]) -> bool:
        """Return whether a member may commit these offsets with an earlier epoch.

        It may if it has owned their tasks since that epoch, because a new epoch can start while it is
        processing.
        """
        if epoch > self.current_assignment(member_id).epoch or self.topology is None:
            return False
        since = self._owned_since.get(member_id, {})
        subtopology_by_topic = {
            name: subtopology.subtopology_id
            for subtopology in self.topology.subtopologies
            for name in subtopology.input_topics()
        }
        return all(
            since.get(Task(Role.ACTIVE, subtopology_by_topic.get(topic, ""), number), epoch + 1) <= epoch
            for topic, number in partitions
        )


class StreamsGroupTable(ModernGroupTable[Key, Value, StreamsGroup]):
    """The stored streams groups of one offsets partition."""

    def __init__(self) -> None:
        super().__init__(StreamsGroup, parse_key, parse_value)


class StreamsDraft(GroupDraft[StreamsGroup, Key, Value]):
    """A streams group with uncommitted changes."""

    def _encode(self, key: Key, value: Value | None) -> Record:
        return encode_key(key), None if value is None else encode_value(key, value)

    def clear(self) -> None:
        self._delete_members()
        if self.group.topology is not None:
            self.put(TopologyKey(self.group.group_id), None)
        self._delete_epochs()
