"""The server-side assignors `uniform` and `range` (KIP-848)."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from heapq import heapify, heappop, heappush, heapreplace
from uuid import UUID

from engine.coordinator.groups.modern.partitions import (
    NO_PARTITIONS,
    IdPartition,
    Partitions,
    by_topic,
    sorted_partitions,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Candidate:
    """A member as input to an assignor."""

    instance_id: str | None = None
    topics: frozenset[UUID]
    """The ids of the subscribed topics."""
    target: Partitions = NO_PARTITIONS
    """The member's previous target assignment."""


Targets = dict[str, Partitions]
Assign = Callable[[Mapping[str, Candidate], Mapping[UUID, int]], Targets]
"""(members by id, partition counts by topic) → the partitions of every member."""


def uniform(members: Mapping[str, Candidate], topics: Mapping[UUID, int]) -> Targets:
    """Balance the partitions across the members, moving as few as possible.

    Members with the same subscription differ by at most one partition. With different subscriptions, no
    partition can be moved to a subscriber that has two fewer. The partitions that must move are chosen to
    spread each topic across the members.
    """
    subscriptions = {member.topics for member in members.values()}
    if len(subscriptions) == 1:
        return _assign_homogeneous(members, _partitions(subscriptions.pop(), topics), topics)
    return _assign_heterogeneous(members, topics)


def _partitions(subscribed: Iterable[UUID], topics: Mapping[UUID, int]) -> Partitions:
    return frozenset(
        IdPartition(topic_id, number) for topic_id in subscribed for number in range(topics.get(topic_id, 0))
    )


def _assign_homogeneous(
    members: Mapping[str, Candidate], partitions: Partitions, topics: Mapping[UUID, int]
) -> Targets:
    share, larger_shares = divmod(len(partitions), len(members))
    owned: dict[str, set[IdPartition]] = {}
    free = set(partitions)
    for member_id in sorted(members):
        # After compaction, two members' targets may contain the same partition. The first member keeps it.
        owned[member_id] = free & members[member_id].target
        free -= owned[member_id]
    receivers = max(1, sum(len(assigned) < share for assigned in owned.values()))
    unassigned = defaultdict(list, by_topic(free))
    for assigned in owned.values():
        limit = share
        if len(assigned) > share and larger_shares:
            limit, larger_shares = share + 1, larger_shares - 1
        if len(assigned) > limit:
            _release(assigned, limit, unassigned, receivers)
    _fill(owned, unassigned, topics, share, larger_shares)
    return {member_id: frozenset(assigned) for member_id, assigned in owned.items()}


def _release(
    assigned: set[IdPartition], limit: int, unassigned: defaultdict[UUID, list[int]], receivers: int
) -> None:
    """Reduce a member to `limit` partitions, taking from the topics in which it most exceeds the receivers."""
    heap = [
        (len(unassigned[topic_id]) - len(numbers) * receivers, at, topic_id, numbers)
        for at, (topic_id, numbers) in enumerate(by_topic(assigned).items())
    ]
    heapify(heap)
    while len(assigned) > limit:
        rank, at, topic_id, numbers = heappop(heap)
        assigned.remove(IdPartition(topic_id, numbers[-1]))
        unassigned[topic_id].append(numbers.pop())
        if numbers:
            heappush(heap, (rank + 1 + receivers, at, topic_id, numbers))


def _fill(
    owned: Mapping[str, set[IdPartition]],
    unassigned: Mapping[UUID, list[int]],
    topics: Mapping[UUID, int],
    share: int,
    larger_shares: int,
) -> None:
    """Give each unassigned partition to the member with room that has the fewest of its topic."""
    waiting = sorted(
        (len(assigned), member_id)
        for member_id, assigned in owned.items()
        if len(assigned) < share + bool(larger_shares)
    )
    held = Counter((member_id, topic_id.int) for _, member_id in waiting for topic_id, _ in owned[member_id])
    for topic_id, numbers in unassigned.items():
        numbers.sort(reverse=True)
        while numbers:
            # One candidate per partition of the topic is enough, and keeps many small topics cheap.
            smallest = [heappop(waiting) for _ in range(min(topics[topic_id], len(waiting)))]
            heap = sorted((held[member_id, topic_id.int], size, member_id) for size, member_id in smallest)
            while heap and numbers:
                count, size, member_id = heappop(heap)
                if size < share + bool(larger_shares):
                    larger_shares -= size == share
                    owned[member_id].add(IdPartition(topic_id, numbers.pop()))
                    heappush(heap, (count + 1, size + 1, member_id))
            for _, size, member_id in heap:
                heappush(waiting, (size, member_id))


