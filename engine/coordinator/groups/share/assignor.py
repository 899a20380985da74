"""The `simple` assignor of share groups.

Every partition gets a member and every member a partition, as evenly as the subscriptions allow. If there are
more members than partitions, some share one. Members keep their partitions where the balance permits.
"""

from collections import Counter
from collections.abc import Mapping
from heapq import heapify, heapreplace
from uuid import UUID

from engine.coordinator.groups.modern.assignors import Candidate, Targets, uniform
from engine.coordinator.groups.modern.partitions import IdPartition

SIMPLE = "simple"


def simple(members: Mapping[str, Candidate], topics: Mapping[UUID, int]) -> Targets:
    """Return each member's partitions, given the members by id and the partition counts by topic."""
    if not members:
        return {}
    targets = uniform(members, topics)
    member_counts = Counter(partition for target in targets.values() for partition in target)
    idle: dict[frozenset[UUID], dict[str, Candidate]] = {}
    for member_id in sorted(members):
        if not targets[member_id]:
            idle.setdefault(members[member_id].topics, {})[member_id] = members[member_id]
    # Narrow subscriptions come first, so that the wider ones can restore the balance.
    for subscription in sorted(idle, key=lambda ids: sum(topics.get(topic_id, 0) for topic_id in ids)):
        partitions = [
            IdPartition(topic_id, number)
            for topic_id in sorted(subscription)
            for number in range(topics.get(topic_id, 0))
        ]
        if partitions:
            targets |= _share(idle[subscription], partitions, member_counts)
    return targets


def _share(
    members: Mapping[str, Candidate], partitions: list[IdPartition], member_counts: Counter[IdPartition]
) -> Targets:
    """Give each member one of the least shared partitions, preferably its previous one, and update the counts."""
    holders: dict[IdPartition, list[str]] = {}
    for member_id, member in members.items():
        if member.target:
            holders.setdefault(min(member.target), []).append(member_id)

    def rank(at: int) -> tuple[int, bool, int]:
        return member_counts[partitions[at]], not holders.get(partitions[at]), at

    heap = [rank(at) for at in range(len(partitions))]
    heapify(heap)
    kept: dict[str, IdPartition] = {}
    vacant = []
    for _ in members:
        at = heap[0][-1]
        partition = partitions[at]
        if holders.get(partition):
            kept[holders[partition].pop()] = partition
        else:
            vacant.append(partition)
        member_counts[partition] += 1
        heapreplace(heap, rank(at))
    return {member_id: frozenset({kept.get(member_id) or vacant.pop()}) for member_id in members}
