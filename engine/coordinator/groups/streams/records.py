"""The records of streams groups (KIP-1071) in `__consumer_offsets`, in Kafka's published formats.

    key    int16 type | string group id | string member id, if any
    value  int16 version 0 | the fields below, flexible: compact lengths, tagged fields

| type | per | value |
|---|---|---|
| 17 | group | group epoch, and a hash of its topics |
| 19 | member | metadata |
| 20 | group | target assignment epoch |
| 21 | member | target assignment |
| 22 | member | current assignment |
| 23 | group | topology |
"""

from collections.abc import Iterable
from typing import Any, NamedTuple, TypeAlias

from engine.coordinator.groups.errors import GroupRecordError
from engine.coordinator.groups.modern.group import CommonKey
from engine.coordinator.groups.modern.member import CurrentAssignment, MemberState
from engine.coordinator.groups.modern.records import (
    CurrentKey,
    GroupEpoch,
    GroupEpochKey,
    MemberKey,
    RecordKeys,
    TargetEpochKey,
    TargetKey,
    decode_body,
    encode_body,
    stored_codec,
)
from engine.coordinator.groups.streams.member import StreamsMember
from engine.coordinator.groups.streams.tasks import Role, Task, Tasks, by_subtopology, of_role
from engine.coordinator.groups.streams.topology import InternalTopicSpec, Subtopology, Topology
from engine.wire.message_codec import Message, MessageCodec

_FIRST_STATE = 1
"""Kafka numbers the states of streams members from 1, whereas `MemberState` starts at 0."""


class TopologyKey(NamedTuple):
    """The key of a group's `Topology`."""

    group_id: str


Key: TypeAlias = CommonKey | TopologyKey
Value: TypeAlias = GroupEpoch | StreamsMember | int | Tasks | CurrentAssignment[Task] | Topology


_KEYS: RecordKeys[Key] = RecordKeys(
    {17: GroupEpochKey, 19: MemberKey, 20: TargetEpochKey, 21: TargetKey, 22: CurrentKey, 23: TopologyKey}
)
encode_key, parse_key = _KEYS.encode, _KEYS.parse
HISTORY_PREFIXES = _KEYS.prefixes(MemberKey, CurrentKey)
"""Key prefixes whose superseded records must be replayed too. They give the order in which members joined,
and the epoch since which each has owned a task.
"""

_EPOCH_VALUE = stored_codec("""StreamsGroupMetadataValue 0-0 flexible 0
epoch int32
metadata_hash int64
emptied_ms int64 #1000 =-1
""")
_MEMBER_VALUE = stored_codec("""StreamsGroupMemberMetadataValue 0-0 flexible 0
instance_id string ? =null
rack_id string ? =null
client_id string
client_host string
rebalance_timeout_ms int32 =-1
topology_epoch int32
process_id string
user_endpoint {} ?
  host string
  port uint16
client_tags []{}
  key string
  value string
""")
_TARGET_EPOCH_VALUE = stored_codec("""StreamsGroupTargetAssignmentMetadataValue 0-0 flexible 0
assignment_epoch int32
""")


def _task_lists(*names: str) -> str:
    return "".join(f"{name} []{{}}\n  subtopology_id string\n  partitions []int32\n" for name in names)