def _assign_heterogeneous(members: Mapping[str, Candidate], topics: Mapping[UUID, int]) -> Targets:
    subscribers: dict[UUID, list[str]] = defaultdict(list)
    for member_id in sorted(members):
        for topic_id in members[member_id].topics:
            if topic_id in topics:
                subscribers[topic_id].append(member_id)
    owned: dict[str, dict[UUID, list[int]]] = {member_id: defaultdict(list) for member_id in members}
    sizes = dict.fromkeys(sorted(members), 0)
    free = set(_partitions(subscribers, topics))
    for member_id in sizes:
        member = members[member_id]
        for partition in sorted_partitions(member.target & free):
            if partition.topic_id in member.topics:
                owned[member_id][partition.topic_id].append(partition.partition)
                sizes[member_id] += 1
                free.remove(partition)
    # Assign the topics with the fewest subscribers first, so that the other topics can restore the balance.
    for topic_id, numbers in sorted(
        by_topic(free).items(), key=lambda subscriber: len(subscribers[subscriber[0]])
    ):
        receivers = _load_heap(subscribers[topic_id], sizes)
        for number in numbers:
            owned[_take_least_loaded(receivers, sizes)][topic_id].append(number)
    _balance(owned, sizes, subscribers, topics)
    return {
        member_id: frozenset(
            IdPartition(topic_id, number) for topic_id, numbers in assigned.items() for number in numbers
        )
        for member_id, assigned in owned.items()
    }


def _load_heap(member_ids: Iterable[str], sizes: Mapping[str, int]) -> list[tuple[int, str]]:
    heap = [(sizes[member_id], member_id) for member_id in member_ids]
    heapify(heap)
    return heap


def _take_least_loaded(heap: list[tuple[int, str]], sizes: dict[str, int]) -> str:
    """Count one more partition for the least loaded member of the heap, and return its id."""
    member_id = heap[0][1]
    sizes[member_id] += 1
    heapreplace(heap, (sizes[member_id], member_id))
    return member_id


def _balance(
    owned: dict[str, dict[UUID, list[int]]],
    sizes: dict[str, int],
    subscribers: Mapping[UUID, list[str]],
    topics: Mapping[UUID, int],
) -> None:
    """Move partitions to less loaded members. This terminates because each move lowers the sum of the squared sizes."""
    is_even, shares = False, 0
    while not is_even:
        is_even, shares = True, 2 * shares or 1
        for topic_id in sorted(subscribers):
            # Within one pass no donor gets small enough to receive, and no receiver large enough to give.
            receivers = _load_heap(subscribers[topic_id], sizes)
            donors = [
                (-sizes[subscriber], subscriber)
                for subscriber in subscribers[topic_id]
                if owned[subscriber].get(topic_id)
            ]
            heapify(donors)
            # The first pass moves at most one member's share, so that a new member gets some of every topic.
            # The limit then doubles, to keep the passes few.
            for _ in range(shares * max(1, topics[topic_id] // len(receivers))):
                if not donors or -donors[0][0] - receivers[0][0] < 2:
                    break
                largest = donors[0][1]
                assigned = owned[largest][topic_id]
                owned[_take_least_loaded(receivers, sizes)][topic_id].append(assigned.pop())
                sizes[largest] -= 1
                if assigned:
                    heapreplace(donors, (-sizes[largest], largest))
                else:
                    heappop(donors)
                is_even = False


def range_assign(members: Mapping[str, Candidate], topics: Mapping[UUID, int]) -> Targets:
    """Assign each member a contiguous range of every topic's partitions (the `range` assignor).

    For topics with the same subscribers and partition count, a member gets the same partition numbers, which
    joins require.
    """
    targets: dict[str, set[IdPartition]] = {member_id: set() for member_id in members}
    ordered = sorted(
        members,
        key=lambda subscriber: (
            members[subscriber].instance_id is None,
            members[subscriber].instance_id or "",
            subscriber,
        ),
    )
    for topic_id, count in topics.items():
        subscribers_of_topic = [member_id for member_id in ordered if topic_id in members[member_id].topics]
        start = 0
        for at, member_id in enumerate(subscribers_of_topic):
            end = start + count // len(subscribers_of_topic) + (at < count % len(subscribers_of_topic))
            targets[member_id].update(IdPartition(topic_id, number) for number in range(start, end))
            start = end
    return {member_id: frozenset(partitions) for member_id, partitions in targets.items()}


UNIFORM = "uniform"
ASSIGNORS: dict[str, Assign] = {UNIFORM: uniform, "range": range_assign}
"""The assignors, by the name that clients request."""
