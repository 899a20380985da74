"""Computation of a group's lag per partition, from its committed offsets and the log end offsets."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.group_topics import topics_read
from rpk.client.kafka.leaders import first_unavailable
from rpk.client.kafka.model import SHARE
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription, GroupOffsets, Member
    from rpk.client.kafka.model import TopicPartition


class PartitionLag(NamedTuple):
    """A group's offsets, lag and assigned member for one partition. Missing values are None."""

    topic: str
    partition: int
    current_offset: int | None
    log_start_offset: int | None
    log_end_offset: int | None
    lag: int | None
    member: Member | None
    error: str | None
    unavailable: RpkError | None = None
    """Why the partition has no reachable leader, which leaves its lag unknown."""

    def row(self) -> dict[str, object]:
        """Return the partition's JSON output."""
        member = self.member
        return {
            "topic": self.topic,
            "partition": self.partition,
            "current_offset": self.current_offset,
            "log_start_offset": self.log_start_offset,
            "log_end_offset": self.log_end_offset,
            "lag": self.lag,
            "member_id": member.member_id if member else None,
            "instance_id": member.instance_id if member else None,
            "client_id": member.client_id if member else None,
            "host": member.host if member else None,
            "error": self.error,
        }


def lags(client: KafkaClient, group: GroupDescription) -> list[PartitionLag]:
    """Return the lag of every partition that the group has committed or been assigned, sorted.

    For an empty group, all partitions of the topics with a commit are included. Without a commit, the lag is
    the whole log. Deleted records do not count. The brokers' metrics use the same rules
    (`engine/admin/services/group_lag.py`).
    """
    return _measure(client, [(group, client.groups.offsets(group.name))])[group.name]


def lags_of(
    client: KafkaClient, groups: Sequence[GroupDescription]
) -> dict[str, list[PartitionLag] | RpkError]:
    """Return the `lags` or the error of each group. The number of round trips does not grow with the groups."""
    offsets = client.groups.offsets_of([group for group in groups if group.error is None])
    errors: dict[str, RpkError] = {}
    fetched = []
    for group in groups:
        committed = group.error or offsets[group.name]
        if isinstance(committed, RpkError):
            errors[group.name] = committed
        else:
            fetched.append((group, committed))
    return {**errors, **_measure(client, fetched)}


def readers_of(
    client: KafkaClient, names: Sequence[str], topic: str
) -> tuple[list[tuple[GroupDescription, list[PartitionLag] | RpkError]], dict[str, RpkError]]:
    """Return the groups that subscribe to a topic or have committed offsets for it, with their lag in it.

    Also return the error of each group for which that is unknown.
    """
    groups, errors = topics_read(client, names)
    readers = [each for each in groups if topic in each.topics]
    fetched = [(each.group, each.offsets) for each in readers if not isinstance(each.offsets, RpkError)]
    measured = _measure(client, fetched, topic)
    return [
        (group, offsets if isinstance(offsets, RpkError) else measured[group.name])
        for group, offsets, _ in readers
    ], {name: error for name, error in errors.items() if all(each.group.name != name for each in readers)}


def _measure(
    client: KafkaClient, groups: Sequence[tuple[GroupDescription, GroupOffsets]], topic: str | None = None
) -> dict[str, list[PartitionLag]]:
    """Compute the groups' lags, listing the offsets of each partition once."""
    keys = {group.name: counted_partitions(group, committed, {}, topic) for group, committed in groups}
    topics = sorted({name for each in keys.values() for name, _ in each})
    if not topics:
        return {name: [] for name in keys}
    metadata = client.metadata(topics)
    partitions = {
        each.name: [(each.name, item.index) for item in each.partitions] for each in metadata.topics
    }
    keys = {group.name: counted_partitions(group, keys[group.name], partitions, topic) for group, _ in groups}
    bounds = client.offsets.bounds(sorted({key for each in keys.values() for key in each}), metadata)
    return {
        group.name: _partition_lags(group, committed, keys[group.name], bounds) for group, committed in groups
    }


def counted_partitions(
    group: GroupDescription,
    committed: Iterable[TopicPartition],
    partitions: Mapping[str, Iterable[TopicPartition]],
    topic: str | None = None,
) -> set[TopicPartition]:
    """Return the partitions that count towards a group's lag. `partitions` has those of each topic."""
    assigned = (key for member in group.members for key in member.assigned)
    keys = {key for key in (*committed, *assigned) if topic in (None, key[0])}
    return keys if group.members else keys.union(*(partitions.get(name, ()) for name in {k[0] for k in keys}))


def _partition_lags(
    group: GroupDescription,
    committed: GroupOffsets,
    keys: Iterable[TopicPartition],
    bounds: Mapping[TopicPartition, tuple[int, int] | RpkError],
) -> list[PartitionLag]:
    is_shared = group.protocol_type == SHARE
    owners = {key: None if is_shared else member for member in group.members for key in member.assigned}
    partition_lags = []
    for key in sorted(keys):
        commit, listed = committed.get(key), bounds.get(key)
        errors = [item for item in (commit, listed) if isinstance(item, RpkError)]
        start, end = listed if isinstance(listed, tuple) and min(listed) >= 0 else (None, None)
        offset = _offset(commit)
        partition_lags.append(
            PartitionLag(
                topic=key[0],
                partition=key[1],
                current_offset=offset,
                log_start_offset=start,
                log_end_offset=end,
                lag=_share_lag(commit) if is_shared and offset is not None else _lag(offset, start, end),
                member=owners.get(key),
                error=errors[0].name if errors else None,
                unavailable=first_unavailable({key: listed}),
            )
        )
    return partition_lags


def _lag(offset: int | None, start: int | None, end: int | None) -> int | None:
    if end is None or start is None:
        return None
    return max(0, end - max(start, start if offset is None else offset))


def _share_lag(item: object) -> int | None:
    """Return the lag that the broker reports for a share group, where records after the start offset may be
    acknowledged.
    """
    lag = getattr(item, "lag", None)
    return lag if isinstance(lag, int) else None


def _offset(item: object) -> int | None:
    offset = getattr(item, "offset", None)
    return offset if isinstance(offset, int) and offset >= 0 else None


def by_topic(partitions: list[PartitionLag]) -> dict[str, int]:
    """Sum the lag per topic."""
    totals: dict[str, int] = {}
    for each in partitions:
        totals[each.topic] = totals.get(each.topic, 0) + (each.lag or 0)
    return totals


def position(key: TopicPartition) -> str:
    """Format a partition as `topic/partition`."""
    return f"{key[0]}/{key[1]}"
