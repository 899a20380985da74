"""The topics that consumer groups read."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import GROUP_ID_NOT_FOUND
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription, GroupOffsets


class Reader(NamedTuple):
    """A group with the topics that it subscribes to, is assigned or has committed offsets for."""

    group: GroupDescription
    offsets: GroupOffsets | RpkError
    topics: set[str]


def topics_read(client: KafkaClient, names: Sequence[str]) -> tuple[list[Reader], dict[str, RpkError]]:
    """Return the topics of each group, and the error of each group whose topics may be incomplete."""
    described = client.groups.describe(names)
    fetched = client.groups.offsets_of([group for group in described if group.error is None])
    readers, errors = [], {}
    for group in described:
        offsets = group.error or fetched[group.name]
        topics = {name for each in group.members for name in (*each.topics, *(k[0] for k in each.assigned))}
        if not isinstance(offsets, RpkError):
            topics.update(name for name, _ in offsets)
        elif offsets.code != GROUP_ID_NOT_FOUND:  # deleted since it was listed
            errors[group.name] = offsets
        readers.append(Reader(group, offsets, topics))
    return readers, errors
