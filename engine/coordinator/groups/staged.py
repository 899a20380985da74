"""Staged offsets: the offsets in open transactions, kept in log order.

They are indexed by producer, for markers, and by group and partition, for commits, because thousands of
unrelated transactions may be open.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping

from engine.coordinator.groups.records import StagedKey, StagedOffset
from engine.model.ids import TopicPartition

Staged = dict[StagedKey, StagedOffset]

_NONE: Mapping[StagedKey, StagedOffset] = {}


class StagedTable:
    """The staged offsets whose records are committed to the log. Only `GroupTable` changes it."""

    def __init__(self) -> None:
        self._groups: dict[str, dict[TopicPartition, Staged]] = {}
        self._producers: dict[int, dict[str, Staged]] = {}

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, StagedTable):
            return NotImplemented
        return self._groups == other._groups

    __hash__ = None  # type: ignore[assignment]  # mutable, compared by content

    def __iter__(self) -> Iterator[str]:
        """Iterate over the ids of the groups that have staged offsets."""
        return iter(self._groups)

    def __contains__(self, group_id: str) -> bool:
        return group_id in self._groups

    def keys_of(self, group_id: str) -> Iterator[StagedKey]:
        """Iterate over the keys of the group's staged offsets."""
        return (key for staged in self._groups.get(group_id, {}).values() for key in staged)

    def partitions(self, group_id: str) -> Collection[TopicPartition]:
        """Return the partitions for which the group has staged offsets."""
        return self._groups.get(group_id, ())

    def for_partition(self, group_id: str, partition: TopicPartition) -> Mapping[StagedKey, StagedOffset]:
        """Return the group's staged offsets for one partition, in log order."""
        return self._groups.get(group_id, {}).get(partition, _NONE)

    def of_producer(self, producer_id: int) -> Mapping[str, Mapping[StagedKey, StagedOffset]]:
        """Return the producer's staged offsets, by group."""
        return self._producers.get(producer_id, {})

    def producers(self) -> Iterator[tuple[int, list[StagedOffset]]]:
        """Yield each producer id with all its staged offsets."""
        for producer_id, groups in self._producers.items():
            yield producer_id, [offset for staged in groups.values() for offset in staged.values()]

    def put(self, key: StagedKey, staged: StagedOffset) -> None:
        """Add or replace a staged offset, making it the latest of its partition."""
        self.remove(key)
        self._groups.setdefault(key.group_id, {}).setdefault(key.partition, {})[key] = staged
        self._producers.setdefault(key.producer_id, {}).setdefault(key.group_id, {})[key] = staged

    def remove(self, key: StagedKey) -> None:
        """Remove a staged offset, if present."""
        if key in self.for_partition(key.group_id, key.partition):
            _remove(self._groups, key.group_id, key.partition, key)
            _remove(self._producers, key.producer_id, key.group_id, key)


class InFlightStagedKeys:
    """The keys of the staged offsets whose writes are in flight. A key can be in several writes."""

    def __init__(self) -> None:
        self._groups: dict[str, Counter[StagedKey]] = {}
        self._producers: Counter[int] = Counter()

    def begin(self, keys: Iterable[StagedKey]) -> None:
        """Track the keys of a queued write, until `end` is called with the same keys."""
        for key in keys:
            self._groups.setdefault(key.group_id, Counter())[key] += 1
            self._producers[key.producer_id] += 1

    def end(self, keys: Iterable[StagedKey]) -> None:
        """Stop tracking the keys of a write that was committed or failed."""
        for key in keys:
            group = self._groups[key.group_id]
            _count_down(group, key)
            if not group:
                del self._groups[key.group_id]
            _count_down(self._producers, key.producer_id)

    def has_producer(self, producer_id: int) -> bool:
        """Return whether the producer has staged offsets in flight."""
        return producer_id in self._producers

    def keys_of(self, group_id: str) -> Collection[StagedKey]:
        """Return the keys of the group's in-flight staged offsets."""
        return self._groups.get(group_id, ())

    def partitions(self, group_id: str) -> frozenset[TopicPartition]:
        """Return the partitions for which the group has staged offsets in flight."""
        return frozenset([key.partition for key in self.keys_of(group_id)])


def _count_down[KeyT: Hashable](counter: Counter[KeyT], key: KeyT) -> None:
    counter[key] -= 1
    if not counter[key]:
        del counter[key]


def _remove[OuterT: Hashable, InnerT: Hashable](
    index: dict[OuterT, dict[InnerT, Staged]], outer: OuterT, inner: InnerT, key: StagedKey
) -> None:
    """Remove `key` from a two-level index, and prune empty levels."""
    staged = index[outer][inner]
    del staged[key]
    if not staged:
        del index[outer][inner]
        if not index[outer]:
            del index[outer]