_ROLES = {Role.ACTIVE: "active_tasks", Role.STANDBY: "standby_tasks", Role.WARMUP: "warmup_tasks"}
_REVOKED = {role: f"{name}_pending_revocation" for role, name in _ROLES.items()}
_TARGET_VALUE = stored_codec(
    "StreamsGroupTargetAssignmentMemberValue 0-0 flexible 0\n" + _task_lists(*_ROLES.values())
)
_CURRENT_VALUE = stored_codec(
    "StreamsGroupCurrentMemberAssignmentValue 0-0 flexible 0\n"
    "member_epoch int32\nprevious_member_epoch int32\nstate int8\n"
    + _task_lists(*_ROLES.values(), *_REVOKED.values())
)
_TOPIC = """    name string
    partitions int32
    replication_factor int16
    topic_configs []{}
      key string
      value string
"""
_TOPOLOGY_VALUE = stored_codec(f"""StreamsGroupTopologyValue 0-0 flexible 0
epoch int32
subtopologies []{{}}
  subtopology_id string
  source_topics []string
  source_topic_regex []string
  state_changelog_topics []{{}}
{_TOPIC}  repartition_sink_topics []string
  repartition_source_topics []{{}}
{_TOPIC}  copartition_groups []{{}}
    source_topics []int16
    source_topic_regex []int16
    repartition_source_topics []int16
""")
_VALUES: dict[type[Key], MessageCodec] = {
    GroupEpochKey: _EPOCH_VALUE,
    MemberKey: _MEMBER_VALUE,
    TargetEpochKey: _TARGET_EPOCH_VALUE,
    TargetKey: _TARGET_VALUE,
    CurrentKey: _CURRENT_VALUE,
    TopologyKey: _TOPOLOGY_VALUE,
}


def encode_value(key: Key, value: Value) -> bytes:
    """Encode the value that belongs to `key`."""
    return encode_body(_VALUES[type(key)], _body(value))


def _body(value: Value) -> dict[str, object]:
    match value:
        case GroupEpoch():
            return {
                "epoch": value.epoch,
                "metadata_hash": value.topics_hash,
                "emptied_ms": value.emptied_ms,
            }
        case StreamsMember():
            return {
                "instance_id": value.instance_id,
                "rack_id": value.rack_id,
                "client_id": value.client_id,
                "client_host": value.client_host,
                "rebalance_timeout_ms": value.rebalance_timeout_ms,
                "topology_epoch": value.topology_epoch,
                "process_id": value.process_id,
                "user_endpoint": None
                if value.endpoint is None
                else dict(zip(("host", "port"), value.endpoint, strict=True)),
                "client_tags": _pairs(value.tags),
            }
        case int():
            return {"assignment_epoch": value}
        case CurrentAssignment():
            return {
                "member_epoch": value.epoch,
                "previous_member_epoch": value.previous_epoch,
                "state": value.state + _FIRST_STATE,
                **task_lists(value.assigned),
                **task_lists(value.revoking, _REVOKED),
            }
        case Topology():
            return {"epoch": value.epoch, "subtopologies": topology_body(value)}
        case frozenset():
            return task_lists(value)


def task_lists(tasks: Iterable[Task], names: dict[Role, str] = _ROLES) -> dict[str, object]:
    """Convert tasks to the protocol's lists: by role, then by subtopology."""
    tasks = tuple(tasks)
    return {
        name: [
            {"subtopology_id": subtopology, "partitions": numbers}
            for subtopology, numbers in by_subtopology(tasks, role).items()
        ]
        for role, name in names.items()
    }


def tasks_of(message: Any, names: dict[Role, str] = _ROLES) -> Tasks:  # noqa: ANN401 — decoded structures
    """Read the tasks from the per-role lists of a decoded message."""
    return frozenset().union(
        *(
            of_role(
                role, ((entry.subtopology_id, entry.partitions) for entry in getattr(message, name) or ())
            )
            for role, name in names.items()
        )
    )


def _pairs(pairs: Iterable[tuple[str, str]]) -> list[dict[str, str]]:
    return [{"key": key, "value": value} for key, value in pairs]


def _topic_body(topic: InternalTopicSpec) -> dict[str, object]:
    return {
        "name": topic.name,
        "partitions": topic.partitions,
        "replication_factor": topic.replication_factor,
        "topic_configs": _pairs(topic.configs),
    }


