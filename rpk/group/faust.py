"""The changelog topics of Faust applications, which subscribe to them but never commit their offsets."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rpk.client.kafka.configs import TOPIC
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription


class Changelogs:
    """Recognizes a Faust group's changelogs: the compacted topics named `GROUP-*-changelog`.

    The name alone decides if the topic's configuration cannot be read. Each topic is described once.
    """

    def __init__(self, client: KafkaClient) -> None:
        self._client = client
        self._is_changelog: dict[str, bool] = {}

    def omit(self, groups: Sequence[GroupDescription]) -> list[GroupDescription]:
        """Return the groups without their changelogs in the members' subscriptions and assignments."""
        candidates = [_candidates(each) for each in groups]
        if unknown := sorted(set().union(*candidates).difference(self._is_changelog)):
            for topic, configs in self._client.configs.describe(
                TOPIC, unknown, keys=["cleanup.policy"]
            ).items():
                self._is_changelog[topic] = isinstance(configs, RpkError) or any(
                    "compact" in (each.value or "") for each in configs
                )
        return [
            _without(group, set(filter(self._is_changelog.get, topics))) if topics else group
            for group, topics in zip(groups, candidates, strict=True)
        ]


def _candidates(group: GroupDescription) -> set[str]:
    members = group.members if group.protocol == "faust" else ()
    topics = {topic for each in members for topic in (*each.topics, *(key[0] for key in each.assigned))}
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
