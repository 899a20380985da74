"""Descriptions of classic, consumer (KIP-848), share (KIP-932) and streams (KIP-1071) groups in one form."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION, RequiredAcls, broker_error
from rpk.client.kafka.model import SHARE, TopicPartition
from rpk.client.kafka.protocol import Message, assigned_partitions, subscribed_topics
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient

_PROTOCOL_APIS = (
    ("consumer", "ConsumerGroupDescribe", 1, (GROUP_ID_NOT_FOUND,)),
    (SHARE, "ShareGroupDescribe", 1, (GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION)),
    ("streams", "StreamsGroupDescribe", 0, (GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION)),
)
"""Each newer group type, its describe API and version, and the error codes for a group of another type."""
_STATIC_LEAVING_EPOCH = -2


class Member(NamedTuple):
    """A group member with its subscription and assignment."""

    member_id: str
    instance_id: str | None
    client_id: str
    host: str
    topics: tuple[str, ...]
    assigned: tuple[TopicPartition, ...]
    has_left: bool = False
    """Whether it is a static member that has left, and whose assignment is reserved. Classic groups do not tell."""
    encoded_assignment: bytes = b""
    """A classic member's assignment as the coordinator stores it, including the assignor's own data."""


class GroupDescription(NamedTuple):
    """A described group. If `error` is set, other fields may be empty. `protocol` is the assignor's name."""

    name: str
    coordinator: int
    state: str
    protocol_type: str
    protocol: str
    members: tuple[Member, ...]
    error: RpkError | None = None


def describe_on(
    client: KafkaClient, node: int, names: Sequence[str]
) -> dict[str, GroupDescription | RpkError]:
    """Describe groups at their coordinator, with at most one request per group type.

    A group with a retriable error maps to that error.
    """
    connection = client.node(node)
    acls = {name: client.required_acls(group=("describe", name)) for name in names}
    response = connection.call("DescribeGroups", 6, groups=list(names), include_authorized_operations=False)
    described = {
        item.group_id: _classic_description(node, item, item.group_id, acls[item.group_id])
        for item in response.groups
        if item.group_id in acls
    }
    absent = {name for name, group in described.items() if _is_absent(group)}
    for protocol_type, api, version, other_type_codes in _PROTOCOL_APIS:
        if not absent or not connection.supports(api):
            continue
        response = connection.call(
            api, version, group_ids=sorted(absent), include_authorized_operations=False
        )
        for item in response.groups:
            name = item.group_id
            if name in absent and item.error_code not in other_type_codes:
                absent.remove(name)
                described[name] = _protocol_description(node, item, protocol_type, acls[name])
    return {
        name: group.error if group.error is not None and group.error.retryable else group
        for name, group in described.items()
    }


def _protocol_description(
    node: int, item: Message, protocol_type: str, required_acls: RequiredAcls
) -> GroupDescription:
    """Convert the response entry of a consumer, share or streams group."""
    name = item.group_id
    if item.error_code:
        error = broker_error(
            item.error_code, f"cannot describe group {name}", item.error_message, required_acls=required_acls
        )
        return failed_description(name, node, error)
    if protocol_type == "streams":
        parts = item.topology.subtopologies or () if item.topology is not None else ()
        reads = {
            part.subtopology_id: (
                *part.source_topics,
                *(topic.name for topic in part.repartition_source_topics),
            )
            for part in parts
        }
        protocol, members = "streams", tuple(_streams_member(member, reads) for member in item.members)
    else:
        protocol, members = item.assignor_name, tuple(map(_consumer_member, item.members))
    return GroupDescription(name, node, item.group_state, protocol_type, protocol, members)


def _is_absent(group: GroupDescription) -> bool:
    if group.error is None:
        return group.state == "Dead"
    return group.error.code == GROUP_ID_NOT_FOUND


def _streams_member(member: Message, reads: Mapping[str, Sequence[str]]) -> Member:
    """Convert a streams group member. `reads` maps each subtopology to its source topics."""
    return Member(
        member_id=member.member_id,
        instance_id=member.instance_id,
        client_id=member.client_id,
        host=member.client_host,
        has_left=member.member_epoch == _STATIC_LEAVING_EPOCH,
        topics=tuple(sorted({topic for topics in reads.values() for topic in topics})),
        assigned=tuple(
            sorted(
                (topic, index)
                for tasks in member.assignment.active_tasks
                for topic in reads.get(tasks.subtopology_id, ())
                for index in tasks.partitions
            )
        ),
    )


def _consumer_member(member: Message) -> Member:
    assigned = [
        (topic.topic_name, index)
        for topic in member.assignment.topic_partitions
        for index in topic.partitions
    ]
    return Member(
        member_id=member.member_id,
        instance_id=getattr(member, "instance_id", None),
        client_id=member.client_id,
        host=member.client_host,
        # Topics matched by a regex subscription are visible only through the assignment.
        topics=tuple(sorted({*member.subscribed_topic_names, *(topic for topic, _ in assigned)})),
        assigned=tuple(sorted(assigned)),
        has_left=member.member_epoch == _STATIC_LEAVING_EPOCH,
    )


def failed_description(name: str, node: int, error: RpkError) -> GroupDescription:
    """Return the description of a group for which only an error is known."""
    return GroupDescription(
        name=name, coordinator=node, state="", protocol_type="", protocol="", members=(), error=error
    )


def _classic_description(
    node: int, item: Message, name: str, required_acls: RequiredAcls
) -> GroupDescription:
    error = None
    if item.error_code:
        error = broker_error(
            item.error_code,
            f"cannot describe group {name}",
            item.error_message,
            required_acls=required_acls,
        )
    members = tuple(
        Member(
            member_id=member.member_id,
            instance_id=member.group_instance_id,
            client_id=member.client_id,
            host=member.client_host,
            topics=subscribed_topics(member.member_metadata) if item.protocol_type == "consumer" else (),
            assigned=assigned_partitions(member.member_assignment)
            if item.protocol_type == "consumer"
            else (),
            encoded_assignment=member.member_assignment or b"",
        )
        for member in item.members
    )
    return GroupDescription(
        name=item.group_id,
        coordinator=node,
        state=item.group_state,
        protocol_type=item.protocol_type,
        protocol=item.protocol_data,
        members=members,
        error=error,
    )
