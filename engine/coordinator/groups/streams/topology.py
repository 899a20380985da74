"""The topology of a Kafka Streams application, and the internal topics and tasks derived from it."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import IntEnum


@dataclass(frozen=True, slots=True, kw_only=True)
class InternalTopicSpec:
    """An internal (changelog or repartition) topic, which the broker creates."""

    name: str
    partitions: int = 0
    """The partition count, or 0 to derive it from the other topics."""
    replication_factor: int = 0
    """The replication factor, or 0 for the cluster's default."""
    configs: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Subtopology:
    """A part of a topology that is connected to the others only through topics."""

    subtopology_id: str
    sources: tuple[str, ...] = ()
    """The user topics that it reads."""
    changelogs: tuple[InternalTopicSpec, ...] = ()
    """The changelog topics of its state stores; empty if it is stateless."""
    repartition_sinks: tuple[str, ...] = ()
    """The repartition topics that it writes."""
    repartition_sources: tuple[InternalTopicSpec, ...] = ()
    """The repartition topics that it reads."""
    copartitioned: tuple[frozenset[str], ...] = ()
    """Sets of input topics that must have equal partition counts."""

    def input_topics(self) -> Iterator[str]:
        """Yield the names of the source and repartition source topics."""
        yield from self.sources
        for topic in self.repartition_sources:
            yield topic.name


@dataclass(frozen=True, slots=True, kw_only=True)
class Topology:
    """The subtopologies of an application."""

    epoch: int
    subtopologies: tuple[Subtopology, ...]

    def topics(self) -> frozenset[str]:
        """Return the names of all input and changelog topics."""
        return frozenset(
            name
            for subtopology in self.subtopologies
            for name in (*subtopology.input_topics(), *(topic.name for topic in subtopology.changelogs))
        )


class Status(IntEnum):
    """A status code of StreamsGroupHeartbeat responses."""

    STALE_TOPOLOGY = 0
    MISSING_SOURCE_TOPICS = 1
    INCORRECTLY_PARTITIONED_TOPICS = 2
    MISSING_INTERNAL_TOPICS = 3
    SHUTDOWN_APPLICATION = 4
    ASSIGNMENT_DELAYED = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class TopologyPlan:
    """The result of matching a topology against the existing topics."""

    not_ready_status: tuple[Status, str] | None = None
    """The status and message that explain why no tasks can be assigned yet."""
    missing: tuple[InternalTopicSpec, ...] = ()
    """The internal topics to create, with their partition counts."""
    tasks: Mapping[str, int] = field(default_factory=dict)
    """The number of tasks per subtopology."""


class _PartitionCountMismatch(Exception):
    """Topics whose partition counts do not fit the topology."""


def plan(topology: Topology, partitions_of: Callable[[str], int | None]) -> TopologyPlan:
    """Derive the tasks and missing topics of a topology. `partitions_of` returns a partition count, or None
    for a missing topic.
    """
    internal = {
        topic.name: topic
        for subtopology in topology.subtopologies
        for topic in subtopology.repartition_sources
    }
    sources = {
        name for subtopology in topology.subtopologies for name in subtopology.sources
    } - internal.keys()
    absent = sorted(name for name in sources if partitions_of(name) is None)
    if absent:
        return TopologyPlan(
            not_ready_status=(Status.MISSING_SOURCE_TOPICS, f"missing source topics: {', '.join(absent)}")
        )
    try:
        counts = _repartition_counts(topology, internal, partitions_of)
        counts |= {name: partitions_of(name) or 0 for name in sources}
        tasks = {
            subtopology.subtopology_id: max((counts[name] for name in subtopology.input_topics()), default=0)
            for subtopology in topology.subtopologies
        }
        required = [replace(topic, partitions=counts[topic.name]) for topic in internal.values()]
        for subtopology in topology.subtopologies:
            required += [
                replace(topic, partitions=tasks[subtopology.subtopology_id])
                for topic in subtopology.changelogs
                if topic.name not in counts  # a source topic may serve as the changelog of its table
            ]
        missing = tuple(topic for topic in required if _is_missing(topic, partitions_of(topic.name)))
    except _PartitionCountMismatch as mismatch:
        return TopologyPlan(not_ready_status=(Status.INCORRECTLY_PARTITIONED_TOPICS, str(mismatch)))
    if missing:
        names = ", ".join(topic.name for topic in missing)
        return TopologyPlan(
            not_ready_status=(Status.MISSING_INTERNAL_TOPICS, f"creating internal topics: {names}"),
            missing=missing,
        )
    return TopologyPlan(tasks=tasks)


def _is_missing(topic: InternalTopicSpec, partitions: int | None) -> bool:
    if partitions is not None and partitions != topic.partitions:
        raise _PartitionCountMismatch(
            f"topic {topic.name} has {partitions} partitions, not {topic.partitions}"
        )
    return partitions is None


def _repartition_counts(
    topology: Topology, internal: Mapping[str, InternalTopicSpec], partitions_of: Callable[[str], int | None]
) -> dict[str, int]:
    """Return the partition count of each repartition topic: as specified, else the largest of its writer's
    input topics.
    """
    counts = {name: topic.partitions for name, topic in internal.items() if topic.partitions}

    def count(name: str) -> int | None:
        return counts.get(name) if name in internal else partitions_of(name)

    while len(counts) < len(internal):
        derived = {
            sink: max(input_counts)
            for subtopology in topology.subtopologies
            if (
                input_counts := [
                    number for name in subtopology.input_topics() if (number := count(name)) is not None
                ]
            )
            for sink in subtopology.repartition_sinks
            if sink in internal and sink not in counts
        }
        if not derived:
            unknown = ", ".join(sorted(internal.keys() - counts.keys()))
            raise _PartitionCountMismatch(f"cannot determine the number of partitions for {unknown}")
        counts |= derived
    for subtopology in topology.subtopologies:
        for copartition_group in subtopology.copartitioned:
            counts |= _copartition(copartition_group, internal, count)
    return counts


def _copartition(
    copartition_group: frozenset[str],
    internal: Mapping[str, InternalTopicSpec],
    count: Callable[[str], int | None],
) -> dict[str, int]:
    """Return equal partition counts for the adjustable topics of a copartition group. Raises `_PartitionCountMismatch` if
    the fixed ones differ.
    """
    adjustable = {name for name in copartition_group if name in internal and not internal[name].partitions}
    fixed = {name: count(name) or 0 for name in sorted(copartition_group - adjustable)}
    if len(set(fixed.values())) > 1:
        description = ", ".join(f"{name} ({number})" for name, number in fixed.items())
        raise _PartitionCountMismatch(
            f"copartitioned topics must have the same number of partitions: {description}"
        )
    number = next(iter(fixed.values()), None) or max((count(name) or 0 for name in adjustable), default=0)
    return dict.fromkeys(adjustable, number)
