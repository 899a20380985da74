"""Selection of topics and partitions from command-line names and regular expressions."""

from typing import TYPE_CHECKING

from rpk.client.kafka.errors import unknown_topic
from rpk.config.expressions import expressions, matching
from rpk.out.errors import NotFound

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic, TopicPartition


def matching_topics(client: KafkaClient, texts: Sequence[str], *, internal: bool) -> list[Topic]:
    """Return the topics that match the expressions. Raises UsageError for an invalid one before sending any request."""
    patterns = expressions(texts)
    metadata = client.metadata(None)
    topics = {topic.name: topic for topic in metadata.topics if internal or not topic.internal}
    return [topics[name] for name in matching(topics, patterns)]


def select_partitions(topic: Topic, requested: Sequence[int]) -> list[TopicPartition]:
    """Return the `requested` partitions of a topic, or all if none is named. Raises NotFound for one that it lacks."""
    indexes = {partition.index for partition in topic.partitions}
    for index in requested:
        if index not in indexes:
            count = len(indexes)
            raise NotFound(
                f"topic {topic.name} has no partition {index}",
                hint="the topic has "
                + ("1 partition (0)" if count == 1 else f"{count} partitions (0-{count - 1})"),
                name="UNKNOWN_TOPIC_OR_PARTITION",
            )
    return [(topic.name, index) for index in requested or sorted(indexes)]


def without_repeats(names: Iterable[str]) -> list[str]:
    """Return the names in order, without duplicates."""
    return list(dict.fromkeys(names))


__all__ = ["matching_topics", "select_partitions", "unknown_topic", "without_repeats"]
