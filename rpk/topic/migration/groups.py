"""Moves the committed offsets of consumer groups, and the start offsets of share groups, at the cutover."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.model import SHARE
from rpk.out.errors import result_or_raise, results_or_raise
from rpk.topic.migration.importer import raise_first

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import Committed
    from rpk.client.kafka.model import TopicPartition
    from rpk.topic.copy_reader import Extent


class Groups(NamedTuple):
    """One cluster's groups, as far as they concern the imported topics."""

    offsets: dict[str, dict[TopicPartition, Committed]]
    reading: set[str]
    """The groups with members that use these topics."""
    with_members: set[str]
    names: set[str]
    shared: set[str]
    """The share groups among `names`."""

    @property
    def moved_share_groups(self) -> set[str]:
        return self.shared & self.offsets.keys()


def read_groups(client: KafkaClient, topics: Collection[str]) -> Groups:
    """Read every group. Raises RpkError rather than overlook one."""
    listed, errors = client.groups.list()
    raise_first(errors.values())
    described = client.groups.describe([each.name for each in listed])
    raise_first(each.error for each in described)
    offsets: dict[str, dict[TopicPartition, Committed]] = {}
    for name, committed in results_or_raise(client.groups.offsets_of(described)).items():
        for key, result in committed.items():
            if key[0] in topics and (each := result_or_raise(result)).offset >= 0:
                offsets.setdefault(name, {})[key] = each
    reading = {
        group.name
        for group in described
        for member in group.members
        if group.name in offsets or any(topic in topics for topic in (*member.topics, *dict(member.assigned)))
    }
    return Groups(
        offsets,
        reading,
        with_members={each.name for each in described if each.members},
        names={each.name for each in described},
        shared={each.name for each in described if each.protocol_type == SHARE},
    )


def commit_offsets(
    client: KafkaClient, source: Groups, destination: Groups, extents: Mapping[TopicPartition, Extent]
) -> None:
    """Commit the source's offsets, within the copied range and without rewinding a group. Raises RpkError.

    Leader epochs are left out: a Java consumer stalls on that of another cluster.
    """
    for name, offsets in source.offsets.items():
        present = destination.offsets.get(name, {})
        bounded = {
            key: min(max(each.offset, extents[key].start), extents[key].end)
            for key, each in offsets.items()
            if key in extents
        }
        if ahead := {
            key: offset
            for key, offset in bounded.items()
            if key not in present or present[key].offset < offset
        }:
            results = (
                client.groups.set_share_offsets(name, ahead)
                if name in source.shared
                else client.groups.commit(name, ahead, {key: offsets[key].metadata for key in ahead})
            )
            raise_first(results.values())
