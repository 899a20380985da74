"""Finds the on-write transform of a topic, with the Kafka API and the permission to describe its configs.

Such a transform stores one record for each, with the same key and timestamp, or rejects the whole batch.
"""

from typing import TYPE_CHECKING, NamedTuple

from engine.model.topic_properties import ON_WRITE_TRANSFORM
from rpk.client.kafka.configs import TOPIC
from rpk.out.errors import results_or_raise

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.client import KafkaClient


class OnWrite(NamedTuple):
    """One deployment of an on-write transform."""

    name: str
    deployment: str


def on_write_transform(client: KafkaClient, topic: str) -> OnWrite | None:
    """Return the topic's on-write transform, or None if its broker reports none. Raises RpkError."""
    return on_write_transforms(client, [topic]).get(topic)


def on_write_transforms(client: KafkaClient, topics: Sequence[str]) -> dict[str, OnWrite]:
    """Return the on-write transform of those topics that have one. Raises RpkError."""
    described = client.configs.describe(TOPIC, topics, keys=[ON_WRITE_TRANSFORM]) if topics else {}
    found = {}
    for topic, configs in results_or_raise(described).items():
        for config in configs:
            if config.name == ON_WRITE_TRANSFORM and config.value:
                deployment, _, name = config.value.partition(":")
                found[topic] = OnWrite(name, deployment)
    return found
