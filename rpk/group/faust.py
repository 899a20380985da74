"""The changelog topics of Faust applications, which subscribe to them but never commit their offsets."""

import zlib
from typing import TYPE_CHECKING

from engine.base.nesting import parse_json
from rpk.client.kafka.configs import TOPIC
from rpk.client.kafka.protocol import assignor_data
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription

_ASSIGNOR_DATA_BYTES_MAX = 8 << 20


class Changelogs:
    """Recognizes a Faust group's changelogs, which its assignment lists.

    Without a readable list, they are the compacted topics named `GROUP-*-changelog`. The name alone decides if
    the topic's configuration cannot be read. Each topic is described once.
    """

    def __init__(self, client: KafkaClient) -> None:
        self._client = client
        self._is_changelog: dict[str, bool] = {}

    def omit(self, groups: Sequence[GroupDescription]) -> list[GroupDescription]:
        """Return the groups without their changelogs in the members' subscriptions and assignments."""
        return [_without(group, topics) if (topics := self._of(group)) else group for group in groups]

    def _of(self, group: GroupDescription) -> set[str]:
        if group.protocol != "faust" or not group.members:
            return set()
        # Every member's assignment describes the whole group.
        if (listed := _listed(assignor_data(group.members[0].encoded_assignment))) is not None:
            return listed
        candidates = _candidates(group)
        if unknown := sorted(candidates.difference(self._is_changelog)):
            for topic, configs in self._client.configs.describe(
                TOPIC, unknown, keys=["cleanup.policy"]
            ).items():
                self._is_changelog[topic] = isinstance(configs, RpkError) or any(
                    "compact" in (each.value or "") for each in configs
                )
        return set(filter(self._is_changelog.get, candidates))


def _listed(compressed: bytes) -> set[str] | None:
    """Return the changelogs in Faust's assignor data, which is compressed JSON; None if it is unreadable."""
    try:
        data = parse_json(zlib.decompressobj().decompress(compressed, _ASSIGNOR_DATA_BYTES_MAX))
        return {topic for topics in data["changelog_distribution"].values() for topic in topics}
    except zlib.error, ValueError, LookupError, TypeError, AttributeError:
        return None


def _candidates(group: GroupDescription) -> set[str]:
    topics = {topic for each in group.members for topic in (*each.topics, *(key[0] for key in each.assigned))}
    return {each for each in topics if each.startswith(f"{group.name}-") and each.endswith("-changelog")}


def _without(group: GroupDescription, topics: set[str]) -> GroupDescription:
    members = tuple(
        each._replace(
            topics=tuple(topic for topic in each.topics if topic not in topics),
            assigned=tuple(key for key in each.assigned if key[0] not in topics),
        )
        for each in group.members
    )
    return group._replace(members=members)