def topology_body(topology: Topology) -> list[dict[str, object]]:
    """Convert the subtopologies to the protocol's form, in which copartition groups are indexes into the
    topic lists.
    """
    subtopology_bodies: list[dict[str, object]] = []
    for part in topology.subtopologies:
        internal = [topic.name for topic in part.repartition_sources]
        subtopology_bodies.append(
            {
                "subtopology_id": part.subtopology_id,
                "source_topics": list(part.sources),
                "state_changelog_topics": [_topic_body(topic) for topic in part.changelogs],
                "repartition_sink_topics": list(part.repartition_sinks),
                "repartition_source_topics": [_topic_body(topic) for topic in part.repartition_sources],
                "copartition_groups": [
                    {
                        "source_topics": [
                            index for index, name in enumerate(part.sources) if name in copartition_group
                        ],
                        "repartition_source_topics": [
                            index for index, name in enumerate(internal) if name in copartition_group
                        ],
                    }
                    for copartition_group in part.copartitioned
                ],
            }
        )
    return subtopology_bodies


def _topic(message: Message) -> InternalTopicSpec:
    return InternalTopicSpec(
        name=message.name,
        partitions=message.partitions,
        replication_factor=message.replication_factor,
        configs=tuple((entry.key, entry.value) for entry in message.topic_configs),
    )


def topology_of(message: Any) -> Topology:  # noqa: ANN401 — decoded structures
    """Read a topology from a decoded message. Raises `GroupRecordError` if a copartition index is out of range."""
    return Topology(
        epoch=message.epoch, subtopologies=tuple(_subtopology(part) for part in message.subtopologies)
    )


def _subtopology(part: Message) -> Subtopology:
    internal = tuple(_topic(topic) for topic in part.repartition_source_topics)
    try:
        copartitioned = tuple(
            frozenset(
                (
                    *(part.source_topics[index] for index in copartition_group.source_topics),
                    *(internal[index].name for index in copartition_group.repartition_source_topics),
                )
            )
            for copartition_group in part.copartition_groups
        )
    except IndexError as bad:
        raise GroupRecordError("a copartitioned topic is not a source topic of the subtopology") from bad
    return Subtopology(
        subtopology_id=part.subtopology_id,
        sources=tuple(part.source_topics),
        changelogs=tuple(_topic(topic) for topic in part.state_changelog_topics),
        repartition_sinks=tuple(part.repartition_sink_topics),
        repartition_sources=internal,
        copartitioned=copartitioned,
    )


def parse_value(key: Key, raw: bytes) -> Value:
    """Decode the value that belongs to `key`. Raises `GroupRecordError`."""
    message = decode_body(_VALUES[type(key)], raw)
    match key:
        case GroupEpochKey():
            return GroupEpoch(
                epoch=message.epoch, topics_hash=message.metadata_hash, emptied_ms=message.emptied_ms
            )
        case MemberKey():
            endpoint = message.user_endpoint
            return StreamsMember(
                instance_id=message.instance_id,
                client_id=message.client_id,
                client_host=message.client_host,
                rack_id=message.rack_id,
                rebalance_timeout_ms=message.rebalance_timeout_ms,
                topology_epoch=message.topology_epoch,
                process_id=message.process_id,
                endpoint=None if endpoint is None else (endpoint.host, endpoint.port),
                tags=tuple((entry.key, entry.value) for entry in message.client_tags),
            )
        case TargetEpochKey():
            return int(message.assignment_epoch)
        case TargetKey():
            return tasks_of(message)
        case TopologyKey():
            return topology_of(message)
        case CurrentKey():
            return _current(message)


def _current(message: Message) -> CurrentAssignment[Task]:
    try:
        state = MemberState(message.state - _FIRST_STATE)
    except ValueError as bad:
        raise GroupRecordError(f"a member's state is {message.state}") from bad
    return CurrentAssignment(
        epoch=message.member_epoch,
        previous_epoch=message.previous_member_epoch,
        state=state,
        assigned=tasks_of(message),
        revoking=tasks_of(message, _REVOKED),
    )
