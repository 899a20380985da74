"""The cluster properties that decisions depend on, taken from the effective values once per command."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Self

from engine.model.topic_name import AUDIT_LOG, CONSUMER_OFFSETS

TOPIC_CONFIG_CHARS_MAX = 65_536
"""Maximum total length of a topic's config names and values, so that its record fits in one batch."""


def _integer(properties: Mapping[str, object], name: str, default: int) -> int:
    value = properties.get(name)
    return value if isinstance(value, int) else default


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """Defaults and bounds for topics; the defaults here are those of the property table."""

    default_partitions: int = 1
    default_replication_factor: int = 1
    minimum_replication_factor: int = 1
    internal_replication_factor: int = 3
    partitions_per_shard: int = 10_000
    delete_topic_enable: bool = True
    offline: frozenset[int] = frozenset()
    """Brokers that are down, as the controller leader sees it. Not a property, but decisions depend on it in the same way."""
    unfit: frozenset[int] = frozenset()
    """Running brokers that could not serve a new partition now."""
    last_epochs: Mapping[str, Sequence[int]] = field(default_factory=dict)
    """The last leader epochs of deleted topics' partitions, by topic name, if the controller leader knows them."""
    ignores_case: bool = False
    """Whether the directories of topics whose names differ only in case would collide."""
    nodelete_topics: frozenset[str] = frozenset({AUDIT_LOG, CONSUMER_OFFSETS, "_schemas"})
    noproduce_topics: frozenset[str] = frozenset()
    transforms_max: int = 16
    """The number of transforms that fit in the memory reserved for them."""

    @classmethod
    def of(cls, properties: Mapping[str, object]) -> Self:
        """Read the limits from typed cluster properties, using defaults for missing ones."""
        nodelete = properties.get("kafka_nodelete_topics")
        noproduce = properties.get("kafka_noproduce_topics")
        transforms_bytes = _integer(properties, "data_transforms_per_core_memory_reservation", 1 << 30)
        transform_bytes = _integer(properties, "data_transforms_per_function_memory_limit", 64 << 20)
        return cls(
            default_partitions=_integer(properties, "default_topic_partitions", 1),
            default_replication_factor=_integer(properties, "default_topic_replications", 1),
            minimum_replication_factor=_integer(properties, "minimum_topic_replications", 1),
            internal_replication_factor=_integer(properties, "internal_topic_replication_factor", 3),
            partitions_per_shard=_integer(properties, "topic_partitions_per_shard", 10_000),
            delete_topic_enable=properties.get("delete_topic_enable") is not False,
            nodelete_topics=(
                frozenset(str(name) for name in nodelete)
                if isinstance(nodelete, (list, tuple, set, frozenset))
                else frozenset({AUDIT_LOG, CONSUMER_OFFSETS, "_schemas"})
            )
            | ({AUDIT_LOG} if properties.get("audit_enabled") is True else frozenset()),
            noproduce_topics=frozenset(map(str, noproduce))
            if isinstance(noproduce, (list, tuple, set, frozenset))
            else frozenset(),
            transforms_max=transforms_bytes // transform_bytes,
        )
