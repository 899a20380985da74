"""Group requests: list, describe and delete groups, and manage their committed offsets."""

from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import (
    GROUP_ID_NOT_FOUND,
    UNKNOWN_MEMBER_ID,
    UNKNOWN_TOPIC_OR_PARTITION,
    broker_error,
    is_retriable,
)
from rpk.client.kafka.group_batches import call_group_coordinators
from rpk.client.kafka.group_descriptions import GroupDescription as GroupDescription
from rpk.client.kafka.group_descriptions import Member as Member
from rpk.client.kafka.group_descriptions import describe_on, failed_description
from rpk.client.kafka.leaders import call_coordinators, find_coordinator
from rpk.client.kafka.model import SHARE, Metadata, TopicPartition, by_topic
from rpk.client.kafka.protocol import Message
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient

OFFSETS_TOPIC = "__consumer_offsets"


class GroupListing(NamedTuple):
    """An entry of a ListGroups response. `state` and `type` are empty for older brokers."""

    broker: int
    name: str
    protocol_type: str
    state: str
    type: str


class Committed(NamedTuple):
    """A committed offset, or a share group's start offset."""

    offset: int
    leader_epoch: int
    metadata: str
    lag: int | None = None
    """The lag reported by the broker; share groups only."""


Descriptions = list[GroupDescription]
GroupOffsets = dict[TopicPartition, Committed | RpkError]


class Groups:
    """The group requests of a `KafkaClient`."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client
        self._share_groups: set[str] = set()
        """Names of the share groups that `describe` has seen."""

    def coordinator(self, group: str) -> int:
        """Return the node id of the group's coordinator, retrying while it loads."""
        return find_coordinator(self._client, "group", group)

    def list(
        self, *, states: Sequence[str] = (), types: Sequence[str] = ()
    ) -> tuple[list[GroupListing], dict[int, RpkError]]:
        """Return the groups of all brokers, sorted by name, and the error of each broker that failed.

        First waits for every partition of the offsets topic to have a leader, since no broker lists the
        groups of a leaderless one.
        """

        def list_on(node: int) -> list[GroupListing]:
            response = self._client.node(node).call(
                "ListGroups",
                5,
                states_filter=list(states),
                types_filter=list(types),
            )
            if response.error_code:
                raise broker_error(
                    response.error_code,
                    f"cannot list the groups of broker {node}",
                    required_acls=self._client.required_acls(cluster=("describe", "")),
                )
            return [
                GroupListing(
                    broker=node,
                    name=item.group_id,
                    protocol_type=item.protocol_type,
                    state=item.group_state,
                    type=item.group_type,
                )
                for item in response.groups
            ]

        outcomes = call_coordinators(self._client, OFFSETS_TOPIC, list_on, "listing groups")
        errors = {node: result for node, result in outcomes.items() if isinstance(result, RpkError)}
        listings = [
            each for result in outcomes.values() if not isinstance(result, RpkError) for each in result
        ]
        return sorted(listings, key=lambda listing: listing.name), errors

    def describe(self, names: Sequence[str]) -> Descriptions:
        """Describe groups, in the requested order. An unknown group is in state Dead or has an error.

        Raises RpkError if the cluster is unreachable.
        """
        self._client.brokers()
        coordinators: dict[str, int] = {}
        results = call_group_coordinators(
            self._client, names, partial(describe_on, self._client), "describing", coordinators
        )
        described = [
            failed_description(name, coordinators.get(name, -1), result)
            if isinstance(result := results[name], RpkError)
            else result
            for name in names
        ]
        self._share_groups.update(each.name for each in described if each.protocol_type == SHARE)
        return described

    def offsets(self, group: str) -> dict[TopicPartition, Committed | RpkError]:
        """Return all committed offsets of a group. Raises RpkError if the request fails.

        For a share group that `describe` has seen, returns its start offsets.
        """
        if group in self._share_groups:
            return self._share_offsets(group)
        response = self._at_coordinator(
            group,
            "OffsetFetch",
            7,
            lambda reply: reply.error_code,
            f"cannot fetch the offsets of group {group}",
            "describe",
            lowest=2,
            group_id=group,
            topics=None,
        )
        return self._committed(group, response.topics)

    def offsets_of(self, groups: Sequence[GroupDescription]) -> dict[str, GroupOffsets | RpkError]:
        """Return the committed offsets or the error of each described group, in batched requests."""
        coordinators = {group.name: group.coordinator for group in groups}
        return call_group_coordinators(
            self._client, list(coordinators), self._offsets_on, "fetching the offsets of", coordinators
        )

    def unstable(
        self, partitions: Mapping[GroupDescription, Collection[TopicPartition]]
    ) -> dict[str, frozenset[TopicPartition]]:
        """Fetch these offsets as a consumer does, and return the partitions whose offset is pending in a
        transaction. Groups that fail, as they do on brokers before KIP-447, are omitted.
        """
        groups = [each for each, keys in partitions.items() if keys and each.protocol_type != SHARE]
        coordinators = {each.name: each.coordinator for each in groups}
        topics = {
            each.name: [{"name": t, "partition_indexes": at} for t, at in by_topic(partitions[each]).items()]
            for each in groups
        }
        send = partial(self._offsets_on, stable=topics)
        results = call_group_coordinators(
            self._client, list(topics), send, "fetching the stable offsets of", coordinators
        )
        return {
            name: frozenset(
                key
                for key, each in offsets.items()
                if isinstance(each, RpkError) and each.name == "UNSTABLE_OFFSET_COMMIT"
            )
            for name, offsets in results.items()
            if not isinstance(offsets, RpkError)
        }

    def _offsets_on(
        self, node: int, names: Sequence[str], stable: Mapping[str, Message] | None = None
    ) -> dict[str, GroupOffsets | RpkError]:
        """stable: fetch only these topics of each group, and require stable offsets."""
        connection = self._client.node(node)
        shared = [{"group_id": name, "topics": None} for name in names if name in self._share_groups]
        others: dict[str, Message] = {
            name: {"group_id": name, "topics": stable[name] if stable else None}
            for name in names
            if name not in self._share_groups
        }
        entries: dict[str, Message] = {}
        if shared:
            response = connection.call("DescribeShareGroupOffsets", 1, groups=shared)
            entries.update({each.group_id: each for each in response.groups})
        if len(others) > 1 and connection.supports("OffsetFetch", 8):  # KIP-709
            response = connection.call(
                "OffsetFetch", 8, lowest=8, groups=list(others.values()), require_stable=bool(stable)
            )
            entries.update({each.group_id: each for each in response.groups})
        else:
            for name, fields in others.items():
                entries[name] = connection.call(
                    "OffsetFetch", 7, lowest=2, require_stable=bool(stable), **fields
                )
        results: dict[str, GroupOffsets | RpkError] = {}
        for name, entry in entries.items():
            if entry.error_code:
                results[name] = broker_error(
                    entry.error_code,
                    f"cannot fetch the offsets of group {name}",
                    required_acls=self._client.required_acls(group=("describe", name)),
                )
            elif name in self._share_groups:
                results[name] = _start_offsets(entry.topics)
            else:
                results[name] = self._committed(name, entry.topics)
        return results

    def _committed(self, group: str, topics: Iterable[Message]) -> GroupOffsets:
        outcomes: dict[TopicPartition, Committed | RpkError] = {}
        for topic in topics:
            for item in topic.partitions:
                key = (topic.name, item.partition_index)
                if item.error_code:
                    outcomes[key] = broker_error(
                        item.error_code,
                        f"offset of {key[0]}/{key[1]} in group {group}",
                        required_acls=self._client.required_acls(topic=("describe", key[0])),
                    )
                elif item.committed_offset >= 0:
                    outcomes[key] = Committed(
                        offset=item.committed_offset,
                        leader_epoch=item.committed_leader_epoch,
                        metadata=item.metadata or "",
                    )
        return outcomes

    def _share_offsets(self, group: str) -> dict[TopicPartition, Committed | RpkError]:
        response = self._at_coordinator(
            group,
            "DescribeShareGroupOffsets",
            1,
            lambda reply: reply.groups[0].error_code,
            f"cannot fetch the offsets of group {group}",
            "describe",
            groups=[{"group_id": group, "topics": None}],
        )
        return _start_offsets(response.groups[0].topics)

    def set_share_offsets(
        self, group: str, offsets: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, RpkError | None]:
        """Set the start offsets of an empty or new share group, and return each partition's error."""
        response = self._at_coordinator(
            group,
            "AlterShareGroupOffsets",
            0,
            lambda reply: reply.error_code,
            f"cannot set the offsets of group {group}",
            "read",
            group_id=group,
            topics=[
                {
                    "topic_name": name,
                    "partitions": [
                        {"partition_index": index, "start_offset": offsets[name, index]} for index in indexes
                    ],
                }
                for name, indexes in by_topic(offsets).items()
            ],
        )
        return {
            (topic.topic_name, item.partition_index): broker_error(
                item.error_code,
                f"cannot set the offset of group {group}: {topic.topic_name}/{item.partition_index}",
                required_acls=self._client.required_acls(
                    topic=("read", topic.topic_name), group=("read", group)
                ),
            )
            if item.error_code
            else None
            for topic in response.responses
            for item in topic.partitions
        }

    def commit(
        self,
        group: str,
        offsets: Mapping[TopicPartition, int],
        metadata: Mapping[TopicPartition, str] | None = None,
    ) -> dict[TopicPartition, RpkError | None]:
        """Commit offsets for an empty group and return each partition's error. A share group must be
        described first.
        """
        if group in self._share_groups:
            return self.set_share_offsets(group, offsets)
        response = self._at_coordinator(
            group,
            "OffsetCommit",
            8,
            lambda reply: _first_retriable(i.error_code for topic in reply.topics for i in topic.partitions),
            f"cannot commit offsets of group {group}",
            "read",
            lowest=2,
            group_id=group,
            generation_id_or_member_epoch=-1,
            member_id="",
            group_instance_id=None,
            retention_time_ms=-1,
            topics=[
                {
                    "name": name,
                    "partitions": [
                        {
                            "partition_index": index,
                            "committed_offset": offsets[name, index],
                            "committed_metadata": (metadata or {}).get((name, index), ""),
                        }
                        for index in indexes
                    ],
                }
                for name, indexes in by_topic(offsets).items()
            ],
        )
        return self._partition_errors(response.topics, group, f"cannot commit for group {group}")

    def leave(self, group: str, member_id: str) -> None:
        """Remove a member from a classic group, unless it has already left. Raises RpkError."""
        self._at_coordinator(
            group,
            "LeaveGroup",
            2,
            lambda response: 0 if response.error_code == UNKNOWN_MEMBER_ID else response.error_code,
            f"cannot leave group {group}",
            "read",
            group_id=group,
            member_id=member_id,
        )

    def delete(self, names: Sequence[str]) -> dict[str, RpkError | None]:
        """Delete groups and return each one's error. Raises RpkError if the cluster is unreachable."""
        self._client.brokers()
        outcomes: dict[str, RpkError | None] = {}
        for name in names:
            try:
                self._at_coordinator(
                    name,
                    "DeleteGroups",
                    2,
                    lambda reply: reply.results[0].error_code,
                    f"cannot delete group {name}",
                    "delete",
                    groups_names=[name],
                )
                outcomes[name] = None
            except RpkError as error:
                outcomes[name] = error
        return outcomes

    def delete_offsets(
        self, group: str, partitions: Iterable[TopicPartition]
    ) -> dict[TopicPartition, RpkError | None]:
        """Delete committed offsets (KIP-496) and return each partition's error.

        For a share group that `describe` has seen, deletes the offsets of all partitions of each named topic.
        """
        if group in self._share_groups:
            return self._delete_share_offsets(group, list(partitions))
        response = self._at_coordinator(
            group,
            "OffsetDelete",
            0,
            lambda reply: reply.error_code,
            f"cannot delete offsets of group {group}",
            "delete",
            group_id=group,
            topics=[
                {"name": name, "partitions": [{"partition_index": index} for index in indexes]}
                for name, indexes in by_topic(partitions).items()
            ],
        )
        return self._partition_errors(response.topics, group, f"cannot delete the offset in group {group}")

    def _delete_share_offsets(
        self, group: str, partitions: Sequence[TopicPartition]
    ) -> dict[TopicPartition, RpkError | None]:
        response = self._at_coordinator(
            group,
            "DeleteShareGroupOffsets",
            0,
            lambda reply: reply.error_code,
            f"cannot delete offsets of group {group}",
            "delete",
            group_id=group,
            topics=[{"topic_name": name} for name in by_topic(partitions)],
        )
        codes = {topic.topic_name: topic.error_code for topic in response.responses}
        return {
            (topic, index): broker_error(
                codes[topic],
                f"cannot delete the offsets of {topic} in group {group}",
                required_acls=self._client.required_acls(topic=("read", topic)),
            )
            if codes.get(topic)
            else None
            for topic, index in partitions
        }

    def _at_coordinator(
        self,
        group: str,
        api: str,
        highest: int,
        error_of: Callable[[Message], int],
        action: str,
        operation: str,
        **fields: Message,
    ) -> Message:
        sent = 0

        def attempt() -> Message:
            nonlocal sent
            node = self.coordinator(group)
            if api == "DeleteGroups":  # the command's other groups share the deadline
                self._client.silent_brokers.call(node, lambda _: None)
            connection = self._client.node(node)
            sent += 1
            reply = connection.call(api, highest, **fields)
            code = error_of(reply)
            if code == GROUP_ID_NOT_FOUND and operation == "delete" and sent > 1:
                return reply  # an earlier attempt deleted it, but its response was lost
            if code:
                raise broker_error(
                    code, action, required_acls=self._client.required_acls(group=(operation, group))
                )
            return reply

        return self._client.retry(attempt, action)

    def _partition_errors(
        self, topics: Iterable[Message], group: str, action: str
    ) -> dict[TopicPartition, RpkError | None]:
        return {
            (topic.name, item.partition_index): broker_error(
                item.error_code,
                f"{action}: {topic.name}/{item.partition_index}",
                required_acls=self._client.required_acls(topic=("read", topic.name), group=("read", group)),
            )
            if item.error_code
            else None
            for topic in topics
            for item in topic.partitions
        }


def offsets_partitions(group: GroupDescription, metadata: Metadata) -> set[TopicPartition]:
    """Return the partitions of the offsets topic that may be the group's: one or two that its coordinator leads.

    Apache Kafka takes the absolute value of the name's hash, whereas the bundled broker clears its sign bit.
    """
    topic = metadata.topic(OFFSETS_TOPIC)
    if topic is None or not topic.partitions:
        return set()
    units, value = group.name.encode("utf-16-be", "surrogatepass"), 0
    for at in range(0, len(units), 2):  # Java's String.hashCode
        value = (31 * value + (units[at] << 8 | units[at + 1])) % 2**32
    found = (
        topic.partitions[each % 2**31 % len(topic.partitions)] for each in (value, min(value, 2**32 - value))
    )
    return {(OFFSETS_TOPIC, each.index) for each in found if each.leader == group.coordinator}


def _first_retriable(codes: Iterable[int]) -> int:
    """Return the first retriable error code, or 0."""
    return next((code for code in codes if is_retriable(code) and code != UNKNOWN_TOPIC_OR_PARTITION), 0)


def _start_offsets(topics: Iterable[Message]) -> GroupOffsets:
    """Convert a share group's entry of a DescribeShareGroupOffsets response."""
    return {
        (topic.topic_name, item.partition_index): broker_error(
            item.error_code, f"cannot fetch the start offset of {topic.topic_name}/{item.partition_index}"
        )
        if item.error_code
        else Committed(
            offset=item.start_offset,
            leader_epoch=item.leader_epoch,
            metadata="",
            lag=item.lag if item.lag >= 0 else None,
        )
        for topic in topics
        for item in topic.partitions
        if item.start_offset >= 0 or item.error_code
    }
